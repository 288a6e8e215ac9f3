/**
 * A transaction that a client carries out step by step, over HTTP or in `broker.kv`. It is optimistic:
 * nothing is locked, and the commit is one `Txn` whose comparisons find the conflicts.
 *
 *     begin ─► a revision ─► reads see the store at this revision, and the writes of the transaction
 *     commit ─► if no compared key has changed since, write everything
 *
 *     isolation      the commit compares                lost update   write skew
 *     serializable   each key and range that was read   refused       refused
 *     snapshot       each key that is written           refused       possible
 *
 * The anomalies are those of Berenson and others, "A Critique of ANSI SQL Isolation Levels" (1995).
 */
import { ownCopyOf } from '../../base/buffer-pool.ts'
import { successorOf } from '../../storage/engine/key-order.ts'
import { KvError } from '../errors.ts'
import {
  type Compare,
  compareRevision,
  deleteOp,
  putOp,
  type RangeRequest,
  type TxnRequest,
} from '../messages.ts'
import { isInSpan, spanOf } from '../mvcc/keys.ts'
import { type KvItem, type KvItemPage, readItems } from './items.ts'
import type { KvStore } from './kv-store.ts'

export const KV_ISOLATION_LEVELS = ['serializable', 'snapshot'] as const
export type KvIsolationLevel = (typeof KV_ISOLATION_LEVELS)[number]

/** Some keys of a range. If `more` is set, the others begin at `rest`. */
export interface TxnRangePage extends KvItemPage {
  readonly rest: Buffer
}

interface Range {
  readonly key: Buffer
  readonly rangeEnd: Buffer
}

interface Written {
  readonly value: Buffer
  /** The lease with which the key ends, or 0. */
  readonly lease: bigint
}

export class InteractiveTransaction {
  #store: KvStore
  /** The restores that the store had at the beginning. After another one, revisions mean something else. */
  readonly #restores: number
  /** Revision of the store that the transaction reads. */
  readonly revision: number
  readonly isolation: KvIsolationLevel
  /** Conditions for what was read, by a name that avoids repetition. */
  readonly #compares = new Map<string, Compare>()
  /** The new values by key, as a latin1 string. Undefined if the key is deleted. */
  readonly #writes = new Map<string, Written | undefined>()
  readonly #requireRoom: (bytes: number) => void
  #bytes = 0

  /**
   * Begins at the revision that the store has now. `requireRoom` throws if the transaction must not keep this
   * many more bytes.
   */
  constructor(store: KvStore, isolation: KvIsolationLevel, requireRoom: (bytes: number) => void = () => {}) {
    this.#store = store
    this.#restores = store.region.machine.restores
    this.revision = store.revision
    this.isolation = isolation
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

  async get(key: Buffer): Promise<KvItem | undefined> {
    const name = key.toString('latin1')
    if (this.#writes.has(name)) {
      const written = this.#writes.get(name)
      return written && { key, value: written.value, revision: undefined }
    }
    const { items } = await this.#read({ key })
    this.#record(isUnchanged(key, items[0]))
    return items[0]
  }

  /** Returns the first keys of a range. */
  async list({ key, rangeEnd }: Range, limit: number): Promise<TxnRangePage> {
    const span = spanOf(key, rangeEnd)
    const written = [...this.#writes]
      .map(([name, one]) => ({ key: Buffer.from(name, 'latin1'), value: one?.value }))
      .filter(one => isInSpan(one.key, span))
    // A key that the transaction has deleted makes room for another one.
    const { items, more } = await this.#read({ key, rangeEnd, limit: limit + written.length })
    for (const item of items) this.#record(isUnchanged(item.key, item))
    const last = items.at(-1)
    const end = more && last ? successorOf(last.key) : rangeEnd
    // Keys that are new since the transaction began have a newer revision.
    this.#record({ ...compareRevision(key, 'LESS', this.revision + 1), rangeEnd: end })
    const found = new Map<string, KvItem>(items.map(item => [item.key.toString('latin1'), item]))
    for (const { key, value } of written) {
      const name = key.toString('latin1')
      if (!value) found.delete(name)
      // Keys after the last one that was read belong to the next list.
      else if (isInSpan(key, spanOf(span.from, end))) found.set(name, { key, value, revision: undefined })
    }
    const all = [...found.values()].sort((a, b) => a.key.compare(b.key))
    const next = all[limit]
    const rest = next?.key ?? end
    return { items: all.slice(0, limit), more: more || next !== undefined, rest, revision: this.revision }
  }

  /** Notes a new value, or with undefined that the key is deleted. */
  write(key: Buffer, written: Written | undefined): void {
    const { operations } = this.#store.limits.max
    const name = key.toString('latin1')
    // With snapshot isolation, the commit names the key in a comparison, too.
    const keyBytes = this.isolation === 'snapshot' ? 2 * name.length : name.length
    const old = this.#writes.has(name) ? keyBytes + (this.#writes.get(name)?.value.length ?? 0) : 0
    if (!this.#writes.has(name) && this.#writes.size >= operations) throw new KvError('TOO_MANY_OPERATIONS')
    this.#grow(keyBytes + (written?.value.length ?? 0) - old)
    this.#writes.set(name, written && { ...written, value: ownCopyOf(written.value) })
  }

  /** Returns the commit. It succeeds unless another write is in conflict with this transaction. */
  async toRequest(): Promise<TxnRequest> {
    const success = [...this.#writes].map(([name, written]) => {
      const key = Buffer.from(name, 'latin1')
      return written ? putOp({ key, ...written }) : deleteOp({ key })
    })
    const compare = [...this.#compares.values()]
    if (this.isolation === 'serializable') return { compare, success, failure: [] }
    for (const { put, deleteRange } of success) {
      // "Not newer than the snapshot" would also hold for a key that was deleted since.
      const { key } = (put ?? deleteRange)!
      const { items } = await this.#read({ key, keysOnly: true })
      compare.push(isUnchanged(key, items[0]))
    }
    return { compare, success, failure: [] }
  }

  /** Reads on this broker. A new engine may not have the revision yet. */
  #read(range: Partial<RangeRequest>): Promise<KvItemPage> {
    const { revision } = this
    return readItems(this.#store, { ...range, revision }, { level: 'local', minRevision: revision })
  }

  /** Notes that the transaction depends on something that it has read. */
  #record(compare: Compare): void {
    if (this.isolation === 'snapshot') return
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

/** Returns the condition that a key is as it was read. `item` is undefined if the key did not exist. */
function isUnchanged(key: Buffer, item: KvItem | undefined): Compare {
  return compareRevision(key, 'EQUAL', item?.revision ?? 0)
}
