/**
 * Carries out a transaction by the rules of the feature levels up to 7. Older builds may apply the same
 * command, so nothing here may change.
 *
 * The response has all results, and the changes are written in one piece. So their size is limited. Only a
 * deletion that is alone, and does not return the values, can have any size.
 */
import { KvError } from '../errors.ts'
import { type RangeRequest, SortOrder, SortTarget, type TxnRequest } from '../messages.ts'
import { type Span, spanOf } from './keys.ts'
import { isWanted, type RangePart, readRange, sizeOf } from './range.ts'
import { Transaction, type TransactionOptions } from './transaction.ts'
import type { PlanLimits } from './transaction-plan.ts'
import type { Version, View } from './view.ts'

export const LEGACY_PLAN_LIMITS: PlanLimits = {
  comparedKeys: Infinity,
  comparedBytes: Infinity,
  copiedBytes: Infinity,
}

/** Number of keys that a transaction can delete besides other operations. */
const DELETIONS_MAX = 10_000
/** Size of the keys and values that a transaction can read and delete. */
const HELD_BYTES_MAX = 32 << 20

export class LegacyTransaction extends Transaction {
  readonly #isLoneDeletion: boolean
  #deletions = 0
  #heldBytes = 0

  constructor(options: TransactionOptions, txn: TxnRequest) {
    super(isLoneDeletion(txn) ? options : { ...options, writePart: undefined })
    this.#isLoneDeletion = isLoneDeletion(txn)
  }

  protected override keeps(version: Version): boolean {
    this.resultBytes += sizeOf(version)
    return true
  }

  protected override async read(view: View, request: RangeRequest): Promise<RangePart> {
    await this.#holdRange(view, request)
    const pause = (entries: number) => this.options.engine.pause?.(entries)
    const kvs: Version[] = []
    let last: RangePart = { kvs }
    for await (last of readRange({ view, pause, count: (span: Span) => view.count(span) }, request))
      for (const version of last.kvs) if (this.keeps(version)) kvs.push(version)
    return { ...last, kvs }
  }

  protected override noteDeletion(version: Version): void {
    if (this.#isLoneDeletion) return
    this.#hold(sizeOf(version))
    if (++this.#deletions > DELETIONS_MAX) throw new KvError('TOO_MANY_DELETIONS')
  }

  /** Counts what older builds keep in memory for a range. For any explicit order, those are all its keys. */
  async #holdRange(view: View, request: RangeRequest): Promise<void> {
    const { key, rangeEnd, limit, countOnly, keysOnly, sortOrder, sortTarget } = request
    const one = rangeEnd.length === 0 ? await view.get(key) : undefined
    if (one) this.#hold(sizeOf(one))
    if (rangeEnd.length === 0 || countOnly) return
    const isSorted = sortOrder !== SortOrder.NONE || sortTarget !== SortTarget.KEY
    const hasValues = !keysOnly || sortTarget === SortTarget.VALUE
    let left = isSorted || limit <= 0 ? Infinity : limit
    for await (const versions of view.scan(spanOf(key, rangeEnd))) {
      for (const version of versions) {
        if (!isWanted(version, request)) continue
        this.#hold(sizeOf(version) - (hasValues ? 0 : version.value.length))
        if (--left === 0) return
      }
    }
  }

  #hold(bytes: number): void {
    this.#heldBytes += bytes
    if (this.#heldBytes > HELD_BYTES_MAX) throw new KvError('TOO_MANY_RESULTS')
  }
}

/** Returns whether a transaction deletes a range, does nothing else, and does not return the values. */
function isLoneDeletion({ compare, success }: TxnRequest): boolean {
  if (compare.length > 0 || success.length !== 1) return false
  const { range, put, deleteRange, txn } = success[0]!
  return !range && !put && !txn && !!deleteRange && deleteRange.rangeEnd.length > 0 && !deleteRange.prevKv
}
