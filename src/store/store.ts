/**
 * An embedded key-value store: sorted, crash-safe, with typed keys and values.
 *
 * Invariants:
 * - If `durable` is true, which is the default, a write is on the disk when its promise resolves.
 * - A batch is atomic: after a crash, the store has either all of its operations or none of them.
 * - Closing the store ends all its reads and snapshots, and makes all writes durable.
 */
import { rejectArgument, requireOptions } from '../base/arguments.ts'
import type { EngineOperation, EngineSnapshot, EngineStats, KeyValueEngine } from '../storage/engine.ts'
import type { StoreEraser } from './store-eraser.ts'
import { StoreError, storeErrorOf } from './store-error.ts'
import {
  asBuffer,
  type Encodings,
  encodedRangeOf,
  type Range,
  rangeNames,
  type StoreState,
  StoreView,
} from './store-view.ts'
import type { WriteQueue } from './write-queue.ts'

const SMALLEST_KEY = Buffer.alloc(0)
/** Comes after all keys. A key that would come after it is refused. */
const END_OF_KEYS = Buffer.alloc(64, 0xff)

/** Options for a single write. */
export interface WriteOptions {
  /**
   * Whether the write is synced to disk before its promise resolves. With false, a process crash loses
   * nothing, but a power loss can lose the most recent writes. The default is the store's `durable` option.
   */
  durable?: boolean
}

/** An operation in a batch. */
export type StoreOperation<K, V> =
  { type: 'put'; key: K; value: V } | { type: 'delete'; key: K } | ({ type: 'clear' } & Range<K>)

export interface StoreParts<K, V> extends Encodings<K, V> {
  readonly engine: KeyValueEngine
  readonly state: StoreState
  readonly writes: WriteQueue
  /** Missing if the store changes no files. */
  readonly eraser?: StoreEraser
  readonly isDurable: boolean
  /** Closes what the engine has used, such as the lock of the folder. */
  readonly end: () => Promise<void>
}

/** An open store with keys of type `K` and values of type `V`. `openStore` returns it. */
export class Store<K, V> extends StoreView<K, V> implements AsyncDisposable {
  readonly #parts: StoreParts<K, V>
  readonly #writes: WriteQueue
  #closing: Promise<void> | undefined

  constructor(parts: StoreParts<K, V>) {
    super(parts.engine, parts, parts.state)
    this.#parts = parts
    this.#writes = parts.writes
  }

  /** Stores a value under a key, replacing any existing value. */
  put(key: K, value: V, options?: WriteOptions): Promise<void> {
    return this.write([{ type: 'put', key, value }], options)
  }

  /** Deletes a key. Does nothing if the key does not exist. */
  delete(key: K, options?: WriteOptions): Promise<void> {
    return this.write([{ type: 'delete', key }], options)
  }

  /** Deletes all keys in a range. Without a range, deletes every key. */
  async clear(range: Range<K> = {}, options?: WriteOptions): Promise<void> {
    requireOptions(range, rangeNames, 'clear') // a misspelt bound would delete everything
    return this.write([{ ...range, type: 'clear' }], options)
  }

  /**
   * Applies all operations in order, as one atomic batch.
   *
   * @example
   * ```ts
   * await store.write([
   *   { type: 'clear', prefix: 'fruit/' },
   *   { type: 'put', key: 'fruit/apple', value: 'red' },
   * ])
   * ```
   */
  async write(batch: readonly StoreOperation<K, V>[], options: WriteOptions = {}): Promise<void> {
    const { state, isDurable } = this.#parts
    state.requireWritable()
    const operations = batch.map(operation => this.#encode(operation))
    await this.#writes.write(operations, options.durable ?? isDurable)
  }

  /** Syncs all earlier writes to disk, including those made with `durable: false`. */
  async sync(): Promise<void> {
    const { engine, state } = this.#parts
    state.requireWritable()
    await this.#writes.settle()
    if (this.#closing) return this.#closing // it syncs as well
    try {
      await engine.sync()
    } catch (error) {
      throw state.errorOf(error)
    }
  }

  /**
   * Removes all deleted and overwritten keys and values from the store's files now, instead of within about
   * an hour. Reads and writes continue meanwhile. Waits for open snapshots, and with the `btree` engine also
   * for open range reads, so close yours first.
   *
   * @example
   * ```ts
   * await store.delete('password')
   * await store.erase()
   * ```
   */
  async erase(): Promise<void> {
    const { eraser, state } = this.#parts
    state.requireWritable()
    await this.#writes.settle()
    try {
      state.requireWritable()
      await eraser?.eraseNow()
    } catch (error) {
      state.requireOpen()
      throw state.errorOf(error)
    }
  }

  /**
   * Returns a consistent view of the current entries, unaffected by later writes. The store retains
   * overwritten and deleted entries until you close the snapshot.
   *
   * @example
   * ```ts
   * await store.put('light', 'red')
   * using before = store.snapshot()
   * await store.put('light', 'green')
   * await before.get('light') // 'red'
   * ```
   */
  snapshot(): StoreSnapshot<K, V> {
    const { engine, state } = this.#parts
    state.requireOpen()
    return new StoreSnapshot(engine.snapshot(), this.#parts, state)
  }

  /** Returns the engine's counters, and its disk and memory usage. */
  stats(): EngineStats {
    this.#parts.state.requireOpen()
    return this.#parts.engine.stats()
  }

  /** Closes the store. Rejects if the last writes could not be synced to disk. */
  close(): Promise<void> {
    this.#closing ??= this.#close()
    return this.#closing
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  async #close(): Promise<void> {
    const { engine, eraser, state, end } = this.#parts
    for (const one of [...state.open]) one.close()
    state.isClosed = true
    await this.#writes.settle()
    await state.lock?.check() // closing writes files, and the folder may belong to another store by now
    try {
      if (!state.refusal) await engine.sync()
    } catch (error) {
      throw storeErrorOf(error)
    } finally {
      await eraser?.close()
      await engine.close()
      await end()
    }
  }

  #encode(operation: StoreOperation<K, V>): EngineOperation {
    const { keys, values } = this.#parts
    switch (operation.type) {
      case 'put':
        return {
          type: 'put',
          key: requirePossible(asBuffer(keys.encode(operation.key))),
          value: asBuffer(values.encode(operation.value)),
        }
      case 'delete':
        return { type: 'delete', key: asBuffer(keys.encode(operation.key)) }
      case 'clear': {
        requireOptions(operation, [...rangeNames, 'type'], 'clear')
        const { from = SMALLEST_KEY, to = END_OF_KEYS } = encodedRangeOf(operation, keys)
        return { type: 'deleteRange', from, to }
      }
      default:
        return rejectArgument(
          'the type of an operation',
          (operation as { type?: unknown }).type,
          'put, delete or clear',
        )
    }
  }
}

/** A read-only view of the store at the moment the snapshot was taken. */
export class StoreSnapshot<K, V> extends StoreView<K, V> implements Disposable {
  readonly #snapshot: EngineSnapshot
  readonly #state: StoreState

  constructor(snapshot: EngineSnapshot, encodings: Encodings<K, V>, state: StoreState) {
    super(snapshot, encodings, state)
    this.#snapshot = snapshot
    this.#state = state
    state.open.add(this)
  }

  /** Releases the entries that only this snapshot was retaining. Safe to call more than once. */
  close(): void {
    if (this.#state.open.delete(this)) this.#snapshot.release()
  }

  [Symbol.dispose](): void {
    this.close()
  }

  protected override requireOpen(): void {
    super.requireOpen()
    if (!this.#state.open.has(this)) throw new StoreError('CLOSED', 'the snapshot is closed')
  }
}

function requirePossible(key: Buffer): Buffer {
  if (key[0] === 0xff && Buffer.compare(key, END_OF_KEYS) >= 0)
    throw new RangeError(`a key must not start with ${END_OF_KEYS.length} bytes of 0xff`)
  return key
}
