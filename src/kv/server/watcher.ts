/**
 * One watch: how far it has come, and the changes that wait until its reader takes them.
 *
 * Invariants:
 * - All wanted changes up to `knownRevision` are taken or wait here. Those of later revisions may be
 *   incomplete, and cannot be taken yet.
 * - A change that several watchers hold is in memory once, and counts once.
 * - A watcher without room leaves its source, and goes on from the engine when its reader has caught up. If
 *   there is no room for even one revision, the reader gets that one from the engine, part by part.
 */

import type { QuotaOwner } from '../../base/owner-quota.ts'
import type { KvLimits } from '../limits.ts'
import { eventBytesOf } from '../machine/history.ts'
import type { ReadScheduler } from '../machine/read-scheduler.ts'
import type { KvSpan } from '../mvcc/keys.ts'
import type { KvEvent } from '../mvcc/write-set.ts'
import type { ChangeSource } from './change-source.ts'
import { StoredChanges } from './stored-changes.ts'

export interface WatchOptions {
  readonly owner?: QuotaOwner
  readonly span: KvSpan
  /** First revision whose changes are wanted. 0 means those after the call. */
  readonly startRevision: number
  /** Returns whether a change is wanted. */
  readonly isWanted: (event: KvEvent) => boolean
}

/** Changes of whole revisions. The watch has no others up to `revision`. */
export interface WatchChanges {
  readonly revision: number
  readonly events: readonly KvEvent[]
}

/** Changes that are in memory, with their size. */
export interface HeldChanges extends WatchChanges {
  readonly bytes: number
}

/** A change as it is offered to watchers. */
export interface SharedChange {
  readonly event: KvEvent
  readonly bytes: number
  /** Number of watchers that hold it. */
  holders: number
}

/** Offers changes to its watchers, in the order of the revisions. */
export interface WatchSource {
  /** Revision up to which it has offered everything to all of its watchers. */
  readonly revision: number
  remove(watcher: Watcher): void
}

/** The parts that all watchers of a store share. */
export interface WatcherContext {
  /** Returns the newest revision that this broker knows. */
  readonly revision: () => number
  readonly changesOf: (watcher: Watcher) => ChangeSource
  readonly memory: WatchMemory
  /** Spreads the answers of many watchers over several turns of the event loop. */
  readonly turns: ReadScheduler
  /** Gives a source to a watcher that has none. */
  readonly resume: (watcher: Watcher) => void
  readonly onClosed: (watcher: Watcher) => void
}

/** Size of the changes that may wait for one watcher. */
const PENDING_BYTES_MAX = 4 << 20
/** A watcher may hold this much even if the memory is used up, so that slow watchers do not slow others. */
const RESERVE_BYTES = 4 << 10
/** Size from which on no further revision is taken at once. */
const PIECE_BYTES = 1 << 20
/** Memory for each watcher that holds a change. */
const HOLDER_BYTES = 16
/** Work for an answer besides its changes, as a number of encoded bytes. */
export const RESPONSE_COST_BYTES = 1_024
/** Work for beginning to read a revision from the engine. The rest is paid while it is read. */
const STORED_PRICE = 128 << 10

const NO_CHANGES: readonly SharedChange[] = []

export function sharedChangeOf(event: KvEvent): SharedChange {
  return { event, bytes: eventBytesOf(event), holders: 0 }
}

/** Counts the changes that all watchers hold. */
export class WatchMemory {
  readonly #limits: KvLimits
  bytes = 0
  /** Number of changes that watchers hold. A change counts once for each of them. */
  count = 0
  #lastEvents: readonly KvEvent[] = []

  constructor(limits: KvLimits) {
    this.#limits = limits
  }

  /** Returns whether one more watcher may hold a change, and counts a hit of the limit if not. */
  hasRoomFor(change: SharedChange): boolean {
    if (this.bytes + priceOf(change) <= this.#limits.max.watchMemory) return true
    this.#limits.recordHit('watchMemory')
    return false
  }

  hold(change: SharedChange): void {
    this.bytes += priceOf(change)
    change.holders++
    this.count++
  }

  release(changes: readonly SharedChange[]): void {
    for (const change of changes) {
      change.holders--
      this.bytes -= priceOf(change)
    }
    this.count -= changes.length
  }

  /** Returns the events of some changes. If they are those of the last call, so is the array. */
  eventsOf(changes: readonly SharedChange[]): readonly KvEvent[] {
    const last = this.#lastEvents
    if (last.length !== changes.length || changes.some(({ event }, index) => event !== last[index]))
      this.#lastEvents = changes.map(({ event }) => event)
    return this.#lastEvents
  }
}

/** Returns the memory that the next holder of a change adds. */
function priceOf({ bytes, holders }: SharedChange): number {
  return HOLDER_BYTES + (holders === 0 ? bytes : 0)
}

export class Watcher {
  readonly span: KvSpan
  readonly owner: QuotaOwner
  readonly #options: WatchOptions
  readonly #context: WatcherContext
  readonly #onReady: () => void
  source: WatchSource | undefined
  /** First revision that is wanted from the source. */
  nextRevision: number
  /** Whether the source will call `notify` when the present revision is complete. */
  isTouched = false
  #pending: SharedChange[] = []
  #pendingBytes = 0
  /** Whether `nextRevision` has wanted changes for which there is no room. */
  #isNextStored = false
  /** The changes that the reader has taken, and is sending. */
  #taken: readonly SharedChange[] = NO_CHANGES
  #stored: StoredChanges | undefined
  /** Whether `onReady` was called, and `done` was not called since. */
  #isDue = false
  #isClosed = false
  /** Why the watch cannot go on. */
  #failure: Error | undefined

  /** `onReady` tells the reader to call `take`, and then `done`. It is not called again before that. */
  constructor(options: WatchOptions, context: WatcherContext, onReady: () => void) {
    this.span = options.span
    this.owner = options.owner
    this.#options = options
    this.#context = context
    this.#onReady = onReady
    this.nextRevision = options.startRevision > 0 ? options.startRevision : context.revision() + 1
  }

  /** Revision up to which all wanted changes are taken or can be taken. */
  get knownRevision(): number {
    return Math.max(this.nextRevision - 1, this.source?.revision ?? 0)
  }

  // --- For the source

  /** Takes in a change if it is wanted. Returns false if there is no room; then the source calls `leave`. */
  offer(change: SharedChange): boolean {
    const { event, bytes } = change
    if (event.kv.modRevision < this.nextRevision || !this.#options.isWanted(event)) return true
    const { memory } = this.#context
    const pendingBytes = this.#pendingBytes + bytes
    if (pendingBytes > PENDING_BYTES_MAX) return false
    if (pendingBytes > RESERVE_BYTES && !memory.hasRoomFor(change)) return false
    this.#pending.push(change)
    this.#pendingBytes = pendingBytes
    memory.hold(change)
    return true
  }

  /**
   * Leaves the source before a revision, and forgets the changes from there on. `isTooLarge` says that the
   * engine has the whole revision, and that there was no room for it.
   */
  leave(revision: number, isTooLarge = false): void {
    this.source?.remove(this)
    this.source = undefined
    this.nextRevision = Math.max(this.nextRevision, revision)
    this.#dropFrom(this.nextRevision)
    this.#isNextStored = isTooLarge && this.#pending.length === 0
    this.notify()
  }

  /** Wakes the reader and returns true if there is something to take. Otherwise sees that more comes. */
  notify(): boolean {
    if (this.#isDue || this.#isClosed) return false
    const hasNews = this.hasNews(Infinity)
    this.#isDue = hasNews
    if (hasNews) this.#onReady()
    else if (!this.source) this.#context.resume(this)
    return hasNews
  }

  /** Lets `take` throw an error. */
  fail(error: Error): void {
    this.#failure ??= error
    this.#dropFrom(0)
    this.leave(0)
  }

  // --- For the reader

  /** Returns whether `take` has something for the revisions up to one. */
  hasNews(upTo: number): boolean {
    if (this.#isClosed) return false
    if (this.#failure) return true
    if (this.#isNextStored) return this.nextRevision <= upTo
    const first = this.#pending[0]
    return first !== undefined && first.event.kv.modRevision <= Math.min(upTo, this.knownRevision)
  }

  /**
   * Returns the next changes up to a revision, or undefined if there are none. They stay until `release` or
   * `done` is called. Throws if the watch cannot go on.
   */
  async take(upTo = Infinity): Promise<HeldChanges | StoredChanges | undefined> {
    const price = this.#isNextStored ? STORED_PRICE : Math.min(this.#pendingBytes, PIECE_BYTES)
    const waiting = this.#context.turns.encode(RESPONSE_COST_BYTES + price)
    if (waiting) await waiting
    if (!this.hasNews(upTo)) return undefined
    if (this.#failure) throw this.#failure
    return this.#isNextStored ? await this.#takeStored() : this.#takeHeld(Math.min(upTo, this.knownRevision))
  }

  /** Frees the changes that `take` has returned. */
  release(): void {
    this.#context.memory.release(this.#taken)
    this.#taken = NO_CHANGES
    this.#stored?.release()
    this.#stored = undefined
  }

  /** Frees the changes that `take` has returned, and asks for the next call of `onReady`. */
  done(): void {
    this.release()
    this.#isDue = false
    this.notify()
  }

  /** Ends the watch, and frees everything. */
  close(): void {
    if (this.#isClosed) return
    this.#isClosed = true
    this.#dropFrom(0)
    this.leave(0)
    this.release()
    this.#context.onClosed(this)
  }

  #takeHeld(upTo: number): HeldChanges {
    let [count, bytes, revision] = [0, 0, 0]
    for (const change of this.#pending) {
      const { modRevision } = change.event.kv
      if (modRevision > revision && (modRevision > upTo || bytes >= PIECE_BYTES)) break
      revision = modRevision
      bytes += change.bytes
      count++
    }
    this.#taken = this.#pending.splice(0, count)
    this.#pendingBytes -= bytes
    // As in etcd, a watcher that has read the past learns how far that has gone.
    if (this.#pending.length === 0) revision = Math.max(revision, Math.min(upTo, this.nextRevision - 1))
    return { revision, events: this.#context.memory.eventsOf(this.#taken), bytes }
  }

  async #takeStored(): Promise<StoredChanges | undefined> {
    this.#stored = await StoredChanges.open(this.#context.changesOf(this), this.nextRevision, this.#options)
    if (this.#isClosed) this.release()
    // The snapshot may show the store that has replaced the one of this watch.
    if (this.#failure) throw this.#failure
    // The watcher has got another source meanwhile, which offers the revision again.
    if (!this.#isNextStored || !this.#stored) return undefined
    this.#isNextStored = false
    this.nextRevision++
    return this.#stored
  }

  #dropFrom(revision: number): void {
    const kept = this.#pending.findLastIndex(({ event }) => event.kv.modRevision < revision) + 1
    const dropped = this.#pending.splice(kept)
    for (const { bytes } of dropped) this.#pendingBytes -= bytes
    this.#context.memory.release(dropped)
  }
}
