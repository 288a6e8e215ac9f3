/**
 * Defines what the clients of the key-value store have seen in a run. `store-checker.ts` judges it. It
 * contains only plain values, so that tests can write a history by hand, and a failed run can store it.
 *
 * Every value that is written is unique. The names of keys begin with the name of their group: `17/a`. A
 * group is used for a short time, so that its history can be checked by trying all orders. All times are in
 * milliseconds, on one monotonic clock.
 */
import type { Operation, Values } from '../../support/checkers/linearizability.ts'

/** A linearizable read or a write. */
export interface StoreOperation extends Operation {
  readonly client: string
  readonly group: string
  /** The revision in the answer. It is that of the write, or the newest one at the time of the read. */
  readonly revision: number | undefined
}

/** A read that may miss the newest writes. */
export interface OldRead {
  readonly calledAt: number
  readonly answeredAt: number
  readonly revision: number
  readonly seen: Values
  /** The read must see this revision. */
  readonly minRevision: number
  /** The read must see all writes that were answered before this time. */
  readonly seesUntil: number
}

export interface Change {
  readonly revision: number
  readonly key: string
  /** Null if the key was deleted. */
  readonly value: string | null
  /** The time at which the watcher heard of the change. */
  readonly heardAt: number
}

export interface Watched {
  readonly watcher: string
  readonly changes: Change[]
}

/** A lease, to which a single key belongs. */
export interface LeaseLife {
  readonly key: string
  readonly ttlMs: number
  /** The times at which successful renewals were sent. The first one is that of the grant. */
  readonly renewals: number[]
  /** The time at which the store said that the lease had ended. */
  endedAt?: number
}

/** The checksum of all keys and values on a node. */
export interface NodeHash {
  readonly node: string
  readonly hash: number
}

/** The sum of all accounts in one read. */
export interface Audit {
  readonly revision: number
  readonly sum: number
}

export interface StoreHistory {
  readonly operations: StoreOperation[]
  readonly oldReads: OldRead[]
  readonly watches: Watched[]
  readonly leases: LeaseLife[]
  readonly audits: Audit[]
  readonly hashes: NodeHash[]
  /** Answers that a client must never get, whatever happens to the nodes. */
  readonly refusals: string[]
}

export function emptyStoreHistory(): StoreHistory {
  return { operations: [], oldReads: [], watches: [], leases: [], audits: [], hashes: [], refusals: [] }
}
