/**
 * The batches before a producer's last one, as the checkpoint stores them. A producer may send any of its
 * last five batches again, but Kafka's snapshot has only one. `docs/formats/checkpoint.md` has the format.
 *
 * A row is text, because every checkpoint writes the rows of unchanged logs again.
 *
 * Invariant: a row names the last batch that it belongs to, and is ignored beside any other. So it is
 * harmless if a repair or an older version replaces the snapshot, and leaves the rows.
 */
import { firstSequenceOf, type ProducerEntry } from './producer-snapshot.ts'

/** The rows of a log are built in one turn of the event loop, and must fit into the smallest journal. */
export const EARLIER_BATCH_ROWS_MAX = 500

/** `earlier` has the newest batch first. The row ends at a gap in the sequences. */
export function formatEarlierBatches(last: ProducerEntry, earlier: readonly ProducerEntry[]): string {
  const numbers = [last.producerId, last.lastOffset]
  let later = last
  for (const batch of earlier) {
    if (batch.lastSequence !== sequenceBefore(later)) break
    numbers.push(
      later.lastOffset - batch.lastOffset,
      batch.offsetDelta,
      later.lastTimestamp - batch.lastTimestamp,
    )
    later = batch
  }
  return numbers.join(' ')
}

/** Returns a function that gives the batches before an entry of the snapshot, newest first. */
export function parseEarlierBatches(rows: readonly string[]): (last: ProducerEntry) => ProducerEntry[] {
  const byProducer = new Map(rows.map(row => [Number.parseInt(row, 10), row]))
  return last => {
    const numbers = byProducer.get(last.producerId)?.split(' ').map(Number)
    if (numbers?.[1] !== last.lastOffset) return []
    const batches: ProducerEntry[] = []
    for (let at = 2; at < numbers.length; at += 3) {
      const later = batches.at(-1) ?? last
      batches.push({
        ...last,
        lastSequence: sequenceBefore(later),
        lastOffset: later.lastOffset - numbers[at]!,
        offsetDelta: numbers[at + 1]!,
        lastTimestamp: later.lastTimestamp - numbers[at + 2]!,
      })
    }
    return batches
  }
}

function sequenceBefore(batch: ProducerEntry): number {
  return (firstSequenceOf(batch) - 1) & 0x7fff_ffff
}
