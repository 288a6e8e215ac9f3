/**
 * Finds the records that a ShareFetch has acquired for this member, among the whole batches in its response.
 *
 * Each acquired offset is reported exactly once, and in order: as a record, as a gap, or as unreadable.
 * Transaction markers and records that compaction has removed are gaps.
 *
 * Hot path: a member that takes few records at a time gets the same batch again and again. So the reader
 * remembers its place in the last batch, and neither checks nor decompresses that batch a second time.
 */
import { KafkaError } from '../../protocol/errors.ts'
import {
  type BatchRecord,
  copyOfRecord,
  currentRecord,
  type OpenBatch,
  openRecords,
  payloadBytesOf,
} from '../../protocol/record.ts'
import {
  baseOffsetOf,
  batchBytesOf,
  batchPositions,
  crcOf,
  isControl,
  lastOffsetOf,
} from '../../protocol/record-batch.ts'
import { findCorruption } from '../../protocol/record-batch-check.ts'
import type { FetchDecodeLimits } from '../fetched-records.ts'
import { isHugeBatch, nextRecord } from '../fetched-records.ts'

export interface AcquiredRange {
  readonly firstOffset: number
  readonly lastOffset: number
  readonly deliveryCount: number
}

/** The records of one batch that were too large to keep. They stay compressed until the caller has room. */
export interface DeferredRecords {
  /** The memory of the batch and its decoded records. */
  readonly bytes: number
  readonly batchBytes: number
  /** A caller that must wait may drop it, and fetch it again. */
  readonly batch: Buffer | undefined
  readonly crc: number
  decode(batch: Buffer): Promise<BatchRecord[]>
}

/** The size of the decoded records that a response may still keep. */
export interface DecodeAllowance {
  bytes: number
}

export interface AcquiredRecord {
  /** It has no key, value or headers if it is `deferred`. */
  readonly record: BatchRecord
  readonly deliveryCount: number
  deferred?: DeferredRecords | undefined
  /** What `deferred` becomes if the caller drops the payload. It has no batch. Needs an allowance. */
  readonly origin?: DeferredRecords | undefined
}

/** The largest batch that a reader with an allowance remembers. */
const REMEMBERED_BYTES_MAX = 1 << 20
/** About what the objects of a decoded header take. */
const HEADER_BYTES = 256

/** Estimates the memory of a decoded record. */
export function decodedBytesOf(record: BatchRecord): number {
  return payloadBytesOf(record) + record.headers.length * HEADER_BYTES
}

/** A record, or a range of offsets without one: a gap, unless it has a reason to be `unreadable`. */
export type Acquired =
  AcquiredRecord | { readonly first: number; readonly last: number; readonly unreadable?: string }

/** A batch, and how far it was read. */
interface Place {
  readonly batch: OpenBatch
  readonly crc: number
  readonly isHuge: boolean
  /** The memory that it keeps alive: the decompressed records, or the response. */
  readonly bytes: number
  /** The number of records that the cursor has not reached yet. */
  left: number
  /** The offset of the record at the cursor. */
  offset: number
}

/** Reads the responses of one partition. */
export class AcquiredReader {
  readonly #limits: FetchDecodeLimits
  #place: Place | undefined

  constructor(limits: FetchDecodeLimits = {}) {
    this.#limits = limits
  }

  get rememberedBytes(): number {
    return this.#place?.bytes ?? 0
  }

  /** Frees the batch that was read last. */
  forget(): void {
    this.#place = undefined
  }

  async read(
    bytes: Buffer,
    ranges: readonly AcquiredRange[],
    allowance?: DecodeAllowance,
  ): Promise<Acquired[]> {
    const found: Acquired[] = []
    const positions = [...batchPositions(bytes)]
    let index = 0
    for (const { firstOffset, lastOffset, deliveryCount } of ranges) {
      for (let first = firstOffset; first <= lastOffset;) {
        while (index < positions.length && lastOffsetOf(bytes, positions[index]!) < first) index++
        const at = positions[index]
        if (at === undefined) {
          found.push({ first, last: lastOffset, unreadable: 'the response does not include their batch' })
          break
        }
        const last = Math.min(lastOffset, lastOffsetOf(bytes, at))
        await this.#readPart(
          bytes,
          at,
          { firstOffset: first, lastOffset: last, deliveryCount },
          found,
          allowance,
        )
        first = last + 1
      }
    }
    if (this.#place?.isHuge || (allowance && (this.#place?.batch.cursor.end ?? 0) > REMEMBERED_BYTES_MAX))
      this.forget()
    return found
  }

  /** Reports a range that ends in the batch at `at`, or before it. */
  async #readPart(
    bytes: Buffer,
    at: number,
    range: AcquiredRange,
    found: Acquired[],
    allowance: DecodeAllowance | undefined,
  ): Promise<void> {
    let next = range.firstOffset
    let records: BatchRecord[]
    try {
      records = await this.#recordsIn(bytes, at, range)
    } catch (error) {
      this.#place = undefined
      found.push({ first: next, last: range.lastOffset, unreadable: (error as Error).message })
      return
    }
    let deferred: DeferredRecords | undefined
    let origin: DeferredRecords | undefined
    if (allowance) {
      const size = records.reduce((sum, record) => sum + decodedBytesOf(record), 0)
      const batch = bytes.subarray(at, at + batchBytesOf(bytes, at))
      origin = this.#originOf(batch, range, size)
      if (size <= allowance.bytes) allowance.bytes -= size
      else deferred = { ...origin, batch }
      records = records.map(deferred ? withoutPayload : copyOfRecord)
    }
    for (const record of records) {
      if (record.offset > next) found.push({ first: next, last: record.offset - 1 })
      found.push({ record, deliveryCount: range.deliveryCount, deferred, origin })
      next = record.offset + 1
    }
    if (next <= range.lastOffset) found.push({ first: next, last: range.lastOffset })
  }

  #originOf(batch: Buffer, range: AcquiredRange, decodedBytes: number): DeferredRecords {
    const decode = async (bytes: Buffer) =>
      (await new AcquiredReader(this.#limits).#recordsIn(bytes, 0, range)).map(copyOfRecord)
    return {
      bytes: batch.length + decodedBytes,
      batchBytes: batch.length,
      batch: undefined,
      crc: crcOf(batch, 0),
      decode,
    }
  }

  /** A batch that must be opened counts towards the decompressor's bound while it is walked. */
  async #recordsIn(bytes: Buffer, at: number, range: AcquiredRange): Promise<BatchRecord[]> {
    const [known, crc] = [this.#place, crcOf(bytes, at)]
    if (
      known?.crc === crc &&
      known.batch.baseOffset === baseOffsetOf(bytes, at) &&
      known.offset < range.firstOffset
    )
      return this.#walk(known, range)
    this.forget()
    const damage = findCorruption(bytes, at, bytes.length)
    if (damage) throw new KafkaError('CORRUPT_MESSAGE', damage)
    const walk = (batch: OpenBatch) => {
      const left = isControl(bytes, at) ? 0 : batch.count
      const size = Math.max(batch.cursor.end, bytes.length)
      return this.#walk(
        { batch, crc, isHuge: isHugeBatch(batch, bytes), bytes: size, left, offset: -1 },
        range,
      )
    }
    return this.#limits.decompressor?.open(bytes, at, walk) ?? walk(openRecords(bytes, at))
  }

  async #walk(place: Place, { firstOffset, lastOffset }: AcquiredRange): Promise<BatchRecord[]> {
    const { batch } = place
    const records: BatchRecord[] = []
    while (place.left > 0 && place.offset < lastOffset) {
      const pause = nextRecord(batch, this.#limits)
      if (pause) await pause
      place.left--
      place.offset = batch.baseOffset + batch.cursor.offsetDelta
      if (place.offset >= firstOffset && place.offset <= lastOffset)
        records.push(currentRecord(batch, this.#limits.headersMax))
    }
    this.#place = place.left > 0 ? place : undefined
    // Inside a broker, the caller makes the copies that it needs.
    return place.isHuge && !this.#limits.decompressor ? records.map(copyOfRecord) : records
  }
}

function withoutPayload({ offset, timestamp }: BatchRecord): BatchRecord {
  return { offset, timestamp, key: null, value: null, headers: [] }
}
