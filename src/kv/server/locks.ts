/**
 * Lets clients take turns, for locks and elections.
 *
 * Each participant puts a key that begins with the same name and ends with its lease. The oldest key has the
 * turn. A participant that gives up deletes its key, and one that has gone loses its key with its lease. The
 * clients of etcd do the same, so they can take part as well.
 */

import type { QuotaOwner } from '../../base/owner-quota.ts'
import { type RpcCaller, rpcCallerOf } from '../../base/rpc.ts'
import { completeMessage } from '../../protocol/protobuf/protobuf-message.ts'
import { isKvError, KvError } from '../errors.ts'
import {
  Compare,
  CompareResult,
  CompareTarget,
  deleteOp,
  EventType,
  type KeyValue,
  putOp,
  rangeOp,
  SortOrder,
  SortTarget,
} from '../messages.ts'
import { type KvSpan, spanOf } from '../mvcc/keys.ts'
import type { KvEvent } from '../mvcc/write-set.ts'
import type { KvStore } from './kv-store.ts'
import { type LockWaiter, LockWaiters, waiterPrefixOf, waiterRangeOf } from './lock-waiters.ts'

/** The participant that has the turn, as it was at a revision. */
export interface KvLockHolder {
  readonly revision: number
  readonly kv: KeyValue
}

/** A participant that waits for the changes after a revision. */
interface Wait {
  readonly after: number
  readonly signal: AbortSignal
  readonly owner: QuotaOwner
}

export class KvLocks {
  readonly #store: KvStore
  readonly #places: LockWaiters

  constructor(store: KvStore) {
    this.#store = store
    this.#places = new LockWaiters(store)
  }

  /**
   * Takes a place at the end, with a value that others can read. With this lease, a participant keeps the
   * place that it has already. `newest` is the revision of the store in which that was found.
   */
  async join(
    name: Buffer,
    lease: bigint,
    value: Buffer,
    owner?: QuotaOwner,
  ): Promise<{ place: LockWaiter; newest: number }> {
    const key = Buffer.concat([waiterPrefixOf(name), Buffer.from(lease.toString(16))])
    const compare = [createdAt({ key, revision: 0 })]
    const txn = { compare, success: [putOp({ key, value, lease })], failure: [rangeOp({ key })] }
    const { succeeded, responses, header } = await this.#store.transact(txn, undefined, { owner })
    const newest = header!.revision!
    if (succeeded) return { place: { key, revision: newest }, newest }
    const present = responses![0]!.range!.kvs![0]! as KeyValue
    const place = { key, revision: present.createRevision }
    if (!present.value.equals(value)) await this.update(place, lease, value, owner)
    return { place, newest }
  }

  /** Replaces the value of a place. Returns the new revision. Throws NOT_LEADER if the place is lost. */
  async update(place: LockWaiter, lease: bigint, value: Buffer, owner?: QuotaOwner): Promise<number> {
    const txn = { compare: [createdAt(place)], success: [putOp({ key: place.key, value, lease })] }
    const { succeeded, header } = await this.#store.transact(txn, undefined, { owner })
    if (!succeeded) throw new KvError('NOT_LEADER')
    return header!.revision!
  }

  /** Gives up a place, if it is not lost already. Returns the revision of the store. */
  async leave(place: LockWaiter): Promise<number> {
    const { header } = await this.#store.transact({
      compare: [createdAt(place)],
      success: [deleteOp({ key: place.key })],
    })
    return header!.revision!
  }

  /**
   * Resolves when a place has the turn, with the revision of the store, or when it is lost, with undefined.
   * Rejects if the signal is aborted, and gives up the place.
   */
  async whenFirst(
    name: Buffer,
    place: LockWaiter,
    signal: AbortSignal,
    owner?: QuotaOwner,
  ): Promise<number | undefined> {
    try {
      return await this.#places.use(name, async read => {
        for (let since = place.revision; ;) {
          const list = await read(since)
          signal.throwIfAborted()
          if (!list.has(place)) return undefined
          const previous = list.before(place)
          if (!previous) return list.revision
          since = await this.#whenDeleted([place.key, previous.key], { after: list.revision, signal, owner })
        }
      })
    } catch (error) {
      await this.leave(place).catch(() => {}) // then the place ends with its lease
      throw error
    }
  }

  /** Returns who has the turn, or undefined if there are no participants. */
  async findFirst(
    name: Buffer,
    caller?: RpcCaller,
  ): Promise<{ readonly revision: number; readonly kv: KeyValue | undefined }> {
    const oldest = {
      ...waiterRangeOf(name),
      sortOrder: SortOrder.ASCEND,
      sortTarget: SortTarget.CREATE,
      limit: 1,
    }
    const { kvs, header } = await this.#store.range(oldest, undefined, caller)
    return { revision: header!.revision!, kv: kvs![0] as KeyValue | undefined }
  }

  /** Yields who has the turn, and each change of its value, until the signal is aborted. */
  async *observe(name: Buffer, signal: AbortSignal, owner?: QuotaOwner): AsyncIterable<KvLockHolder> {
    const { key, rangeEnd } = waiterRangeOf(name)
    while (!signal.aborted) {
      const { revision, kv } = await this.findFirst(name, rpcCallerOf({ signal }))
      const wait = { after: revision, signal, owner }
      if (!kv) {
        // The first key that is put has the turn.
        await this.#next(spanOf(key, rangeEnd), ({ type }) => type === EventType.PUT, wait)
        continue
      }
      yield { revision, kv }
      yield* this.#valuesOf(kv.key, wait)
    }
  }

  /** Yields the values that a key gets after a revision, until it is deleted. */
  async *#valuesOf(key: Buffer, { after, signal, owner }: Wait): AsyncIterable<KvLockHolder> {
    const options = { span: spanOf(key), owner, startRevision: after + 1, isWanted: () => true }
    try {
      for await (const { revision, events } of this.#store.watches.watch(options, signal)) {
        for (const { type, kv } of events) {
          if (type === EventType.DELETE) return
          yield { revision, kv }
        }
      }
    } catch (error) {
      if (!isKvError(error, 'COMPACTED')) throw error // the caller reads the present value
    }
  }

  /** Resolves when one of two keys was deleted after a revision. Returns a revision that has the change. */
  async #whenDeleted(keys: readonly Buffer[], wait: Wait): Promise<number> {
    const [from, last] = keys.toSorted(Buffer.compare)
    const span = { from: from!, to: spanOf(last!).to! }
    const isWanted = ({ type, kv }: KvEvent) =>
      type === EventType.DELETE && keys.some(key => key.equals(kv.key))
    const revision = await this.#next(span, isWanted, wait)
    wait.signal.throwIfAborted()
    return revision
  }

  /**
   * Resolves after the next change of a kind, or when the signal is aborted. Returns the revision of the
   * change, or the one after `after` if the store has forgotten the changes since then.
   */
  async #next(span: KvSpan, isWanted: (event: KvEvent) => boolean, { after, signal, owner }: Wait) {
    const options = { span, owner, startRevision: after + 1, isWanted }
    try {
      for await (const { revision } of this.#store.watches.watch(options, signal)) return revision
    } catch (error) {
      if (!isKvError(error, 'COMPACTED')) throw error // the caller looks again
    }
    return after + 1
  }
}

/** Returns the condition that a key was created in a revision. Revision 0 means that there is no such key. */
function createdAt({ key, revision }: LockWaiter): Compare {
  const { EQUAL: result } = CompareResult
  return completeMessage(Compare, { key, result, target: CompareTarget.CREATE, createRevision: revision })
}
