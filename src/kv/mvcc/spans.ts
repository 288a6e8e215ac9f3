/** Arithmetic with spans of keys, and their form in commands and messages. Pure. */
import { bytes, type DecodedMessage } from '../../protocol/protobuf/protobuf-message.ts'
import { compareKeys } from '../../storage/engine/key-order.ts'
import type { KvSpan } from './keys.ts'

const NO_KEY = Buffer.alloc(0)
export const ALL_KEYS: KvSpan = { from: NO_KEY }

/** An empty `to` means that the span has no end. A `KvSpan` can be encoded as it is. */
export const StoredSpan = { from: bytes(1), to: bytes(2) }
export type StoredSpan = DecodedMessage<typeof StoredSpan>

export function spanFrom({ from, to }: StoredSpan): KvSpan {
  return to.length > 0 ? { from, to } : { from }
}

export function storedSpan({ from, to = NO_KEY }: KvSpan): StoredSpan {
  return { from, to }
}

/** Returns whether a key comes before the end of a span. */
const isBefore = (key: Buffer, to: Buffer | undefined) => !to?.length || compareKeys(key, to) < 0

export function overlaps(one: KvSpan, other: KvSpan): boolean {
  return isBefore(one.from, other.to) && isBefore(other.from, one.to)
}

export function contains(outer: KvSpan, inner: KvSpan): boolean {
  if (compareKeys(outer.from, inner.from) > 0) return false
  return !outer.to?.length || (!!inner.to?.length && compareKeys(inner.to, outer.to) <= 0)
}

/** Returns the keys that two spans share, or undefined if there are none. */
export function intersect(one: KvSpan, other: KvSpan): KvSpan | undefined {
  const from = compareKeys(one.from, other.from) > 0 ? one.from : other.from
  const to = one.to && isBefore(one.to, other.to) ? one.to : other.to
  if (!to) return { from }
  return compareKeys(from, to) < 0 ? { from, to } : undefined
}

/** Returns the smallest span that has some others. There must be at least one. */
export function hullOf(spans: readonly KvSpan[]): KvSpan {
  return spans.reduce((one, other) => {
    const from = compareKeys(one.from, other.from) < 0 ? one.from : other.from
    if (!one.to || !other.to) return { from }
    return { from, to: compareKeys(one.to, other.to) > 0 ? one.to : other.to }
  })
}

/** Returns the same keys as spans that do not overlap, in ascending order. */
export function unionOfSpans(spans: readonly KvSpan[]): KvSpan[] {
  const union: KvSpan[] = []
  for (const span of spans.toSorted((one, other) => compareKeys(one.from, other.from)))
    union.push(union.length > 0 && overlaps(union.at(-1)!, span) ? hullOf([union.pop()!, span]) : span)
  return union
}

/** Returns a span that has another one, and whose keys are no longer than `bytesMax`. */
export function shorten({ from, to }: KvSpan, bytesMax: number): KvSpan {
  const first = from.subarray(0, bytesMax)
  if (!to || to.length <= bytesMax) return to ? { from: first, to } : { from: first }
  const end = Buffer.from(to.subarray(0, to.subarray(0, bytesMax).findLastIndex(byte => byte < 0xff) + 1))
  if (end.length === 0) return { from: first }
  end[end.length - 1]!++
  return { from: first, to: end }
}
