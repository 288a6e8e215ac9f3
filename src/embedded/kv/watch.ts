/**
 * Follows the changes of some keys. If the broker that reports them dies or no longer leads, another one
 * continues where it ended, so no change is missed or reported twice.
 */
import { rejectArgument, requireInteger, requireOptions } from '../../base/arguments.ts'
import { pause } from '../../base/clock.ts'
import { EventType } from '../../kv/messages.ts'
import { spanOf } from '../../kv/mvcc/keys.ts'
import type { WatchChanges } from '../../kv/server/watcher.ts'
import { entryOf, type KvDecoder, type KvEntry, type KvKeys, requestRangeOf } from './entry.ts'
import { isOutcomeUnknown, type KvLeaderAccess } from './kv-leader-access.ts'

/** Options for `kv.watch`. */
export interface KvWatchOptions {
  /** Stops the watch when aborted. */
  readonly signal?: AbortSignal
  /** The revision to start from. By default, the watch starts with the first change after the call. */
  readonly from?: number
  /** Yields the existing keys first, as if they had just been written. */
  readonly existing?: boolean
}

/** A key was written. */
export interface KvPut<Text = string> extends KvEntry<Text> {
  readonly type: 'put'
  /** The key's previous entry, if it existed. */
  readonly previous: KvEntry<Text> | undefined
}

/** A key was deleted, either directly or because its lease ended. */
export interface KvDeletion<Text = string> {
  readonly type: 'delete'
  readonly key: Text
  readonly revision: number
  readonly previous: KvEntry<Text> | undefined
}

/** A change yielded by a watch. */
export type KvChange<Text = string> = KvPut<Text> | KvDeletion<Text>

const RETRY_MS = 10

export class LiveKvWatch<Text> implements AsyncIterableIterator<KvChange<Text>> {
  readonly #access: KvLeaderAccess
  readonly #range: ReturnType<typeof requestRangeOf>
  readonly #options: KvWatchOptions
  readonly #decode: KvDecoder<Text>
  readonly #ending = new AbortController()
  readonly #changes: AsyncGenerator<KvChange<Text>, undefined>

  constructor(access: KvLeaderAccess, keys: KvKeys, options: KvWatchOptions, decode: KvDecoder<Text>) {
    requireOptions(options, ['signal', 'from', 'existing'], 'kv.watch')
    if (options.from !== undefined) requireInteger('from', options.from)
    if (options.signal && typeof options.signal.addEventListener !== 'function')
      rejectArgument('signal', options.signal, 'an AbortSignal')
    this.#access = access
    this.#range = requestRangeOf(keys)
    this.#options = options
    this.#decode = decode
    access.running.add(this)
    options.signal?.addEventListener('abort', this.end, { once: true })
    if (options.signal?.aborted) this.end()
    // The changes after the call are wanted, not those after the first call of `next`.
    const first = this.#findFirst()
    first.catch(() => {}) // `next` throws the error
    this.#changes = this.#follow(first)
  }

  [Symbol.asyncIterator](): this {
    return this
  }

  async next(): Promise<IteratorResult<KvChange<Text>, undefined>> {
    return this.#changes.next()
  }

  /** Ends the watch, even while `next` waits for a change. */
  async return(): Promise<IteratorResult<KvChange<Text>, undefined>> {
    this.end()
    return { done: true, value: undefined }
  }

  readonly end = (): void => {
    this.#access.running.delete(this)
    this.#options.signal?.removeEventListener('abort', this.end)
    this.#ending.abort()
  }

  /** Returns the first revision whose changes are wanted. */
  async #findFirst(): Promise<number> {
    const { from, existing } = this.#options
    if (from !== undefined || existing || this.#ending.signal.aborted) return from ?? 0
    const { store } = await this.#access.open()
    return store.revision + 1
  }

  async *#follow(first: Promise<number>): AsyncGenerator<KvChange<Text>, undefined> {
    const { signal } = this.#ending
    try {
      let next = await first
      if (this.#options.existing && !signal.aborted) {
        const { kvs = [], header } = await this.#access.repeat(store => store.range(this.#range))
        for (const one of kvs) yield { type: 'put', ...entryOf(one, this.#decode), previous: undefined }
        next = header!.revision! + 1
      }
      // A revision may come in parts. So the next broker repeats the last one, and we skip what is known.
      let known = 0
      while (!signal.aborted) {
        let repeated = known
        for await (const { events } of this.#changesFrom(next)) {
          for (const event of events) {
            if (signal.aborted) return
            if (repeated-- > 0) continue
            known = event.kv.modRevision === next ? known + 1 : 1
            next = event.kv.modRevision
            yield this.#changeOf(event)
          }
        }
      }
    } finally {
      this.end()
    }
  }

  /** Yields changes until the watch ends, or until another broker has to report them. */
  async *#changesFrom(startRevision: number): AsyncGenerator<WatchChanges> {
    const { store, whileLeading } = await this.#access.open()
    const span = spanOf(this.#range.key, this.#range.rangeEnd)
    const options = { span, startRevision, isWanted: () => true }
    const left = new AbortController()
    const signal = AbortSignal.any([this.#ending.signal, left.signal])
    try {
      const changes = store.watches.watch(options, signal)[Symbol.asyncIterator]()
      for (;;) {
        const { done, value } = await whileLeading(changes.next())
        if (done) return
        yield value
      }
    } catch (error) {
      if (!isOutcomeUnknown(error)) throw error
      // A store that has stopped refuses at once, until it is opened again.
      await pause(this.#access.nodes.clock, RETRY_MS, 'embedded-watch')
    } finally {
      left.abort()
    }
  }

  #changeOf({ type, kv, prevKv }: WatchChanges['events'][number]): KvChange<Text> {
    const previous = prevKv && entryOf(prevKv, this.#decode)
    if (type === EventType.PUT) return { type: 'put', ...entryOf(kv, this.#decode), previous }
    return { type: 'delete', key: this.#decode(kv.key), revision: kv.modRevision, previous }
  }
}
