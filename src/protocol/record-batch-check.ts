/**
 * Checks record batches before they enter a log.
 *
 * - `findCorruption` checks only whether the bytes are intact: length, magic and checksum. This is enough for
 *   recovery, and for the search for damaged batches.
 * - `checkBatch` also checks the header of a batch from a producer.
 * - `RecordValidator` checks each record, in steps and without allocating memory.
 *
 * Invalid batches are refused with the same errors as in Kafka. docs/formats/record-batch.md lists these
 * errors.
 */
import { type InvalidRecord, InvalidRecordsError, KafkaError, LimitError } from './errors.ts'
import {
  attributesOf,
  BATCH_HEADER_BYTES,
  BATCH_LENGTH_AT,
  BATCH_LENGTH_END,
  BATCH_MAGIC,
  BatchAttribute,
  baseOffsetOf,
  baseSequenceOf,
  baseTimestampOf,
  batchBytesOf,
  codecOf,
  computeCrc,
  crcOf,
  isControl,
  isTransactional,
  lastOffsetDeltaOf,
  MAGIC_AT,
  magicOf,
  NO_PRODUCER_ID,
  NO_TIMESTAMP,
  producerEpochOf,
  producerIdOf,
  recordCountOf,
} from './record-batch.ts'
import { RecordCursor } from './record-cursor.ts'

/**
 * The rules of a topic for batches from producers. The same object can be used to check all batches of the
 * topic.
 */
export interface BatchRules {
  /** Largest size of a batch in bytes (`max.message.bytes`). */
  readonly batchBytesMax: number
  /** Whether each record must have a key. This is true for compacted topics. */
  readonly requireKeys: boolean
  /**
   * Largest age of a timestamp in milliseconds (`message.timestamp.before.max.ms`). Infinity if the broker
   * sets the timestamps.
   */
  readonly timestampBeforeMaxMs: number
  /**
   * Largest number of milliseconds by which a timestamp may be ahead of the broker's clock
   * (`message.timestamp.after.max.ms`). Infinity if the broker sets the timestamps.
   */
  readonly timestampAfterMaxMs: number
  /** Largest size of a record of a compressed batch in bytes (`max.decompressed.message.bytes`). */
  readonly decompressedRecordBytesMax?: number
  /** Set if the disk has room only for tombstones: the text of the KAFKA_STORAGE_ERROR for other records. */
  readonly valueRefusal?: string
}

const CODEC_MAX = 4
const ATTRIBUTE_BITS_KNOWN = 0x7f

/**
 * Returns a description of the damage to the batch at position `at`, or undefined if the batch is intact. An
 * intact batch has a plausible length, ends before `end`, and has magic 2 and the right checksum.
 */
export function findCorruption(buffer: Buffer, at: number, end: number): string | undefined {
  const available = end - at
  if (available < BATCH_LENGTH_END) return `${available} bytes is too short for a batch`
  const length = buffer.readInt32BE(at + BATCH_LENGTH_AT)
  if (length > available - BATCH_LENGTH_END) return `batch of ${length} bytes is truncated after ${available}`
  if (length > MAGIC_AT - BATCH_LENGTH_END) {
    const magic = magicOf(buffer, at)
    if (magic !== BATCH_MAGIC) return `magic ${magic} instead of ${BATCH_MAGIC}`
  }
  if (length < BATCH_HEADER_BYTES - BATCH_LENGTH_END)
    return `batch length ${length} is shorter than a batch header`
  const crc = computeCrc(buffer, at)
  if (crc !== crcOf(buffer, at)) return `CRC ${hex(crcOf(buffer, at))} in the header, ${hex(crc)} computed`
  return undefined
}

/**
 * Checks everything about a producer's batch except its records. Returns the size of the batch in bytes.
 *
 * The caller compares this size with the number of bytes received, because Produce does not allow more bytes
 * after the batch. The timestamps in the header are not checked, because some clients write wrong ones.
 * `RecordValidator` determines the largest timestamp from the records.
 */
export function checkBatch(buffer: Buffer, at: number, end: number, rules: BatchRules): number {
  refuseIncomplete(buffer, at, end)
  const damage = findCorruption(buffer, at, end)
  if (damage !== undefined) throw new KafkaError('CORRUPT_MESSAGE', damage)
  const bytes = batchBytesOf(buffer, at)
  if (bytes > rules.batchBytesMax) {
    throw new LimitError(
      'message.max.bytes',
      'MESSAGE_TOO_LARGE',
      `batch of ${bytes} bytes exceeds the limit of ${rules.batchBytesMax}`,
    )
  }
  checkAttributes(buffer, at)
  checkOffsets(buffer, at)
  checkProducer(buffer, at)
  return bytes
}

/** Number of records and headers after which a step ends. They take about a millisecond. */
const STEP_ITEMS = 131_072
/** Number of invalid records for which the response contains a reason. Further ones have only their index. */
const DESCRIBED_MAX = 100
/** Number of invalid records that a response lists at most. A compressed batch can have millions. */
const LISTED_MAX = 10_000
/** Size of a listed record in the response. Beyond `DESCRIBED_MAX`, the list stays smaller than its batch. */
const LISTED_BYTES = 6

/** Checks the records of a batch whose header `checkBatch` has accepted. It can be opened again and again. */
export class RecordValidator {
  /** The largest timestamp so far, or −1. The header of the batch may claim another one. */
  largestTimestamp = NO_TIMESTAMP
  /** Number of records and headers that were checked. */
  items = 0
  readonly #cursor = new RecordCursor()
  #count = 0
  #baseTimestamp = 0
  #isCompressed = false
  #batchBytes = 0
  #invalid: { listed: InvalidRecord[]; count: number; hasUntimely: boolean } | undefined

  /** Begins with the batch at a position. A compressed batch needs its decompressed `records`. */
  open(buffer: Buffer, at: number, records?: Buffer): this {
    this.largestTimestamp = NO_TIMESTAMP
    this.items = 0
    this.#count = recordCountOf(buffer, at)
    this.#baseTimestamp = baseTimestampOf(buffer, at)
    this.#isCompressed = codecOf(buffer, at) !== 0
    this.#batchBytes = batchBytesOf(buffer, at)
    this.#invalid = undefined
    if (records) this.#cursor.open(records, 0, records.length)
    else this.#cursor.open(buffer, at + BATCH_HEADER_BYTES, at + this.#batchBytes)
    return this
  }

  /** Releases the bytes of the batch. */
  close(): void {
    this.#cursor.close()
  }

  /** Checks the next records, and returns whether the batch is finished. Throws if it is invalid. */
  step(rules: BatchRules, nowMs: number): boolean {
    const cursor = this.#cursor
    const recordBytesMax = (this.#isCompressed && rules.decompressedRecordBytesMax) || Infinity
    const { valueRefusal } = rules
    const endItems = this.items + STEP_ITEMS
    let timelyDelta = Number.NaN
    while (cursor.recordsRead < this.#count || cursor.uncheckedHeaders > 0) {
      if (this.items >= endItems) return false
      if (cursor.uncheckedHeaders > 0) {
        this.items += cursor.checkHeaders()
        continue
      }
      const { recordsRead: index, position } = cursor
      cursor.next()
      this.items += 1 + cursor.headerCount - cursor.uncheckedHeaders
      if (cursor.offsetDelta !== index) failRecord(index, `it has offset delta ${cursor.offsetDelta}`)
      if (cursor.position - position > recordBytesMax) requireRecordFits(cursor, position, recordBytesMax)
      if (valueRefusal && cursor.valueBytes >= 0) throw new KafkaError('KAFKA_STORAGE_ERROR', valueRefusal)
      if (cursor.keyBytes < 0 && rules.requireKeys) this.#markInvalid(index, undefined, nowMs)
      else if (cursor.timestampDelta !== timelyDelta) {
        const timestamp = this.#baseTimestamp + cursor.timestampDelta
        if (timestamp > this.largestTimestamp) this.largestTimestamp = timestamp
        if (isTimely(timestamp, rules, nowMs)) timelyDelta = cursor.timestampDelta
        else this.#markInvalid(index, timestamp, nowMs)
      }
    }
    if (!cursor.isAtEnd)
      throw new KafkaError(
        'INVALID_RECORD',
        `batch contains more than the ${this.#count} records it declares`,
      )
    if (!this.#invalid) return true
    const { listed, count, hasUntimely } = this.#invalid
    throw new InvalidRecordsError(
      hasUntimely ? 'INVALID_TIMESTAMP' : 'INVALID_RECORD',
      listed,
      this.#count,
      count,
    )
  }

  /** Notes a record with a timestamp that is out of range, or else one without a key. */
  #markInvalid(batchIndex: number, timestamp: number | undefined, nowMs: number): void {
    this.#invalid ??= { listed: [], count: 0, hasUntimely: false }
    const invalid = this.#invalid
    invalid.hasUntimely ||= timestamp !== undefined
    if (++invalid.count <= DESCRIBED_MAX) {
      const reason =
        timestamp === undefined
          ? 'a compacted topic requires a key on every record'
          : `timestamp ${timestamp} is out of range; the broker's time is ${nowMs}`
      invalid.listed.push({ batchIndex, reason })
    } else if (invalid.count <= Math.min(LISTED_MAX, this.#batchBytes / LISTED_BYTES)) {
      invalid.listed.push({ batchIndex, reason: null })
    }
  }
}

/** As in Kafka, the varint with the length of the record does not count. */
function requireRecordFits(cursor: RecordCursor, start: number, bytesMax: number): void {
  let bodyAt = start + 1
  while (cursor.bytes[bodyAt - 1]! >= 0x80) bodyAt++
  const bytes = cursor.position - bodyAt
  if (bytes <= bytesMax) return
  const text = `a record is ${bytes} bytes after decompression, which exceeds the limit of ${bytesMax}`
  throw new LimitError('max.decompressed.message.bytes', 'INVALID_RECORD', text)
}

/**
 * Refuses incomplete batches, and all formats other than magic 2. An incomplete batch is refused with
 * INVALID_RECORD, as in Kafka, so that the client does not send it again.
 */
function refuseIncomplete(buffer: Buffer, at: number, end: number): void {
  const available = end - at
  const magic = available > MAGIC_AT ? magicOf(buffer, at) : BATCH_MAGIC
  if (magic < 0 || magic > BATCH_MAGIC) throw new KafkaError('CORRUPT_MESSAGE', `magic ${magic}`)
  if (available < BATCH_LENGTH_END || batchBytesOf(buffer, at) > available) {
    throw new KafkaError('INVALID_RECORD', `no complete record batch in ${available} bytes`)
  }
  if (magic === 0 || magic === 1) {
    throw new KafkaError('INVALID_RECORD', `magic ${magic}: only record batches with magic 2 are accepted`)
  }
}

function checkAttributes(buffer: Buffer, at: number): void {
  const attributes = attributesOf(buffer, at)
  if ((attributes & ~ATTRIBUTE_BITS_KNOWN) !== 0) {
    throw new KafkaError('INVALID_RECORD', `unknown bits in attributes ${hex(attributes & 0xffff)}`)
  }
  const codec = codecOf(buffer, at)
  if (codec > CODEC_MAX) throw new KafkaError('INVALID_RECORD', `unknown compression codec ${codec}`)
  if (isControl(buffer, at)) {
    throw new KafkaError('INVALID_RECORD', 'clients are not allowed to write control records')
  }
  if ((attributes & BatchAttribute.DELETE_HORIZON) !== 0) {
    throw new KafkaError('INVALID_RECORD', 'clients are not allowed to set a delete horizon')
  }
  if ((attributes & BatchAttribute.LOG_APPEND_TIME) !== 0) {
    throw new KafkaError(
      'INVALID_TIMESTAMP',
      'clients are not allowed to set the timestamp type LogAppendTime',
    )
  }
}

function checkOffsets(buffer: Buffer, at: number): void {
  const count = recordCountOf(buffer, at)
  const lastOffsetDelta = lastOffsetDeltaOf(buffer, at)
  if (count <= 0) throw new KafkaError('INVALID_RECORD', `record count ${count} is not positive`)
  if (lastOffsetDelta !== count - 1) {
    throw new KafkaError(
      'INVALID_RECORD',
      `last offset delta ${lastOffsetDelta} does not match ${count} records`,
    )
  }
  const baseOffset = baseOffsetOf(buffer, at)
  if (baseOffset !== 0) throw new KafkaError('INVALID_RECORD', `base offset ${baseOffset} instead of 0`)
}

/**
 * Checks the producer id, the epoch and the sequence number. If the batch has no producer id, the other two
 * are ignored, because some clients set them to zero.
 */
function checkProducer(buffer: Buffer, at: number): void {
  const producerId = producerIdOf(buffer, at)
  if (producerId === NO_PRODUCER_ID) {
    if (!isTransactional(buffer, at)) return
    throw new KafkaError('INVALID_RECORD', 'transactional batch without a producer id')
  }
  const epoch = producerEpochOf(buffer, at)
  const sequence = baseSequenceOf(buffer, at)
  if (producerId < 0 || epoch < 0 || sequence < 0) {
    throw new KafkaError(
      'INVALID_RECORD',
      `producer id ${producerId} with epoch ${epoch} and base sequence ${sequence}`,
    )
  }
}

function isTimely(timestamp: number, rules: BatchRules, nowMs: number): boolean {
  const ahead = timestamp - nowMs
  const isWithin = ahead <= rules.timestampAfterMaxMs && -ahead <= rules.timestampBeforeMaxMs
  return timestamp === NO_TIMESTAMP || (isWithin && Number.isSafeInteger(timestamp))
}

function failRecord(index: number, reason: string): never {
  throw new KafkaError('INVALID_RECORD', `record ${index} of the batch: ${reason}`)
}

function hex(value: number): string {
  return `0x${value.toString(16)}`
}
