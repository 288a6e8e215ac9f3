/**
 * Walks through fetched batches, and stops at each record that a search selects.
 *
 * Invariants:
 * - A text is looked for in the bytes of a whole batch. Only a record that may have it, or that must be
 *   decoded first, is taken apart.
 * - A scan ends early when it has done enough work, but never before it has passed a record or a batch.
 * - What cannot be read or judged is counted as a failure, and the scan goes on.
 */
import { KafkaError } from '../../protocol/errors.ts'
import { type BatchRecord, currentTimestamp, type OpenBatch, openRecords } from '../../protocol/record.ts'
import { batchPositions, isControl, lastOffsetOf } from '../../protocol/record-batch.ts'
import type { RecordCursor } from '../../protocol/record-cursor.ts'
import { SCHEMA_HEADERS } from '../../schemas/wire-format.ts'
import { type FetchedAbort, OpenAborts, requireIntactBatch } from '../fetched-records.ts'
import type { CelFilter } from './cel-filter.ts'
import type { RecordCodec } from './record-codec.ts'

/** Batches of a partition, and the offsets in them that matter. */
export interface ScanChunk {
  readonly partition: number
  readonly bytes: Buffer
  readonly aborted: readonly FetchedAbort[]
  readonly from: number
  readonly to: number
}

/** A record must meet all of these. */
export interface ScanFilter {
  /** A text in its key, its value or a header. */
  readonly text?: string | undefined
  /** An expression in CEL. */
  readonly filter?: string | undefined
  readonly offsets?: readonly number[]
  readonly showsAborted?: boolean | undefined
}

export interface ScanHit {
  readonly offset: number
  readonly timestamp: number
  readonly isAborted: boolean
}

export interface ScanFailures {
  count: number
  first: string | undefined
}

/** A task with this many steps takes about a fifth of a second. Others then get their turn. */
const STEPS_MAX = 1_000_000
/** A small batch can have millions of headers, which would not fit into the heap as objects. */
export const SCAN_HEADERS_MAX = 4_000

let loadingCel: Promise<typeof import('./cel-filter.ts')> | undefined

export function loadCel() {
  loadingCel ??= import('./cel-filter.ts')
  return loadingCel
}

export class RecordScan {
  /** The offset before which all records were looked at. */
  nextOffset: number
  /** The timestamps of the first and the last of these records. */
  firstTimestamp: number | undefined
  lastTimestamp: number | undefined
  readonly failures: ScanFailures = { count: 0, first: undefined }
  /** The last failure that was due to a batch, and not to the filter. */
  damage: string | undefined
  readonly #job: ScanChunk & ScanFilter
  readonly #codec: RecordCodec
  readonly #filter: CelFilter | undefined
  readonly #needle: Buffer | undefined
  #cursor!: RecordCursor

  private constructor(job: ScanChunk & ScanFilter, codec: RecordCodec, filter: CelFilter | undefined) {
    this.#job = job
    this.#codec = codec
    this.#filter = filter
    this.#needle = job.text ? Buffer.from(job.text) : undefined
    this.nextOffset = job.from
  }

  static async open(job: ScanChunk & ScanFilter, codec: RecordCodec): Promise<RecordScan> {
    const filter = job.filter ? new (await loadCel()).CelFilter(job.filter, codec) : undefined
    return new RecordScan(job, codec, filter)
  }

  get hasDoneEnough(): boolean {
    return this.#codec.steps > STEPS_MAX
  }

  *hits(): Generator<ScanHit> {
    const { bytes, aborted, to, showsAborted, partition } = this.#job
    const aborts = new OpenAborts(aborted)
    for (const at of batchPositions(bytes)) {
      const end = Math.min(to, lastOffsetOf(bytes, at) + 1)
      try {
        requireIntactBatch(bytes, at)
        const isAborted = !aborts.admits(bytes, at)
        const isWanted = !isControl(bytes, at) && (showsAborted || !isAborted)
        if (isWanted && !(yield* this.#hitsIn(openRecords(bytes, at), isAborted))) return
      } catch (error) {
        if (!(error instanceof KafkaError)) throw error
        this.damage = `partition ${partition} cannot be read before offset ${end}: ${error.message}`
        this.#fail(this.damage)
      }
      this.nextOffset = Math.max(this.nextOffset, end)
      if (end === to || this.hasDoneEnough) return
    }
  }

  /**
   * Returns the record of the last hit. If it has more than `SCAN_HEADERS_MAX` headers, they are left out.
   */
  recordOf({ offset, timestamp }: ScanHit): BatchRecord & { headerCount: number } {
    const { key, value, headerCount } = this.#cursor
    const headers = headerCount > SCAN_HEADERS_MAX ? [] : this.#cursor.headers
    this.#codec.steps += 1 + 4 * headers.length
    return { offset, timestamp, key, value, headers, headerCount }
  }

  /** Returns false if it has ended before the end of the batch. */
  *#hitsIn(batch: OpenBatch, isAborted: boolean): Generator<ScanHit, boolean> {
    const { cursor, count, baseOffset } = batch
    const { from, to, offsets } = this.#job
    const needle = this.#needle
    this.#cursor = cursor
    // An uncompressed batch shares its buffer with the following ones.
    const bytes = cursor.bytes.subarray(0, cursor.end)
    this.#codec.steps += (bytes.length - cursor.position) / 64
    // The position of the next match. Without one, the shift turns −1 into a position after all records.
    let needleAt = -1
    for (let index = 0; index < count; index++) {
      if (needle && needleAt < cursor.position) needleAt = bytes.indexOf(needle, cursor.position) >>> 0
      cursor.next()
      const offset = baseOffset + cursor.offsetDelta
      if (offset < from || offset >= to) continue
      const timestamp = currentTimestamp(batch)
      this.firstTimestamp ??= timestamp
      this.lastTimestamp = timestamp
      this.nextOffset = offset + 1
      if (needle && needleAt >= cursor.position && !this.#mayNeedDecoding()) continue
      if (offsets && !offsets.includes(offset)) continue
      const hit = { offset, timestamp, isAborted }
      if (this.#selects(hit)) yield hit
      if (this.hasDoneEnough) return false
    }
    return true
  }

  #mayNeedDecoding(): boolean {
    const cursor = this.#cursor
    const { bytes } = cursor
    // The keys of coordinators begin with 0 too.
    if (cursor.keyBytes > 0 && bytes[cursor.keyAt] === 0) return true
    if (cursor.valueBytes > 0 && bytes[cursor.valueAt] === 0) return true
    return (
      cursor.headerCount > 0 &&
      (cursor.findHeader(SCHEMA_HEADERS.value) ?? cursor.findHeader(SCHEMA_HEADERS.key)) !== null
    )
  }

  #selects(hit: ScanHit): boolean {
    if (!this.#needle && !this.#filter) return true
    const record = this.recordOf(hit)
    if (this.#needle && !this.#hasText(record, this.#needle)) return false
    const verdict = this.#filter?.test(record, this.#job.partition) ?? true
    if (typeof verdict === 'boolean') return verdict
    this.#fail(`partition ${this.#job.partition}, offset ${hit.offset}: ${verdict.fault}`)
    return false
  }

  #hasText(record: BatchRecord, needle: Buffer): boolean {
    const isInPart = (part: 'key' | 'value') => {
      const decoded = record[part] && this.#codec.decode(record, part)
      if (decoded && 'json' in decoded) return decoded.json.includes(this.#job.text!)
      return record[part]?.includes(needle)
    }
    const isInHeaders = () =>
      record.headers.some(({ key, value }) => key.includes(needle) || value?.includes(needle))
    return isInPart('key') || isInPart('value') || isInHeaders()
  }

  #fail(reason: string): void {
    this.failures.count++
    this.failures.first ??= reason.slice(0, 300)
  }
}
