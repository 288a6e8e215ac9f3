/**
 * Offers each change, as it is applied, to the watchers that are up to date.
 *
 * A change visits only the watchers of its key. The others need no visit to make progress: their revision is
 * that of the feed. If there is more to do than fits in a turn of the event loop, the changes wait here.
 *
 * Invariant: a watcher of the feed is offered every change from its next revision on. If the feed has to skip
 * changes, all watchers leave it.
 */
import { FifoQueue } from '../../base/fifo-queue.ts'
import { SpanIndex } from '../mvcc/span-index.ts'
import type { RevisionChanges } from '../replica/region-replica.ts'
import type { ChangeSource } from './change-source.ts'
import { type SharedChange, sharedChangeOf, type Watcher, type WatchSource } from './watcher.ts'

/** Number of offers in one turn of the event loop. */
const TURN_OFFERS = 8_000
/** Work of searching the index, of removing a watcher and of waking its reader, as a number of offers. */
const STEP_WORK = 8
/** Size of the waiting changes from which on the feed skips them. The watchers read them from the engine. */
const WAITING_BYTES_MAX = 16 << 20

export class WatchFeed implements WatchSource {
  readonly #source: ChangeSource
  readonly #onRevision: () => void
  revision: number
  #index = new SpanIndex<Watcher>()
  /** The changes that are not offered yet. A number is the end of that revision. */
  #waiting = new FifoQueue<SharedChange | number>()
  #waitingBytes = 0
  /** The last revision that has arrived completely, and the number of changes that have arrived since. */
  #arrived: { revision: number; changes: number }
  /** The last revision of which some changes were offered or skipped. */
  #begunRevision: number
  /** The watchers that were offered changes of the present revision. */
  readonly #touched = new FifoQueue<Watcher>()
  /** The watchers of the first waiting change that the last turn has left. */
  #unserved: readonly Watcher[] | undefined
  #work = 0
  #isResting = false

  /** `onRevision` is called when `revision` has grown. */
  constructor(source: ChangeSource, onRevision: () => void) {
    this.#source = source
    this.#onRevision = onRevision
    this.revision = source.revision
    this.#begunRevision = this.revision
    this.#arrived = { revision: this.revision, changes: 0 }
  }

  get size(): number {
    return this.#index.size
  }

  get waitingBytes(): number {
    return this.#waitingBytes
  }

  /** Returns whether a watcher would miss nothing here. */
  accepts(watcher: Watcher): boolean {
    return watcher.nextRevision > this.#begunRevision
  }

  add(watcher: Watcher): void {
    watcher.source = this
    this.#index.add(watcher)
  }

  remove(watcher: Watcher): void {
    this.#index.delete(watcher)
  }

  /** Takes in the changes of a new revision, or a part of them. */
  notice({ revision, previous = revision - 1, events, firstChange, isLast }: RevisionChanges): void {
    const arrived = this.#arrived
    if (revision <= arrived.revision) return
    const isNext = previous === arrived.revision && firstChange === arrived.changes
    if (!isNext || this.#index.size === 0 || this.#waitingBytes > WAITING_BYTES_MAX) {
      if (isLast) this.skipTo(revision)
      else this.skipTo(previous, { revision, changes: firstChange + events.length })
      return
    }
    for (const event of events) {
      const change = sharedChangeOf(event)
      this.#waiting.push(change)
      this.#waitingBytes += change.bytes
    }
    arrived.changes += events.length
    if (isLast) {
      this.#waiting.push(revision)
      arrived.revision = revision
      arrived.changes = 0
    }
    if (!this.#isResting) this.#run()
  }

  /** Goes on after a revision, and after some changes of the next one. */
  skipTo(revision: number, begun = { revision, changes: 0 }): void {
    const missed = this.revision + 1
    this.revision = revision
    this.#begunRevision = begun.revision
    this.#arrived = { revision, changes: begun.changes }
    if (this.#waiting.length > 0) this.#waiting = new FifoQueue()
    this.#waitingBytes = 0
    this.#unserved = undefined
    if (this.#index.size > 0) {
      const watchers = this.#index.items()
      this.#index = new SpanIndex()
      for (const watcher of watchers) watcher.leave(missed)
    }
    this.#onRevision()
  }

  #run(): void {
    while (this.#work < TURN_OFFERS) {
      const next = this.#waiting.peek()
      if (next === undefined) return
      if (typeof next === 'number' ? this.#complete(next) : this.#offer(next)) this.#waiting.shift()
    }
    // The work may have been that of many turns. To know that, each turn would need a timer.
    this.#isResting = true
    void this.#source.pause().then(() => {
      this.#isResting = false
      this.#work = 0
      this.#run()
    })
  }

  /** Offers a change to its watchers. Returns false if some are left for the next turn. */
  #offer(change: SharedChange): boolean {
    const { key, modRevision } = change.event.kv
    this.#begunRevision = modRevision
    const watchers = this.#unserved ?? this.#index.find(key)
    this.#unserved = undefined
    for (let at = 0; at < watchers.length; at++) {
      const watcher = watchers[at]!
      if (this.#work++ >= TURN_OFFERS) {
        this.#unserved = watchers.slice(at)
        return false
      }
      if (watcher.source !== this) continue
      if (!watcher.offer(change)) {
        watcher.leave(modRevision)
        this.#work += 2 * STEP_WORK
      } else if (!watcher.isTouched) {
        watcher.isTouched = true
        this.#touched.push(watcher)
      }
    }
    this.#work += STEP_WORK
    this.#waitingBytes -= change.bytes
    return true
  }

  /** Tells the watchers that a revision is complete. Returns false if some are left for the next turn. */
  #complete(revision: number): boolean {
    this.revision = revision
    while (this.#touched.length > 0) {
      if (this.#work >= TURN_OFFERS) return false
      const watcher = this.#touched.shift()!
      watcher.isTouched = false
      this.#work += watcher.notify() ? STEP_WORK : 1
    }
    this.#onRevision()
    return true
  }
}
