/**
 * Tells watchers what changes.
 *
 *     late ─► reads the missed changes in pieces ─► up to date ─► gets each change as it is applied
 *       ▲                                                                    │
 *       └──────────── too many changes wait for a slow client ◄──────────────┘
 *
 * Invariants:
 * - A watcher gets every change of its keys once, in the order of the revisions, and the changes of one
 *   revision together.
 * - What waits for a slow client takes a limited amount of memory. The rest is read again later.
 * - The changes of one revision for one watcher must fit in that memory. If they do not, the watch ends.
 */
import type { KvEvent } from './draft.ts'
import { KvError } from './errors.ts'
import { changesBetween } from './history.ts'
import { isIn, type Span } from './keys.ts'
import type { Limits } from './limits.ts'
import type { Region, RevisionChanges } from './region.ts'

export interface WatchOptions {
  readonly span: Span
  /** First revision whose changes are wanted. 0 means those after the call. */
  readonly startRevision: number
  /** Returns whether a change is wanted. */
  readonly isWanted: (event: KvEvent) => boolean
}

/** Changes that a watcher gets together. `revision` is that of the last one. */
export interface Changes {
  readonly revision: number
  readonly events: readonly KvEvent[]
}

/** A watch yields changes until its signal is aborted. */
export interface Watch extends AsyncIterable<Changes> {
  /**
   * Revision up to which the caller has handled all changes. Changes are handled when the caller asks for the
   * next ones.
   */
  readonly reached: number
  /** Resolves when `reached` is a revision or a later one, or when the watch has ended. */
  whenReached(revision: number): Promise<void>
}

/** Number of changes that may wait for a watcher. */
const PENDING_MAX = 1_000
/** A watcher that reads the past gets it in pieces of about this many changes, */
const PIECE = 1_000
/** or of this many bytes. */
const PIECE_BYTES = 1 << 20
/** Size of a piece while the memory for watchers is used up, so that all of them still get on. */
const SMALL_PIECE_BYTES = 16 << 10
/** Memory for a change besides its keys and values. */
const CHANGE_OVERHEAD = 200
/** Maximum size of the keys that all watchers together watch. */
const SPAN_BYTES_MAX = 32 << 20

export class Watches {
  readonly #region: Region
  readonly #limits: Limits
  readonly #watchers = new Set<Watcher>()
  readonly #memory: WatchMemory
  #spanBytes = 0

  constructor(region: Region, limits: Limits) {
    this.#region = region
    this.#limits = limits
    this.#memory = new WatchMemory(limits)
    region.observe({
      onChanges: changes => {
        for (const watcher of this.#watchers) watcher.notice(changes)
      },
      onRestored: () => {
        for (const watcher of this.#watchers) watcher.fallBack()
      },
      onReplaced: () => {
        for (const watcher of this.#watchers) watcher.fail(new KvError('COMPACTED'))
      },
      onClosed: () => {
        for (const watcher of this.#watchers) watcher.fail(new KvError('STOPPED'))
      },
    })
  }

  get count(): number {
    return this.#watchers.size
  }

  /** Number of watchers that are behind, and read what they have missed. */
  get slowCount(): number {
    let count = 0
    for (const { isCurrent } of this.#watchers) if (!isCurrent) count++
    return count
  }

  /** Number of changes that wait until their watchers take them. */
  get pendingCount(): number {
    let count = 0
    for (const { pendingCount } of this.#watchers) count += pendingCount
    return count
  }

  /** Memory for the changes that watchers have not taken yet, or are sending. */
  get pendingBytes(): number {
    return this.#memory.bytes
  }

  /** Returns the error for the next watcher if there are too many, or if their keys are too long. */
  findRefusal(): KvError | undefined {
    if (this.#watchers.size < this.#limits.max.watchers && this.#spanBytes < SPAN_BYTES_MAX) return undefined
    this.#limits.note('watchers')
    return new KvError('TOO_MANY_REQUESTS')
  }

  /**
   * Begins a watch. It ends when the signal is aborted. Throws if there are too many watchers. Reading throws
   * COMPACTED if some of the wanted changes are forgotten.
   */
  watch(options: WatchOptions, signal: AbortSignal): Watch {
    const refusal = this.findRefusal()
    if (refusal) throw refusal
    const watcher = new Watcher(this.#region, options, this.#memory)
    this.#watchers.add(watcher)
    this.#spanBytes += watcher.spanBytes
    const end = () => this.#end(watcher)
    signal.addEventListener('abort', end, { once: true })
    const changes = this.#follow(watcher, signal, end)
    return {
      get reached() {
        return watcher.reached
      },
      whenReached: revision => watcher.whenReached(revision),
      [Symbol.asyncIterator]: () => changes,
    }
  }

  async *#follow(watcher: Watcher, signal: AbortSignal, end: () => void): AsyncGenerator<Changes> {
    try {
      while (!signal.aborted) {
        const changes = await watcher.next()
        if (changes) yield changes
      }
    } finally {
      signal.removeEventListener('abort', end)
      end()
    }
  }

  #end(watcher: Watcher): void {
    if (this.#watchers.delete(watcher)) this.#spanBytes -= watcher.spanBytes
    watcher.close()
  }
}

/** Counts the memory for the changes of all watchers. A change counts once for each of them. */
class WatchMemory {
  readonly #limits: Limits
  bytes = 0

  constructor(limits: Limits) {
    this.#limits = limits
  }

  /** Returns whether more bytes fit in, and counts a hit of the limit if not. */
  hasRoomFor(bytes: number): boolean {
    if (this.bytes + bytes <= this.#limits.max.watchMemory) return true
    this.#limits.note('watchMemory')
    return false
  }

  /** Throws if the changes of one revision are too large for the whole memory. */
  requireRoomFor(bytes: number): void {
    if (bytes > Math.max(this.#limits.max.watchMemory, PIECE_BYTES))
      this.#limits.refuse('watchMemory', 'TOO_MANY_REQUESTS')
  }
}

class Watcher {
  readonly #region: Region
  readonly #memory: WatchMemory
  readonly #options: WatchOptions
  /** First revision whose changes this watcher has neither sent nor in `#pending`. */
  #nextRevision: number
  #pending: KvEvent[] = []
  /** The wanted changes of a revision that is not complete yet. */
  #part: KvEvent[] = []
  /** Number of that revision; 0 if its first changes are not here. */
  #partOf = 0
  /** Size of `#pending` and `#part`. */
  #pendingBytes = 0
  /** Size of the changes that `next` has returned last. They stay in memory until they are sent. */
  #sendingBytes = 0
  /**
   * Whether `#pending` has everything from the last answer on. Otherwise the changes are read from the
   * engine.
   */
  #isCurrent = false
  #isClosed = false
  /** Why the watch cannot go on. */
  #failure: KvError | undefined
  /** Lets `next` continue, and return the given changes. Defined while it waits for changes. */
  #wake: ((changes?: Changes) => void) | undefined
  /** Last revision whose changes `next` has returned. */
  #returned: number
  #reached: number
  /** Callers that wait until a revision is reached. */
  #waiting: { readonly revision: number; readonly resolve: () => void }[] = []

  constructor(region: Region, options: WatchOptions, memory: WatchMemory) {
    this.#region = region
    this.#memory = memory
    this.#options = options
    const { revision } = region.machine
    this.#nextRevision = options.startRevision > 0 ? options.startRevision : revision + 1
    this.#isCurrent = this.#nextRevision > revision
    this.#returned = this.#nextRevision - 1
    this.#reached = this.#returned
  }

  get reached(): number {
    return this.#reached
  }

  whenReached(revision: number): Promise<void> {
    if (this.#reached >= revision) return Promise.resolve()
    return new Promise(resolve => this.#waiting.push({ revision, resolve }))
  }

  get spanBytes(): number {
    const { from, to } = this.#options.span
    return from.length + (to?.length ?? 0)
  }

  get isCurrent(): boolean {
    return this.#isCurrent
  }

  get pendingCount(): number {
    return this.#pending.length
  }

  /** Takes in the changes of a new revision, or a part of them. */
  notice({ revision, events, firstChange, isLast }: RevisionChanges): void {
    if (!this.#isCurrent || revision < this.#nextRevision) return
    if (firstChange === 0) this.#partOf = revision
    const wanted = this.#select(events)
    const isWhole = firstChange === 0 && isLast
    if (isWhole && wanted.length > 0 && this.#wake) {
      this.#handOver({ revision, events: wanted })
      return
    }
    if (this.#partOf !== revision || (wanted.length > 0 && !this.#keep(wanted, isWhole))) {
      this.fallBack() // `#nextRevision` stays where the pending changes end
      return
    }
    if (!isLast) return
    const hasChanges = this.#part.length > 0
    this.#pending.push(...this.#part)
    this.#part = []
    this.#nextRevision = revision + 1
    if (hasChanges) this.#continue()
    else if (this.#wake) this.#reach(revision)
  }

  /** Gives the changes of a revision to a watcher that waits for them. */
  #handOver(changes: Changes): void {
    this.#sendingBytes = sizeOf(changes.events)
    this.#memory.bytes += this.#sendingBytes
    this.#returned = changes.revision
    this.#nextRevision = changes.revision + 1
    this.#continue(changes)
  }

  /** Notes that there were changes of which this watcher was not told. They are read from the engine. */
  fallBack(): void {
    const partBytes = sizeOf(this.#part)
    this.#pendingBytes -= partBytes
    this.#memory.bytes -= partBytes
    this.#part = []
    this.#partOf = 0
    this.#isCurrent = false
    this.#continue()
  }

  /** Lets `next` throw an error. */
  fail(error: KvError): void {
    this.#failure = error
    this.#continue()
  }

  /** Lets `next` return, and frees the memory of the changes. */
  close(): void {
    this.#isClosed = true
    this.#memory.bytes -= this.#pendingBytes + this.#sendingBytes
    this.#pending = []
    this.#part = []
    this.#pendingBytes = 0
    this.#sendingBytes = 0
    this.#reach(Infinity) // nobody waits any longer
    this.#continue()
  }

  /** Resolves with the next changes, or with undefined if there are none. */
  next(): Promise<Changes | undefined> {
    this.#memory.bytes -= this.#sendingBytes
    this.#sendingBytes = 0
    this.#reach(this.#returned)
    if (this.#failure) return Promise.reject(this.#failure)
    return this.#isCurrent || this.#pending.length > 0 ? this.#take() : this.#readPast()
  }

  /** Takes the changes that wait, or the next ones. */
  async #take(): Promise<Changes | undefined> {
    if (this.#pending.length === 0) {
      this.#reach(this.#nextRevision - 1)
      const changes = await new Promise<Changes | undefined>(resolve => (this.#wake = resolve))
      if (changes) return changes
    }
    const events = this.#pending
    const partBytes = sizeOf(this.#part)
    this.#sendingBytes = this.#pendingBytes - partBytes
    this.#pending = []
    this.#pendingBytes = partBytes
    this.#returned = this.#nextRevision - 1
    return events.length > 0 ? { revision: this.#nextRevision - 1, events } : undefined
  }

  #reach(revision: number): void {
    this.#reached = Math.max(this.#reached, revision)
    if (this.#waiting.length === 0) return
    for (const one of this.#waiting) if (one.revision <= this.#reached) one.resolve()
    this.#waiting = this.#waiting.filter(one => one.revision > this.#reached)
  }

  #continue(changes?: Changes): void {
    this.#wake?.(changes)
    this.#wake = undefined
  }

  /**
   * Keeps changes until their revision is complete. Returns false if there is no room. `isWhole` says whether
   * it is complete already.
   */
  #keep(events: readonly KvEvent[], isWhole: boolean): boolean {
    const bytes = sizeOf(events)
    // A watcher that waits takes its changes at once.
    const isTaken = isWhole && this.#wake !== undefined && this.#pending.length === 0
    const count = this.#pending.length + this.#part.length + events.length
    if (!isTaken && (count > PENDING_MAX || !this.#memory.hasRoomFor(bytes))) return false
    this.#part.push(...events)
    this.#pendingBytes += bytes
    this.#memory.bytes += bytes
    return true
  }

  async #readPast(): Promise<Changes | undefined> {
    const { machine } = this.#region
    await machine.whenComplete()
    const changes = await machine.atOnce(async (engine, { revision: last, compactedRevision }) => {
      if (this.#nextRevision <= compactedRevision) throw new KvError('COMPACTED')
      const events: KvEvent[] = []
      const { span } = this.#options
      for await (const one of changesBetween(engine, this.#nextRevision, last + 1, span)) {
        if (this.#isClosed) return undefined
        events.push(...this.#noteSending(this.#select(one.events)))
        if (!one.isLast) {
          this.#memory.requireRoomFor(this.#sendingBytes)
          continue
        }
        this.#nextRevision = one.revision + 1
        if (this.#isEnough(events)) return { revision: one.revision, events }
      }
      this.#nextRevision = Math.max(this.#nextRevision, last + 1)
      return { revision: last, events }
    })
    this.#returned = this.#nextRevision - 1
    // No await follows, so no change can be missed.
    this.#isCurrent = this.#nextRevision > machine.revision
    return changes && changes.events.length > 0 ? changes : undefined
  }

  #noteSending(events: readonly KvEvent[]): readonly KvEvent[] {
    const bytes = sizeOf(events)
    this.#sendingBytes += bytes
    this.#memory.bytes += bytes
    return events
  }

  /** Returns whether a piece of the past is large enough to be sent. */
  #isEnough(events: readonly KvEvent[]): boolean {
    if (events.length >= PIECE || this.#sendingBytes >= PIECE_BYTES) return true
    return this.#sendingBytes >= SMALL_PIECE_BYTES && !this.#memory.hasRoomFor(0)
  }

  /** Returns the wanted events. If those are all, it is the same array, so that it is encoded only once. */
  #select(events: readonly KvEvent[]): readonly KvEvent[] {
    const { span, isWanted } = this.#options
    const isSelected = (event: KvEvent) => isIn(event.kv.key, span) && isWanted(event)
    return events.every(isSelected) ? events : events.filter(isSelected)
  }
}

function sizeOf(events: readonly KvEvent[]): number {
  let bytes = 0
  for (const { kv, prevKv } of events)
    bytes += CHANGE_OVERHEAD + kv.key.length + kv.value.length + (prevKv?.value.length ?? 0)
  return bytes
}
