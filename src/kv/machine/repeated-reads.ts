/**
 * Limits how much the response to a transaction reads of the same keys again and again.
 *
 * Invariants:
 * - Ranges that do not overlap are never refused, and neither is a single range, whatever their size.
 * - Only the response is refused. The command has been applied, as when etcd cannot send a response.
 */
import { KvError } from '../errors.ts'
import { SortTarget } from '../messages.ts'
import { type Span, spanOf } from '../mvcc/keys.ts'
import { type RangePart, sizeOf } from '../mvcc/range.ts'
import { overlaps } from '../mvcc/spans.ts'
import type { DeferredRead } from '../mvcc/transaction.ts'

/** How often a key is read for free. A client may well count a range, read it and delete it. */
const FREE_READS = 3
const REPEATED_BYTES_MAX = 64 << 20
/** The cost of a key that is scanned, whether or not it is returned. */
const SCANNED_KEY_BYTES = 300

/** Tries the repeated reads, and throws as soon as all but the largest of them exceed the budget. */
export async function checkRepeatedReads(
  reads: readonly DeferredRead[],
  partsOf: (read: DeferredRead) => AsyncIterable<RangePart>,
): Promise<void> {
  const repeated = repeatedAmong(reads)
  if (repeated.length < 2) return
  let [total, largest] = [0, 0]
  for (const read of repeated) {
    let bytes = 0
    for await (const { kvs, count = 0 } of partsOf(read)) {
      for (const version of kvs) bytes += sizeOf(version)
      if (scansAllKeys(read)) bytes = Math.max(bytes, count * SCANNED_KEY_BYTES)
      largest = Math.max(largest, bytes)
      if (total + bytes - largest > REPEATED_BYTES_MAX) throw new KvError('TOO_MANY_REPEATED_READS')
    }
    total += bytes
  }
}

/** Returns the reads that begin at a key which `FREE_READS` others cover. */
function repeatedAmong(reads: readonly DeferredRead[]): DeferredRead[] {
  const repeated: DeferredRead[] = []
  let free: Span[] = []
  for (const read of reads.toSorted((a, b) => a.range!.key.compare(b.range!.key))) {
    const span = spanOf(read.range!.key, read.range!.rangeEnd)
    free = free.filter(earlier => overlaps(earlier, { from: span.from }))
    if (free.length < FREE_READS) free.push(span)
    else repeated.push(read)
  }
  return repeated
}

/** A filter, a sort and a count after the transaction's own changes may visit far more than they return. */
function scansAllKeys({ range, changes }: DeferredRead): boolean {
  const { sortTarget, minModRevision, maxModRevision, minCreateRevision, maxCreateRevision } = range!
  const isFiltered = Boolean(minModRevision || maxModRevision || minCreateRevision || maxCreateRevision)
  return isFiltered || sortTarget !== SortTarget.KEY || changes > 0
}
