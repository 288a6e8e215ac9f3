/**
 * Makes random requests on a few keys, so that they often meet each other and the borders of regions. Every
 * value is written by one put only. Revisions are chosen by their place in a list, so two stores with
 * different revisions get requests that mean the same.
 */
import type { Random } from '../../../src/base/random.ts'
import { checkTxn } from '../../../src/kv/mvcc/check.ts'
import { storeLimits } from '../../support/fakes/store-limits.ts'
import {
  ALL_KEYS,
  type Condition,
  type Keys,
  NO_END,
  type Operation,
  type Put,
  type Range,
  type Txn,
} from './model.ts'
import { txnOf } from './requests.ts'

/** Random writes leave the accounts alone, so their sum stays the same. */
export const ACCOUNTS = [...'012345']
export const KEYS = [...'abcdefghijkl']
/** The keys at which a region may begin. Some lie between two keys. */
export const BORDERS = [...ACCOUNTS.slice(1), ...KEYS, 'c+', 'h+', 'z']

const LIMITS = storeLimits()
/** Most requests name one of the newest revisions or leases. */
const RECENT = 8

export class RandomRequests {
  /** Revisions that the store has reached, and leases that it has granted. The caller adds to them. */
  readonly revisions: number[] = [1]
  readonly leases: number[] = []
  readonly #random: Random
  #values = 0

  constructor(random: Random) {
    this.#random = random
  }

  pick<T>(list: readonly T[]): T {
    return list[this.#random.below(list.length)]!
  }

  oneIn(times: number): boolean {
    return this.#random.below(times) === 0
  }

  value(): string {
    return `v${++this.#values}`
  }

  amount(): number {
    return 1 + this.#random.below(100)
  }

  revision(): number {
    return this.pick(this.oneIn(4) ? this.revisions : this.revisions.slice(-RECENT))
  }

  /** Returns 0 if there is no lease yet. */
  lease(): number {
    return this.leases.length === 0 ? 0 : this.pick(this.leases.slice(-2))
  }

  keys(): Keys {
    const [key, end] = [this.pick(KEYS), this.pick(KEYS)].sort() as [string, string]
    if (this.oneIn(2)) return { key: this.pick(KEYS) }
    return { key, end: this.oneIn(6) ? NO_END : end }
  }

  /** A put, a deletion or a transaction. */
  write(): Operation {
    if (this.oneIn(3)) return { put: this.#put() }
    if (this.oneIn(6)) return this.#removal()
    if (this.oneIn(4)) return this.#insertion()
    for (;;) {
      const txn = this.#txn(() => this.#operation(1))
      if (isValidTxn(txn)) return { txn }
    }
  }

  /** A range, or a transaction without writes. */
  read(): Operation {
    if (this.oneIn(4)) return { txn: this.#txn(() => ({ range: this.#range() })) }
    const range = this.#range()
    // A replica that is behind may not have the revision yet.
    return { range: { ...range, serializable: this.oneIn(8) && !range.revision } }
  }

  /** Gives a lease to three keys that are far apart. */
  attachment(lease: number): Operation {
    const keys = [0, 4, 8].map(first => this.pick(KEYS.slice(first, first + 4)))
    const success = keys.map(key => ({ put: { key, value: this.value(), lease } }))
    return { txn: { compare: [], success, failure: [] } }
  }

  #put(): Put {
    const put = { key: this.pick(KEYS), value: this.value(), prevKv: this.oneIn(2) }
    if (this.oneIn(6)) return { ...put, lease: this.lease() }
    return this.oneIn(10) ? { ...put, keepsLease: true } : put
  }

  #removal(): Operation {
    return { remove: { ...this.keys(), prevKv: this.oneIn(2) } }
  }

  /** Writes a key if a span is empty, or has not changed. A put into the span must not slip past that. */
  #insertion(): Operation {
    const keys = this.keys()
    const condition: Condition = this.oneIn(2)
      ? { ...keys, field: 'create', is: '=', operand: 0 }
      : { ...keys, field: 'mod', is: '<', operand: this.revisions.at(-1)! }
    return { txn: { compare: [condition], success: [{ put: this.#put() }], failure: [] } }
  }

  #range(): Range {
    return {
      ...(this.oneIn(4) ? ALL_KEYS : this.keys()),
      ...(this.oneIn(3) && { limit: 1 + this.#random.below(5) }),
      ...(this.oneIn(4) && { revision: this.revision() }),
      ...(this.oneIn(4) && { sortBy: this.pick(['key', 'version', 'create', 'mod', 'value'] as const) }),
      ...(this.oneIn(4) && { isDescending: true }),
      ...(this.oneIn(10) && { countOnly: true }),
      ...(this.oneIn(10) && { minMod: this.revision() }),
    }
  }

  #condition(): Condition {
    const field = this.pick(['version', 'create', 'mod', 'mod', 'lease'] as const)
    const operand = { version: this.#random.below(3), lease: this.lease(), create: 0, mod: this.revision() }[
      field
    ]
    return { ...this.keys(), field, is: this.pick(['=', '>', '<', '!='] as const), operand }
  }

  #operation(depth: number): Operation {
    if (depth < 3 && this.oneIn(8)) return { txn: this.#txn(() => this.#operation(depth + 1)) }
    if (this.oneIn(4)) return { range: this.#range() }
    return this.oneIn(5) ? this.#removal() : { put: this.#put() }
  }

  #txn(operation: () => Operation): Txn {
    const some = <T>(most: number, make: () => T) =>
      Array.from({ length: this.#random.below(most + 1) }, make)
    return {
      compare: some(2, () => this.#condition()),
      success: [operation(), ...some(2, operation)],
      failure: some(2, operation),
    }
  }
}

/** The store refuses a transaction that may change a key twice. */
export function isValidTxn(txn: Txn): boolean {
  try {
    checkTxn(txnOf(txn), LIMITS)
    return true
  } catch {
    return false
  }
}
