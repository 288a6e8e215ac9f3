/**
 * Keeps the first batches of an idempotent producer in order, when this broker has told it to send one again.
 *
 * A partition takes any sequence from a producer that it does not know. Without this, it would take the
 * second batch, and then refuse the first one for good.
 *
 * Invariant: all partitions share one limit, and each entry expires.
 */
import type { Clock } from '../../base/clock.ts'
import { setNewest } from '../../base/collections/maps.ts'
import { errorCodeOf } from '../../protocol/error-code-of.ts'
import { isRetriable, KafkaError } from '../../protocol/errors.ts'
import {
  BATCH_HEADER_BYTES,
  baseSequenceOf,
  NO_PRODUCER_ID,
  producerEpochOf,
  producerIdOf,
} from '../../protocol/record-batch.ts'
import type { PartitionLog } from '../../storage/log/partition-log.ts'

const BATCHES_MAX = 10_000
/** By then, the batches in flight have timed out, and another leader may have stored the first one. */
const EXPIRY_MS = 30_000

interface Place {
  readonly topicId: string
  readonly index: number
  /** Undefined while this broker has no open replica. */
  readonly log?: PartitionLog
}

export class PostponedBatches {
  readonly #clock: Clock
  readonly #first = new Map<string, Readonly<Record<'epoch' | 'sequence' | 'untilMs', number>>>()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Notes a refused batch, if its producer will send it again. The batch may be malformed. */
  record(place: Place, batch: Buffer, error: unknown): void {
    if (!isRetriable(errorCodeOf(error)) || !hasProducer(batch)) return
    const key = keyOf(place, batch)
    if (place.log?.producers.has(producerIdOf(batch, 0)) || this.#isLater(key, batch)) return
    const untilMs = this.#clock.mono() + EXPIRY_MS
    const first = { epoch: producerEpochOf(batch, 0), sequence: baseSequenceOf(batch, 0), untilMs }
    setNewest(this.#first, key, first, BATCHES_MAX)
  }

  /** Throws if an earlier batch of the same producer is still to come. The producer then sends both again. */
  requireTurn(place: Place, batch: Buffer): void {
    const key = keyOf(place, batch)
    if (this.#isLater(key, batch))
      throw new KafkaError('OUT_OF_ORDER_SEQUENCE_NUMBER', 'an earlier batch was not stored')
    this.#first.delete(key)
  }

  #isLater(key: string, batch: Buffer): boolean {
    const first = this.#first.get(key)
    if (first?.epoch !== producerEpochOf(batch, 0)) return false
    return first.sequence < baseSequenceOf(batch, 0) && this.#clock.mono() < first.untilMs
  }
}

function hasProducer(batch: Buffer): boolean {
  try {
    return batch.length >= BATCH_HEADER_BYTES && producerIdOf(batch, 0) !== NO_PRODUCER_ID
  } catch {
    return false // the id is out of range
  }
}

function keyOf({ topicId, index }: Place, batch: Buffer): string {
  return `${topicId} ${index} ${producerIdOf(batch, 0)}`
}
