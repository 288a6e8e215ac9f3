/**
 * Keeps the copy of a cluster from writing to the bucket of its original. Both have the same topic ids, so
 * the copy would delete objects that the original needs.
 *
 *     a copy, a restore or a forced recovery ─► the checkpoint notes `isCopy`
 *     the broker becomes the controller      ─► it makes the store read-only, for all brokers
 *     its start is complete                  ─► the note ends
 *
 * A broker that finds another controller has only moved, so nothing changes. The setting is committed before
 * any broker is registered, and so before any of them uses the store. `leader/adoption` is the way back.
 */

import type { Clock } from '../../base/clock.ts'
import type { LogDirectory } from '../../storage/directory/log-directory.ts'
import { ConfigResourceCode, type MetadataImage } from '../metadata/metadata-image.ts'
import { REMOTE_READ_ONLY } from '../metadata/tier-table.ts'
import { producerIdAfterLoss } from '../partitions/producer-ids.ts'
import type { OpenMetadata } from './metadata-start.ts'

/** Makes the store read-only if the metadata is in a copied folder. Only the controller can. */
export async function protectOriginal(
  {
    metadata,
    registration,
    clock,
  }: { metadata: MetadataImage; registration: { store: string | null }; clock: Clock },
  { log, holder }: OpenMetadata,
): Promise<void> {
  if (!holder.rollback.isCopy) return
  await log.change(() => {
    const value = new Map(metadata.configsOf(ConfigResourceCode.BROKER, '')).set(REMOTE_READ_ONLY, 'true')
    const change = {
      type: 'config' as const,
      resourceType: ConfigResourceCode.BROKER,
      resourceName: '',
      value,
    }
    // A plain copy makes no jump. But if a producer of the original and a new one shared an id, the batches
    // of one would count as duplicates of the other's.
    const nextProducerId = producerIdAfterLoss(metadata.nextProducerId, clock.wall())
    const ids = log.replica.jump ? [] : [{ type: 'producerIds' as const, nextProducerId }]
    return {
      changes: registration.store || !metadata.tiers.isEmpty ? [change, ...ids] : ids,
      result: undefined,
    }
  })
}

/**
 * Returns a warning if a broker without others starts on the copy of a stopped one. Only its operator knows
 * whether the original has gone on since, and a jump at each move would fence all transactional producers.
 */
export function copiedFolderWarning({
  log,
  holder,
}: Pick<OpenMetadata, 'log' | 'holder'>): string | undefined {
  if (!holder.rollback.isCopy || log.replica.jump || log.replica.isReplicated) return undefined
  return 'the data directory was copied or moved, and its offsets have not jumped. If the original has run since then, consumers may skip new records: stop this broker, and run loggerhead repair DIR --copy. If it was only moved, this warning clears at the next startup'
}

/** Ends the note. If a checkpoint fails, the next start takes the folder for a copy again. */
export async function forgetCopy(directories: readonly LogDirectory[]): Promise<void> {
  const copies = directories.filter(({ rollback }) => rollback.isCopy)
  for (const { rollback } of copies) rollback.isCopy = rollback.wasLive = rollback.isPrimary = undefined
  await Promise.allSettled(copies.map(directory => directory.checkpoint()))
}
