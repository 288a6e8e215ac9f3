/** Determines up to which place a log must be complete, according to the checkpoint and the journal. */
import { type JournalEntry, JournalEntryKind } from '../../journal/journal-entry.ts'
import type { ReplicaCheckpoint } from '../replica-checkpoint.ts'

/** A place in the log. Everything before it is durable. */
export interface LogPosition {
  segment: number
  position: number
  endOffset: number
}

/**
 * Returns the furthest place that the log is known to have reached. A mark in the journal proves that
 * everything before the mark's place is durable. Batches in the journal count only if they directly follow
 * the part that is known to be durable. Otherwise, the bytes in between may have been written directly to the
 * segment, and never synced.
 */
export function knownPositionOf(
  checkpoint: ReplicaCheckpoint,
  entries: readonly JournalEntry[],
): LogPosition {
  const { segment, position, endOffset } = checkpoint
  let known: LogPosition = { segment, position, endOffset }
  if (checkpoint.known && checkpoint.known.endOffset > endOffset) known = checkpoint.known
  for (const { kind, segment, position, offset: endOffset, bytes } of entries) {
    if (kind === JournalEntryKind.CUT && endOffset < known.endOffset) known = { segment, position, endOffset }
    if (endOffset <= known.endOffset || (kind !== JournalEntryKind.BATCHES && kind !== JournalEntryKind.MARK))
      continue
    const isNext =
      segment === known.segment ? position <= known.position : position === 0 && segment === known.endOffset
    if (kind === JournalEntryKind.MARK || isNext)
      known = { segment, position: position + bytes.length, endOffset }
  }
  return known
}
