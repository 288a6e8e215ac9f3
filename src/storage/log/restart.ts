/**
 * Begins a log again at another offset, without any of its records.
 *
 * A follower needs this if it lacks records that its leader has already deleted. The new log begins with a
 * Base: the state of the leader's log at the new offset. A restart takes these steps:
 *
 *   settle       all appends have landed, and no other work on the files is in progress
 *   RESTART      the log is empty in memory. In the same step, a note with the Base is queued for the journal
 *   files        the old files are removed, and the first ones of the new log are written
 *   RESTARTED    a second note says that all files now belong to the new log
 *
 * A crash before the first note is durable leaves the old log, whose files are still untouched. After a crash
 * between the notes, the next start prepares the files again. No record is lost, because nothing is appended
 * before the second note.
 *
 * A checkpoint can be written at any time. Between the notes, it contains the Base too
 * (`ReplicaCheckpoint.restart`), because it frees the part of the journal that has the first note.
 */
import { pause } from '../../base/clock.ts'
import { hasCode, removeIfExists, replaceFile } from '../../base/disk.ts'
import { JournalEntryKind, type LogIdentity } from '../journal/journal-entry.ts'
import { formatBase, type LogBase, parseBase, writeBase } from './base-file.ts'
import { EpochsFile } from './epochs-file.ts'
import { LEADER_EPOCH_FILE, LeaderEpochs } from './leader-epochs.ts'
import type { LogEnvironment } from './log-environment.ts'
import { LogSegment } from './log-segment.ts'
import { formatProducerSnapshot, type ProducerEntry } from './producers/producer-snapshot.ts'
import { parseSegmentName, segmentName } from './segment-names.ts'

/** Time until the next attempt if the disk is full. */
const RETRY_MS = 200

/** The state of a leader's log at an offset. A follower's log can begin again there. */
export interface LogRestartState {
  readonly offset: number
  /** Leader epoch of the last record before `offset`, or −1 if it is unknown. */
  readonly epochBefore: number
  readonly producers: readonly ProducerEntry[]
}

/** The part of a `PartitionLog` that its restart needs. */
export interface RestartedLog {
  readonly identity: LogIdentity
  readonly path: string
  readonly active: LogSegment | undefined
  readonly epochsFile: EpochsFile
  makeFolder(): Promise<void>
  /** Empties the log in memory. Returns the old segments. `restart` is the Base for the next checkpoint. */
  beginAgain(base: LogBase, restart: string): LogSegment[]
  /** Called when all files belong to the new log. */
  endRestart(): void
}

/** Restarts a log. Resolves when this is durable. The caller appends nothing until then. */
export async function restartLog(
  log: RestartedLog,
  environment: LogEnvironment,
  base: LogBase,
): Promise<void> {
  const bytes = formatBase(base)
  const note = (kind: JournalEntryKind) => {
    const { logStart, epochBefore } = base
    const place = { segment: logStart, position: 0, offset: logStart, epoch: epochBefore }
    return environment.journal.write(log.identity, { ...place, kind }, bytes)
  }
  const old = log.beginAgain(base, bytes.toString('base64'))
  await Promise.all([note(JournalEntryKind.RESTART), ...old.map(segment => segment.retire())])
  await whenRoom(environment, async () => {
    await log.makeFolder()
    await prepareFiles(environment, log.path, log.active!, base, log.epochsFile)
  })
  log.endRestart()
  await note(JournalEntryKind.RESTARTED)
}

/**
 * Repeats work until the disk has room for it. If the broker stops first, throws the last error. The next
 * start then completes the restart.
 */
async function whenRoom(environment: LogEnvironment, work: () => Promise<void>): Promise<void> {
  for (;;) {
    try {
      return await work()
    } catch (error) {
      if (!hasCode(error, 'ENOSPC') || environment.isClosing) throw error
      await pause(environment.clock, RETRY_MS, 'restart-retry')
    }
  }
}

/** Prepares the files of a log again, because a crash has interrupted its restart. */
export async function completeRestart(
  environment: LogEnvironment,
  path: string,
  restart: string,
): Promise<void> {
  const base = parseBase(Buffer.from(restart, 'base64'), path)
  const epochs = new LeaderEpochs()
  epochs.restartAt(base.logStart, base.epochBefore)
  const epochsFile = new EpochsFile(environment.disk, `${path}/${LEADER_EPOCH_FILE}`, epochs)
  await prepareFiles(environment, path, new LogSegment(environment, path, base.logStart), base, epochsFile)
}

/** Removes the files of the old log, and writes those with which the new one begins. Syncs all of them. */
async function prepareFiles(
  { disk, handles }: LogEnvironment,
  path: string,
  first: LogSegment,
  base: LogBase,
  epochsFile: EpochsFile,
): Promise<void> {
  for (const name of await disk.list(path)) {
    const file = `${path}/${name}`
    if (!parseSegmentName(name) || file === first.path) continue
    await handles.close(file)
    await removeIfExists(disk, file)
  }
  await handles.use(first.path, 'create', file => file.truncate(0))
  await first.sync()
  await writeBase(disk, path, base)
  await epochsFile.write()
  const snapshot = `${path}/${segmentName(base.logStart, '.snapshot')}`
  await replaceFile(disk, snapshot, formatProducerSnapshot(base.producers))
}
