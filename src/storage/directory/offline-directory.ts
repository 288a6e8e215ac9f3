/**
 * Opens a log directory for a command, such as a repair, while no broker runs. The buffers are small, because
 * a command needs little memory. The limits for producers are so high that a command never drops the state of
 * a producer.
 */
import { BufferPool } from '../../base/buffer-pool.ts'
import type { Clock } from '../../base/clock.ts'
import type { Disk } from '../../base/disk.ts'
import { silentLogger } from '../../base/logger.ts'
import { DEFAULT_LOG_SETTINGS } from '../log/log-settings.ts'
import { ProducerLimit } from '../log/producers/producer-limit.ts'
import type { ProducerStateOptions } from '../log/producers/producer-state.ts'
import { TailCache } from '../log/tail-cache.ts'
import type { FolderIdentity } from './folder-identity.ts'
import { LogDirectory, type LogDirectoryOptions } from './log-directory.ts'

export interface OfflineDirectory {
  disk: Disk
  clock: Clock
  root: string
  identity: FolderIdentity
  /** True if the command creates the directory. Otherwise, a missing checkpoint was lost. */
  isNew?: boolean
}

const PRODUCERS_MAX = 1_000_000
const JOURNAL_BYTES = 1 << 20

export function offlineProducers(): ProducerStateOptions {
  return { expirationMs: Number.MAX_SAFE_INTEGER, limit: new ProducerLimit(PRODUCERS_MAX) }
}

/** Opens the directory. The caller closes it. */
export function openOffline(
  { disk, clock, root, identity, isNew = false }: OfflineDirectory,
  options: Partial<Pick<LogDirectoryOptions, 'toleratesDamage' | 'onOffline'>>,
): Promise<LogDirectory> {
  return LogDirectory.open({
    disk,
    clock,
    root,
    identity: () => identity,
    directoryId: Buffer.from(identity.directoryId, 'base64url'),
    wasUsed: !isNew,
    logger: silentLogger,
    pool: new BufferPool(),
    cache: new TailCache(0),
    producers: offlineProducers(),
    journalBytes: JOURNAL_BYTES,
    onOffline: () => {},
    ...options,
  })
}

/**
 * Opens the directory, calls `use`, and closes the directory cleanly. Rejects if a write to the directory has
 * failed.
 */
export async function withDirectory<Result>(
  offline: OfflineDirectory,
  use: (directory: LogDirectory) => Promise<Result>,
): Promise<Result> {
  let failure: Error | undefined
  const onOffline = (error: Error) => {
    failure = error
  }
  const directory = await openOffline(offline, { onOffline })
  const result = await use(directory).finally(() => directory.close())
  if (failure) throw failure
  return result
}

/**
 * Moves all records from the journal to the partitions' own files, by opening and closing the directory.
 * Returns the folder names of damaged partitions.
 */
export function emptyJournal(offline: OfflineDirectory): Promise<string[]> {
  return withDirectory(offline, async directory => {
    for (const { topic, ...identity } of [...directory.replicas]) {
      await directory.openLog(identity, topic, DEFAULT_LOG_SETTINGS)
    }
    await directory.start()
    return [...directory.logs].flatMap(log => (log.damage ? [log.folder] : []))
  })
}
