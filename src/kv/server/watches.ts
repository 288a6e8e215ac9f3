/**
 * Tells watchers what changes.
 *
 *     late ─► `watch-catch-up` reads the missed changes ─► up to date ─► `watch-feed` offers each new change
 *       ▲                                                                       │
 *       └─────────────── too many changes wait for a slow reader ◄──────────────┘
 *
 * Invariants:
 * - A watcher gets every change of its keys once, in the order of the revisions. If it cannot, it ends with
 *   an error.
 * - A write costs nothing for the watchers of other keys.
 * - The changes that wait for slow readers take a limited amount of memory. The rest is read again later.
 * - A revision can have any size. One that is too large for the memory is streamed from the engine.
 */
import { KvError } from '../errors.ts'
import type { Limits } from '../limits.ts'
import { ReadScheduler } from '../machine/read-scheduler.ts'
import { StoredChanges } from '../machine/stored-changes.ts'
import type { Span } from '../mvcc/keys.ts'
import type { Region } from '../region/region.ts'
import { WatchCatchUp } from './watch-catch-up.ts'
import { WatchFeed } from './watch-feed.ts'
import {
  ANSWER_PRICE,
  type Changes,
  Watcher,
  type WatcherContext,
  WatchMemory,
  type WatchOptions,
} from './watcher.ts'

/** Maximum size of the keys that all watchers together watch. */
const SPAN_BYTES_MAX = 32 << 20

export class Watches {
  readonly #limits: Limits
  readonly #watchers = new Set<Watcher>()
  readonly #feed: WatchFeed
  readonly #context: WatcherContext
  #spanBytes = 0
  #isClosed = false

  constructor(region: Region, limits: Limits) {
    const { machine } = region
    const feed = new WatchFeed(region, () => catchUp.run())
    const catchUp: WatchCatchUp = new WatchCatchUp(region, feed)
    this.#limits = limits
    this.#feed = feed
    this.#context = {
      machine,
      memory: new WatchMemory(limits),
      turns: new ReadScheduler(() => region.pause()),
      resume: watcher => (feed.accepts(watcher) ? feed : catchUp).add(watcher),
      onClosed: watcher => {
        this.#watchers.delete(watcher)
        this.#spanBytes -= sizeOfSpan(watcher.span)
      },
    }
    region.observe({
      onChanges: changes => feed.notice(changes),
      onRestored: () => feed.skipTo(machine.revision),
      onReplaced: () => {
        this.#failAll(new KvError('COMPACTED'))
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

  /** Revision that the watchers have reached that are up to date. */
  get revision(): number {
    return this.#feed.revision
  }

  /** Number of watchers that are behind, and read what they have missed. */
  get slowCount(): number {
    return this.#watchers.size - this.#feed.size
  }

  /** Number of changes that watchers have not sent yet. */
  get pendingCount(): number {
    return this.#context.memory.count
  }

  /** Memory for these changes. */
  get pendingBytes(): number {
    return this.#context.memory.bytes + this.#feed.waitingBytes
  }

  /** Returns the error for the next watcher if there are too many, or if their keys are too long. */
  findRefusal(): KvError | undefined {
    if (this.#watchers.size < this.#limits.max.watchers && this.#spanBytes < SPAN_BYTES_MAX) return undefined
    this.#limits.note('watchers')
    return new KvError('TOO_MANY_REQUESTS')
  }

  /** Returns a promise if an answer without changes must wait for a later turn of the event loop. */
  whenAnswerable(): Promise<void> | undefined {
    return this.#context.turns.encode(ANSWER_PRICE)
  }

  /** Begins a watch, which the caller must close. Throws if there are too many, or the store has stopped. */
  open(options: WatchOptions, onReady: () => void): Watcher {
    const refusal = this.#isClosed ? new KvError('STOPPED') : this.findRefusal()
    if (refusal) throw refusal
    const watcher = new Watcher(options, this.#context, onReady)
    this.#watchers.add(watcher)
    this.#spanBytes += sizeOfSpan(options.span)
    this.#context.resume(watcher)
    return watcher
  }

  /**
   * Begins a watch for a reader in this process, like `open`. It ends when the signal is aborted. A large
   * revision comes in several parts. Reading throws COMPACTED if some of the wanted changes are forgotten.
   */
  watch(options: WatchOptions, signal: AbortSignal): AsyncIterable<Changes> {
    let ready = Promise.withResolvers<void>()
    const watcher = this.open(options, () => ready.resolve())
    const end = () => {
      signal.removeEventListener('abort', end)
      watcher.close()
      ready.resolve()
    }
    signal.addEventListener('abort', end)
    if (signal.aborted) end()
    async function* follow(): AsyncIterable<Changes> {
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

  #failAll(error: KvError): void {
    for (const watcher of this.#watchers) watcher.fail(error)
  }
}

function sizeOfSpan({ from, to }: Span): number {
  return from.length + (to?.length ?? 0)
}
