/**
 * Reads the records of a batch, compressed or not, and builds batches from records.
 *
 * The keys and values of the records are slices of the batch or of its decompressed bytes, not copies. A new
 * batch has its own buffer, which has exactly the size of the batch. record-cursor.ts describes the format of
 * a record.
 */
import type { DecompressionLimits } from './compression.ts'
import { Compression, type CompressionName, compress, decompress, storedBatchLimits } from './compression.ts'
import { KafkaError } from './errors.ts'
import {
  ATTRIBUTES_AT,
  attributesOf,
  BASE_SEQUENCE_AT,
  BASE_TIMESTAMP_AT,
  BATCH_HEADER_BYTES,
  BATCH_LENGTH_AT,
  BATCH_LENGTH_END,
  BATCH_MAGIC,
  BatchAttribute,
  baseOffsetOf,
  baseTimestampOf,
  batchBytesOf,
  codecOf,
  LAST_OFFSET_DELTA_AT,
  LEADER_EPOCH_AT,
  MAGIC_AT,
  MAX_TIMESTAMP_AT,
  maxTimestampOf,
  NO_PRODUCER_EPOCH,
  NO_PRODUCER_ID,
  NO_SEQUENCE,
  NO_TIMESTAMP,
  PRODUCER_EPOCH_AT,
  PRODUCER_ID_AT,
  RECORD_COUNT_AT,
  recordCountOf,
  stampCrc,
  type TimestampType,
  timestampTypeOf,
  writeInt64,
} from './record-batch.ts'
import { type EncodedHeaders, RecordCursor, type RecordHeader } from './record-cursor.ts'
import { type RecordInput, recordBytes, writeRecord } from './record-writer.ts'

const STORED_LIMITS = storedBatchLimits()

/** A record that was read from a batch. */
export interface BatchRecord {
  readonly offset: number
  readonly timestamp: number
  readonly key: Buffer | null
  readonly value: Buffer | null
  readonly headers: readonly RecordHeader[]
  /** The headers before `headers`, which were beyond the reader's limit. They can only be written again. */
  readonly encodedHeaders?: EncodedHeaders
}

export interface BatchOptions {
  readonly compression?: CompressionName
  readonly compressionLevel?: number
  /** Returns a buffer of exactly this size for the records. The default is new memory. */
  readonly allocate?: (bytes: number) => Buffer
  readonly baseOffset?: number
  /**
   * Last offset of the batch. The default is the offset of the last record. If compaction has removed records
   * from the end of the batch, the last offset is higher.
   */
  readonly lastOffset?: number
  readonly leaderEpoch?: number
  readonly timestampType?: TimestampType
  /**
   * Largest timestamp in the header of the batch. The default is the largest timestamp of the records. This
   * option is required for LogAppendTime, and for a batch without records.
   */
  readonly maxTimestamp?: number
  readonly producerId?: number
  readonly producerEpoch?: number
  readonly baseSequence?: number
  readonly isTransactional?: boolean
  readonly isControl?: boolean
  /**
   * Time after which compaction may delete the tombstones and transaction markers in the batch. The header
   * contains it in place of the base timestamp (KIP-534).
   */
  readonly deleteHorizonMs?: number
}

/** A batch with a cursor to read its records, for callers that need only parts of each record. */
export interface OpenBatch {
  readonly cursor: RecordCursor
  readonly count: number
  readonly baseOffset: number
  readonly baseTimestamp: number
  /** Timestamp of all records if the batch uses LogAppendTime, and undefined otherwise. */
  readonly appendTimestamp: number | undefined
}

/**
 * Decompresses the records of a batch if necessary, and returns a cursor to read them. Call `cursor.next()`
 * once for each record.
 */
export function openRecords(
  buffer: Buffer,
  at: number,
  limits: DecompressionLimits = STORED_LIMITS,
): OpenBatch {
  const codec = codecOf(buffer, at)
  const start = at + BATCH_HEADER_BYTES
  const end = at + batchBytesOf(buffer, at)
  const cursor = new RecordCursor()
  if (codec === Compression.none) {
    cursor.open(buffer, start, end)
  } else {
    const bytes = decompress(codec, buffer.subarray(start, end), limits)
    cursor.open(bytes, 0, bytes.length)
  }
  return withCursor(buffer, at, cursor)
}

/** Like `openRecords`, for a batch whose records the caller has already decompressed. */
export function openDecompressed(buffer: Buffer, at: number, records: Buffer): OpenBatch {
  return withCursor(buffer, at, new RecordCursor().open(records, 0, records.length))
}

function withCursor(buffer: Buffer, at: number, cursor: RecordCursor): OpenBatch {
  const isAppendTime = timestampTypeOf(buffer, at) === 'LogAppendTime'
  return {
    cursor,
    count: recordCountOf(buffer, at),
    baseOffset: baseOffsetOf(buffer, at),
    baseTimestamp: baseTimestampOf(buffer, at),
    appendTimestamp: isAppendTime ? maxTimestampOf(buffer, at) : undefined,
  }
}

/** Returns the records of a batch one at a time. */
export function* iterateRecords(
  buffer: Buffer,
  at = 0,
  limits: DecompressionLimits = STORED_LIMITS,
): Generator<BatchRecord, void> {
  const batch = openRecords(buffer, at, limits)
  for (let index = 0; index < batch.count; index++) {
    batch.cursor.next()
    yield currentRecord(batch)
  }
  if (!batch.cursor.isAtEnd)
    throw new KafkaError('INVALID_RECORD', `batch contains more than ${batch.count} records`)
}

export function readRecords(
  buffer: Buffer,
  at = 0,
  limits: DecompressionLimits = STORED_LIMITS,
): BatchRecord[] {
  return [...iterateRecords(buffer, at, limits)]
}

/** Returns the record to which the cursor has moved, and decodes at most its last `headersMax` headers. */
export function currentRecord(batch: OpenBatch, headersMax = Number.POSITIVE_INFINITY): BatchRecord {
  const { cursor } = batch
  const isWhole = cursor.headerCount <= headersMax
  const record = {
    offset: batch.baseOffset + cursor.offsetDelta,
    timestamp: currentTimestamp(batch),
    key: cursor.key,
    value: cursor.value,
    headers: isWhole ? cursor.headers : [],
  }
  if (isWhole) return record
  // Otherwise a record that seems small would keep the memory of its headers.
  return headersMax === 0 ? copyOfRecord(record) : { ...record, ...cursor.splitHeaders(headersMax) }
}

/** Returns a record that does not keep the memory of its batch. */
export function copyOfRecord(record: BatchRecord): BatchRecord {
  const { offset, timestamp, key, value, headers, encodedHeaders } = record
  const copy = (bytes: Buffer | null) => bytes && Buffer.from(bytes)
  const copies = headers.map(header => ({ key: copy(header.key)!, value: copy(header.value) }))
  const copied = { offset, timestamp, key: copy(key), value: copy(value), headers: copies }
  if (!encodedHeaders) return copied
  return { ...copied, encodedHeaders: { ...encodedHeaders, bytes: Buffer.from(encodedHeaders.bytes) } }
}

/** Returns the size of a record's key, value and headers. */
export function payloadBytesOf({ key, value, headers, encodedHeaders }: BatchRecord): number {
  let bytes = (key?.length ?? 0) + (value?.length ?? 0) + (encodedHeaders?.bytes.length ?? 0)
  for (const header of headers) bytes += header.key.length + (header.value?.length ?? 0)
  return bytes
}

/** Returns the record at the cursor in a form that can be written again. Its headers stay encoded. */
export function currentInput(batch: OpenBatch) {
  const { offsetDelta, key, value, encodedHeaders } = batch.cursor
  return {
    offset: batch.baseOffset + offsetDelta,
    timestamp: currentTimestamp(batch),
    key,
    value,
    encodedHeaders,
  }
}

export function currentTimestamp({ appendTimestamp, baseTimestamp, cursor }: OpenBatch): number {
  return appendTimestamp ?? baseTimestamp + cursor.timestampDelta
}

/**
 * Builds a batch from these records and options. Does not check whether producers are allowed to send such a
 * batch.
 */
export function buildBatch(records: readonly RecordInput[], options: BatchOptions = {}): Buffer {
  const codec = Compression[options.compression ?? 'none']
  const baseOffset = options.baseOffset ?? records[0]?.offset ?? 0
  const baseTimestamp = options.deleteHorizonMs ?? records[0]?.timestamp ?? NO_TIMESTAMP
  const headBytes = codec === Compression.none ? BATCH_HEADER_BYTES : 0
  let bytes = writeRecords(records, baseOffset, baseTimestamp, headBytes, options.allocate)
  if (codec !== Compression.none) bytes = withHeaderRoom(compress(codec, bytes, options.compressionLevel))
  const lastRecordOffset = records.at(-1)?.offset ?? baseOffset + Math.max(0, records.length - 1)
  bytes.writeInt32BE(bytes.length - BATCH_LENGTH_END, BATCH_LENGTH_AT)
  bytes.writeInt32BE(options.leaderEpoch ?? -1, LEADER_EPOCH_AT)
  bytes[MAGIC_AT] = BATCH_MAGIC
  bytes.writeInt16BE(attributesFrom(codec, options), ATTRIBUTES_AT)
  bytes.writeInt32BE((options.lastOffset ?? lastRecordOffset) - baseOffset, LAST_OFFSET_DELTA_AT)
  writeInt64(bytes, 0, baseOffset)
  writeInt64(bytes, BASE_TIMESTAMP_AT, baseTimestamp)
  writeInt64(bytes, MAX_TIMESTAMP_AT, options.maxTimestamp ?? largestTimestamp(records))
  writeInt64(bytes, PRODUCER_ID_AT, options.producerId ?? NO_PRODUCER_ID)
  bytes.writeInt16BE(options.producerEpoch ?? NO_PRODUCER_EPOCH, PRODUCER_EPOCH_AT)
  bytes.writeInt32BE(options.baseSequence ?? NO_SEQUENCE, BASE_SEQUENCE_AT)
  bytes.writeInt32BE(records.length, RECORD_COUNT_AT)
  stampCrc(bytes, 0)
  return bytes
}

/**
 * Returns a copy of the batch with another compression codec. `compressed` contains the same records, which
 * the caller has already compressed. The rest of the header stays the same.
 */
export function withRecords(batch: Buffer, codec: number, compressed: Buffer): Buffer {
  const bytes = withHeaderRoom(compressed)
  batch.copy(bytes, 0, 0, BATCH_HEADER_BYTES)
  bytes.writeInt32BE(bytes.length - BATCH_LENGTH_END, BATCH_LENGTH_AT)
  bytes.writeInt16BE((attributesOf(batch, 0) & ~BatchAttribute.CODEC_MASK) | codec, ATTRIBUTES_AT)
  stampCrc(bytes, 0)
  return bytes
}

/** Encodes records, and leaves `headBytes` of room before them. */
export function writeRecords(
  records: readonly RecordInput[],
  baseOffset: number,
  baseTimestamp: number,
  headBytes: number,
  allocate: (bytes: number) => Buffer = Buffer.allocUnsafeSlow,
): Buffer {
  let total = headBytes
  for (const [index, record] of records.entries()) {
    const offsetDelta = (record.offset ?? baseOffset + index) - baseOffset
    total += recordBytes(record, (record.timestamp ?? NO_TIMESTAMP) - baseTimestamp, offsetDelta)
  }
  const bytes = allocate(total)
  let at = headBytes
  for (const [index, record] of records.entries()) {
    const offsetDelta = (record.offset ?? baseOffset + index) - baseOffset
    at = writeRecord(bytes, at, record, (record.timestamp ?? NO_TIMESTAMP) - baseTimestamp, offsetDelta)
  }
  return bytes
}

function withHeaderRoom(compressed: Buffer): Buffer {
  const bytes = Buffer.allocUnsafeSlow(BATCH_HEADER_BYTES + compressed.length)
  compressed.copy(bytes, BATCH_HEADER_BYTES)
  return bytes
}

function attributesFrom(codec: number, options: BatchOptions): number {
  return (
    codec |
    (options.timestampType === 'LogAppendTime' ? BatchAttribute.LOG_APPEND_TIME : 0) |
    (options.isTransactional ? BatchAttribute.TRANSACTIONAL : 0) |
    (options.isControl ? BatchAttribute.CONTROL : 0) |
    (options.deleteHorizonMs === undefined ? 0 : BatchAttribute.DELETE_HORIZON)
  )
}

function largestTimestamp(records: readonly RecordInput[]): number {
  let largest = NO_TIMESTAMP
  for (const { timestamp = NO_TIMESTAMP } of records) if (timestamp > largest) largest = timestamp
  return largest
}
