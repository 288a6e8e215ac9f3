/**
 * Finds the records of a topic that a search selects, newest or oldest first. It merges the partitions by
 * time, and reads only those whose next record could be the next one of the result.
 *
 * Kafka's protocol reads only forwards. So "newest first" reads windows, each before the last and larger:
 *
 *     start                                                end
 *       │◄──────────── 3 ────────────►│◄──── 2 ────►│◄─ 1 ─►│
 *
 * Invariants:
 * - The records of a partition come in the order of their offsets, whatever their timestamps are.
 * - Nothing is computed from the distance of offsets, which have gaps.
 * - A search that goes on from `cursor` neither repeats nor misses a record.
 */

import { forEachConcurrently } from '../../../base/semaphore.ts'
import { OffsetSpec } from '../../../client/offsets.ts'
import type { ScanFailures, ScanFilter, ScanHit } from '../../../client/records/record-scan.ts'
import type { SkippedRecords } from '../../../client/records/record-skip.ts'
import type { DisplayFormat, ShownRecord } from '../../../client/records/shown-record.ts'
import { findTask, showTask } from '../../../client/records/tasks.ts'
import { KafkaError } from '../../../protocol/errors.ts'
import { baseOffsetOf, batchBytesOf, batchPositions, lastOffsetOf } from '../../../protocol/record-batch.ts'
import { FETCH_BYTES_MAX, type FetchedChunk, type TopicScanner } from './topic-scanner.ts'

export interface SearchOrigin {
  readonly partition?: number | undefined
  readonly from: 'newest' | 'oldest' | 'offset' | 'time'
  /** The offset, or the time in milliseconds. */
  readonly at?: number | undefined
}

export interface SearchQuery extends Omit<ScanFilter, 'offsets'> {
  readonly keyFormat: DisplayFormat
  readonly valueFormat: DisplayFormat
  readonly limit: number
}

/** The offsets of a partition from `start` up to `end`. */
export interface SearchRange {
  readonly partition: number
  start: number
  end: number
}

export interface SearchBounds {
  readonly ranges: readonly SearchRange[]
  /** The number of offsets after the ranges, which an open transaction holds back. */
  readonly heldBack: number
  /** The partitions that cannot be read. */
  readonly failed: Map<number, KafkaError>
}

/** An offset for each partition, by its number. −1 means that the search has not begun there. */
export type SearchCursor = number[]

export type SearchHit = ScanHit & { readonly partition: number }

/** A partition. Its range is what has not been scanned. */
interface Lane extends SearchRange {
  /** The hits that were not taken yet, in the order of the result. */
  hits: ScanHit[]
  /** The timestamp of the record before which, or after which, the scan goes on. */
  timestamp: number | undefined
  fetchBytes: number
  /** The mean size of the batches that were fetched last. */
  sample?: { bytes: number; offsets: number } | undefined
  windowOffsets: number
  window?:
    | { start: number; next: number; hits: ScanHit[]; bytes: number; timestamp?: number | undefined }
    | undefined
}

const FIRST_FETCH_BYTES = 32 << 10
const GROWTH = 4
/** Skipping needs no memory for its batches, so it takes this many times the bytes of a fetch. */
const SKIP_FACTOR = 8
/** Hits wait until their window has been read to its end. So a window of this size grows no further. */
const WINDOW_BYTES = 8 << 20
/** The characters that a search holds for its reader, who may never take them. */
const SHOWN_LENGTH_MAX = 1 << 20

/** Returns the committed offsets of the partitions, from an origin on. */
export async function findBounds(
  reader: TopicScanner,
  { partition, from, at = 0 }: SearchOrigin,
): Promise<SearchBounds> {
  const partitions = reader.partitions(partition)
  const answers = await Promise.all([
    reader.offsets(partitions, OffsetSpec.START, 'read-committed'),
    // In this order, records that arrive between the two requests do not seem to be held back.
    reader.offsets(partitions, OffsetSpec.END, 'read-uncommitted'),
    reader.offsets(partitions, OffsetSpec.END, 'read-committed'),
  ])
  if (from === 'time') {
    // This may take longer, so it must neither hold up those requests nor wait for a frozen leader.
    const [starts] = answers
    const reachable = partitions.filter(one => !(starts.get(one) instanceof KafkaError))
    for (const [one, start] of await reader.offsets(reachable, at, 'read-committed')) starts.set(one, start)
  }
  const bounds = { ranges: [] as SearchRange[], heldBack: 0, failed: new Map<number, KafkaError>() }
  for (const partition of partitions) {
    const outcomes = answers.map(answer => answer.get(partition)!)
    const error = outcomes.find(outcome => outcome instanceof KafkaError)
    if (error) bounds.failed.set(partition, error)
    else {
      const [first, highWatermark, end] = outcomes as [number, number, number]
      const start = first < 0 ? end : Math.max(first, from === 'offset' ? at : 0)
      bounds.ranges.push({ partition, start, end: Math.max(start, end) })
      bounds.heldBack += Math.max(0, highWatermark - end)
    }
  }
  return bounds
}

export class RecordSearch {
  /** The bytes of the batches that were scanned. */
  bytes = 0
  readonly failures: ScanFailures = { count: 0, first: undefined }
  readonly #reader: TopicScanner
  readonly #query: SearchQuery
  readonly #isBackwards: boolean
  readonly #failed: SearchBounds['failed']
  readonly #lanes: readonly Lane[]
  /** The rounds that have begun, oldest first. No two have the same lane. */
  readonly #rounds: { lanes: readonly Lane[]; done: Promise<void> }[] = []
  #wanted: number

  constructor(
    reader: TopicScanner,
    { ranges, failed }: SearchBounds,
    query: SearchQuery,
    direction: 'forwards' | 'backwards',
  ) {
    this.#reader = reader
    this.#query = query
    this.#isBackwards = direction === 'backwards'
    this.#failed = failed
    this.#wanted = query.limit
    const windowOffsets = Math.ceil((2 * query.limit) / ranges.length)
    const fetchBytes = FIRST_FETCH_BYTES
    this.#lanes = ranges.map(range => ({
      ...range,
      hits: [],
      timestamp: undefined,
      fetchBytes,
      windowOffsets,
    }))
  }

  get isDone(): boolean {
    return this.#wanted === 0 || this.#open().length === 0
  }

  /** The number of offsets after the cursor, in the partitions that can be read. */
  get remaining(): number {
    const rest = (lane: Lane) =>
      this.#isBackwards ? this.#placeOf(lane) - lane.start : lane.end - this.#placeOf(lane)
    return this.#open().reduce((sum, lane) => sum + Math.max(0, rest(lane)), 0)
  }

  /** Returns a cursor that has advanced to the place of this search. */
  advance(cursor: SearchCursor): SearchCursor {
    const next = Array.from(
      { length: this.#reader.partitionCount },
      (_, partition) => cursor[partition] ?? -1,
    )
    for (const lane of this.#lanes) next[lane.partition] = this.#placeOf(lane)
    return next
  }

  /** Waits for one round of batches. In a long search, the next one is fetched while the thread scans it. */
  async scan(): Promise<void> {
    const isLong = this.bytes > WINDOW_BYTES && Boolean(this.#query.text || this.#query.filter)
    while (this.#rounds.length < (isLong ? 2 : 1)) {
      const lanes = this.#nextLanes()
      if (lanes.length === 0) break
      const done = this.#scanRound(lanes)
      // The search may end without it.
      done.catch(() => {})
      this.#rounds.push({ lanes, done })
    }
    await this.#rounds.shift()?.done
  }

  /** Returns the hits that are known to come next. With `isLast`, it waits for no other partition. */
  take({ isLast = false } = {}): SearchHit[] {
    const taken: SearchHit[] = []
    const lanes = this.#open().filter(({ hits }) => !isLast || hits.length > 0)
    for (; this.#wanted > 0 && lanes.length > 0; this.#wanted--) {
      const first = lanes.reduce((a, b) => (this.#precedes(b, a) ? b : a))
      const hit = first.hits.shift()
      if (!hit) break
      taken.push({ ...hit, partition: first.partition })
      if (first.hits.length === 0 && (isLast || first.start >= first.end))
        lanes.splice(lanes.indexOf(first), 1)
    }
    return taken
  }

  /** Yields the records of hits, in their order. It holds only a few large ones while its reader waits. */
  async *show(hits: readonly SearchHit[]): AsyncGenerator<ShownRecord> {
    const records = await this.#showIfSmall(hits)
    if (records) return yield* records
    const half = hits.length >> 1
    yield* this.show(hits.slice(0, half))
    yield* this.show(hits.slice(half))
  }

  async #showIfSmall(hits: readonly SearchHit[]): Promise<ShownRecord[] | undefined> {
    const formats = { key: this.#query.keyFormat, value: this.#query.valueFormat }
    const shown = new Map<string, ShownRecord>()
    let length = 0
    const isTooMuch = () => length > SHOWN_LENGTH_MAX && hits.length > 1
    await forEachConcurrently(
      2,
      Map.groupBy(hits, hit => hit.partition),
      async ([partition, some]) => {
        if (isTooMuch()) return
        const offsets = some.map(({ offset }) => offset)
        for await (const record of this.#reader.records(showTask, { partition, offsets, formats })) {
          shown.set(`${partition} ${record.offset}`, record)
          length += lengthOf(record)
          if (isTooMuch()) return
        }
      },
    )
    if (isTooMuch()) return undefined
    return hits.flatMap(({ partition, offset, isAborted }) => {
      const record = shown.get(`${partition} ${offset}`)
      return record ? { ...record, isAborted } : []
    })
  }

  /** Returns the partitions whose next records come first, as many as one fetch can have. */
  #nextLanes(): Lane[] {
    const busy = new Set(this.#rounds.flatMap(({ lanes }) => lanes))
    let bytes = 0
    return this.#open()
      .filter(lane => lane.hits.length === 0 && !busy.has(lane))
      .sort((a, b) => this.#rankOf(a) - this.#rankOf(b))
      .filter(lane => {
        bytes += this.#bytesToFetch(lane)
        return bytes <= FETCH_BYTES_MAX
      })
  }

  async #scanRound(all: readonly Lane[]): Promise<void> {
    const hasSkipped = await Promise.all(all.map(lane => this.#skip(lane)))
    const lanes = all.filter((_, index) => !hasSkipped[index])
    if (lanes.length === 0) return
    const wanted = lanes.map(lane => ({
      partition: lane.partition,
      offset: this.#nextOffsetOf(lane),
      bytesMax: this.#bytesToFetch(lane),
    }))
    await this.#reader.lend(wanted, answers =>
      forEachConcurrently(4, lanes, async lane => {
        const fetched = answers.get(lane.partition)!
        if (fetched instanceof KafkaError) this.#failed.set(lane.partition, fetched)
        else if (this.#wanted > 0) await this.#scanLane(lane, fetched)
      }),
    )
  }

  /** Returns whether the lane has advanced without a fetch. */
  async #skip(lane: Lane): Promise<boolean> {
    const { text, filter } = this.#query
    const fetchBytes = this.#bytesToFetch(lane)
    if (!(text || filter) || fetchBytes <= FIRST_FETCH_BYTES) return false
    const range = { partition: lane.partition, from: this.#nextOffsetOf(lane), to: lane.end }
    const skipped = await this.#reader.skip({ ...range, text, filter, bytesMax: SKIP_FACTOR * fetchBytes })
    if (skipped && this.#wanted > 0) this.#pass(lane, { ...skipped, hits: [] })
    return skipped !== undefined
  }

  #open(): Lane[] {
    return this.#lanes.filter(
      ({ partition, hits, start, end }) => (hits.length > 0 || start < end) && !this.#failed.has(partition),
    )
  }

  #placeOf({ hits: [hit], start, end }: Lane): number {
    if (this.#isBackwards) return hit ? hit.offset + 1 : end
    return hit ? hit.offset : start
  }

  /** Returns a number that is lower for the lane whose next record may come earlier in the result. */
  #rankOf({ hits: [hit], timestamp }: Lane): number {
    const next = hit?.timestamp ?? timestamp
    return next === undefined ? -Number.MAX_VALUE : this.#isBackwards ? -next : next
  }

  #precedes(a: Lane, b: Lane): boolean {
    const difference = this.#rankOf(a) - this.#rankOf(b)
    return difference < 0 || (difference === 0 && b.hits.length === 0)
  }

  #nextOffsetOf(lane: Lane): number {
    if (!this.#isBackwards) return lane.start
    const start = Math.max(lane.start, lane.end - lane.windowOffsets)
    lane.window ??= { start, next: start, hits: [], bytes: 0 }
    return lane.window.next
  }

  /** Asks for little more than the rest of a window, because the batches after it were scanned before. */
  #bytesToFetch(lane: Lane): number {
    const { end, sample, fetchBytes } = lane
    if (!sample) return fetchBytes
    const batches = Math.ceil((end - this.#nextOffsetOf(lane)) / sample.offsets) + 0.5
    return Math.min(fetchBytes, Math.ceil(batches * sample.bytes))
  }

  async #scanLane(lane: Lane, fetched: FetchedChunk): Promise<void> {
    const { window } = lane
    const { bytes } = fetched
    lane.sample = bytes.length > 0 ? sampleOf(bytes) : undefined
    // The first batch of a window may begin before it. The next window would fetch that batch again.
    if (window && window.next === window.start && bytes.length > 0)
      window.start = window.next = Math.max(lane.start, Math.min(window.start, baseOffsetOf(bytes, 0)))
    const found = await this.#find(lane, fetched, window?.next ?? lane.start)
    this.#pass(lane, { ...found, bytes: bytes.length })
  }

  /** Moves a lane past records that were scanned. */
  #pass(lane: Lane, found: SkippedRecords & { hits: ScanHit[] }): void {
    const { window } = lane
    this.bytes += found.bytes
    lane.fetchBytes = Math.min(FETCH_BYTES_MAX, GROWTH * lane.fetchBytes)
    if (!window) {
      lane.start = Math.min(lane.end, found.nextOffset)
      lane.hits = found.hits
      lane.timestamp = found.lastTimestamp ?? lane.timestamp
      return
    }
    window.next = found.nextOffset
    window.hits = [...window.hits, ...found.hits].slice(-this.#wanted)
    window.bytes += found.bytes
    window.timestamp ??= found.firstTimestamp
    if (window.next < lane.end) return
    // Earlier hits of a full window were dropped, so the next page must scan their offsets again.
    lane.end = window.hits.length === this.#wanted ? window.hits[0]!.offset : window.start
    lane.hits = window.hits.reverse()
    lane.timestamp = window.timestamp ?? lane.timestamp
    if (window.bytes < WINDOW_BYTES) lane.windowOffsets *= GROWTH
    lane.window = undefined
  }

  async #find({ partition, end }: Lane, { bytes, aborted, nextOffset }: FetchedChunk, from: number) {
    if (bytes.length === 0)
      return { hits: [], nextOffset, firstTimestamp: undefined, lastTimestamp: undefined }
    const { text, filter, showsAborted } = this.#query
    const chunk = { partition, bytes, aborted, from, to: end }
    const keeps = this.#isBackwards ? 'last' : 'first'
    const found = await this.#reader.run(findTask, {
      ...chunk,
      text,
      filter,
      showsAborted,
      limit: this.#wanted,
      keeps,
    })
    this.failures.count += found.failures.count
    this.failures.first ??= found.failures.first
    return found
  }
}

function lengthOf(record: ShownRecord): number {
  // An object takes about as much memory as 100 characters.
  const parts = [record, ...record.headers].flatMap(({ key, value }) => [key, value])
  return parts.reduce((sum, part) => sum + 100 + (part?.text.length ?? 0), 0)
}

function sampleOf(batches: Buffer): Lane['sample'] {
  const positions = [...batchPositions(batches).take(100)]
  const last = positions.at(-1)
  if (last === undefined) return undefined
  const offsets = lastOffsetOf(batches, last) + 1 - baseOffsetOf(batches, 0)
  return {
    bytes: (last + batchBytesOf(batches, last)) / positions.length,
    offsets: offsets / positions.length,
  }
}
