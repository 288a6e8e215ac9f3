/**
 * Interactive transactions for programs. The program's process keeps a transaction, and no broker does. So it
 * goes on when another broker leads, and one that is never committed needs no rollback.
 */
import { type Bytes, formatChoices, rejectArgument, requireOptions } from '../../base/arguments.ts'
import { KvError } from '../../kv/errors.ts'
import { InteractiveTransaction, KV_ISOLATION_LEVELS } from '../../kv/server/interactive-transaction.ts'
import { copyArgument, type KvDecoder, requestRangeOf } from './entry.ts'
import type { IdempotentWrites } from './idempotent-writes.ts'
import type { KvLeaderAccess } from './kv-leader-access.ts'
import type { KvLease } from './lease.ts'
import { idOfLease } from './transaction.ts'

/** Options for `kv.begin`. */
export interface KvBeginOptions {
  /**
   * With `serializable` (the default), the commit fails if another writer has changed anything that the
   * transaction read. With `snapshot`, it fails only if another writer has changed something that the
   * transaction writes, so write skew is possible.
   */
  readonly isolation?: 'serializable' | 'snapshot'
}

/** An open transaction. Its reads see a single revision of the store, plus its own writes. */
export interface KvInteractiveTransaction<Text = string> {
  /** The revision that the transaction reads. */
  readonly revision: number
  /** Returns the value of a key, or undefined if the key does not exist. */
  get(key: Bytes): Promise<Text | undefined>
  /** Returns the keys with a prefix and their values, sorted by key. */
  list(options?: { readonly prefix?: Bytes }): Promise<{ readonly key: Text; readonly value: Text }[]>
  /** Buffers a write. Other clients see it after the commit. */
  put(key: Bytes, value: Bytes, options?: { readonly lease?: KvLease }): void
  /** Buffers a deletion. Other clients see it after the commit. */
  delete(key: Bytes): void
  /**
   * Applies all writes atomically and ends the transaction. Resolves to undefined if it conflicts with
   * another write. In that case nothing was written, and you can retry with a new transaction.
   */
  commit(): Promise<{ readonly revision: number } | undefined>
}

interface Parts<Text> {
  readonly access: KvLeaderAccess
  readonly writes: IdempotentWrites
  readonly decode: KvDecoder<Text>
}

/** Number of keys that `list` reads at once. */
const PAGE_KEYS = 1_000

export class LiveKvTransaction<Text> implements KvInteractiveTransaction<Text> {
  readonly revision: number
  readonly #parts: Parts<Text>
  readonly #transaction: InteractiveTransaction
  #hasEnded = false

  private constructor(parts: Parts<Text>, transaction: InteractiveTransaction) {
    this.#parts = parts
    this.#transaction = transaction
    this.revision = transaction.revision
  }

  static async begin<Text>(parts: Parts<Text>, options: KvBeginOptions): Promise<LiveKvTransaction<Text>> {
    requireOptions(options, ['isolation'], 'kv.begin')
    const { isolation = 'serializable' } = options
    if (!KV_ISOLATION_LEVELS.includes(isolation))
      rejectArgument('isolation', isolation, formatChoices([...KV_ISOLATION_LEVELS]))
    return parts.access.repeat(async store => {
      await store.whenCurrent()
      return new LiveKvTransaction(parts, new InteractiveTransaction(store, isolation))
    })
  }

  async get(key: Bytes): Promise<Text | undefined> {
    const name = copyArgument(key, 'key')
    const item = await this.#read(transaction => transaction.get(name))
    return item && this.#parts.decode(item.value)
  }

  async list(options: { readonly prefix?: Bytes } = {}): Promise<{ key: Text; value: Text }[]> {
    requireOptions(options, ['prefix'], 'transaction.list')
    const { decode } = this.#parts
    const found: { key: Text; value: Text }[] = []
    for (let range = requestRangeOf({ prefix: options.prefix ?? '' }); ;) {
      const { items, more, rest } = await this.#read(transaction => transaction.list(range, PAGE_KEYS))
      for (const { key, value } of items) found.push({ key: decode(key), value: decode(value) })
      if (!more) return found
      range = { ...range, key: rest }
    }
  }

  put(key: Bytes, value: Bytes, options: { readonly lease?: KvLease } = {}): void {
    requireOptions(options, ['lease'], 'transaction.put')
    this.#open().write(copyArgument(key, 'key'), {
      value: copyArgument(value, 'value'),
      lease: idOfLease(options.lease),
    })
  }

  delete(key: Bytes): void {
    this.#open().write(copyArgument(key, 'key'), undefined)
  }

  async commit(): Promise<{ readonly revision: number } | undefined> {
    const preparing = this.#read(transaction => transaction.toRequest())
    this.#hasEnded = true
    const request = await preparing
    const { succeeded, header } = await this.#parts.writes.run((store, session) =>
      store.transact(request, session),
    )
    return succeeded ? { revision: header!.revision! } : undefined
  }

  #open(): InteractiveTransaction {
    if (this.#hasEnded) throw new Error('the transaction has already ended with a commit: begin a new one')
    return this.#transaction
  }

  /** Lets the transaction read from the broker that leads now. */
  #read<T>(read: (transaction: InteractiveTransaction) => Promise<T>): Promise<T> {
    const transaction = this.#open()
    return this.#parts.access.repeat(async store => {
      // After a snapshot was restored, the revision means something else.
      if (!transaction.continueIn(store)) throw new KvError('COMPACTED')
      return read(transaction)
    })
  }
}
