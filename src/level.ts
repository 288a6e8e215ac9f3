/**
 * The entry point `loggerhead/level`: a store with the interface of `abstract-level`. Programs and packages
 * that are written for `level` or `classic-level` work with it.
 *
 * `abstract-level` checks and encodes the arguments, and then calls the methods whose names begin with `_`.
 */
import {
  type AbstractBatchOperation,
  type AbstractDatabaseOptions,
  AbstractIterator,
  AbstractKeyIterator,
  AbstractLevel,
  type AbstractOpenOptions,
  AbstractSnapshot,
  AbstractValueIterator,
} from 'abstract-level'
import { type IteratorRange, RangeReader } from './store/level/range-reader.ts'
import { type EngineName, RAW, type StoreOptions } from './store/open.ts'
import type { Store, StoreOperation, StoreSnapshot } from './store/store.ts'
import type { Results, ReadOptions as StoreReadOptions } from './store/store-view.ts'
import { openStore, StoreError, type StoreErrorCode } from './store.ts'

/** Options for `open`, in addition to those of `abstract-level`. */
export interface LevelOpenOptions extends AbstractOpenOptions {
  /** The size of the block or page cache, in bytes. The default is 32 MiB. */
  cacheSize?: number
  /** Opens the database read-only, which lets several processes open it at the same time. */
  readOnly?: boolean
}

/** Options for `new Level`, in addition to those of `abstract-level`. */
export interface LevelOptions<K, V> extends AbstractDatabaseOptions<K, V>, Omit<LevelOpenOptions, 'passive'> {
  /** The storage engine for a new database: an LSM tree (`lsm`, the default) or a B+tree (`btree`). */
  engine?: EngineName
}

type Bytes = Buffer
type View = Pick<Store<Bytes, Bytes>, 'get' | 'getMany' | 'entries' | 'keys' | 'values'>

interface ReadOptions extends IteratorRange {
  snapshot?: LevelSnapshot
}

interface WriteOptions {
  /** Whether the write survives a power cut when its promise resolves. */
  sync?: boolean
}

/** Codes of `classic-level`, which packages look for. */
const levelCodes: Partial<Record<StoreErrorCode, string>> = {
  LOCKED: 'LEVEL_LOCKED',
  DAMAGED: 'LEVEL_CORRUPTION',
  CLOSED: 'LEVEL_DATABASE_NOT_OPEN',
  DISK_FULL: 'LEVEL_IO_ERROR',
  FAILED: 'LEVEL_IO_ERROR',
}

/**
 * A drop-in replacement for `level` or `classic-level`. Its methods are inherited from, and documented by,
 * [abstract-level](https://github.com/Level/abstract-level).
 *
 * @example
 * ```ts
 * import { Level } from 'loggerhead/level'
 *
 * const db = new Level<string, { price: number }>('data/products', { valueEncoding: 'json' })
 * await db.put('tea', { price: 4 })
 * await db.get('tea') // { price: 4 }
 * await db.close()
 * ```
 */
export class Level<K = string, V = string> extends AbstractLevel<Buffer | Uint8Array | string, K, V> {
  readonly #location: string | undefined
  readonly #engine: EngineName | undefined
  #store: Store<Bytes, Bytes> | undefined

  /** Creates a database in a directory. Without one, the data is kept in memory until the process exits. */
  constructor(location?: string, { engine, ...options }: LevelOptions<K, V> = {}) {
    const isInFolder = location !== undefined
    super(
      {
        encodings: { buffer: true },
        has: true,
        explicitSnapshots: true,
        permanence: isInFolder,
        createIfMissing: isInFolder,
        errorIfExists: isInFolder,
      },
      options,
    )
    this.#location = location
    this.#engine = engine
  }

  /** The directory, or undefined if the database is in memory. */
  get location(): string | undefined {
    return this.#location
  }

  /** Opens the store. `options` can also have options for other databases, which have no effect. */
  async _open(options: LevelOpenOptions): Promise<void> {
    if (this.#location === undefined) {
      this.#store ??= await openStore(undefined, RAW) // a database in memory can be opened again
      return
    }
    const { createIfMissing = true, errorIfExists = false, readOnly = false, cacheSize } = options
    const chosen: StoreOptions = { createIfMissing, errorIfExists, readOnly }
    if (this.#engine !== undefined) chosen.engine = this.#engine
    if (cacheSize !== undefined) chosen.cacheBytes = cacheSize
    this.#store = await withLevelCode(() => openStore(this.#location, { ...RAW, ...chosen }))
  }

  async _close(): Promise<void> {
    if (this.#location !== undefined) await this.#store?.close()
  }

  async _get(key: Bytes, { snapshot }: ReadOptions): Promise<Bytes | undefined> {
    return withLevelCode(async () => this.#viewOf(snapshot).get(key))
  }

  async _getMany(keys: readonly Bytes[], { snapshot }: ReadOptions): Promise<(Bytes | undefined)[]> {
    return withLevelCode(() => this.#viewOf(snapshot).getMany(keys))
  }

  async _has(key: Bytes, options: ReadOptions): Promise<boolean> {
    return (await this._get(key, options)) !== undefined
  }

  async _hasMany(keys: readonly Bytes[], options: ReadOptions): Promise<boolean[]> {
    return (await this._getMany(keys, options)).map(value => value !== undefined)
  }

  async _put(key: Bytes, value: Bytes, options: WriteOptions): Promise<void> {
    await this.#write([{ type: 'put', key, value }], options)
  }

  async _del(key: Bytes, options: WriteOptions): Promise<void> {
    await this.#write([{ type: 'delete', key }], options)
  }

  async _batch(
    batch: readonly AbstractBatchOperation<never, Bytes, Bytes>[],
    options: WriteOptions,
  ): Promise<void> {
    const operations = batch.map(operation => {
      const { key } = operation
      return operation.type === 'put'
        ? ({ type: 'put', key, value: operation.value } as const)
        : ({ type: 'delete', key } as const)
    })
    await this.#write(operations, options)
  }

  /** Deletes a range. If not all keys of the range are meant, looks for those that are. */
  async _clear({ snapshot, ...range }: ReadOptions): Promise<void> {
    const view = this.#viewOf(snapshot)
    const { gte, gt, lte, lt, limit = -1 } = range
    if (!snapshot && limit < 0) {
      const bounds = { ...(gte ? { gte } : gt && { gt }), ...(lte ? { lte } : lt && { lt }) }
      return this.#write([{ type: 'clear', ...bounds }], {})
    }
    const keys = new RangeReader(range, options => view.keys(options))
    for (;;) {
      const found = await keys.nextMany(CLEARED_AT_ONCE)
      if (found.length === 0) return
      await this.#write(
        found.map(key => ({ type: 'delete', key })),
        {},
      )
    }
  }

  _iterator(options: ReadOptions): object {
    return this.#readWith(new AbstractIterator(this, options as never), options, (view, range) =>
      view.entries(range),
    )
  }

  _keys(options: ReadOptions): object {
    return this.#readWith(new AbstractKeyIterator(this, options as never), options, (view, range) =>
      view.keys(range),
    )
  }

  _values(options: ReadOptions): object {
    return this.#readWith(new AbstractValueIterator(this, options as never), options, (view, range) =>
      view.values(range),
    )
  }

  _snapshot(options: object): LevelSnapshot {
    const view = this.#store!.snapshot()
    return Object.assign(new Snapshot(options), { view, _close: async () => view.close() })
  }

  /** Adds the methods to an iterator that `abstract-level` calls. All its reads see the present entries. */
  #readWith<Item>(
    iterator: object,
    options: ReadOptions,
    open: (view: View, range: StoreReadOptions<Bytes>) => Results<Item>,
  ): object {
    const own = options.snapshot ? undefined : this.#store!.snapshot()
    const reader = new RangeReader(options, range => open(own ?? options.snapshot!.view, range))
    return Object.assign(iterator, {
      _next: () => withLevelCode(() => reader.next()),
      _nextv: (size: number) => withLevelCode(() => reader.nextMany(size)),
      _seek: (key: Bytes) => reader.seek(key),
      async _close() {
        reader.close()
        own?.close()
      },
    })
  }

  #viewOf(snapshot: LevelSnapshot | undefined): View {
    return snapshot?.view ?? this.#store!
  }

  #write(operations: readonly StoreOperation<Bytes, Bytes>[], { sync = false }: WriteOptions): Promise<void> {
    return withLevelCode(() => this.#store!.write(operations, { durable: sync }))
  }
}

const CLEARED_AT_ONCE = 1_000

type LevelSnapshot = AbstractSnapshot & { readonly view: StoreSnapshot<Bytes, Bytes> }
/** The declared constructor lacks the argument that the real one needs. */
const Snapshot = AbstractSnapshot as unknown as new (options: object) => AbstractSnapshot

/** Gives an error of `work` the code that packages know from `classic-level`. */
async function withLevelCode<T>(work: () => Promise<T>): Promise<T> {
  try {
    return await work()
  } catch (error) {
    const code = error instanceof StoreError ? levelCodes[error.code] : undefined
    throw code ? Object.assign(new Error((error as Error).message, { cause: error }), { code }) : error
  }
}
