/**
 * Reads the records in a Fetch response, beginning at a given offset.
 *
 * Control batches are skipped. If the reader wants only committed records, aborted transactions are skipped
 * too (KIP-98). An aborted transaction extends from its first offset to its abort marker.
 */
import { KafkaError } from '../protocol/errors.ts'
import { findOtherMagic } from '../protocol/other-formats.ts'
import { type BatchRecord, iterateRecords } from '../protocol/record.ts'
import * as batch from '../protocol/record-batch.ts'
import { findDamage } from '../protocol/record-batch-check.ts'
import { ControlType, controlTypeOf } from '../protocol/record-control.ts'

export interface FetchedRecord extends BatchRecord {
  readonly leaderEpoch: number
  readonly producerId: number
  readonly producerEpoch: number
  readonly attributes: number
}

export interface AbortedTransaction {
  readonly producerId: number
  readonly firstOffset: number
}

export interface FetchedRecords {
  readonly records: FetchedRecord[]
  /**
   * The offset from which to continue reading. This is the offset after the last complete batch, even if all
   * records of the batch were skipped.
   */
  readonly nextOffset: number
}

/**
 * Returns the records before the first unreadable batch. If the first batch is unreadable, throws its error
 * instead. A caller that continues at `nextOffset` therefore gets all readable records first, and then the
 * error.
 */
export function readFetched(
  bytes: Buffer,
  fromOffset: number,
  aborted: readonly AbortedTransaction[] = [],
): FetchedRecords {
  const open = new OpenAborts(aborted)
  const records: FetchedRecord[] = []
  let nextOffset = fromOffset
  let failure: unknown
  for (const at of batch.batchPositions(bytes)) {
    try {
      requireWhole(bytes, at)
      // A batch may have more records than a call takes arguments.
      if (open.admits(bytes, at)) for (const record of readBatch(bytes, at, fromOffset)) records.push(record)
    } catch (error) {
      failure = unreadable(bytes, at, error)
      break
    }
    nextOffset = Math.max(nextOffset, batch.lastOffsetOf(bytes, at) + 1)
  }
  if (nextOffset === fromOffset) {
    refuseOtherFormat(bytes, fromOffset)
    if (failure) throw failure
  }
  return { records, nextOffset }
}

/**
 * Throws if the messages have a format from before Kafka 0.11. Apache Kafka sends such messages unchanged.
 * Without this check, the topic would seem empty.
 */
function refuseOtherFormat(bytes: Buffer, fromOffset: number): void {
  const magic = findOtherMagic(bytes, 0, bytes.length, fromOffset)
  if (magic === undefined) return
  const text = `the messages from offset ${fromOffset} on have format v${magic}, and only v2 can be read`
  throw new KafkaError('UNSUPPORTED_FOR_MESSAGE_FORMAT', text)
}

export function requireWhole(bytes: Buffer, at: number): void {
  const damage = findDamage(bytes, at, bytes.length)
  if (damage) throw new KafkaError('CORRUPT_MESSAGE', damage)
}

function unreadable(bytes: Buffer, at: number, error: unknown): unknown {
  if (!(error instanceof KafkaError)) return error
  const [first, last] = [batch.baseOffsetOf(bytes, at), batch.lastOffsetOf(bytes, at)]
  const reason = `offsets ${first} to ${last} cannot be read: ${error.message}; reading can continue at ${last + 1}`
  return new KafkaError('CORRUPT_MESSAGE', reason)
}

function readBatch(bytes: Buffer, at: number, fromOffset: number): FetchedRecord[] {
  const records: FetchedRecord[] = []
  const common = {
    leaderEpoch: batch.leaderEpochOf(bytes, at),
    producerId: batch.producerIdOf(bytes, at),
    producerEpoch: batch.producerEpochOf(bytes, at),
    attributes: batch.attributesOf(bytes, at),
  }
  for (const record of iterateRecords(bytes, at)) {
    // Brokers send whole batches, so the first batch can begin before the requested offset.
    if (record.offset >= fromOffset) records.push({ ...record, ...common })
  }
  return records
}

/** Tracks which producers are within an aborted transaction. */
export class OpenAborts {
  readonly #coming: AbortedTransaction[]
  readonly #producers = new Set<number>()

  constructor(aborted: readonly AbortedTransaction[]) {
    this.#coming = [...aborted].sort((a, b) => a.firstOffset - b.firstOffset)
  }

  /**
   * Returns whether the batch has records for the reader. This method must be called for every batch, in
   * offset order, because it also keeps track of the aborted transactions.
   */
  admits(bytes: Buffer, at: number): boolean {
    const lastOffset = batch.lastOffsetOf(bytes, at)
    while (this.#coming[0] !== undefined && this.#coming[0].firstOffset <= lastOffset)
      this.#producers.add(this.#coming.shift()!.producerId)
    const producerId = batch.producerIdOf(bytes, at)
    if (batch.isControl(bytes, at)) {
      if (isAbortMarker(bytes, at)) this.#producers.delete(producerId)
      return false
    }
    return !(batch.isTransactional(bytes, at) && this.#producers.has(producerId))
  }
}

function isAbortMarker(bytes: Buffer, at: number): boolean {
  for (const { key } of iterateRecords(bytes, at)) return controlTypeOf(key) === ControlType.ABORT
  return false
}
