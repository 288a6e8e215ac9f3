/**
 * Counts the keys of a span at any revision without reading them. Every page of a range needs this, because
 * its response says how many keys the whole range has.
 *
 * The keys are divided into segments of about 64. A segment knows in which revisions keys were created and
 * deleted in it, so it knows their number at every revision. Only the segments at both ends are scanned:
 *
 *     segments   │ unknown │   64  │   67  │  33  │   64  │ unknown
 *     span                     └───┴───────┴──────┴──┘
 *                              scan    add    add  scan
 *
 * The index is only in memory. A part of it is built when a client first counts many keys there, so a store
 * without such clients has none. A count adds one number for each segment, and a change costs a binary
 * search.
 *
 * Invariant: whenever no write is under way, the known segments have heard of every change in the engine.
 */
import { partitionPoint } from '../../base/collections/sorted-set.ts'
import { Semaphore } from '../../base/semaphore.ts'
import { EventType } from '../messages.ts'
import { historyRange, type KvSpan, keyNameOf, keyOfHistory, parseHistoryKey } from './keys.ts'
import { mergeByKey } from './merge-by-key.ts'
import { NO_END, spanNamesOf } from './span-set.ts'
import { chunksOf, decodeVersion, type EngineReader, LatestView, type MvccView } from './view.ts'
import type { KvEvent } from './write-set.ts'

/** The machine, as the counter uses it. */
export interface KeyCountSource {
  /** Resolves when the write that is under way is done, and the counter has heard of it. */
  readonly writing: Promise<void> | undefined
  readonly compactedRevision: number
  snapshot(): EngineReader & { release(): void }
}

interface Segment {
  /** Name of the first key. The segment ends where the next one begins. */
  readonly from: string
  readonly counts?: Counts
}

interface Counts {
  /** Number of keys at the revision that was compacted when the segment was built. */
  base: number
  /** The revisions of later creations, and of deletions, in ascending order. */
  readonly created: number[]
  readonly deleted: number[]
}

/** The time in which a key has existed. */
interface Lifetime {
  readonly key: Buffer
  readonly created: number
  readonly deleted?: number
}

/** The creation or the deletion of a key. */
interface Change {
  readonly name: string
  readonly revision: number
  readonly isCreation: boolean
}

type Names = readonly [from: string, to: string]

const SEGMENT_KEYS = 64
/** A span with up to this many keys is scanned. */
const SCANNED_MAX = 4 * SEGMENT_KEYS
/** Number of changes that are noted before others are served. */
const NOTED_TOGETHER = 2_048
/** After a compaction, the index may have this many revisions for each key, and a few more. */
const REVISIONS_PER_KEY = 4
const REVISIONS_FREE = 10_000

export class SpanKeyCounter {
  readonly #store: KeyCountSource
  #segments: Segment[] = [{ from: '' }]
  /** Oldest revision that all segments know. */
  #oldestRevision = 0
  readonly #building = new Semaphore(1)
  /** The changes since the snapshot from which segments are being built. */
  #missed: Change[] | undefined
  /** Grows when the index is dropped. It says nothing about snapshots from before. */
  generation = 0

  constructor(store: KeyCountSource) {
    this.#store = store
  }

  /** Returns the number of keys in a span of a view. The view shows `revision`, and began in `generation`. */
  async count(span: KvSpan, view: MvccView, revision: number, generation: number): Promise<number> {
    await this.#store.writing
    while (generation === this.generation && revision >= this.#oldestRevision) {
      const [from, to] = spanNamesOf(span)
      let { count, gaps } = this.#lookUp([from, to], revision)
      // Gaps in the middle could be many, so they are closed however small they are.
      let large = gaps.find(gap => gap[0] !== from && gap[1] !== to)
      for (const gap of gaps) {
        if (large) break
        const scanned = await view.count(spanBetween(gap), SCANNED_MAX)
        if (scanned > SCANNED_MAX) large = gap
        count += scanned
      }
      if (!large) return count
      await this.#building.run(() => this.#build(large))
    }
    return view.count(span)
  }

  /** Notes changes that the engine has just written. */
  track(events: readonly KvEvent[]): void {
    if (!this.#missed && this.#segments.length === 1 && !this.#segments[0]!.counts) return
    for (const { type, kv, prevKv } of events) {
      const isCreation = type === EventType.PUT
      if (isCreation && prevKv) continue
      const change = { name: keyNameOf(kv.key), revision: kv.modRevision, isCreation }
      recordInSegments(this.#segments, change)
      this.#missed?.push(change)
    }
  }

  /**
   * Drops the index if most of it is about keys that are gone. Building it again then costs less than they.
   */
  onCompaction(): void {
    let spare = REVISIONS_FREE
    for (const { counts } of this.#segments)
      if (counts) spare += REVISIONS_PER_KEY * countAt(counts, Infinity) - counts.created.length - 1
    if (spare < 0) this.clear()
  }

  clear(): void {
    this.#segments = [{ from: '' }]
    this.#oldestRevision = 0
    this.generation++
  }

  /** Returns the number of keys in the known segments inside a span, and the rest of the span. */
  #lookUp([from, to]: Names, revision: number): { count: number; readonly gaps: readonly Names[] } {
    const segments = this.#segments
    const gaps: Names[] = []
    let count = 0
    /** Everything before this name is counted, or in a gap. */
    let reached = from
    const first = partitionPoint(segments, one => one.from < from)
    const end = to === NO_END ? segments.length : indexOf(segments, to)
    for (let at = first; at < end; at++) {
      const segment = segments[at]!
      if (!segment.counts) continue
      if (reached !== segment.from) gaps.push([reached, segment.from])
      count += countAt(segment.counts, revision)
      reached = segments[at + 1]?.from ?? NO_END
    }
    if (reached < to) gaps.push([reached, to])
    return { count, gaps }
  }

  /** Makes the segments of a gap, unless another caller has made some of them meanwhile. */
  async #build(gap: Names): Promise<void> {
    const [from, to] = gap
    const [first] = this.#lookUp(gap, 0).gaps
    if (first?.[0] !== from || first[1] !== to) return
    while (this.#store.writing) await this.#store.writing
    const { generation } = this
    const { compactedRevision } = this.#store
    const snapshot = this.#store.snapshot()
    const missed: Change[] = []
    this.#missed = missed
    try {
      const built = await readSegments(snapshot, spanBetween(gap), compactedRevision)
      while (missed.length > 0) {
        const some = missed.splice(0, NOTED_TOGETHER)
        for (const change of some)
          if (change.name >= from && change.name < to) recordInSegments(built, change)
        if (missed.length > 0) await snapshot.pause?.(some.length)
      }
      if (generation !== this.generation) return
      this.#replace(gap, built)
      this.#oldestRevision = compactedRevision
    } finally {
      this.#missed = undefined
      snapshot.release()
    }
  }

  /** Puts segments in the place of a span. A segment of which only a part remains is unknown afterwards. */
  #replace([from, to]: Names, built: readonly Segment[]): void {
    const segments = this.#segments
    const first = indexOf(segments, from)
    const end = partitionPoint(segments, one => one.from < to)
    const before = segments[first]!.from < from ? [{ from: segments[first]!.from }] : []
    const after = to < (segments[end]?.from ?? NO_END) ? [{ from: to }] : []
    this.#segments = segments.slice(0, first).concat(before, built, after, segments.slice(end))
  }
}

/** Returns the index of the segment that has a key. */
function indexOf(segments: readonly Segment[], name: string): number {
  return partitionPoint(segments, ({ from }) => from <= name) - 1
}

function recordInSegments(segments: readonly Segment[], { name, revision, isCreation }: Change): void {
  const { counts } = segments[indexOf(segments, name)]!
  const revisions = counts?.[isCreation ? 'created' : 'deleted']
  // A transaction across regions may be resolved after later revisions.
  revisions?.splice(countUpTo(revisions, revision), 0, revision)
}

function countAt({ base, created, deleted }: Counts, revision: number): number {
  return base + countUpTo(created, revision) - countUpTo(deleted, revision)
}

function countUpTo(revisions: readonly number[], revision: number): number {
  const { length } = revisions
  if (length === 0 || revisions[length - 1]! <= revision) return length
  return partitionPoint(revisions, one => one <= revision)
}

function spanBetween([from, to]: Names): KvSpan {
  return { from: Buffer.from(from, 'latin1'), ...(to !== NO_END && { to: Buffer.from(to, 'latin1') }) }
}

/** Returns the segments of a span. They know all revisions from the compacted one on. */
async function readSegments(engine: EngineReader, span: KvSpan, compacted: number): Promise<Segment[]> {
  let counts: Counts = { base: 0, created: [], deleted: [] }
  const segments: Segment[] = [{ from: keyNameOf(span.from), counts }]
  const sort = () => [counts.created, counts.deleted].map(all => all.sort((a, b) => a - b))
  let size = 0
  let lastKey = span.from
  for await (const lifetimes of mergeByKey(livingIn(engine, span), endedIn(engine, span))) {
    for (const { key, created, deleted = Infinity } of lifetimes) {
      if (deleted <= compacted) continue
      if (size >= SEGMENT_KEYS && !key.equals(lastKey)) {
        sort()
        counts = { base: 0, created: [], deleted: [] }
        segments.push({ from: keyNameOf(key), counts })
        size = 0
      }
      if (created <= compacted) counts.base++
      else counts.created.push(created)
      if (deleted !== Infinity) counts.deleted.push(deleted)
      size++
      lastKey = key
    }
  }
  sort()
  return segments
}

async function* livingIn(engine: EngineReader, span: KvSpan): AsyncIterable<readonly Lifetime[]> {
  for await (const versions of new LatestView(engine).scan(span))
    yield versions.map(({ key, createRevision }) => ({ key, created: createRevision }))
}

/** The entry of a deletion is empty, and the version that it has deleted follows it. */
async function* endedIn(engine: EngineReader, span: KvSpan): AsyncIterable<readonly Lifetime[]> {
  let deletion: { readonly key: Buffer; readonly modRevision: number } | undefined
  for await (const entries of chunksOf(engine, historyRange(span))) {
    const lifetimes: Lifetime[] = []
    for (const { key: entry, value } of entries) {
      if (value.length > 0 && deletion?.key.equals(keyOfHistory(entry))) {
        const { key, modRevision } = deletion
        lifetimes.push({ key, created: decodeVersion(key, value).createRevision, deleted: modRevision })
      }
      deletion = value.length === 0 ? parseHistoryKey(entry) : undefined
    }
    yield lifetimes
  }
}
