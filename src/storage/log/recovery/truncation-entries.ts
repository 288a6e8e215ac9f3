/**
 * Applies truncations to the entries that the journal has about one log.
 *
 * A follower truncates its log if another leader has written other records at the same offsets. The journal
 * may still have the removed batches. They must not be written again at the next start, and they do not count
 * as missing.
 */
import { type JournalEntry, JournalEntryKind } from '../../journal/journal-entry.ts'

/** Returns the entries without the parts that a later truncation has removed. */
export function applyTruncations(entries: readonly JournalEntry[]): readonly JournalEntry[] {
  if (!entries.some(({ kind }) => kind === JournalEntryKind.CUT)) return entries
  let kept: JournalEntry[] = []
  for (const entry of entries) {
    if (entry.kind === JournalEntryKind.CUT) kept = kept.flatMap(earlier => cutEntry(earlier, entry))
    kept.push(entry)
  }
  return kept
}

/** Returns the part of an earlier entry that a truncation leaves. */
function cutEntry(entry: JournalEntry, cut: JournalEntry): JournalEntry[] {
  const { kind, segment, position, offset, bytes } = entry
  if ((kind !== JournalEntryKind.BATCHES && kind !== JournalEntryKind.MARK) || offset <= cut.offset)
    return [entry]
  // Everything before a mark is durable, and so is everything before the new end.
  if (kind === JournalEntryKind.MARK)
    return [{ ...entry, segment: cut.segment, position: cut.position, offset: cut.offset }]
  if (segment !== cut.segment || position >= cut.position) return []
  return [{ ...entry, offset: cut.offset, bytes: bytes.subarray(0, cut.position - position) }]
}
