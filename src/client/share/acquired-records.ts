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
} from '../../protocol/record.ts'
import { baseOffsetOf, batchPositions, crcOf, isControl, lastOffsetOf } from '../../protocol/record-batch.ts'
import { findDamage } from '../../protocol/record-batch-check.ts'
import type { DecodeLimits } from '../fetched-records.ts'
import { isHugeBatch, nextRecord } from '../fetched-records.ts'

export interface AcquiredRange {
  readonly firstOffset: number
  readonly lastOffset: number
  readonly deliveryCount: number
}

/** A record, or a range of offsets without one: a gap, unless it has a reason to be `unreadable`. */
export type Acquired =
  | { readonly record: BatchRecord; readonly deliveryCount: number }
  | { readonly first: number; readonly last: number; readonly unreadable?: string }

/** A batch, and how far it was read. */
interface Place {
  readonly batch: OpenBatch
  readonly crc: number
  readonly isHuge: boolean
  /** The number of records that the cursor has not reached yet. */
  left: number
  /** The offset of the record at the cursor. */
  offset: number
}

/** Reads the responses of one partition. */
export class AcquiredReader {
  readonly #limits: DecodeLimits
  #place: Place | undefined

  constructor(limits: DecodeLimits = {}) {
    this.#limits = limits
  }

  async read(bytes: Buffer, ranges: readonly AcquiredRange[]): Promise<Acquired[]> {
    const found: Acquired[] = []
    const positions = [...batchPositions(bytes)]
    let index = 0
    for (const { firstOffset, lastOffset, deliveryCount } of ranges) {
      for (let first = firstOffset; first <= lastOffset; ) {
        while (index < positions.length && lastOffsetOf(bytes, positions[index]!) < first) index++
        const at = positions[index]
        if (at === undefined) {
          found.push({ first, last: lastOffset, unreadable: 'the response lacks their batch' })
          break
        }
        const last = Math.min(lastOffset, lastOffsetOf(bytes, at))
        await this.#readPart(bytes, at, { firstOffset: first, lastOffset: last, deliveryCount }, found)
        first = last + 1
      }
    }
    if (this.#place?.isHuge) this.#place = undefined
    return found
  }

  /** Reports a range that ends in the batch at `at`, or before it. */
  async #readPart(bytes: Buffer, at: number, range: AcquiredRange, found: Acquired[]): Promise<void> {
    let next = range.firstOffset
    let records: BatchRecord[]
    try {
      records = await this.#recordsIn(bytes, at, range)
    } catch (error) {
      this.#place = undefined
      found.push({ first: next, last: range.lastOffset, unreadable: (error as Error).message })
      return
    }
    for (const record of records) {
      if (record.offset > next) found.push({ first: next, last: record.offset - 1 })
      found.push({ record, deliveryCount: range.deliveryCount })
      next = record.offset + 1
    }
    if (next <= range.lastOffset) found.push({ first: next, last: range.lastOffset })
  }

  async #recordsIn(
    bytes: Buffer,
    at: number,
    { firstOffset, lastOffset }: AcquiredRange,
  ): Promise<BatchRecord[]> {
    const place = await this.#placeBefore(bytes, at, firstOffset)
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
    return place.isHuge ? records.map(copyOfRecord) : records
  }

  async #placeBefore(bytes: Buffer, at: number, offset: number): Promise<Place> {
    const [known, crc] = [this.#place, crcOf(bytes, at)]
    if (known?.crc === crc && known.batch.baseOffset === baseOffsetOf(bytes, at) && known.offset < offset)
      return known
    const damage = findDamage(bytes, at, bytes.length)
    if (damage) throw new KafkaError('CORRUPT_MESSAGE', damage)
    const batch = (await this.#limits.inflater?.open(bytes, at, opened => opened)) ?? openRecords(bytes, at)
    const isHuge = isHugeBatch(batch, bytes)
    return { batch, crc, isHuge, left: isControl(bytes, at) ? 0 : batch.count, offset: -1 }
  }
}
