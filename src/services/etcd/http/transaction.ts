/**
 * A transaction that a client carries out step by step over HTTP.
 *
 *     begin ─► a revision ─► reads see the store at this revision, and the writes of the transaction
 *     commit ─► one command: if nothing that was read has changed since, write everything
 *
 * Nothing is locked. Of two transactions that change what the other has read, the later one fails.
 */

import { ownCopyOf } from '../../../base/buffer-pool.ts'
import type { RpcCaller } from '../../../base/rpc.ts'
import type { ClientRights } from '../../../kv/access/kv-authorizer.ts'
import { KvError } from '../../../kv/errors.ts'
import type { Session } from '../../../kv/machine/sessions.ts'
import {
  Compare,
  CompareResult,
  CompareTarget,
  DeleteRangeRequest,
  PutRequest,
  type RangeRequest,
  RequestOp,
} from '../../../kv/messages.ts'
import { isIn, spanOf } from '../../../kv/mvcc/keys.ts'
import type { KvStore } from '../../../kv/server/kv-store.ts'
import { completeMessage } from '../../../protocol/protobuf/protobuf-message.ts'
import { successorOf } from '../../../storage/engine/key-order.ts'
import { checkTransaction } from '../grpc/authorize.ts'
import { type Item, type Items, readItems } from './items.ts'

interface Range {
  readonly key: Buffer
  readonly rangeEnd: Buffer
}

interface Written {
  readonly value: Buffer
  /** The lease with which the key ends, or 0. */
  readonly lease: bigint
}

export class Transaction {
  #store: KvStore
  /** The restores that the store had at the beginning. After another one, revisions mean something else. */
  readonly #restores: number
  /** Revision of the store that the transaction reads. */
  readonly revision: number
  /** Conditions of the commit, by a name that avoids repetition. */
  readonly #compares = new Map<string, Compare>()
  /** The new values by key, as a latin1 string. Undefined if the key is deleted. */
  readonly #writes = new Map<string, Written | undefined>()
  readonly #requireRoom: (bytes: number) => void
  #bytes = 0

  /** `requireRoom` throws if the transaction must not keep this many more bytes. */
  constructor(store: KvStore, revision: number, requireRoom: (bytes: number) => void) {
    this.#store = store
    this.#restores = store.region.machine.restores
    this.revision = revision
    this.#requireRoom = requireRoom
  }

  /**
   * Goes on with the store that the broker has now, which is another one after its engine was built again.
   * Returns false if that is not possible, because a snapshot was restored.
   */
  continueIn(store: KvStore): boolean {
    this.#store = store
    return store.region.machine.restores === this.#restores
  }

  /** Size of the writes, and of the keys that were read. */
  get bytes(): number {
    return this.#bytes
  }

  async get(key: Buffer): Promise<Item | undefined> {
    const name = key.toString('latin1')
    if (this.#writes.has(name)) {
      const written = this.#writes.get(name)
      return written && { key, value: written.value, revision: undefined }
    }
    const { items } = await this.#read({ key })
    this.#expect(key, items[0]?.revision ?? 0)
    return items[0]
  }

  /** Returns the first keys of a range. */
  async list({ key, rangeEnd }: Range, limit: number): Promise<Items> {
    const span = spanOf(key, rangeEnd)
    const written = [...this.#writes]
      .map(([name, one]) => ({ key: Buffer.from(name, 'latin1'), value: one?.value }))
      .filter(one => isIn(one.key, span))
    // A key that the transaction has deleted makes room for another one.
    const { items, more } = await this.#read({ key, rangeEnd, limit: limit + written.length })
    for (const item of items) this.#expect(item.key, item.revision!)
    const last = items.at(-1)
    const end = more && last ? successorOf(last.key) : rangeEnd
    this.#expectNothingNew({ key, rangeEnd: end })
    const found = new Map<string, Item>(items.map(item => [item.key.toString('latin1'), item]))
    for (const { key, value } of written) {
      const name = key.toString('latin1')
      if (!value) found.delete(name)
      // Keys after the last one that was read belong to the next list.
      else if (isIn(key, spanOf(span.from, end))) found.set(name, { key, value, revision: undefined })
    }
    const all = [...found.values()].sort((a, b) => a.key.compare(b.key))
    return { items: all.slice(0, limit), more: more || all.length > limit, revision: this.revision }
  }

  /** Notes a new value, or with undefined that the key is deleted. */
  write(key: Buffer, written: Written | undefined): void {
    const { operations } = this.#store.limits.max
    const name = key.toString('latin1')
    const old = this.#writes.has(name) ? name.length + (this.#writes.get(name)?.value.length ?? 0) : 0
    if (!this.#writes.has(name) && this.#writes.size >= operations) throw new KvError('TOO_MANY_OPERATIONS')
    this.#grow(name.length + (written?.value.length ?? 0) - old)
    this.#writes.set(name, written && { ...written, value: ownCopyOf(written.value) })
  }

  /**
   * Writes everything, if `rights` still allow it. Returns the new revision, or undefined if something that
   * was read has changed.
   */
  async commit(
    caller: RpcCaller,
    rights: ClientRights,
    session: Session | undefined,
  ): Promise<number | undefined> {
    const success = [...this.#writes].map(([name, written]) => {
      const key = Buffer.from(name, 'latin1')
      const operation = written
        ? { put: completeMessage(PutRequest, { key, ...written }) }
        : { deleteRange: completeMessage(DeleteRangeRequest, { key }) }
      return completeMessage(RequestOp, operation)
    })
    const compare = [...this.#compares.values()]
    await checkTransaction(rights, { compare, success, failure: [] }, this.#store)
    const { succeeded, header } = await this.#store.transact({ compare, success }, session, caller)
    return succeeded ? header?.revision : undefined
  }

  /** Reads on this broker. A new engine may not have the revision yet. */
  #read(range: Partial<RangeRequest>): Promise<Items> {
    const { revision } = this
    return readItems(this.#store, { ...range, revision }, { level: 'local', minRevision: revision })
  }

  #expect(key: Buffer, modRevision: number): void {
    const compare = { key, target: CompareTarget.MOD, result: CompareResult.EQUAL, modRevision }
    this.#note(completeMessage(Compare, compare))
  }

  /** Keys that are new since the transaction began have a newer revision. */
  #expectNothingNew(range: Range): void {
    const modRevision = this.revision + 1
    const compare = { ...range, target: CompareTarget.MOD, result: CompareResult.LESS, modRevision }
    this.#note(completeMessage(Compare, compare))
  }

  #note(compare: Compare): void {
    const { key, rangeEnd } = compare
    const name = `${key.length} ${key.toString('latin1')}${rangeEnd.toString('latin1')}`
    if (this.#compares.has(name)) return
    if (this.#compares.size >= this.#store.limits.max.operations) throw new KvError('TOO_MANY_OPERATIONS')
    this.#grow(key.length + rangeEnd.length)
    this.#compares.set(name, { ...compare, key: ownCopyOf(key), rangeEnd: ownCopyOf(rangeEnd) })
  }

  /** Counts bytes that the commit will have. Throws if there is no room for them. */
  #grow(bytes: number): void {
    if (this.#bytes + bytes > this.#store.limits.max.requestBytes) throw new KvError('REQUEST_TOO_LARGE')
    if (bytes > 0) this.#requireRoom(bytes)
    this.#bytes += bytes
  }
}
