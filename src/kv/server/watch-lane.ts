/**
 * Follows the changes of some neighbouring regions, for all watchers on this broker whose keys are in exactly
 * these. So a region that is down stops only the watches that include it.
 *
 *     poll each region ─► one has a change at R ─► read all of them up to R ─► merge ─► the feed
 *
 * A lane is a span and one number. Splits and merges only change where it reads.
 *
 * Invariant: the feed has got every change of the span up to `revision`, in the order of the revisions.
 */
import { type Clock, pause } from '../../base/clock.ts'
import { isKvError, KvError } from '../errors.ts'
import type { RegionMap, RegionPiece } from '../machine/region-map.ts'
import type { ChangeRevision, KvSpan } from '../mvcc/keys.ts'
import type { RegionRouter } from '../regions/region-router.ts'
import { POLL_MS } from '../regions/region-server.ts'
import { type OrderedEvent, RoutedView } from '../regions/routed-reads.ts'
import type { ChangeSource, OpenChanges } from './change-source.ts'
import { WatchCatchUp } from './watch-catch-up.ts'
import { WatchFeed } from './watch-feed.ts'
import type { Watcher } from './watcher.ts'

const RETRY_MS = 50

export class WatchLane implements ChangeSource {
  readonly feed: WatchFeed
  readonly catchUp: WatchCatchUp
  revision: number
  /** The lane ends with the last one. */
  readonly watchers = new Set<Watcher>()
  readonly #onStalled: () => void
  /** The map with which the lane has last stalled. */
  #stalledWith: RegionMap | undefined
  readonly #span: KvSpan
  readonly #router: RegionRouter
  readonly #clock: Clock
  /** The revision up to which the lane shall read. */
  #wanted = 0
  #reading: Promise<void> | undefined
  /** The regions to which a poll is under way. */
  readonly #polled = new Set<number>()
  /** The number of changes of a revision that the feed has, while more may follow. */
  #partial: ChangeRevision | undefined

  /** `onStalled` is called when a region does not answer, once for each map. */
  constructor(span: KvSpan, router: RegionRouter, clock: Clock, onStalled: () => void) {
    this.#onStalled = onStalled
    this.#span = span
    this.#router = router
    this.#clock = clock
    this.revision = router.revision
    this.feed = new WatchFeed(this, () => this.catchUp.run())
    this.catchUp = new WatchCatchUp(this, this.feed)
    clock.soon(() => this.#pollAll())
  }

  pause(): Promise<void> {
    return this.#router.turns.yield()
  }

  async open(): Promise<OpenChanges> {
    const history = {
      findFirstRevision: async () => (await this.#insist(() => this.#router.now())).firstRevision,
      changes: (from: ChangeRevision, revision: number) => this.#changes(from, revision),
      eventOf: (change: object) => change as OrderedEvent,
      spend: () => undefined,
    }
    return { history, revision: this.revision, release: () => {} }
  }

  /** Reads on up to a revision that the oracle has handed out. Resolves when it has, or has ended. */
  async reach(revision: number): Promise<void> {
    this.#wanted = Math.max(this.#wanted, revision)
    while (this.revision < revision && !this.hasGone) {
      this.#reading ??= this.#read().finally(() => {
        this.#reading = undefined
      })
      await this.#reading
    }
  }

  /** Whether the lane has ended. That also ends the reads that are under way. */
  get hasGone(): boolean {
    return this.watchers.size === 0 || this.#router.isClosed
  }

  async #read(): Promise<void> {
    const upTo = this.#wanted
    try {
      for await (const events of this.#changes({ modRevision: this.revision + 1, change: 0 }, upTo))
        for (const [revision, some] of Map.groupBy(events, one => one.modRevision))
          this.#notice(revision, some)
      this.#complete(this.#partial?.modRevision)
      this.#complete(upTo)
    } catch {
      // The changes are compacted, or the store stops. The watchers find out which when they catch up.
      this.#partial = undefined
      this.revision = upTo
      this.feed.skipTo(upTo)
    }
  }

  #notice(revision: number, events: readonly OrderedEvent[]): void {
    if (this.#partial?.modRevision !== revision) this.#complete(this.#partial?.modRevision)
    const firstChange = this.#partial?.change ?? 0
    this.feed.notice({ revision, previous: this.revision, events, firstChange, isLast: false })
    this.#partial = { modRevision: revision, change: firstChange + events.length }
  }

  #complete(revision = 0): void {
    if (revision <= this.revision) return
    const [previous, firstChange] = [this.revision, this.#partial?.change ?? 0]
    this.#partial = undefined
    this.revision = revision
    this.#router.observe(revision)
    this.feed.notice({ revision, previous, events: [], firstChange, isLast: true })
  }

  /** Yields changes like `RoutedView`, but waits for regions that are down. */
  async *#changes(from: ChangeRevision, revision: number): AsyncIterable<readonly OrderedEvent[]> {
    const view = new RoutedView(this.#router, { revision, caller: this })
    for (let next = from; ;) {
      try {
        for await (const events of view.changes(this.#span, next, true)) {
          yield events
          next = { modRevision: events.at(-1)!.modRevision, change: events.at(-1)!.change + 1 }
        }
        return
      } catch (error) {
        await this.#rest(error)
      }
    }
  }

  async #insist<T>(work: () => Promise<T>): Promise<T> {
    for (;;) {
      try {
        return await work()
      } catch (error) {
        await this.#rest(error)
      }
    }
  }

  /** Waits a moment after an error that time mends. Throws any other. */
  async #rest(error: unknown): Promise<void> {
    if (this.hasGone) throw new KvError('STOPPED')
    if (!isKvError(error, 'NO_LEADER', 'TIMED_OUT', 'LEADER_CHANGED', 'NOT_CAPABLE')) throw error
    await this.#stall()
  }

  #stall(): Promise<void> {
    const { lastMap } = this.#router
    if (this.#stalledWith !== lastMap) this.#onStalled()
    this.#stalledWith = lastMap
    return pause(this.#clock, RETRY_MS, 'kv-watch-retry')
  }

  #pollAll(): void {
    if (this.hasGone) return
    for (const piece of this.#router.lastMap.cut(this.#span))
      if (!this.#polled.has(piece.region)) void this.#poll(piece)
  }

  async #poll({ region, span }: RegionPiece): Promise<void> {
    const router = this.#router
    this.#polled.add(region)
    const mapped = router.lastMap
    try {
      // The same span is polled again, until the map changes.
      while (!this.hasGone && router.lastMap === mapped) {
        const poll = { span, after: Math.max(this.revision, this.#wanted) }
        await this.reach((await router.ask(region, { poll }, 2 * POLL_MS)).changedRevision)
      }
    } catch (error) {
      if (isKvError(error, 'WRONG_REGION')) await router.refresh().catch(() => {})
      if (!this.hasGone) await this.#stall()
    }
    this.#polled.delete(region)
    this.#pollAll()
  }
}
