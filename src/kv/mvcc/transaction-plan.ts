/**
 * Decides which operations of a transaction are carried out, and makes sure that none of them can fail.
 *
 * A plan changes nothing. So a transaction that is written in parts never has to be undone, and one that was
 * interrupted gets the same plan again. All comparisons see the state before the command, also those of
 * nested transactions, as in etcd.
 */
import { decodeStored } from '../../protocol/protobuf/protobuf-message.ts'
import { KvError } from '../errors.ts'
import {
  type Compare,
  CompareResult,
  CompareTarget,
  type PutRequest,
  type RequestOp,
  TxnRequest,
} from '../messages.ts'
import { keyNameOf, leaseKey, spanOf } from './keys.ts'
import { SpanSet, spanNamesOf } from './span-set.ts'
import {
  type EngineReader,
  type KeyVersion,
  lookupCostOf,
  type MvccView,
  type Revisions,
  requireRevision,
  viewAt,
} from './view.ts'

export interface TxnPlan {
  readonly succeeded: boolean
  /** The operations, with a plan in the place of each nested transaction. */
  readonly steps: readonly (RequestOp | TxnPlan)[]
}

/**
 * Limits for work that the size of a request does not bound, and during which all other writes wait. They
 * are no settings, because all replicas must agree.
 */
export const PLAN_LIMITS = {
  /** Number and size of the versions that comparisons read. */
  comparedKeys: 1_000_000,
  comparedBytes: 256 << 20,
  /** Size of the values that puts with `ignoreValue` copy. */
  copiedBytes: 64 << 20,
} as const

/** Replaces what a planner finds in its engine, because a store with regions has that elsewhere. */
export interface PlanSource {
  readonly before?: MvccView
  /** False if the root checks the leases. */
  readonly checksLeases?: boolean
}

export class TxnPlanner {
  readonly #checksLeases: boolean
  readonly #engine: EngineReader
  readonly #revisions: Revisions
  readonly #before: MvccView
  /** The keys that earlier operations delete. */
  readonly #deleted = new SpanSet()
  #comparedKeys = 0
  #comparedBytes = 0
  /** Size of the values that the plan copies. */
  copiedBytes = 0
  /** Whether an operation of the plan may change a key. */
  hasWrites = false
  /** Without `checksLeases`, the leases of the puts that were planned so far, even if `plan` has failed. */
  readonly uncheckedLeases = new Set<bigint>()

  /** `revisions` are those of the store before the command. */
  constructor(engine: EngineReader, revisions: Revisions, source: PlanSource = {}) {
    this.#checksLeases = source.checksLeases ?? true
    this.#engine = engine
    this.#revisions = revisions
    this.#before = source.before ?? viewAt(0, engine, revisions)
  }

  /** Returns the plan of a transaction that `checkTxn` has accepted. Throws the error for its client. */
  async plan(txn: TxnRequest): Promise<TxnPlan> {
    let succeeded = true
    for (const compare of txn.compare) succeeded &&= await this.#isTrue(compare)
    const steps: (RequestOp | TxnPlan)[] = []
    for (const operation of succeeded ? txn.success : txn.failure) {
      const { range, put, deleteRange, txn: nested } = operation
      if (range) this.#checkRevision(range.revision)
      else if (put) {
        if (put.lease !== 0n || put.ignoreValue || put.ignoreLease) await this.#checkPut(put)
      } else if (deleteRange) this.#deleted.add(...spanNamesOf(spanOf(deleteRange.key, deleteRange.rangeEnd)))
      const isNested = nested && !range && !put && !deleteRange
      this.hasWrites ||= !range && (put ?? deleteRange) !== undefined
      steps.push(isNested ? await this.plan(decodeStored(TxnRequest, nested)) : operation)
    }
    return { succeeded, steps }
  }

  #checkRevision(revision: number): void {
    // An operation may also name the revision of its own transaction.
    if (revision !== this.#revisions.revision + 1) requireRevision(revision, this.#revisions)
  }

  async #checkPut({ key, lease, ignoreValue, ignoreLease }: PutRequest): Promise<void> {
    let wanted = lease
    if (ignoreValue || ignoreLease) {
      // No earlier operation puts the same key.
      const present = this.#deleted.has(keyNameOf(key)) ? undefined : await this.#get(key)
      if (!present) throw new KvError('KEY_NOT_FOUND')
      if (ignoreLease) wanted = present.lease
      if (ignoreValue) this.copiedBytes += present.value.length
      if (this.copiedBytes > PLAN_LIMITS.copiedBytes) throw new KvError('CHANGE_TOO_LARGE')
    }
    if (wanted !== 0n && this.#checksLeases) await requireLease(this.#engine, wanted)
    else if (lease !== 0n) this.uncheckedLeases.add(lease)
  }

  async #get(key: Buffer): Promise<KeyVersion | undefined> {
    const version = await this.#before.get(key)
    const pausing = this.#engine.pause?.(lookupCostOf(version))
    if (pausing) await pausing
    return version
  }

  /**
   * Returns whether a comparison holds for all keys in its range. A key that does not exist has only zeros.
   */
  async #isTrue(compare: Compare): Promise<boolean> {
    const { key, rangeEnd } = compare
    if (rangeEnd.length === 0) return this.#holds(compare, await this.#get(key))
    let isEmpty = true
    for await (const versions of this.#before.scan(spanOf(key, rangeEnd))) {
      isEmpty = false
      if (!versions.every(version => this.#holds(compare, version))) return false
    }
    return isEmpty ? this.#holds(compare, undefined) : true
  }

  /** Counts version by version, because the chunks of a scan differ between replicas. */
  #holds(compare: Compare, version: KeyVersion | undefined): boolean {
    const { comparedKeys, comparedBytes } = PLAN_LIMITS
    this.#comparedBytes += version ? version.key.length + version.value.length : 0
    if (++this.#comparedKeys > comparedKeys || this.#comparedBytes > comparedBytes)
      throw new KvError('TOO_MANY_COMPARISONS')
    if (compare.target === CompareTarget.VALUE && !version) return false
    const order = orderOf(compare, version)
    switch (compare.result) {
      case CompareResult.EQUAL:
        return order === 0
      case CompareResult.GREATER:
        return order > 0
      case CompareResult.LESS:
        return order < 0
      default:
        return order !== 0
    }
  }
}

export async function requireLease(engine: EngineReader, lease: bigint): Promise<void> {
  if (!(await engine.get(leaseKey(lease)))) throw new KvError('LEASE_NOT_FOUND')
}

function orderOf(compare: Compare, version: KeyVersion | undefined): number {
  switch (compare.target) {
    case CompareTarget.VERSION:
      return (version?.version ?? 0) - compare.version
    case CompareTarget.CREATE:
      return (version?.createRevision ?? 0) - compare.createRevision
    case CompareTarget.MOD:
      return (version?.modRevision ?? 0) - compare.modRevision
    case CompareTarget.LEASE: {
      const lease = version?.lease ?? 0n
      return lease === compare.lease ? 0 : lease < compare.lease ? -1 : 1
    }
    case CompareTarget.VALUE:
      return version!.value.compare(compare.value)
    default:
      return 0 // as in etcd
  }
}
