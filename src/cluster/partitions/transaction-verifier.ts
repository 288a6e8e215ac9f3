/**
 * Lets a transaction begin in a partition only after its coordinator has taken in the partition (KIP-890).
 *
 * Otherwise a late batch could open a transaction that nobody ends. Consumers with isolation level
 * read_committed would wait for it forever.
 *
 * Invariants:
 * - An admission that was asked for before a marker does not count after it, if the marker may have ended the
 *   transaction that the coordinator had in mind.
 * - Batches of a producer are appended in the order of their arrival, even if the first one has to wait.
 * - No batch begins a transaction if an earlier one was refused. The client sends that one again.
 */

import { setNewest } from '../../base/collections/maps.ts'
import { KafkaError } from '../../protocol/errors.ts'
import type { ProducerIdAndEpoch } from '../../protocol/record-batch.ts'
import type { TransactionEnd } from '../../protocol/record-control.ts'

interface Verification {
  readonly producerEpoch: number
  /** The leader epoch of the partition. An admission is worth nothing after another broker has led. */
  readonly term: number
  /** The lowest sequence of a batch with which the producer has asked. */
  lowestSequence: number
}

/** Number of refused producers whose sequences are kept. */
const REFUSED_MAX = 1_000

export class TransactionVerifier {
  readonly #admitted = new Map<number, Verification>()
  /** Questions to coordinators that are not answered yet, by producer id. */
  readonly #asked = new Map<number, Verification & { readonly answer: Promise<void> }>()
  /** Producers whose coordinator has refused or could not be asked. Most of them try again. */
  readonly #refused = new Map<number, Verification>()

  /**
   * Calls `ask`, unless it was called for the same producer and has not ended yet. Resolves when the producer
   * is admitted. Rejects with the error of the coordinator.
   *
   * `sequence` is that of the batch that waits. It is 0 if each transaction has an epoch of its own, because
   * its first batch then has sequence 0.
   */
  admit(producer: ProducerIdAndEpoch, term: number, ask: () => Promise<void>, sequence = 0): Promise<void> {
    const same = findPresent(this.#asked, producer, term)
    if (same) {
      same.lowestSequence = Math.min(same.lowestSequence, sequence)
      return same.answer
    }
    const { producerId, producerEpoch } = producer
    const other = this.#asked.get(producerId)
    // A client that is fenced asks in vain. It must not take the place of the one that has fenced it.
    if (other && other.term === term && other.producerEpoch > producerEpoch) return ask()
    const refused = findPresent(this.#refused, producer, term)
    const lowestSequence = Math.min(sequence, refused?.lowestSequence ?? sequence)
    const asked = { producerEpoch, term, lowestSequence, answer: Promise.resolve() }
    asked.answer = ask().then(
      () => {
        if (this.#asked.get(producerId) !== asked) return
        this.#asked.delete(producerId)
        this.#admitted.set(producerId, asked)
      },
      error => {
        if (this.#asked.get(producerId) === asked) {
          this.#asked.delete(producerId)
          const { lowestSequence } = asked
          setNewest(this.#refused, producerId, { producerEpoch, term, lowestSequence }, REFUSED_MAX)
        }
        throw error
      },
    )
    this.#asked.set(producerId, asked)
    return asked.answer
  }

  /** Returns whether the first batch of a transaction can be appended. */
  isAdmitted(producer: ProducerIdAndEpoch, term: number): boolean {
    return findPresent(this.#admitted, producer, term) !== undefined
  }

  /**
   * Returns why the first batch of a transaction cannot be appended, or undefined if it can. If the producer
   * was admitted before the leader changed, it must ask again. It has made no mistake.
   */
  validate(producer: ProducerIdAndEpoch, term: number): KafkaError | undefined {
    if (this.isAdmitted(producer, term)) return undefined
    const admission = this.#admitted.get(producer.producerId)
    return admission?.producerEpoch === producer.producerEpoch
      ? new KafkaError('NOT_LEADER_OR_FOLLOWER', 'the leader has changed')
      : new KafkaError('INVALID_TXN_STATE', 'the partition is not part of an open transaction')
  }

  /**
   * Throws if a batch may not be the first one of a transaction. An admission is valid for one transaction.
   * `sequence` is that of the batch, or 0 if it needs no check.
   */
  enter(producer: ProducerIdAndEpoch, term: number, sequence = 0): void {
    const refusal = this.validate(producer, term)
    if (refusal) throw refusal
    const { producerId } = producer
    if (sequence > this.#admitted.get(producerId)!.lowestSequence)
      throw new KafkaError('OUT_OF_ORDER_SEQUENCE_NUMBER', 'the first batch of the transaction is missing')
    this.#admitted.delete(producerId)
    this.#refused.delete(producerId)
  }

  /**
   * Forgets what was agreed for the transaction that a marker ends. If the marker has a new epoch, so has the
   * next transaction. Its first batch may be faster than the marker.
   */
  end({ producerId, producerEpoch, hasNewEpoch }: TransactionEnd): void {
    const endedEpoch = hasNewEpoch ? producerEpoch - 1 : producerEpoch
    for (const agreed of [this.#admitted, this.#asked, this.#refused]) {
      const epoch = agreed.get(producerId)?.producerEpoch
      if (epoch !== undefined && epoch <= endedEpoch) agreed.delete(producerId)
    }
  }
}

/** Returns what was agreed with a producer, unless it was for another epoch, or before another broker led. */
function findPresent<A extends Verification>(
  agreed: ReadonlyMap<number, A>,
  { producerId, producerEpoch }: ProducerIdAndEpoch,
  term: number,
): A | undefined {
  const found = agreed.get(producerId)
  return found?.producerEpoch === producerEpoch && found.term === term ? found : undefined
}
