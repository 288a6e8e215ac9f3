/**
 * Reads the past for the watchers that are behind, and hands them to the feed when they have caught up.
 *
 * They share the work. Each step scans a piece of the list of changes once, for all watchers that need it.
 * Every second step begins where the last watcher is, so that it joins those ahead of it. The other steps
 * serve the watcher that has waited longest, so that a long way of one does not hold up the others.
 *
 * Invariant: a step ends between two revisions, and sees one moment of the store.
 */
import { CompactedError, type ListedChange } from '../machine/history.ts'
import { SpanIndex } from '../mvcc/span-index.ts'
import type { ChangeReader, ChangeSource, OpenChanges } from './change-source.ts'
import type { WatchFeed } from './watch-feed.ts'
import { sharedChangeOf, type Watcher, type WatchSource } from './watcher.ts'

/** Number of changes after which a step ends with the present revision. */
const STEP_CHANGES = 2_048
/** Number of watchers that are moved in or out in one turn of the event loop. */
export const TURN_WATCHERS = 1_000
/** Number of offers that take as long as scanning one entry. */
const OFFERS_PER_ENTRY = 4
/** Work of removing a watcher and of waking its reader, as a number of scanned entries. */
const LEAVING_WORK = 2

export class WatchCatchUp implements WatchSource {
  /** Each watcher is at a revision of its own. */
  readonly revision = 0
  readonly #source: ChangeSource
  readonly #feed: WatchFeed
  readonly #index = new SpanIndex<Watcher>()
  /** Watchers that are not in the index yet. */
  readonly #arrivals = new Set<Watcher>()
  /** The watchers in the index, with the step that has served them last. */
  readonly #served = new Map<Watcher, number>()
  /** The watchers that the present step serves. */
  #cohort = new Set<Watcher>()
  #steps = 0
  #isRunning = false

  constructor(source: ChangeSource, feed: WatchFeed) {
    this.#source = source
    this.#feed = feed
  }

  add(watcher: Watcher): void {
    watcher.source = this
    this.#arrivals.add(watcher)
    this.run()
  }

  remove(watcher: Watcher): void {
    this.#arrivals.delete(watcher)
    this.#index.delete(watcher)
    this.#served.delete(watcher)
    this.#cohort.delete(watcher)
  }

  /** Goes on if watchers wait. Those that came amid a large revision need this when it is complete. */
  run(): void {
    if (!this.#isRunning && this.#arrivals.size + this.#served.size > 0) void this.#run()
  }

  async #run(): Promise<void> {
    this.#isRunning = true
    do {
      await this.#source.pause() // also for watchers that come together
      let open: OpenChanges | undefined
      try {
        this.#admit()
        open = this.#served.size > 0 ? await this.#source.open() : undefined
        const from = open && this.#findStepStart(open.revision)
        if (from !== undefined) await this.#step(open!.history, from, open!.revision)
      } catch (error) {
        for (const watcher of this.#watchers) watcher.fail(error as Error)
      } finally {
        open?.release()
      }
      this.#handOver()
    } while (this.#hasWork)
    this.#isRunning = false
  }

  get #watchers(): Watcher[] {
    return [...this.#served.keys()]
  }

  get #hasWork(): boolean {
    const { revision } = this.#source
    const canMove = (watcher: Watcher) => watcher.nextRevision <= revision || this.#feed.accepts(watcher)
    return this.#arrivals.size > 0 || this.#watchers.some(canMove)
  }

  #admit(): void {
    for (const watcher of [...this.#arrivals].slice(0, TURN_WATCHERS)) {
      this.#arrivals.delete(watcher)
      this.#index.add(watcher)
      this.#served.set(watcher, this.#steps)
    }
  }

  #handOver(): void {
    const current = this.#watchers.filter(watcher => this.#feed.accepts(watcher))
    for (const watcher of current.slice(0, TURN_WATCHERS)) {
      this.remove(watcher)
      this.#feed.add(watcher)
      watcher.notify()
    }
  }

  /** Returns the revision with which the next step begins, or undefined if there is nothing to read. */
  #findStepStart(revision: number): number | undefined {
    const isForLast = this.#steps++ % 2 === 0
    let start: number | undefined
    let lowest = Infinity
    for (const [{ nextRevision }, step] of this.#served) {
      const rank = isForLast ? nextRevision : step
      if (nextRevision > revision || rank >= lowest) continue
      lowest = rank
      start = nextRevision
    }
    return start
  }

  async #step(history: ChangeReader, from: number, lastRevision: number): Promise<void> {
    const firstRevision = await history.findFirstRevision()
    if (from < firstRevision) {
      const error = new CompactedError(firstRevision)
      const lost = this.#watchers.filter(({ nextRevision }) => nextRevision < firstRevision)
      for (const watcher of lost.slice(0, TURN_WATCHERS)) watcher.fail(error)
      return
    }
    this.#cohort = new Set(this.#watchers.filter(({ nextRevision }) => nextRevision >= from))
    const end = await this.#offerFrom(history, from, lastRevision)
    let woken = 0
    for (const watcher of this.#cohort) {
      if (watcher.nextRevision >= end) continue
      watcher.nextRevision = end
      this.#served.set(watcher, this.#steps)
      // Until then, the changes are collected, so that the reader gets few answers.
      if (end > lastRevision && woken < TURN_WATCHERS && watcher.notify()) woken++
    }
    this.#cohort.clear()
  }

  /** Offers the changes of some revisions to the cohort. Returns the first revision that is left. */
  async #offerFrom(history: ChangeReader, from: number, lastRevision: number): Promise<number> {
    let [revision, count] = [from, 0]
    for await (const changes of history.changes({ modRevision: from, change: 0 }, lastRevision)) {
      for (const listed of changes) {
        if (this.#cohort.size === 0 || (count++ >= STEP_CHANGES && listed.modRevision > revision))
          return listed.modRevision
        revision = listed.modRevision
        const found = this.#index.find(listed.key)
        if (found.length > 0) await this.#offer(history, listed, found)
      }
    }
    return lastRevision + 1
  }

  async #offer(history: ChangeReader, listed: ListedChange, watchers: readonly Watcher[]): Promise<void> {
    const { modRevision } = listed
    const needsIt = (watcher: Watcher) => watcher.nextRevision <= modRevision && this.#cohort.has(watcher)
    await history.spend(watchers.length / OFFERS_PER_ENTRY)
    if (!watchers.some(needsIt)) return
    const change = sharedChangeOf(await history.eventOf(listed, true))
    for (const watcher of watchers) {
      if (!needsIt(watcher) || watcher.offer(change)) continue
      watcher.leave(modRevision, true)
      await history.spend(LEAVING_WORK)
    }
  }
}
