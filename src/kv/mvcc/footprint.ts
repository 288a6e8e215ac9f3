/**
 * Finds the keys that a transaction can touch. A request names all of them, so a transaction across regions
 * can lock first, and is then evaluated once. Pure.
 */
import { completeMessage, decodeStored, encodeMessage } from '../../protocol/protobuf/protobuf-message.ts'
import { compareKeys } from '../../storage/engine/key-order.ts'
import { CompareTarget, RequestOp, TxnRequest } from '../messages.ts'
import { isInSpan, type KvSpan, spanOf } from './keys.ts'
import { intersect, unionOfSpans } from './spans.ts'
import type { TxnPlan } from './transaction-plan.ts'

const NO_END = Buffer.alloc(0)
const TO_THE_END = Buffer.of(0)
const NO_OPERATION = completeMessage(RequestOp, {})
/** More ranges than this are merged, because each may be cut into a piece for every region. */
const RANGES_MAX = 8

/** Has the operations of all branches. */
export interface TxnFootprint {
  readonly reads: KvSpan[]
  readonly writes: KvSpan[]
  /** The single keys among both. */
  readonly keys: Buffer[]
  /** The leases that puts name. */
  readonly leases: bigint[]
  /** Whether a range names a revision. */
  readsPast: boolean
  /** Whether a comparison or a deletion needs the values of a range. */
  scansValues: boolean
}

export function txnFootprintOf(txn: TxnRequest): TxnFootprint {
  const found = { reads: [], writes: [], keys: [], leases: [], readsPast: false, scansValues: false }
  addTo(found, txn)
  const { reads, writes, keys } = found
  if (reads.length + writes.length - keys.length <= RANGES_MAX) return found
  return { ...found, reads: unionOfSpans(reads), writes: unionOfSpans(writes) }
}

function addTo(found: TxnFootprint, { compare, success, failure }: TxnRequest): void {
  const add = (spans: KvSpan[], key: Buffer, rangeEnd: Buffer, hasValues = false) => {
    const span = spanOf(key, rangeEnd)
    if (rangeEnd.length === 0) found.keys.push(key)
    else found.scansValues ||= hasValues
    if (!span.to || compareKeys(key, span.to) < 0) spans.push(span)
  }
  for (const { key, rangeEnd, target } of compare)
    add(found.reads, key, rangeEnd, target === CompareTarget.VALUE)
  for (const { range, put, deleteRange, txn } of [...success, ...failure]) {
    if (range) {
      add(found.reads, range.key, range.rangeEnd)
      found.readsPast ||= range.revision > 0
    } else if (put) {
      add(found.writes, put.key, NO_END)
      if (put.lease !== 0n) found.leases.push(put.lease)
    } else if (deleteRange) add(found.writes, deleteRange.key, deleteRange.rangeEnd, deleteRange.prevKv)
    else if (txn) addTo(found, decodeStored(TxnRequest, txn))
  }
}

/** Returns the outcomes of the comparisons in a plan. An outer transaction comes before its nested ones. */
export function branchesOf({ succeeded, steps }: TxnPlan): boolean[] {
  return [succeeded, ...steps.flatMap(step => ('steps' in step ? branchesOf(step) : []))]
}

/** Yields the puts and deletions that a transaction carries out with these branches. */
export function* writesOf(txn: TxnRequest, branches: Iterator<boolean>): Iterable<RequestOp> {
  for (const operation of branches.next().value ? txn.success : txn.failure) {
    if (operation.range) continue
    if (operation.put ?? operation.deleteRange) yield operation
    else if (operation.txn) yield* writesOf(decodeStored(TxnRequest, operation.txn), branches)
  }
}

/** Returns the part of a put or a deletion that is in a span, without the request for previous versions. */
export function writeIn({ put, deleteRange }: RequestOp, span: KvSpan): RequestOp | undefined {
  if (put) return isInSpan(put.key, span) ? { ...NO_OPERATION, put: { ...put, prevKv: false } } : undefined
  const inside = intersect(spanOf(deleteRange!.key, deleteRange!.rangeEnd), span)
  if (!inside) return undefined
  const rangeEnd = deleteRange!.rangeEnd.length === 0 ? NO_END : (inside.to ?? TO_THE_END)
  return { ...NO_OPERATION, deleteRange: { key: inside.from, rangeEnd, prevKv: false } }
}

/**
 * Returns what a region must store of a transaction: the writes in its span. All nested transactions stay, so
 * that `writesOf` takes the same branches.
 */
export function shareOf({ success, failure }: TxnRequest, span: KvSpan): TxnRequest {
  const share = (operation: RequestOp): RequestOp | [] => {
    const { range, put, deleteRange, txn } = operation
    if (range) return []
    if (put ?? deleteRange) return writeIn(operation, span) ?? []
    if (!txn) return []
    return { ...NO_OPERATION, txn: encodeMessage(TxnRequest, shareOf(decodeStored(TxnRequest, txn), span)) }
  }
  return { compare: [], success: success.flatMap(share), failure: failure.flatMap(share) }
}
