/**
 * The rules of locks in a region: which claims conflict, and up to which revision its keys can be read. Pure.
 *
 * Locks are a part of the machine's state, which is written with every batch. So a lock is small: it covers
 * more keys than it must if its spans are many or long. That costs only concurrency.
 */
import type { TxnFootprint } from '../mvcc/footprint.ts'
import type { KvSpan } from '../mvcc/keys.ts'
import { SpanSet } from '../mvcc/span-set.ts'
import { contains, hullOf, intersect, shorten, spanFrom, storedSpan } from '../mvcc/spans.ts'
import type { Shard, TxnLock } from './shard-messages.ts'

/** The keys that a command needs. */
export interface LockClaim {
  readonly reads: readonly KvSpan[]
  readonly writes: readonly KvSpan[]
  readonly endedLease?: bigint
}

const SPANS_MAX = 8
const KEY_BYTES_MAX = 256

/** Returns the spans that a transaction locks in the region that owns `owned`. */
export function claimIn({ reads, writes }: TxnFootprint, owned: KvSpan): Pick<TxnLock, 'reads' | 'writes'> {
  const inside = (spans: readonly KvSpan[]) => lockable(spans.flatMap(span => intersect(span, owned) ?? []))
  const exclusive = inside(writes)
  return {
    reads: inside(reads).filter(read => !exclusive.some(one => contains(one, read))),
    writes: exclusive,
  }
}

export function lockable(spans: readonly KvSpan[]): TxnLock['writes'] {
  const few = spans.length > SPANS_MAX ? [hullOf(spans)] : spans
  return few.map(span => storedSpan(shorten(span, KEY_BYTES_MAX)))
}

/** A command may have thousands of spans, and a region a thousand locks. So each list is sorted once. */
const spanSets = new WeakMap<readonly KvSpan[], SpanSet>()

function spanSetOf(spans: readonly KvSpan[]): SpanSet {
  if (!spanSets.has(spans)) spanSets.set(spans, SpanSet.of(spans.map(span => spanFrom(storedSpan(span)))))
  return spanSets.get(spans)!
}

const meet = (held: readonly KvSpan[], wanted: readonly KvSpan[]) =>
  held.length > 0 && wanted.length > 0 && spanSetOf(wanted).overlaps(spanSetOf(held))

export function conflicts(
  held: LockClaim & { readonly leases?: readonly bigint[] },
  wanted: LockClaim,
): boolean {
  if (wanted.endedLease && held.leases?.includes(wanted.endedLease)) return true
  return (
    meet(held.writes, wanted.writes) || meet(held.writes, wanted.reads) || meet(held.reads, wanted.writes)
  )
}

/** Returns the oldest lock that is in the way. */
export function findBlocker(locks: readonly TxnLock[], wanted: LockClaim): TxnLock | undefined {
  let oldest: TxnLock | undefined
  for (const lock of locks) if (lock.age < (oldest?.age ?? Infinity) && conflicts(lock, wanted)) oldest = lock
  return oldest
}

/**
 * Returns the revision up to which no lock can still change some spans, but at most `revision`. A transaction
 * that reads its own locked keys names its id.
 */
export function resolvedRevisionOf(
  shard: Shard,
  spans: readonly KvSpan[],
  revision: number,
  ownId = 0,
): number {
  let resolved = revision
  for (const { id, stamp, writes } of shard.locks)
    if (stamp < resolved && id !== ownId && meet(writes, spans)) resolved = stamp
  return resolved
}
