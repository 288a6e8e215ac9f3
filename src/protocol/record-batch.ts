/**
 * Reads and updates the headers of record batches (magic 2) in place.
 *
 *      0 base offset int64          27 base timestamp int64
 *      8 batch length int32         35 max timestamp int64
 *     12 leader epoch int32         43 producer id int64
 *     16 magic int8                 51 producer epoch int16
 *     17 crc uint32                 53 base sequence int32
 *     21 attributes int16           57 record count int32
 *     23 last offset delta int32    61 records
 *
 * The functions take a buffer and the position `at` of the first byte of the batch. They allocate no memory.
 * They assume that the header is complete: call `checkBatch` or `findCorruption` (record-batch-check.ts)
 * first.
 *
 * The checksum covers everything from the attributes to the end of the batch. So the base offset and the
 * leader epoch can be changed without computing the checksum again. docs/formats/record-batch.md describes
 * all fields.
 */
import { crc32c } from '../base/crc32c.ts'
import { KafkaError } from './errors.ts'

export const BATCH_HEADER_BYTES = 61
/**
 * Size of the first two fields, base offset and batch length. The batch length does not include these bytes.
 */
export const BATCH_LENGTH_END = 12
export const BATCH_MAGIC = 2

export const NO_TIMESTAMP = -1
export const NO_PRODUCER_ID = -1
export const NO_PRODUCER_EPOCH = -1
export const NO_SEQUENCE = -1

export const BATCH_LENGTH_AT = 8
export const LEADER_EPOCH_AT = 12
export const MAGIC_AT = 16
export const CRC_AT = 17
export const ATTRIBUTES_AT = 21
export const LAST_OFFSET_DELTA_AT = 23
export const BASE_TIMESTAMP_AT = 27
export const MAX_TIMESTAMP_AT = 35
export const PRODUCER_ID_AT = 43
export const PRODUCER_EPOCH_AT = 51
export const BASE_SEQUENCE_AT = 53
export const RECORD_COUNT_AT = 57

/** Bits of the attributes. The lowest three bits are the number of the compression codec. */
export const BatchAttribute = {
  CODEC_MASK: 0x07,
  LOG_APPEND_TIME: 0x08,
  TRANSACTIONAL: 0x10,
  CONTROL: 0x20,
  DELETE_HORIZON: 0x40,
} as const

export type TimestampType = 'CreateTime' | 'LogAppendTime'

export function baseOffsetOf(buffer: Buffer, at: number): number {
  return readInt64(buffer, at)
}

/** Returns the size of the whole batch in bytes. */
export function batchBytesOf(buffer: Buffer, at: number): number {
  return BATCH_LENGTH_END + readInt32(buffer, at + BATCH_LENGTH_AT)
}

export function leaderEpochOf(buffer: Buffer, at: number): number {
  return readInt32(buffer, at + LEADER_EPOCH_AT)
}

export function magicOf(buffer: Buffer, at: number): number {
  return (buffer[at + MAGIC_AT]! << 24) >> 24
}

/** Returns the checksum stored in the header. */
export function crcOf(buffer: Buffer, at: number): number {
  return readInt32(buffer, at + CRC_AT) >>> 0
}

/** Computes the checksum from the bytes of the batch. */
export function computeCrc(buffer: Buffer, at: number): number {
  return crc32c(buffer, at + ATTRIBUTES_AT, at + batchBytesOf(buffer, at))
}

export function attributesOf(buffer: Buffer, at: number): number {
  return readInt16(buffer, at + ATTRIBUTES_AT)
}

/** Returns the number of the compression codec: 0 none, 1 gzip, 2 snappy, 3 lz4, 4 zstd. */
export function codecOf(buffer: Buffer, at: number): number {
  return buffer[at + ATTRIBUTES_AT + 1]! & BatchAttribute.CODEC_MASK
}

export function timestampTypeOf(buffer: Buffer, at: number): TimestampType {
  return hasAttribute(buffer, at, BatchAttribute.LOG_APPEND_TIME) ? 'LogAppendTime' : 'CreateTime'
}

export function isTransactional(buffer: Buffer, at: number): boolean {
  return hasAttribute(buffer, at, BatchAttribute.TRANSACTIONAL)
}

export function isControl(buffer: Buffer, at: number): boolean {
  return hasAttribute(buffer, at, BatchAttribute.CONTROL)
}

/**
 * Returns whether the field for the base timestamp contains a delete horizon instead. The delete horizon is
 * the time after which compaction may delete the tombstones and transaction markers in the batch (KIP-534).
 */
export function hasDeleteHorizon(buffer: Buffer, at: number): boolean {
  return hasAttribute(buffer, at, BatchAttribute.DELETE_HORIZON)
}

export function lastOffsetDeltaOf(buffer: Buffer, at: number): number {
  return readInt32(buffer, at + LAST_OFFSET_DELTA_AT)
}

export function lastOffsetOf(buffer: Buffer, at: number): number {
  return baseOffsetOf(buffer, at) + lastOffsetDeltaOf(buffer, at)
}

export function baseTimestampOf(buffer: Buffer, at: number): number {
  return readInt64(buffer, at + BASE_TIMESTAMP_AT)
}

export function maxTimestampOf(buffer: Buffer, at: number): number {
  return readInt64(buffer, at + MAX_TIMESTAMP_AT)
}

export function producerIdOf(buffer: Buffer, at: number): number {
  return readInt64(buffer, at + PRODUCER_ID_AT)
}

/** A producer with its epoch. A higher epoch fences all lower ones of the same id. */
export interface ProducerIdAndEpoch {
  readonly producerId: number
  readonly producerEpoch: number
}

export function producerOf(buffer: Buffer, at: number): ProducerIdAndEpoch {
  return { producerId: producerIdOf(buffer, at), producerEpoch: producerEpochOf(buffer, at) }
}

export function producerEpochOf(buffer: Buffer, at: number): number {
  return readInt16(buffer, at + PRODUCER_EPOCH_AT)
}

export function baseSequenceOf(buffer: Buffer, at: number): number {
  return readInt32(buffer, at + BASE_SEQUENCE_AT)
}

/** Returns the sequence number of the last record. After 2^31−1, sequence numbers continue with 0. */
export function lastSequenceOf(buffer: Buffer, at: number): number {
  const base = baseSequenceOf(buffer, at)
  return base === NO_SEQUENCE ? NO_SEQUENCE : (base + lastOffsetDeltaOf(buffer, at)) % 0x8000_0000
}

export function recordCountOf(buffer: Buffer, at: number): number {
  return readInt32(buffer, at + RECORD_COUNT_AT)
}

/**
 * Returns the positions of all complete batches between `start` and `end`. Ignores an incomplete batch at the
 * end.
 */
export function* batchPositions(buffer: Buffer, start = 0, end = buffer.length): Generator<number, void> {
  for (let at = start; at + BATCH_LENGTH_END <= end;) {
    const next = at + batchBytesOf(buffer, at)
    if (next < at + BATCH_HEADER_BYTES || next > end) return
    yield at
    at = next
  }
}

/**
 * Sets the base offset and the leader epoch of a batch. The checksum stays valid, because it does not cover
 * these fields.
 */
export function stampBatch(buffer: Buffer, at: number, baseOffset: number, leaderEpoch: number): void {
  writeInt64(buffer, at, baseOffset)
  writeInt32(buffer, at + LEADER_EPOCH_AT, leaderEpoch)
}

/** Sets the timestamp of all records to `nowMs`, as `message.timestamp.type=LogAppendTime` requires. */
export function stampLogAppendTime(buffer: Buffer, at: number, nowMs: number): void {
  buffer[at + ATTRIBUTES_AT + 1]! |= BatchAttribute.LOG_APPEND_TIME
  setMaxTimestamp(buffer, at, nowMs)
}

/** Sets the largest timestamp in the header, and computes the checksum again. */
export function setMaxTimestamp(buffer: Buffer, at: number, maxTimestamp: number): void {
  writeInt64(buffer, at + MAX_TIMESTAMP_AT, maxTimestamp)
  stampCrc(buffer, at)
}

export function stampCrc(buffer: Buffer, at: number): void {
  writeInt32(buffer, at + CRC_AT, computeCrc(buffer, at))
}

/**
 * Returns whether the header contains a base offset and a last offset delta that can occur in a log. If so,
 * `baseOffsetOf` does not throw.
 */
export function hasPlausibleOffset(buffer: Buffer, at: number): boolean {
  return buffer[at] === 0 && buffer[at + 1]! <= 0x1f && lastOffsetDeltaOf(buffer, at) >= 0
}

/** Reads an int64. Throws if a JavaScript number cannot represent the value exactly. */
export function readInt64(buffer: Buffer, at: number): number {
  const high = readInt32(buffer, at)
  const low = readInt32(buffer, at + 4) >>> 0
  // Hot path: a product is a double, and V8 then boxes every field that such an offset ever reaches.
  if (high === 0) return low
  const value = high * 0x1_0000_0000 + low
  if (!Number.isSafeInteger(value)) {
    throw new KafkaError('INVALID_RECORD', `int64 at byte ${at} is outside ±(2^53−1)`)
  }
  return value
}

export function writeInt64(buffer: Buffer, at: number, value: number): void {
  const high = Math.floor(value / 0x1_0000_0000)
  writeInt32(buffer, at, high)
  writeInt32(buffer, at + 4, value - high * 0x1_0000_0000)
}

/**
 * Reads an int32. Hot path: the methods of `Buffer` take three times as long, because they also check the
 * position.
 */
function readInt32(buffer: Buffer, at: number): number {
  return (buffer[at]! << 24) | (buffer[at + 1]! << 16) | (buffer[at + 2]! << 8) | buffer[at + 3]!
}

function readInt16(buffer: Buffer, at: number): number {
  return ((buffer[at]! << 24) | (buffer[at + 1]! << 16)) >> 16
}

function writeInt32(buffer: Buffer, at: number, value: number): void {
  buffer[at] = value >>> 24
  buffer[at + 1] = value >>> 16
  buffer[at + 2] = value >>> 8
  buffer[at + 3] = value
}

function hasAttribute(buffer: Buffer, at: number, bit: number): boolean {
  return (buffer[at + ATTRIBUTES_AT + 1]! & bit) !== 0
}
