/** Reads the entries of a store or of a snapshot, and translates them. */
import { requireInteger, requireOptions } from '../base/arguments.ts'
import { isPromise } from '../base/built-ins.ts'
import { isSystemError } from '../base/disk.ts'
import type { LockMonitor } from '../base/lock-monitor.ts'
import { successorOf } from '../storage/engine/key-order.ts'
import { prefixRange } from '../storage/engine/prefix-range.ts'
import {
  type EngineEntry,
  type EngineRange,
  type EngineScan,
  KEY_BYTES_MAX,
  type KeyValueEngine,
} from '../storage/engine.ts'
import type { Encoding, PrefixOf } from './encodings.ts'
import { StoreError, storeErrorOf } from './store-error.ts'

/** A range of keys to read or delete. Without bounds, it covers all keys. */
export interface Range<K> {
  /** The lower bound, inclusive. */
  gte?: K
  /** The lower bound, exclusive. */
  gt?: K
  /** The upper bound, inclusive. */
  lte?: K
  /** The upper bound, exclusive. */
  lt?: K
  /** Only keys that start with this string, these bytes or these tuple parts. */
  prefix?: PrefixOf<K>
}

export const rangeNames = ['gte', 'gt', 'lte', 'lt', 'prefix'] as const

/** The range, order and number of results to read. */
export interface ReadOptions<K> extends Range<K> {
  /** Whether to read in descending key order. */
  reverse?: boolean
  /** The maximum number of results. */
  limit?: number
}

export interface Encodings<K, V> {
  readonly keys: Encoding<K>
  readonly values: Encoding<V>
}

/** The state that a store shares with its reads and snapshots. */
export class StoreState {
  isClosed = false
  /** The reason why the store cannot be written. Undefined if it can. */
  refusal: StoreError | undefined
  /** Checks the lock of the folder. Undefined if there is none. */
  lock: LockMonitor | undefined
  /** Reads and snapshots that are still open. Closing the store ends them. */
  readonly open = new Set<{ close(): void }>()

  requireOpen(): void {
    if (this.isClosed) throw new StoreError('CLOSED', 'the store is closed')
  }

  requireWritable(): void {
    this.requireOpen()
    this.requireUnrefused()
  }

  requireUnrefused(): void {
    if (this.refusal) throw this.refusal
  }

  /** Returns the error that the caller gets in place of an error of the engine. */
  errorOf(error: unknown): unknown {
    if (this.isClosed) return new StoreError('CLOSED', 'the store was closed', { cause: error })
    const known = storeErrorOf(error)
    if (known !== error || !isSystemError(error)) return known
    return new StoreError('FAILED', `${error.message}: check the disk`, { cause: error })
  }
}

/** Reads the entries of a store or of a snapshot. */
export class StoreView<K, V> {
  readonly #source: Pick<KeyValueEngine, 'get' | 'scan'>
  readonly #keys: Encoding<K>
  readonly #values: Encoding<V>
  readonly #state: StoreState

  constructor(
    source: Pick<KeyValueEngine, 'get' | 'scan'>,
    { keys, values }: Encodings<K, V>,
    state: StoreState,
  ) {
    this.#source = source
    this.#keys = keys
    this.#values = values
    this.#state = state
  }

  /**
   * Returns the value of a key, or undefined if it does not exist. Always `await` the result: it is a promise
   * if the value has to be read from disk.
   */
  get(key: K): V | undefined | Promise<V | undefined> {
    const found = this.#find(key)
    if (isPromise(found)) return found.then(value => value && this.#values.decode(value))
    return found && this.#values.decode(found)
  }

  /** Returns the values of several keys, in the order given, with undefined for missing keys. */
  async getMany(keys: readonly K[]): Promise<(V | undefined)[]> {
    return Promise.all(keys.map(key => this.get(key)))
  }

  /** Returns whether a key exists. Always `await` the result: it is a promise if the disk has to be read. */
  has(key: K): boolean | Promise<boolean> {
    const found = this.#find(key)
    return isPromise(found) ? found.then(value => value !== undefined) : found !== undefined
  }

  /**
   * Reads entries in key order.
   *
   * @example
   * ```ts
   * for await (const [key, value] of store.entries({ gte: 'a', lt: 'n' })) console.log(key, value)
   * ```
   */
  entries(options?: ReadOptions<K>): Results<[key: K, value: V]> {
    return this.#scan(options, false, ({ key, value }) => [
      this.#keys.decode(key),
      this.#values.decode(value),
    ])
  }

  /** Reads keys in order, without loading large values from disk. */
  keys(options?: ReadOptions<K>): Results<K> {
    return this.#scan(options, true, ({ key }) => this.#keys.decode(key))
  }

  /** Reads values in key order. */
  values(options?: ReadOptions<K>): Results<V> {
    return this.#scan(options, false, ({ value }) => this.#values.decode(value))
  }

  protected requireOpen(): void {
    this.#state.requireOpen()
  }

  #find(key: K): Buffer | undefined | Promise<Buffer | undefined> {
    this.requireOpen()
    const found = this.#source.get(asBuffer(this.#keys.encode(key)))
    return isPromise(found) ? found.catch(error => Promise.reject(this.#state.errorOf(error))) : found
  }

  #scan<T>(options: ReadOptions<K> = {}, keysOnly: boolean, decode: (entry: EngineEntry) => T): Results<T> {
    this.requireOpen()
    requireOptions(options, [...rangeNames, 'reverse', 'limit'], 'a read')
    const { reverse = false, limit = Number.POSITIVE_INFINITY } = options
    if (limit !== Number.POSITIVE_INFINITY) requireInteger('limit', limit)
    const range = encodedRangeOf(options, this.#keys)
    return new Results(this.#source.scan(range, { reverse, limit, keysOnly }), limit, decode, this.#state)
  }
}

/** The number of results that a loop reads at a time. */
const CHUNK = 128

/** The results of a read. They can be consumed once, with a `for await` loop or with `take`. */
export class Results<T> implements AsyncIterable<T> {
  readonly #scan: EngineScan
  readonly #decode: (entry: EngineEntry) => T
  readonly #state: StoreState
  /** Number of results until the limit is reached. */
  #left: number
  /** Resolves when the last call of `take` has ended. Undefined if none waits. */
  #taking: Promise<void> | undefined
  #failure: { error: unknown } | undefined

  constructor(scan: EngineScan, limit: number, decode: (entry: EngineEntry) => T, state: StoreState) {
    this.#scan = scan
    this.#left = limit
    this.#decode = decode
    this.#state = state
    state.open.add(this)
  }

  /**
   * Returns up to `max` further results, or fewer if they are large, and an empty array at the end. The
   * result is a promise only if the disk has to be read. This is faster than iterating one result at a time.
   *
   * @example
   * ```ts
   * const keys = store.keys()
   * for (let some = await keys.take(1000); some.length > 0; some = await keys.take(1000)) console.log(some)
   * ```
   */
  take(max: number): T[] | Promise<T[]> {
    this.#state.requireOpen()
    if (max !== Number.POSITIVE_INFINITY) requireInteger('the number to take', max, 1)
    // A scan has one position, so a call waits for the one before it.
    const taken = this.#taking ? this.#taking.then(() => this.#take(max)) : this.#take(max)
    if (!isPromise(taken)) return taken
    const end = () => {
      if (this.#taking === taking) this.#taking = undefined
    }
    const taking: Promise<void> = taken.then(end, end)
    this.#taking = taking
    return taken
  }

  #take(max: number): T[] | Promise<T[]> {
    this.#state.requireOpen()
    if (this.#failure) throw this.#failure.error
    const taken = this.#scan.take(max)
    if (!isPromise(taken)) return this.#decodeAll(taken)
    return taken.then(
      entries => this.#decodeAll(entries),
      error => this.#fail(error),
    )
  }

  /** Ends the read for good. If it went on, the entries that the scan had collected would be missing. */
  #fail(error: unknown): never {
    this.#failure = { error: this.#state.errorOf(error) }
    this.close()
    throw this.#failure.error
  }

  /** Stops the read early. A `for await` loop does this automatically. */
  close(): void {
    this.#state.open.delete(this)
    this.#scan.close()
  }

  async *[Symbol.asyncIterator](): AsyncIterator<T> {
    try {
      for (;;) {
        const taken = this.take(CHUNK)
        const results = isPromise(taken) ? await taken : taken
        if (results.length === 0) return
        yield* results
      }
    } finally {
      this.close()
    }
  }

  #decodeAll(entries: readonly EngineEntry[]): T[] {
    this.#left -= entries.length
    if (entries.length === 0 || this.#left === 0) this.close()
    return entries.map(this.#decode)
  }
}

/** Returns the range of encoded keys. */
export function encodedRangeOf<K>(range: Range<K>, keys: Encoding<K>): EngineRange {
  const { gte, gt, lte, lt, prefix } = range
  const encode = (key: K) => asBuffer(keys.encode(key))
  const from: Buffer[] = []
  const to: Buffer[] = []
  if (gte !== undefined) from.push(encode(gte))
  if (gt !== undefined) from.push(next(encode(gt)))
  if (lt !== undefined) to.push(encode(lt))
  if (lte !== undefined) to.push(next(encode(lte)))
  if (prefix !== undefined) {
    const start = asBuffer(keys.encodePrefix?.(prefix) ?? keys.encode(prefix as K))
    from.push(start)
    // No key comes after those that begin with nothing but 0xff.
    if (start.some(byte => byte !== 0xff)) to.push(prefixRange(start).to)
  }
  from.sort(Buffer.compare)
  to.sort(Buffer.compare)
  return { ...(from.length > 0 && { from: from.at(-1)! }), ...(to.length > 0 && { to: to[0]! }) }
}

/** Returns the smallest key that is larger than this one. */
function next(key: Buffer): Buffer {
  return key.length < KEY_BYTES_MAX ? successorOf(key) : prefixRange(key).to
}

export function asBuffer(bytes: Uint8Array): Buffer {
  if (Buffer.isBuffer(bytes)) return bytes
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength)
}
