/**
 * The transactions that one pass of compaction meets while it reads the batches of a log in order.
 *
 * It says which batches belong to aborted transactions, and which markers end a transaction that still has
 * batches. A batch counts even if the pass removes it. Its marker is therefore removed by a later pass at the
 * earliest. If a crash interrupts the pass, no batch is ever left without its marker.
 */
import { baseOffsetOf, isTransactional, lastOffsetOf, producerIdOf } from '../../../protocol/record-batch.ts'
import type { AbortedTransaction } from '../producers/aborted-transactions.ts'

export class CleanerTransactions {
  /** The aborted transactions of each producer that end after the last batch read, newest first. */
  readonly #aborted = new Map<number, AbortedTransaction[]>()
  /** Producers whose open transaction has batches. */
  readonly #withBatches: Set<number>
  #ended: AbortedTransaction[] = []

  /**
   * `aborted` has all aborted transactions among the batches, in the order of their markers. A pass that
   * learns of them part by part has one instance for each part, and hands the same `withBatches` to all.
   */
  constructor(aborted: readonly AbortedTransaction[], withBatches = new Set<number>()) {
    this.#withBatches = withBatches
    for (const transaction of aborted.toReversed()) {
      const ofProducer = this.#aborted.get(transaction.producerId)
      if (ofProducer) ofProducer.push(transaction)
      else this.#aborted.set(transaction.producerId, [transaction])
    }
  }

  /** Reads a batch that is not a control batch. Returns true if its transaction was aborted. */
  readBatch(batch: Buffer, at: number): boolean {
    if (!isTransactional(batch, at)) return false
    const producerId = producerIdOf(batch, at)
    this.#withBatches.add(producerId)
    const offset = baseOffsetOf(batch, at)
    const next = this.#nextAborted(producerId, offset)
    return next !== undefined && next.firstOffset <= offset
  }

  /** Passes over the batches before an offset. A transaction that is open there may have some of them. */
  skipTo(offset: number): void {
    for (const producerId of this.#aborted.keys()) {
      const next = this.#nextAborted(producerId, offset)
      if (next && next.firstOffset < offset) this.#withBatches.add(producerId)
    }
  }

  /** Reads a marker. Returns true if its transaction has batches. */
  readMarker(marker: Buffer): boolean {
    const producerId = producerIdOf(marker, 0)
    const hasBatches = this.#withBatches.delete(producerId)
    const offset = lastOffsetOf(marker, 0)
    const next = this.#nextAborted(producerId, offset)
    if (hasBatches && next?.lastOffset === offset) this.#ended.push(next)
    return hasBatches
  }

  /**
   * Returns the aborted transactions that have batches, and whose markers were read since the last call of
   * this method.
   */
  takeAborted(): readonly AbortedTransaction[] {
    const ended = this.#ended
    this.#ended = []
    return ended
  }

  /** Returns the first aborted transaction of a producer that ends at `offset` or later. */
  #nextAborted(producerId: number, offset: number): AbortedTransaction | undefined {
    const ofProducer = this.#aborted.get(producerId)
    while (ofProducer?.length && ofProducer.at(-1)!.lastOffset < offset) ofProducer.pop()
    return ofProducer?.at(-1)
  }
}
