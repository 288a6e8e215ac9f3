/**
 * Applies restarts to what the checkpoint and the journal know of one log.
 *
 * `../restart.ts` describes the notes that a restart writes. Everything that the journal has from before them
 * belongs to the old log, and does not count.
 */
import { type JournalEntry, JournalEntryKind } from '../../journal/journal-entry.ts'
import { beginningAt, type ReplicaCheckpoint } from '../replica-checkpoint.ts'

/**
 * Returns the replica as its last restart has left it, and the entries that belong to the new log.
 *
 * The checkpoint may already describe the new log, if the log restarted while the checkpoint was written. The
 * returned replica then describes an earlier state of the same log, and the start reads more of its files.
 */
export function applyRestarts(
  replica: ReplicaCheckpoint,
  entries: readonly JournalEntry[],
): { replica: ReplicaCheckpoint; entries: JournalEntry[] } {
  const notes = entries.filter(
    ({ kind }) => kind === JournalEntryKind.RESTART || kind === JournalEntryKind.RESTARTED,
  )
  const { restart } = replica
  // A crash can come between the checkpoint and the first note. The journal then has only the old log.
  if (restart && !notes.some(({ bytes }) => bytes.toString('base64') === restart))
    return { replica, entries: [] }
  const last = notes.at(-1)
  if (!last) return { replica, entries: [...entries] }
  const isDone = last.kind === JournalEntryKind.RESTARTED
  return {
    replica: {
      ...replica,
      ...beginningAt(last.offset),
      hasFolder: replica.hasFolder || isDone,
      restart: isDone ? undefined : last.bytes.toString('base64'),
    },
    entries: entries.slice(entries.indexOf(last) + 1),
  }
}
