/**
 * Reads keys at one revision from the regions that have them. If keys move meanwhile, the next page comes
 * from their new region: a hand-over copies the history too.
 */
import type { RpcCaller } from '../../base/rpc.ts'
import { forEachConcurrently } from '../../base/semaphore.ts'
import type { EncodableMessage } from '../../protocol/protobuf/protobuf-message.ts'
import { requireCaller } from '../errors.ts'
import { eventBytesOf as sizeOfEvent } from '../machine/history.ts'
import type { RegionPiece } from '../machine/region-map.ts'
import { EventType } from '../messages.ts'
import { type ChangeRevision, type KvSpan, keyNameOf, restOf, spanOf } from '../mvcc/keys.ts'
import { versionBytesOf } from '../mvcc/range.ts'
import { hullOf } from '../mvcc/spans.ts'
import type { ChunkOptions, KeyVersion, MvccView } from '../mvcc/view.ts'
import type { KvEvent } from '../mvcc/write-set.ts'
import type { RegionPage, RegionRead } from './messages.ts'
import type { RegionRouter } from './region-router.ts'

type NewRead = EncodableMessage<typeof RegionRead>

/** The fields that all reads of a view share. */
export interface RoutedReadPoint extends Pick<NewRead, 'ownChanges' | 'ownLock'> {
  readonly revision: number
  /** Whether scans may leave out the values. */
  readonly keysOnly?: boolean
  /** Reads throw once this client has gone. */
  readonly caller?: Pick<RpcCaller, 'hasGone'> | undefined
}

/** A change with its place in its revision. */
export interface OrderedEvent extends KvEvent, ChangeRevision {
  readonly key: Buffer
}

/** Yields the same keys at each call. */
export type KeyListing = () => AsyncIterable<Buffer[]> | Iterable<Buffer[]>

/** Number of regions that one read asks at the same time. */
const FAN_OUT_MAX = 8
/** Size of the prefetched versions, or of the merged changes, from which a view keeps no more. */
const KEPT_BYTES_MAX = 512 << 10
/** Memory for the listed keys of a lease. */
const LISTED_BYTES_MAX = 128 << 10
/** The heap of a key apart from its bytes. */
const KEY_OVERHEAD_BYTES = 100

export class RoutedView implements MvccView {
  readonly #router: RegionRouter
  readonly #moment: RoutedReadPoint
  /** The keys that `prefetch` has read. */
  readonly #known = new Map<string, KeyVersion | undefined>()
  #knownBytes = 0

  constructor(router: RegionRouter, moment: RoutedReadPoint) {
    this.#router = router
    this.#moment = moment
  }

  /** Reads single keys with one request for each region. `get` reads those for which there is no room. */
  prefetch(keys: readonly Buffer[]): Promise<void> {
    return this.#router.repeat(async () => {
      const map = await this.#router.map()
      const groups = Map.groupBy(keys, key => map.ownerOf(key).region)
      await forEachConcurrently(FAN_OUT_MAX, groups, ([region, some]) => this.#fetch(region, some))
    })
  }

  async get(key: Buffer): Promise<KeyVersion | undefined> {
    const name = keyNameOf(key)
    if (this.#known.has(name)) return this.#known.get(name)
    const read = async () => this.#readKeys((await this.#router.map()).ownerOf(key).region, [key])
    return (await this.#router.repeat(read)).versions[0]
  }

  async *scan(span: KvSpan, options: ChunkOptions = {}): AsyncIterable<readonly KeyVersion[]> {
    const { reverse: isReverse = false } = options
    let { expected = 0 } = options
    const { keysOnly } = this.#moment
    const read = () => ({ versions: { isReverse, expected, keysOnly } })
    for await (const { versions } of this.#pages(span, isReverse, read)) {
      expected = Math.max(0, expected - versions.length)
      if (versions.length > 0) yield versions
    }
  }

  count(span: KvSpan): Promise<number> {
    return this.#router.repeat(async () => {
      const pieces = (await this.#router.map()).cut(span)
      let sum = 0
      await forEachConcurrently(FAN_OUT_MAX, pieces, async piece => {
        const { count } = await this.#read(piece, { count: true })
        sum += count
      })
      return sum
    })
  }

  /** Yields the keys of a span that end with a lease now. */
  async *keysOf(lease: bigint, span: KvSpan): AsyncIterable<Buffer[]> {
    for await (const { keys } of this.#pages(span, false, () => ({ lease }))) yield [...keys]
  }

  /**
   * The index of a lease has no history, so its keys must be kept to be read twice. If they are too many, a
   * scan finds them at the revision of the view.
   */
  async listKeysOf(lease: bigint, span: KvSpan): Promise<KeyListing> {
    const pages: Buffer[][] = []
    let bytes = 0
    for await (const keys of this.keysOf(lease, span)) {
      for (const key of keys) bytes += key.length + KEY_OVERHEAD_BYTES
      if (bytes > LISTED_BYTES_MAX) return this.#scanKeysOf.bind(this, lease, span)
      pages.push(keys)
    }
    return () => pages
  }

  /** Yields the changes of a span from a place on, up to the revision of the view, in their order. */
  async *changes(
    span: KvSpan,
    from: ChangeRevision,
    hasPrevious: boolean,
  ): AsyncIterable<readonly OrderedEvent[]> {
    for (let next: ChangeRevision | undefined = from; next;) {
      const place: ChangeRevision = next
      const { events, last } = await this.#router.repeat(() => this.#mergeChanges(span, place, hasPrevious))
      if (events.length > 0) yield events
      next = last && { modRevision: last.modRevision, change: last.change + 1 }
    }
  }

  /** Yields the keys of a span at a compacted revision, and all their changes from there on. */
  async *history(span: KvSpan, compactedRevision: number) {
    if (compactedRevision > 0) {
      const base = new RoutedView(this.#router, { revision: compactedRevision })
      // The changes of that revision follow below. But a store that was restored does not list them.
      const listed = new Set<string>()
      for await (const changes of base.historyFrom(span, compactedRevision))
        for (const { kv, isDeletion } of changes) if (!isDeletion) listed.add(keyNameOf(kv.key))
      for await (const versions of base.scan(span))
        yield versions
          .filter(({ key }) => !listed.has(keyNameOf(key)))
          .map(kv => ({ kv, modRevision: kv.modRevision, change: kv.change, isDeletion: false }))
    }
    yield* this.historyFrom(span, compactedRevision)
  }

  /** Like `history`, with only the changes from a revision on. */
  async *historyFrom(span: KvSpan, modRevision: number) {
    for await (const events of this.changes(span, { modRevision, change: 0 }, false))
      yield events.map(({ type, kv, change }) => ({
        kv,
        modRevision: kv.modRevision,
        change,
        isDeletion: type === EventType.DELETE,
      }))
  }

  /** Returns the first changes of all regions of a span. `last` is set if more may follow it. */
  async #mergeChanges(span: KvSpan, from: ChangeRevision, hasPrevious: boolean) {
    const pieces = (await this.#router.map()).cut(span)
    const changes = { ...from, hasPrevious, bytesMax: Math.ceil(KEPT_BYTES_MAX / pieces.length) }
    let events: OrderedEvent[] = []
    let last: ChangeRevision | undefined
    await forEachConcurrently(FAN_OUT_MAX, pieces, async piece => {
      const page = await this.#read(piece, { changes })
      const own = page.changes.map(placed)
      events = [...events, ...own].sort(byPlace)
      let bytes = 0
      const end = events.findIndex(event => {
        bytes += sizeOfEvent(event)
        // After the last change of a full page, its region may have some that come before those of others.
        return event === last || (page.hasMore && event === own.at(-1)) || bytes >= KEPT_BYTES_MAX
      })
      if (end < 0) return
      last = events[end]
      events.length = end + 1
    })
    return { events, last }
  }

  async *#scanKeysOf(lease: bigint, span: KvSpan): AsyncIterable<Buffer[]> {
    for await (const versions of this.scan(span))
      yield versions.filter(version => version.lease === lease).map(({ key }) => key)
  }

  async #fetch(region: number, keys: readonly Buffer[]): Promise<void> {
    const isFull = () => this.#knownBytes >= KEPT_BYTES_MAX
    if (isFull()) return
    const { versions, count } = await this.#readKeys(region, keys)
    if (isFull()) return
    this.#knownBytes += versions.reduce((bytes, version) => bytes + versionBytesOf(version), 0)
    for (const key of keys.slice(0, count)) this.#known.set(keyNameOf(key), undefined)
    for (const version of versions) this.#known.set(keyNameOf(version.key), version)
  }

  #readKeys(region: number, keys: readonly Buffer[]): Promise<RegionPage> {
    return this.#read({ region, span: hullOf(keys.map(key => spanOf(key))) }, { keys })
  }

  /** Yields the pages of one region after another. */
  async *#pages(span: KvSpan, isReverse: boolean, read: () => NewRead): AsyncIterable<RegionPage> {
    const router = this.#router
    const firstPageOf = (wanted: KvSpan) =>
      router.repeat(async () => {
        const pieces = (await router.map()).cut(wanted)
        const piece = pieces.at(isReverse ? -1 : 0)
        return [piece, piece && (await this.#read(piece, read())), pieces.length <= 1] as const
      })
    let unfinished: RegionPiece | undefined
    for (let rest: KvSpan | undefined = span; rest;) {
      const wanted: KvSpan = rest
      const next = () => firstPageOf(wanted)
      const [piece, page, isLast] = await (unfinished ? router.continueScan(unfinished.region, next) : next())
      if (!piece || !page) return
      yield page
      unfinished = page.hasMore ? piece : undefined
      if (page.hasMore) rest = restOf(wanted, page.keys.at(-1) ?? page.versions.at(-1)!.key, isReverse)
      else if (isLast) rest = undefined
      else rest = isReverse ? { from: wanted.from, to: piece.span.from } : { ...wanted, from: piece.span.to! }
    }
  }

  async #read({ region, span }: RegionPiece, read: NewRead): Promise<RegionPage> {
    // Each region has a budget of its own, so a scan could go through all of them in one turn.
    if (!read.keys) await this.#router.turns.pause()
    requireCaller(this.#moment.caller)
    return (await this.#router.ask(region, { read: { ...this.#moment, ...read, span } })).page!
  }
}

function placed({ type, kv, prevKv, change }: RegionPage['changes'][number]): OrderedEvent {
  return { type, kv: kv!, prevKv, key: kv!.key, modRevision: kv!.modRevision, change }
}

function byPlace(one: ChangeRevision, other: ChangeRevision): number {
  return one.modRevision - other.modRevision || one.change - other.change
}
