/**
 * Keeps the first batches of an idempotent producer in order, when a check has told it to send one again.
 *
 * A partition takes any sequence from a producer that it does not know. Without this, it would take the
 * second batch, and then refuse the first one for good.
 */
import { KafkaError } from '../../protocol/errors.ts'
import { baseSequenceOf, NO_PRODUCER_ID, producerOf } from '../../protocol/record-batch.ts'

/** Number of producers that are remembered. */
const PRODUCERS_MAX = 1_000

export class PostponedBatches {
  readonly #first = new Map<number, { readonly producerEpoch: number; readonly sequence: number }>()

  /** Notes that the producer of a batch will send it again. */
  note(batch: Buffer): void {
    const { producerId, producerEpoch } = producerOf(batch, 0)
    if (producerId === NO_PRODUCER_ID || this.#isLater(batch)) return
    this.#first.set(producerId, { producerEpoch, sequence: baseSequenceOf(batch, 0) })
    if (this.#first.size > PRODUCERS_MAX) this.#first.delete(this.#first.keys().next().value!)
  }

  /** Throws if an earlier batch of the same producer is still to come. The producer then sends both again. */
  requireTurn(batch: Buffer): void {
    if (this.#isLater(batch))
      throw new KafkaError('OUT_OF_ORDER_SEQUENCE_NUMBER', 'an earlier batch was not stored')
    this.#first.delete(producerOf(batch, 0).producerId)
  }

  #isLater(batch: Buffer): boolean {
    const { producerId, producerEpoch } = producerOf(batch, 0)
    const first = this.#first.get(producerId)
    return first?.producerEpoch === producerEpoch && first.sequence < baseSequenceOf(batch, 0)
  }
}
