/**
 * The rules of locks in a region: which claims conflict, and up to which revision its keys can be read. Pure.
 *
 * Locks are a part of the machine's state, which is written with every batch. So a lock is small: it covers
 * more keys than it must if its spans are many or long. That costs only concurrency.
 */
import type { Footprint } from '../mvcc/footprint.ts'
import type { Span } from '../mvcc/keys.ts'
import { SpanSet } from '../mvcc/span-set.ts'
import { contains, hullOf, intersect, shorten, spanFrom, storedSpan } from '../mvcc/spans.ts'
import type { Lock, Shard } from './shard-messages.ts'

/** The keys that a command needs. */
export interface Claim {
  readonly reads: readonly Span[]
  readonly writes: readonly Span[]
  readonly endedLease?: bigint
}

const SPANS_MAX = 8
const KEY_BYTES_MAX = 256

/** Returns the spans that a transaction locks in the region that owns `owned`. */
export function claimIn({ reads, writes }: Footprint, owned: Span): Pick<Lock, 'reads' | 'writes'> {
  const inside = (spans: readonly Span[]) => lockable(spans.flatMap(span => intersect(span, owned) ?? []))
  const exclusive = inside(writes)
  return {
    reads: inside(reads).filter(read => !exclusive.some(one => contains(one, read))),
    writes: exclusive,
  }
}

export function lockable(spans: readonly Span[]): Lock['writes'] {
  const few = spans.length > SPANS_MAX ? [hullOf(spans)] : spans
  return few.map(span => storedSpan(shorten(span, KEY_BYTES_MAX)))
}

/** A command may have thousands of spans, and a region a thousand locks. So each list is sorted once. */
const spanSets = new WeakMap<readonly Span[], SpanSet>()

function spanSetOf(spans: readonly Span[]): SpanSet {
  if (!spanSets.has(spans)) spanSets.set(spans, SpanSet.of(spans.map(span => spanFrom(storedSpan(span)))))
  return spanSets.get(spans)!
}

const meet = (held: readonly Span[], wanted: readonly Span[]) =>
  held.length > 0 && wanted.length > 0 && spanSetOf(wanted).overlaps(spanSetOf(held))

export function conflicts(held: Claim & { readonly leases?: readonly bigint[] }, wanted: Claim): boolean {
  if (wanted.endedLease && held.leases?.includes(wanted.endedLease)) return true
  return (
    meet(held.writes, wanted.writes) || meet(held.writes, wanted.reads) || meet(held.reads, wanted.writes)
  )
}

/** Returns the oldest lock that is in the way. */
export function findBlocker(locks: readonly Lock[], wanted: Claim): Lock | undefined {
  let oldest: Lock | undefined
  for (const lock of locks) if (lock.age < (oldest?.age ?? Infinity) && conflicts(lock, wanted)) oldest = lock
  return oldest
}

/**
 * Returns the revision up to which no lock can still change some spans, but at most `revision`. A transaction
 * that reads its own locked keys names its id.
 */
export function resolvedRevisionOf(
  shard: Shard,
  spans: readonly Span[],
  revision: number,
  ownId = 0,
): number {
  let resolved = revision
  for (const { id, stamp, writes } of shard.locks)
    if (stamp < resolved && id !== ownId && meet(writes, spans)) resolved = stamp
  return resolved
}
