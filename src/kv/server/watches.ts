/**
 * Tells watchers what changes.
 *
 *     late ─► `watch-catch-up` reads the missed changes ─► up to date ─► `watch-feed` offers each new change
 *       ▲                                                                       │
 *       └─────────────── too many changes wait for a slow reader ◄──────────────┘
 *
 * In a store with regions, each `watch-lane` has a feed and a catch-up of its own.
 *
 * Invariants:
 * - A watcher gets every change of its keys once, in the order of the revisions. If it cannot, it ends with
 *   an error.
 * - A write costs nothing for the watchers of other keys.
 * - The changes that wait for slow readers take a limited amount of memory. The rest is read again later.
 * - A revision can have any size. One that is too large for the memory is streamed from the engine.
 */
import { type Clock, waitAtMost } from '../../base/clock.ts'
import { LongKeyMap } from '../../base/collections/long-key-map.ts'
import { onAbort } from '../../base/connection-fault.ts'
import { OwnerQuota, type QuotaOwner } from '../../base/owner-quota.ts'
import { KvError } from '../errors.ts'
import type { KvLimits } from '../limits.ts'
import { ReadScheduler } from '../machine/read-scheduler.ts'
import type { KvSpan } from '../mvcc/keys.ts'
import { spanNamesOf } from '../mvcc/span-set.ts'
import { hullOf } from '../mvcc/spans.ts'
import type { RegionRouter } from '../regions/region-router.ts'
import type { RegionReplica } from '../replica/region-replica.ts'
import { changesOf } from './change-source.ts'
import { StoredChanges } from './stored-changes.ts'
import { TURN_WATCHERS, WatchCatchUp } from './watch-catch-up.ts'
import { WatchFeed } from './watch-feed.ts'
import { WatchLane } from './watch-lane.ts'
import {
  RESPONSE_COST_BYTES,
  type WatchChanges,
  Watcher,
  type WatcherContext,
  WatchMemory,
  type WatchOptions,
} from './watcher.ts'

/** Maximum size of the keys that all watchers together watch. */
const SPAN_BYTES_MAX = 32 << 20

/** Time for which a question for progress waits for a region. */
const PROGRESS_MS = 1_000

export class Watches {
  readonly #routing: { readonly router: RegionRouter; readonly clock: Clock } | undefined
  /** The lanes by their spans, and the lane of each watcher. Both are empty until the store is split. */
  readonly #lanes = new LongKeyMap<WatchLane>()
  readonly #laneOf = new Map<Watcher, readonly [name: string, WatchLane]>()
  #isSplit: boolean
  #compactedRevision = 0
  readonly #limits: KvLimits
  readonly #watchers = new Set<Watcher>()
  readonly #feed: WatchFeed
  readonly #context: WatcherContext
  readonly #counts = new OwnerQuota()
  readonly #spanBytes = new OwnerQuota()
  #isClosed = false

  constructor(
    region: RegionReplica,
    limits: KvLimits,
    routing?: { readonly router: RegionRouter; readonly clock: Clock },
  ) {
    const { machine } = region
    const source = changesOf(region)
    const feed = new WatchFeed(source, () => catchUp.run())
    const catchUp: WatchCatchUp = new WatchCatchUp(source, feed)
    this.#limits = limits
    this.#feed = feed
    this.#routing = routing
    this.#isSplit = machine.shard !== undefined
    this.#context = {
      revision: () => (machine.shard ? routing!.router.revision : machine.revision),
      changesOf: watcher => (this.#isSplit ? this.#laneFor(watcher) : source),
      memory: new WatchMemory(limits),
      turns: new ReadScheduler(() => region.pause()),
      resume: watcher => {
        const lane = this.#isSplit ? this.#laneFor(watcher) : { feed, catchUp }
        ;(lane.feed.accepts(watcher) ? lane.feed : lane.catchUp).add(watcher)
      },
      onClosed: watcher => {
        this.#watchers.delete(watcher)
        this.#leaveLane(watcher)
        this.#counts.add(watcher.owner, -1)
        this.#spanBytes.add(watcher.owner, -sizeOfSpan(watcher.span))
      },
    }
    /** Moves the watchers into lanes when the store is split. Returns whether it is. */
    const followSplit = () => {
      const isNew = machine.shard !== undefined && !this.#isSplit
      this.#isSplit = machine.shard !== undefined
      if (isNew) for (const watcher of this.#watchers) watcher.leave(watcher.knownRevision + 1)
      return this.#isSplit
    }
    region.observe({
      onChanges: changes => followSplit() || feed.notice(changes),
      onProgress: () => followSplit() && this.#passCompaction(machine.shard!.compactedRevision),
      onRestored: () => followSplit() || feed.skipTo(machine.revision),
      onReplaced: () => {
        this.#failAll(new KvError('COMPACTED'))
        for (const watcher of this.#watchers) this.#leaveLane(watcher)
        followSplit()
        feed.skipTo(machine.revision)
      },
      onClosed: () => {
        this.#isClosed = true
        this.#failAll(new KvError('STOPPED'))
        for (const watcher of this.#watchers) watcher.release() // the engine is closed next
      },
    })
  }

  get count(): number {
    return this.#watchers.size
  }

  get all(): IteratorObject<Pick<Watcher, 'span'>> {
    return this.#watchers.values()
  }

  /** Revision that the watchers have reached that are up to date; 0 if each lane has its own. */
  get revision(): number {
    return this.#isSplit ? 0 : this.#feed.revision
  }

  /** Number of watchers that are behind, and read what they have missed. */
  get slowCount(): number {
    return this.#feeds.reduce((count, { size }) => count - size, this.#watchers.size)
  }

  /** Number of changes that watchers have not sent yet. */
  get pendingCount(): number {
    return this.#context.memory.count
  }

  /** Memory for these changes. */
  get pendingBytes(): number {
    return this.#feeds.reduce((bytes, { waitingBytes }) => bytes + waitingBytes, this.#context.memory.bytes)
  }

  /** Returns the error for the next watcher if there are too many, or if their keys are too long. */
  validateCapacity(owner?: QuotaOwner): KvError | undefined {
    if (
      this.#counts.allows(owner, 1, this.#limits.max.watchers) &&
      this.#spanBytes.allows(owner, 1, SPAN_BYTES_MAX)
    )
      return undefined
    this.#limits.recordHit('watchers')
    return new KvError('TOO_MANY_REQUESTS')
  }

  /** Returns a promise if an answer without changes must wait for a later turn of the event loop. */
  whenAnswerable(): Promise<void> | undefined {
    return this.#context.turns.encode(RESPONSE_COST_BYTES)
  }

  /** Begins a watch, which the caller must close. Throws if there are too many, or the store has stopped. */
  open(options: WatchOptions, onReady: () => void): Watcher {
    const refusal = this.#isClosed ? new KvError('STOPPED') : this.validateCapacity(options.owner)
    if (refusal) throw refusal
    const watcher = new Watcher(options, this.#context, onReady)
    this.#watchers.add(watcher)
    this.#counts.add(options.owner, 1)
    this.#spanBytes.add(options.owner, sizeOfSpan(options.span))
    this.#context.resume(watcher)
    return watcher
  }

  /**
   * Begins a watch for a reader in this process, like `open`. It ends when the signal is aborted. A large
   * revision comes in several parts. Reading throws COMPACTED if some of the wanted changes are forgotten.
   */
  watch(options: WatchOptions, signal: AbortSignal): AsyncIterable<WatchChanges> {
    let ready = Promise.withResolvers<void>()
    const watcher = this.open(options, () => ready.resolve())
    const end = () => {
      stopListening()
      watcher.close()
      ready.resolve()
    }
    const stopListening = onAbort(signal, end)
    if (signal.aborted) end()
    async function* follow(): AsyncIterable<WatchChanges> {
      try {
        while (!signal.aborted) {
          await ready.promise
          ready = Promise.withResolvers()
          const changes = await watcher.take()
          if (changes instanceof StoredChanges)
            for await (const events of changes.parts(true)) yield { revision: changes.revision, events }
          else if (changes) yield changes
          watcher.done()
        }
      } catch (error) {
        if (!signal.aborted) throw error
      } finally {
        end()
      }
    }
    return follow()
  }

  /** Lets some watchers learn that they have all changes up to now. Quiet regions do not say so unasked. */
  async advance(watchers: readonly Watcher[]): Promise<void> {
    if (!this.#isSplit || watchers.length === 0) return
    const { router, clock } = this.#routing!
    const lanes = new Set(watchers.flatMap(watcher => this.#laneOf.get(watcher)?.[1] ?? []))
    const reached = router
      .now()
      .then(({ revision }) => Promise.all(Array.from(lanes, lane => lane.reach(revision))))
    await waitAtMost(clock, PROGRESS_MS, reached, 'watch-advance').catch(() => {})
  }

  get #feeds(): WatchFeed[] {
    return [this.#feed, ...Array.from(this.#lanes.values(), ({ feed }) => feed)]
  }

  /** Lets quiet lanes read past a compaction of the store, before the regions follow it. */
  #passCompaction(revision: number): void {
    if (revision === this.#compactedRevision) return
    this.#compactedRevision = revision
    for (const lane of this.#lanes.values()) void lane.reach(revision)
  }

  /** Returns the whole regions of a watcher's keys, so that many watchers share a lane, and their name. */
  #regionsOf({ span: own }: Watcher): [name: string, KvSpan] {
    const span = hullOf([own, ...this.#routing!.router.lastMap.ownersOf(own).map(one => one.span)])
    return [spanNamesOf(span).join('\u0101'), span]
  }

  /** Takes those watchers out of a stalled lane that need fewer regions since a split. */
  async #narrow(lane: WatchLane): Promise<void> {
    let count = 0
    for (const watcher of [...lane.watchers]) {
      if (++count % TURN_WATCHERS === 0) await lane.pause()
      const [name, present] = this.#laneOf.get(watcher) ?? []
      if (present !== lane || name === this.#regionsOf(watcher)[0]) continue
      this.#leaveLane(watcher)
      watcher.leave(watcher.knownRevision + 1)
    }
  }

  #laneFor(watcher: Watcher): WatchLane {
    const known = this.#laneOf.get(watcher)
    if (known) return known[1]
    const { router, clock } = this.#routing!
    const [name, span] = this.#regionsOf(watcher)
    const lane: WatchLane =
      this.#lanes.get(name) ?? new WatchLane(span, router, clock, () => void this.#narrow(lane))
    lane.watchers.add(watcher)
    this.#lanes.set(name, lane)
    this.#laneOf.set(watcher, [name, lane])
    return lane
  }

  #leaveLane(watcher: Watcher): void {
    const [name, lane] = this.#laneOf.get(watcher) ?? []
    this.#laneOf.delete(watcher)
    if (lane?.watchers.delete(watcher) && lane.watchers.size === 0) this.#lanes.delete(name!)
  }

  #failAll(error: KvError): void {
    for (const watcher of this.#watchers) watcher.fail(error)
  }
}

function sizeOfSpan({ from, to }: KvSpan): number {
  return from.length + (to?.length ?? 0)
}
