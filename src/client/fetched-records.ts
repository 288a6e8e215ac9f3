/**
 * Reads the records in a Fetch response, beginning at a given offset.
 *
 * Control batches are skipped. If the reader wants only committed records, aborted transactions are skipped
 * too (KIP-98). An aborted transaction extends from its first offset to its abort marker.
 */
import { Compression } from '../protocol/compression.ts'
import type { DecompressionBudget, Decompressor } from '../protocol/decompressor.ts'
import { KafkaError } from '../protocol/errors.ts'
import { findOtherMagic } from '../protocol/other-formats.ts'
import {
  type BatchRecord,
  copyOfRecord,
  currentRecord,
  iterateRecords,
  type OpenBatch,
  openRecords,
} from '../protocol/record.ts'
import * as batch from '../protocol/record-batch.ts'
import { findCorruption } from '../protocol/record-batch-check.ts'
import { ControlType, controlTypeOf } from '../protocol/record-control.ts'
import { type CursorMark, STEP_HEADERS } from '../protocol/record-cursor.ts'

export interface FetchedRecord extends BatchRecord, Origin {}

/** The fields that a record has from its batch. */
interface Origin {
  readonly leaderEpoch: number
  readonly producerId: number
  readonly producerEpoch: number
  readonly attributes: number
}

export interface FetchedAbort {
  readonly producerId: number
  readonly firstOffset: number
}

export interface FetchedRecords {
  readonly records: FetchedRecord[]
  /** The offset from which to continue reading. It also passes batches whose records were all skipped. */
  readonly nextOffset: number
  /** The memory that these records keep besides the response. */
  readonly decompressedBytes: number
}

export interface FetchDecodeLimits {
  /** The number of a record's headers that are decoded, counted from its last one. */
  readonly headersMax?: number | undefined
  /** Paces the work inside a broker. Without it, each batch is decoded synchronously. */
  readonly decompressor?: Decompressor | undefined
  readonly budget?: DecompressionBudget
}

/** A part ends when it has this many records and headers, or this many bytes after decompression. */
const PART_ITEMS = 4_096
const PART_BYTES = 1 << 20
/** Number of bytes of records between two pauses. */
const STEP_BYTES = 256 << 10
const KEPT_BYTES_MAX = 4 << 20

/** Returns whether a batch has decompressed to more than a reader or its records may keep while they wait. */
export function isHugeBatch({ cursor }: OpenBatch, response: Buffer): boolean {
  return cursor.end > Math.max(response.length, KEPT_BYTES_MAX)
}

/**
 * Yields the records before the first unreadable batch. If the first batch is unreadable, throws its error
 * instead. A caller that continues at `nextOffset` therefore gets all readable records first, and then the
 * error.
 *
 * A small response can hold gigabytes. So each part is decoded only when the caller asks for it.
 */
export async function* readFetched(
  bytes: Buffer,
  fromOffset: number,
  aborted: readonly FetchedAbort[] = [],
  limits: FetchDecodeLimits = {},
): AsyncGenerator<FetchedRecords, void> {
  const open = new OpenAborts(aborted)
  const part = new Part(fromOffset, limits.headersMax)
  let failure: unknown
  for (const at of batch.batchPositions(bytes)) {
    const before = part.nextOffset
    try {
      requireIntactBatch(bytes, at)
      if (open.admits(bytes, at)) {
        const decoder = new BatchDecoder(bytes, at, limits)
        try {
          while (await decoder.fill(part)) yield part.take()
        } finally {
          decoder.close()
        }
      }
    } catch (error) {
      part.dropFrom(before)
      failure = unreadable(bytes, at, error)
      break
    }
    part.nextOffset = Math.max(part.nextOffset, batch.lastOffsetOf(bytes, at) + 1)
    if (part.isFull) yield part.take()
  }
  if (part.nextOffset > part.firstOffset) yield part.take()
  else if (part.nextOffset === fromOffset) {
    refuseOtherFormat(bytes, fromOffset)
    if (failure) throw failure
  }
}

/**
 * Decodes one batch, a part at a time. A huge batch stays within the decompressor's bound: it is dropped if
 * the reader is slow, and decompressed again for the next part.
 */
class BatchDecoder {
  readonly #bytes: Buffer
  readonly #at: number
  readonly #limits: FetchDecodeLimits
  #opened: OpenBatch | undefined
  #closed: PromiseWithResolvers<void> | undefined
  /** Where the last part has ended. */
  #mark: CursorMark | undefined

  constructor(bytes: Buffer, at: number, limits: FetchDecodeLimits) {
    this.#bytes = bytes
    this.#at = at
    this.#limits = limits
  }

  /** Adds records until the part is full. Resolves with whether the batch has more. */
  fill(part: Part): Promise<boolean> {
    const { decompressor } = this.#limits
    if (!decompressor || this.#opened) {
      this.#opened ??= openRecords(this.#bytes, this.#at)
      return this.#decode(this.#opened, part)
    }
    return new Promise((resolve, reject) => {
      const use = async (opened: OpenBatch) => {
        this.#opened = opened
        if (!isHugeBatch(opened, this.#bytes)) return resolve(this.#decode(opened, part))
        if (this.#mark) opened.cursor.seek(this.#mark)
        this.#closed = Promise.withResolvers()
        resolve(await this.#decode(opened, part))
        await decompressor.linger(this.#closed.promise)
        this.#opened = undefined
      }
      decompressor.open(this.#bytes, this.#at, use, this.#limits.budget).catch(reject)
    })
  }

  close(): void {
    this.#opened = undefined
    this.#closed?.resolve()
  }

  async #decode(opened: OpenBatch, part: Part): Promise<boolean> {
    const { cursor, count } = opened
    const origin = originOf(this.#bytes, this.#at)
    const copies = this.#limits.decompressor !== undefined && count > 1 && isHugeBatch(opened, this.#bytes)
    if (!copies && batch.codecOf(this.#bytes, this.#at) !== Compression.none)
      part.decompressedBytes += cursor.end
    while (cursor.recordsRead < count) {
      const { position, recordsRead } = cursor
      if (part.isFull) {
        this.#mark = { position, recordsRead }
        return true
      }
      const pause = nextRecord(opened, this.#limits)
      if (pause) await pause
      part.add(opened, origin, position, copies)
    }
    if (!cursor.isAtEnd) throw new KafkaError('INVALID_RECORD', `batch holds more than ${count} records`)
    return false
  }
}

/** Moves to the next record. Returns a promise if the reader must pause before it decodes the record. */
export function nextRecord(
  { cursor }: OpenBatch,
  { decompressor, headersMax = Infinity }: FetchDecodeLimits,
): Promise<void> | undefined {
  const step = Math.floor(cursor.position / STEP_BYTES)
  cursor.next()
  if (!decompressor || step === Math.floor(cursor.position / STEP_BYTES)) return undefined
  return decompressor.pause().then(async () => {
    // Only the last headers are decoded, but they can be found only from the first one.
    while (headersMax > 0 && cursor.uncheckedHeaders >= headersMax + STEP_HEADERS) {
      cursor.checkHeaders()
      await decompressor.pause()
    }
  })
}

/** Collects the records for the next `FetchedRecords`. */
class Part {
  firstOffset: number
  nextOffset: number
  decompressedBytes = 0
  readonly #headersMax: number | undefined
  #records: FetchedRecord[] = []
  #items = 0
  #bytes = 0

  constructor(fromOffset: number, headersMax: number | undefined) {
    this.firstOffset = fromOffset
    this.nextOffset = fromOffset
    this.#headersMax = headersMax
  }

  get isFull(): boolean {
    return this.#items >= PART_ITEMS || this.#bytes >= PART_BYTES
  }

  /** Takes in the record at the cursor, which begins at the position `start`. */
  add(opened: OpenBatch, origin: Origin, start: number, copies: boolean): void {
    const { cursor } = opened
    // Brokers send whole batches, so the first batch can begin before the requested offset.
    if (opened.baseOffset + cursor.offsetDelta < this.firstOffset) return
    const view = currentRecord(opened, this.#headersMax)
    const record = Object.assign(copies ? copyOfRecord(view) : view, origin)
    this.#records.push(record)
    this.#items += 1 + cursor.headerCount
    this.#bytes += cursor.position - start
    if (copies) this.decompressedBytes += cursor.position - start
    this.nextOffset = record.offset + 1
  }

  dropFrom(offset: number): void {
    this.#records = this.#records.filter(record => record.offset < offset)
    this.nextOffset = Math.max(offset, this.firstOffset)
  }

  take(): FetchedRecords {
    const { nextOffset, decompressedBytes } = this
    this.firstOffset = nextOffset
    this.decompressedBytes = 0
    this.#items = 0
    this.#bytes = 0
    return { records: this.#records.splice(0), nextOffset, decompressedBytes }
  }
}

/**
 * Throws if the messages have a format from before Kafka 0.11. Apache Kafka sends such messages unchanged.
 * Without this check, the topic would seem empty.
 */
function refuseOtherFormat(bytes: Buffer, fromOffset: number): void {
  const magic = findOtherMagic(bytes, 0, bytes.length, fromOffset)
  if (magic === undefined) return
  const text = `the messages from offset ${fromOffset} onwards use format v${magic}, but only v2 is supported`
  throw new KafkaError('UNSUPPORTED_FOR_MESSAGE_FORMAT', text)
}

export function requireIntactBatch(bytes: Buffer, at: number): void {
  const damage = findCorruption(bytes, at, bytes.length)
  if (damage) throw new KafkaError('CORRUPT_MESSAGE', damage)
}

function unreadable(bytes: Buffer, at: number, error: unknown): unknown {
  if (!(error instanceof KafkaError)) return error
  const [first, last] = [batch.baseOffsetOf(bytes, at), batch.lastOffsetOf(bytes, at)]
  const reason = `offsets ${first} to ${last} cannot be read: ${error.message}; reading can continue at ${last + 1}`
  return new KafkaError('CORRUPT_MESSAGE', reason)
}

function originOf(bytes: Buffer, at: number): Origin {
  return {
    leaderEpoch: batch.leaderEpochOf(bytes, at),
    producerId: batch.producerIdOf(bytes, at),
    producerEpoch: batch.producerEpochOf(bytes, at),
    attributes: batch.attributesOf(bytes, at),
  }
}

/** Tracks which producers are within an aborted transaction. */
export class OpenAborts {
  readonly #coming: FetchedAbort[]
  readonly #producers = new Set<number>()

  constructor(aborted: readonly FetchedAbort[]) {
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
