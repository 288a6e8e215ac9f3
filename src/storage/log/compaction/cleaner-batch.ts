/**
 * Compacts one record batch. The result is the unchanged batch, a smaller batch, a batch without records, or
 * nothing. The rules are Kafka's:
 *
 * - A record is kept if no later record has the same key. Records without a key are removed. A compacted
 *   topic should have none.
 * - A tombstone is removed after its delete horizon (KIP-534), a time that is stored in the tombstone's
 *   batch. The first round of compaction that finds the tombstone sets the horizon to `delete.retention.ms`
 *   after the current time. Before the horizon, consumers can still read the tombstone, and learn that the
 *   key was deleted.
 * - The base offset, last offset, sequences and epoch of a batch never change.
 * - The last batch of each producer is kept, even if no record is left in it. If the broker must read the
 *   whole log at its start, it finds the producer's last sequence in this batch.
 * - Records of aborted transactions are removed.
 * - The marker that ends a transaction is kept while the log has a batch of the transaction. Then it gets a
 *   delete horizon, as a tombstone does. The last marker of a producer without batches is kept, because it
 *   has the producer's epoch. Other control batches are kept.
 * - A changed batch is compressed again with the same codec.
 */
import type { AgeOf } from '../../../base/retention-clock.ts'
import { compress, compressAsync } from '../../../protocol/compression.ts'
import { COSTLY_STEP_RECORDS, type Decompressor } from '../../../protocol/decompressor.ts'
import { KafkaError } from '../../../protocol/errors.ts'
import {
  type BatchRecord,
  buildBatch,
  currentInput,
  type OpenBatch,
  readRecords,
  withRecords,
  writeRecords,
} from '../../../protocol/record.ts'
import {
  BASE_TIMESTAMP_AT,
  baseOffsetOf,
  baseSequenceOf,
  batchBytesOf,
  codecOf,
  hasDeleteHorizon,
  isControl,
  isTransactional,
  lastOffsetOf,
  leaderEpochOf,
  maxTimestampOf,
  NO_TIMESTAMP,
  producerEpochOf,
  producerIdOf,
  RECORD_COUNT_AT,
  readInt64,
  recordCountOf,
  timestampTypeOf,
  writeInt64,
} from '../../../protocol/record-batch.ts'
import type { RecordInput } from '../../../protocol/record-writer.ts'
import type { ProducerEntry } from '../producers/producer-snapshot.ts'
import type { CleanerTransactions } from './cleaner-transactions.ts'
import type { OffsetMap } from './offset-map.ts'

/** Compressing this much takes a few milliseconds. A simulation repeats only if it never needs a thread. */
const INLINE_BYTES_MAX = 256 << 10

export interface CleaningRules {
  keys: OffsetMap
  decompressor: Decompressor
  /**
   * Current time in milliseconds. A tombstone may be removed after its delete horizon. A tombstone without a
   * horizon gets one that is `delete.retention.ms` after the current time.
   */
  nowMs: number
  ageOf: AgeOf
  deleteRetentionMs: number
  /**
   * Offset up to which all replicas have the log. Tombstones and markers from this offset on are kept,
   * because some replica may not have them yet.
   */
  floor: number
  /** The newest state of the producers, by producer id. */
  producers: ReadonlyMap<number, Pick<ProducerEntry, 'lastOffset' | 'producerEpoch'>>
  /** The transactions in the batches. All batches of the log must be cleaned in order, from the first one. */
  transactions: CleanerTransactions
  /**
   * Offset below which markers may be removed. This is the end of the part that was compacted before, and
   * that a checkpoint records as such.
   */
  markersTo: number
  onKept?: (tombstones: KeptTombstones) => void
}

/** The tombstones that stay in a batch. */
export interface KeptTombstones {
  readonly lastOffset: number
  readonly horizonMs: number
}

/**
 * Returns the batch after compaction. If the batch has not changed, this is a view of the buffer. Returns
 * undefined if the whole batch was removed.
 */
export async function cleanBatch(
  buffer: Buffer,
  at: number,
  rules: CleaningRules,
): Promise<Buffer | undefined> {
  const whole = buffer.subarray(at, at + batchBytesOf(buffer, at))
  if (isControl(buffer, at)) return cleanMarker(whole, rules)
  if (rules.transactions.readBatch(buffer, at))
    return isLastOfProducer(buffer, at, rules) ? emptyBatch(buffer, at) : undefined
  return rules.decompressor.open(buffer, at, async batch => {
    const kept = new KeptRecords(batch, rules.decompressor)
    await kept.choose(horizonOf(buffer, at), rules)
    if (kept.count === 0) return isLastOfProducer(buffer, at, rules) ? emptyBatch(buffer, at) : undefined
    const horizon = findNewHorizon(buffer, at, kept, rules)
    const horizonMs = horizon ?? horizonOf(buffer, at)
    if (kept.hasTombstones && horizonMs !== undefined)
      rules.onKept?.({ lastOffset: lastOffsetOf(buffer, at), horizonMs })
    if (kept.count === recordCountOf(buffer, at) && horizon === undefined) return whole
    return rebuild(buffer, at, kept, horizon)
  })
}

/** Returns a batch without its records below an offset. If it has none, this is a view of the buffer. */
export async function dropRecordsBelow(
  offset: number,
  buffer: Buffer,
  at: number,
  decompressor: Decompressor,
): Promise<Buffer> {
  const whole = buffer.subarray(at, at + batchBytesOf(buffer, at))
  if (baseOffsetOf(buffer, at) >= offset || isControl(buffer, at) || recordCountOf(buffer, at) === 0)
    return whole
  if (lastOffsetOf(buffer, at) < offset) return emptyBatch(buffer, at)
  return decompressor.open(buffer, at, async batch => {
    const kept = new KeptRecords(batch, decompressor)
    await kept.chooseFrom(offset)
    if (kept.count === 0) return emptyBatch(buffer, at)
    return kept.count === recordCountOf(buffer, at) ? whole : rebuild(buffer, at, kept, undefined)
  })
}

function cleanMarker(marker: Buffer, rules: CleaningRules): Buffer | undefined {
  const { transactions, producers, markersTo, floor, nowMs, deleteRetentionMs } = rules
  const hasBatches = transactions.readMarker(marker)
  const offset = baseOffsetOf(marker, 0)
  const producer = producers.get(producerIdOf(marker, 0))
  const hasEpoch = producer?.lastOffset === -1 && producer.producerEpoch === producerEpochOf(marker, 0)
  if (!isTransactional(marker, 0) || hasBatches || hasEpoch || offset >= Math.min(markersTo, floor))
    return marker
  if (hasDeleteHorizon(marker, 0))
    return isPastDeleteHorizon(readInt64(marker, BASE_TIMESTAMP_AT), rules) ? undefined : marker
  const deleteHorizonMs = nowMs + deleteRetentionMs
  if (!Number.isSafeInteger(deleteHorizonMs)) return marker
  return buildBatch(readRecords(marker), { ...identityOf(marker, 0), isControl: true, deleteHorizonMs })
}

class KeptRecords {
  count = 0
  /** True if at least one tombstone is kept. */
  hasTombstones = false
  /** True if a kept tombstone is in the part of the log whose keys this round of compaction has not read. */
  hasUnknownTombstones = false
  /** One byte for each record. A batch can have millions, so none of them stays an object for long. */
  readonly #isKept: Uint8Array
  readonly #batch: OpenBatch
  readonly #start: number
  readonly #decompressor: Decompressor

  constructor(batch: OpenBatch, decompressor: Decompressor) {
    this.#batch = batch
    this.#start = batch.cursor.position
    this.#decompressor = decompressor
    this.#isKept = new Uint8Array(Math.min(batch.count, batch.cursor.end - this.#start))
  }

  async chooseFrom(offset: number): Promise<void> {
    const { cursor, baseOffset } = this.#batch
    await this.#forEach(index => {
      if (baseOffset + cursor.offsetDelta < offset) return
      this.#isKept[index] = 1
      this.count++
    })
  }

  async choose(horizon: number | undefined, rules: CleaningRules): Promise<void> {
    const { keys, floor } = rules
    const { cursor, count, baseOffset } = this.#batch
    await this.#forEach(index => {
      const offset = baseOffset + cursor.offsetDelta
      const isTombstone = cursor.valueBytes < 0
      const isKnown = offset <= keys.latestOffset
      const isExpired =
        isTombstone && horizon !== undefined && isPastDeleteHorizon(horizon, rules) && offset < floor
      const isKept = !isKnown || (cursor.keyBytes >= 0 && keys.find(cursor.key!) <= offset && !isExpired)
      if (!isKept) return
      this.#isKept[index] = 1
      this.count++
      if (isTombstone) this.hasTombstones = true
      if (isTombstone && !isKnown) this.hasUnknownTombstones = true
    })
    if (!cursor.isAtEnd) throw new KafkaError('INVALID_RECORD', `batch contains more than ${count} records`)
  }

  /** Encodes the kept records. Their timestamps are relative to the horizon, or else to the first one. */
  async encode(horizon: number | undefined) {
    const chunks: Buffer[] = []
    const pending: RecordInput[] = []
    let baseTimestamp = horizon
    let largestTimestamp = NO_TIMESTAMP
    const flush = () =>
      chunks.push(writeRecords(pending.splice(0), this.#batch.baseOffset, baseTimestamp!, 0))
    await this.#forEach(index => {
      if (!this.#isKept[index]) return
      const record = currentInput(this.#batch)
      baseTimestamp ??= record.timestamp
      largestTimestamp = Math.max(largestTimestamp, record.timestamp)
      if (pending.push(record) === COSTLY_STEP_RECORDS) flush()
    })
    flush()
    return { records: Buffer.concat(chunks), baseTimestamp: baseTimestamp!, largestTimestamp }
  }

  #forEach(visit: (index: number) => void): Promise<unknown> {
    const { cursor } = this.#batch
    cursor.open(cursor.bytes, this.#start, cursor.end)
    const visitCurrent = () => {
      visit(cursor.recordsRead - 1)
      return true
    }
    return this.#decompressor.walk(this.#batch, visitCurrent, COSTLY_STEP_RECORDS)
  }
}

function horizonOf(buffer: Buffer, at: number): number | undefined {
  return hasDeleteHorizon(buffer, at) ? readInt64(buffer, at + BASE_TIMESTAMP_AT) : undefined
}

/**
 * Returns true if a tombstone's delete horizon (the time from which it may be removed) has passed. The
 * horizon is too early if it was computed while the clock was wrong. Therefore, `delete.retention.ms` must
 * also have passed since the horizon was set.
 */
export function isPastDeleteHorizon(
  horizonMs: number,
  { ageOf, deleteRetentionMs }: Pick<CleaningRules, 'ageOf' | 'deleteRetentionMs'>,
): boolean {
  return ageOf(horizonMs) >= 0 && ageOf(horizonMs - deleteRetentionMs) >= deleteRetentionMs
}

/**
 * Returns the new delete horizon of a batch: the time from which its tombstones may be removed. Returns
 * undefined if the batch already has a horizon, or has no tombstones. Also returns undefined if this round of
 * compaction has not read the keys of all its tombstones.
 */
function findNewHorizon(
  buffer: Buffer,
  at: number,
  kept: KeptRecords,
  { nowMs, deleteRetentionMs }: CleaningRules,
): number | undefined {
  if (!kept.hasTombstones || kept.hasUnknownTombstones || hasDeleteHorizon(buffer, at)) return undefined
  const horizon = nowMs + deleteRetentionMs
  return Number.isSafeInteger(horizon) ? horizon : undefined
}

async function rebuild(
  buffer: Buffer,
  at: number,
  kept: KeptRecords,
  newHorizon: number | undefined,
): Promise<Buffer> {
  const deleteHorizonMs = newHorizon ?? horizonOf(buffer, at)
  const { records, baseTimestamp, largestTimestamp } = await kept.encode(deleteHorizonMs)
  const header = buildBatch([], {
    ...identityOf(buffer, at),
    maxTimestamp:
      timestampTypeOf(buffer, at) === 'LogAppendTime' ? maxTimestampOf(buffer, at) : largestTimestamp,
    ...(deleteHorizonMs !== undefined && { deleteHorizonMs }),
  })
  writeInt64(header, BASE_TIMESTAMP_AT, baseTimestamp)
  header.writeInt32BE(kept.count, RECORD_COUNT_AT)
  const codec = codecOf(buffer, at)
  const isSmall = records.length <= INLINE_BYTES_MAX
  return withRecords(header, codec, isSmall ? compress(codec, records) : await compressAsync(codec, records))
}

/** Returns the batch without its records. */
export function emptyBatch(buffer: Buffer, at: number): Buffer {
  return retainRecords(buffer, at, [])
}

/** Returns a batch that is not compressed with only some of its records. */
export function retainRecords(buffer: Buffer, at: number, records: readonly BatchRecord[]): Buffer {
  return buildBatch(records, { ...identityOf(buffer, at), maxTimestamp: maxTimestampOf(buffer, at) })
}

function identityOf(buffer: Buffer, at: number) {
  return {
    baseOffset: baseOffsetOf(buffer, at),
    lastOffset: lastOffsetOf(buffer, at),
    leaderEpoch: leaderEpochOf(buffer, at),
    timestampType: timestampTypeOf(buffer, at),
    producerId: producerIdOf(buffer, at),
    producerEpoch: producerEpochOf(buffer, at),
    baseSequence: baseSequenceOf(buffer, at),
    isTransactional: isTransactional(buffer, at),
  }
}

function isLastOfProducer(buffer: Buffer, at: number, { producers }: CleaningRules): boolean {
  return producers.get(producerIdOf(buffer, at))?.lastOffset === lastOffsetOf(buffer, at)
}
