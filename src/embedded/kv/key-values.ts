/**
 * The key-value store of an embedded broker or cluster, for programs and tests.
 *
 * The store is created when it is used for the first time. A broker that nobody asks for keys starts as fast
 * as one without a store.
 */
import { type Bytes, rejectArgument, requireInteger, requireOptions } from '../../base/arguments.ts'
import type { LiveNodes } from '../live-nodes.ts'
import {
  copyArgument,
  entryOf,
  type KvDecoder,
  type KvEntry,
  type KvKeys,
  requestRangeOf,
  requireCount,
} from './entry.ts'
import { IdempotentWrites } from './idempotent-writes.ts'
import { type KvBeginOptions, type KvInteractiveTransaction, LiveKvTransaction } from './interactive.ts'
import { KvLeaderAccess } from './kv-leader-access.ts'
import { type KvLease, type KvLeaseOptions, LiveKvLease } from './lease.ts'
import type { KvRegions } from './regions.ts'
import {
  idOfLease,
  type KvOperation,
  type KvOutcome,
  type KvTransaction,
  requestOf,
  resultsOf,
} from './transaction.ts'
import { type KvChange, type KvWatchOptions, LiveKvWatch } from './watch.ts'

/** Options for `kv.list`. */
export interface KvListOptions {
  /** The key prefix. By default, all keys are listed. */
  readonly prefix?: Bytes
  /** The maximum number of entries. */
  readonly limit?: number
  /** Lists the entries as they were at this revision. */
  readonly revision?: number
}

/** The result of a write. */
export interface KvWrite<Text = string> {
  readonly revision: number
  /** The key's previous entry, if it existed. */
  readonly previous: KvEntry<Text> | undefined
}

/** A key-value store. `Text` is the type of the keys and values that it returns. */
export interface KeyValues<Text = string> {
  /** A view of the store that returns keys and values as buffers. */
  readonly buffers: KeyValues<Buffer>
  /** The key ranges into which the store is split, so that several brokers can share its load. */
  readonly regions: KvRegions<Text>

  /**
   * Returns the entry for a key, or undefined if it does not exist. With `revision`, returns the entry as it
   * was at that revision.
   *
   * @example
   * ```ts
   * const { revision } = await broker.kv.put('light', 'red')
   * await broker.kv.put('light', 'green')
   * await broker.kv.get('light', { revision }) // { key: 'light', value: 'red', … }
   * ```
   */
  get(key: Bytes, options?: { readonly revision?: number }): Promise<KvEntry<Text> | undefined>
  /** Returns the entries with a prefix, sorted by key. */
  list(options?: KvListOptions): Promise<KvEntry<Text>[]>
  /**
   * Writes a value. With a lease, the key is deleted when the lease expires or is revoked.
   *
   * @example
   * ```ts
   * const { revision, previous } = await broker.kv.put('config/greeting', 'hello')
   * ```
   */
  put(key: Bytes, value: Bytes, options?: { readonly lease?: KvLease }): Promise<KvWrite<Text>>
  /**
   * Deletes one key, or all keys with a prefix, and returns the number deleted.
   *
   * @example
   * ```ts
   * await broker.kv.delete({ prefix: 'config/' }) // 1
   * ```
   */
  delete(keys: KvKeys): Promise<number>

  /**
   * Writes a value only if the key has not changed since you read `expected`. If `expected` is undefined, the
   * key must not exist. Resolves to undefined if the key has changed.
   *
   * @example
   * ```ts
   * // Adds 1, and retries if another writer got there first.
   * for (;;) {
   *   const visits = await broker.kv.get('visits')
   *   if (await broker.kv.compareAndSet('visits', visits, String(Number(visits?.value ?? 0) + 1))) break
   * }
   * ```
   */
  compareAndSet(
    key: Bytes,
    expected: { readonly revision: number } | undefined,
    value: Bytes,
    options?: { readonly lease?: KvLease },
  ): Promise<KvWrite<Text> | undefined>
  /**
   * Evaluates the `compare` conditions, then atomically runs the `success` or `failure` operations.
   *
   * @example
   * ```ts
   * const outcome = await broker.kv.transaction({
   *   compare: [{ key: 'owner', version: 0 }], // the key does not exist
   *   success: [{ put: 'owner', value: 'ann' }],
   *   failure: [{ get: 'owner' }],
   * })
   * if (!outcome.succeeded) console.log(`${outcome.results[0]?.value} was faster`)
   * ```
   */
  transaction<
    const Success extends readonly KvOperation[] = readonly [],
    const Failure extends readonly KvOperation[] = readonly [],
  >(transaction: KvTransaction<Success, Failure>): Promise<KvOutcome<Success, Failure, Text>>

  /**
   * Begins a transaction that reads from one revision of the store, and applies its writes on commit.
   *
   * @example
   * ```ts
   * const transaction = await broker.kv.begin({ isolation: 'snapshot' })
   * transaction.put('visits', String(Number((await transaction.get('visits')) ?? 0) + 1))
   * if (!(await transaction.commit())) console.log('another writer was faster')
   * ```
   */
  begin(options?: KvBeginOptions): Promise<KvInteractiveTransaction<Text>>

  /**
   * Yields every change made after the call, in order. Stops when the signal is aborted, you exit the loop,
   * or the broker closes.
   *
   * @example
   * ```ts
   * const signal = AbortSignal.timeout(1_000)
   * for await (const change of broker.kv.watch({ prefix: 'flags/' }, { existing: true, signal })) {
   *   console.log(change.key, change.type === 'put' ? change.value : 'was deleted')
   * }
   * ```
   */
  watch(keys: KvKeys, options?: KvWatchOptions): AsyncIterableIterator<KvChange<Text>>
  /**
   * Grants a lease with a time to live in seconds (at least 2). By default, it is renewed automatically until
   * you revoke it or the program exits.
   *
   * @example
   * ```ts
   * await using lease = await broker.kv.lease(5)
   * await broker.kv.put('workers/ann', 'idle', { lease }) // the key is deleted when the block ends
   * ```
   */
  lease(seconds: number, options?: KvLeaseOptions): Promise<KvLease>
}

export class LiveKeyValues<Text> implements KeyValues<Text> {
  readonly #access: KvLeaderAccess
  readonly #writes: IdempotentWrites
  readonly #decode: KvDecoder<Text>

  private constructor(access: KvLeaderAccess, writes: IdempotentWrites, decode: KvDecoder<Text>) {
    this.#access = access
    this.#writes = writes
    this.#decode = decode
  }

  static of(nodes: LiveNodes): LiveKeyValues<string> {
    const access = new KvLeaderAccess(nodes)
    return new LiveKeyValues(access, new IdempotentWrites(access), bytes => bytes.toString())
  }

  get buffers(): KeyValues<Buffer> {
    return new LiveKeyValues(this.#access, this.#writes, bytes => Buffer.from(bytes))
  }

  get regions(): KvRegions<Text> {
    return regionsOf(this.#access, this.#decode)
  }

  async get(key: Bytes, options: { revision?: number } = {}): Promise<KvEntry<Text> | undefined> {
    requireOptions(options, ['revision'], 'kv.get')
    const { revision = 0 } = options
    requireCount('revision', revision)
    const request = { key: copyArgument(key, 'key'), revision }
    const { kvs = [] } = await this.#access.repeat(store => store.range(request))
    return kvs[0] && entryOf(kvs[0], this.#decode)
  }

  async list(options: KvListOptions = {}): Promise<KvEntry<Text>[]> {
    requireOptions(options, ['prefix', 'limit', 'revision'], 'kv.list')
    const { prefix = '', limit = 0, revision = 0 } = options
    requireCount('limit', limit)
    requireCount('revision', revision)
    const request = { ...requestRangeOf({ prefix }), limit, revision }
    const { kvs = [] } = await this.#access.repeat(store => store.range(request))
    return kvs.map(one => entryOf(one, this.#decode))
  }

  async put(key: Bytes, value: Bytes, options: { lease?: KvLease } = {}): Promise<KvWrite<Text>> {
    requireOptions(options, ['lease'], 'kv.put')
    const fields = {
      key: copyArgument(key, 'key'),
      value: copyArgument(value, 'value'),
      lease: idOfLease(options.lease),
    }
    const request = { ...fields, prevKv: true }
    const { header, prevKv } = await this.#writes.run((store, session) => store.put(request, session))
    return { revision: header!.revision!, previous: prevKv && entryOf(prevKv, this.#decode) }
  }

  async delete(keys: KvKeys): Promise<number> {
    const request = requestRangeOf(keys)
    const { deleted = 0 } = await this.#writes.run((store, session) => store.deleteRange(request, session))
    return deleted
  }

  async compareAndSet(
    key: Bytes,
    expected: { readonly revision: number } | undefined,
    value: Bytes,
    options: { lease?: KvLease } = {},
  ): Promise<KvWrite<Text> | undefined> {
    requireOptions(options, ['lease'], 'kv.compareAndSet')
    const name = copyArgument(key, 'key')
    if (expected != null && typeof expected.revision !== 'number')
      rejectArgument(
        'expected',
        expected,
        'an entry returned by kv.get, or undefined if the key must not exist',
      )
    const write = { put: name, value: copyArgument(value, 'value'), lease: { id: idOfLease(options.lease) } }
    const { succeeded, revision, results } = await this.transaction({
      compare: [{ key: name, revision: expected?.revision ?? 0 }],
      success: [{ get: name }, write],
    })
    return succeeded ? { revision, previous: results[0] } : undefined
  }

  async transaction<
    const Success extends readonly KvOperation[] = readonly [],
    const Failure extends readonly KvOperation[] = readonly [],
  >(transaction: KvTransaction<Success, Failure>): Promise<KvOutcome<Success, Failure, Text>> {
    const request = requestOf(transaction)
    const {
      succeeded,
      responses = [],
      header,
    } = await this.#writes.run((store, session) => store.transact(request, session))
    const { success = [], failure = [] }: KvTransaction = transaction
    const results = resultsOf(succeeded ? success : failure, responses, this.#decode)
    return { succeeded, results, revision: header!.revision! } as KvOutcome<Success, Failure, Text>
  }

  begin(options: KvBeginOptions = {}): Promise<KvInteractiveTransaction<Text>> {
    return LiveKvTransaction.begin(
      { access: this.#access, writes: this.#writes, decode: this.#decode },
      options,
    )
  }

  watch(keys: KvKeys, options: KvWatchOptions = {}): AsyncIterableIterator<KvChange<Text>> {
    return new LiveKvWatch(this.#access, keys, options, this.#decode)
  }

  lease(seconds: number, options: KvLeaseOptions = {}): Promise<KvLease> {
    return LiveKvLease.grant(this.#access, seconds, options)
  }

  /** Ends all watches, and renews no more leases. */
  close(): void {
    this.#access.close()
  }
}

/** A second split or merge would fail if the first has worked. A second move does no harm. */
function regionsOf<Text>(access: KvLeaderAccess, decode: KvDecoder<Text>): KvRegions<Text> {
  return {
    async list() {
      const regions = await access.repeat(store => store.regions.list())
      return regions.map(({ id, from, to, leaderId, replicas, bytes, problem }) => ({
        id,
        from: decode(from),
        to: to && decode(to),
        leader: leaderId < 0 ? undefined : leaderId,
        replicas: [...replicas],
        bytes,
        problem,
      }))
    },
    async split(key) {
      const copy = copyArgument(key, 'key')
      return access.once(store => store.regions.split(copy))
    },
    async merge(one, other) {
      for (const id of [one, other]) requireInteger('the id of a region', id)
      return access.once(store => store.regions.merge(one, other))
    },
    async move(id, brokerIds) {
      requireInteger('the id of a region', id)
      if (!Array.isArray(brokerIds) || brokerIds.length === 0)
        rejectArgument('brokerIds', brokerIds, 'an array with the id of at least one broker')
      const copy = [...brokerIds]
      for (const brokerId of copy) requireInteger('the id of a broker', brokerId)
      return access.repeat(store => store.regions.move(id, copy))
    },
  }
}
