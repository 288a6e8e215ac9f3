/**
 * Stores the transactional ids of one partition of `__transaction_state` in a key-value engine.
 *
 * The store holds the last record of each id. Keys of kind `o` are in the front section, which is read at
 * every start (see `partition-state`):
 *
 *     t  transactional id   → the value of its last record
 *     o  transactional id   → empty; marks an id with a transaction that has not ended
 */
import { isPromise } from '../../base/built-ins.ts'
import { LongKeySet } from '../../base/collections/long-key-map.ts'
import { isTransactionMarker, type LoggedEntry } from '../../protocol/logged-entry.ts'
import type { EngineOperation } from '../../storage/engine.ts'
import { type PartitionState, REST_START } from '../../storage/state/partition-state.ts'
import type { AppliedStore } from '../apply-log.ts'
import { isTransactionOpen, type TransactionState } from './transaction.ts'
import { readTransactionalId, readTransactionState } from './transaction-record.ts'

const ID = 't'.charCodeAt(0)
const OPEN = 'o'.charCodeAt(0)
const NOTHING = Buffer.alloc(0)

export interface StoredTransaction {
  readonly transactionalId: string
  readonly state: TransactionState
}

export class TransactionStore implements AppliedStore {
  readonly state: PartitionState
  /** The ids that have a key of kind `o`. */
  readonly #open = new LongKeySet()

  private constructor(state: PartitionState) {
    this.state = state
  }

  static async open(state: PartitionState): Promise<TransactionStore> {
    const store = new TransactionStore(state)
    const range = { from: state.frontKey(OPEN), to: state.frontKey(OPEN + 1) }
    for await (const entries of state.scan(range))
      for (const { key } of entries) store.#open.add(key.toString('utf8', REST_START))
    return store
  }

  /** The ids with a transaction that has not ended. */
  get openIds(): Iterable<string> {
    return this.#open
  }

  async apply(entries: readonly LoggedEntry[], nextOffset: number): Promise<number[]> {
    const unknown: number[] = []
    const operations: EngineOperation[] = []
    for (const entry of entries) {
      if (isTransactionMarker(entry)) continue
      const id = readTransactionalId(entry.key)
      if (id === undefined) unknown.push(entry.key.length < 2 ? -1 : entry.key.readInt16BE(0))
      else this.#applyState(id, entry.value, operations)
    }
    await this.state.apply(operations, nextOffset)
    return unknown
  }

  #applyState(id: string, value: Buffer | null, operations: EngineOperation[]): void {
    const bytes = Buffer.from(id)
    const key = this.state.key(ID, bytes)
    if (value) operations.push({ type: 'put', key, value })
    else operations.push({ type: 'delete', key })
    const state = value && readTransactionState(value)
    const hasOpen = state !== null && isTransactionOpen(state)
    if (hasOpen === this.#open.has(id)) return
    const openKey = this.state.frontKey(OPEN, bytes)
    if (hasOpen) {
      this.#open.add(id)
      operations.push({ type: 'put', key: openKey, value: NOTHING })
    } else {
      this.#open.delete(id)
      operations.push({ type: 'delete', key: openKey })
    }
  }

  async clear(): Promise<void> {
    this.#open.clear()
    await this.state.clear()
  }

  find(id: string): TransactionState | undefined | Promise<TransactionState | undefined> {
    const value = this.state.get(this.state.key(ID, Buffer.from(id)))
    return isPromise(value) ? value.then(read) : read(value)
  }

  /** Yields all transactional ids, many at a time. */
  async *all(): AsyncIterable<readonly StoredTransaction[]> {
    const range = { from: this.state.key(ID), to: this.state.key(ID + 1) }
    for await (const entries of this.state.scan(range))
      yield entries.map(({ key, value }) => {
        return { transactionalId: key.toString('utf8', REST_START), state: readTransactionState(value) }
      })
  }
}

function read(value: Buffer | undefined): TransactionState | undefined {
  return value && readTransactionState(value)
}
