/**
 * The durable state of a share partition (KIP-932): a start offset, and batches of offsets above it. Pure.
 *
 * All offsets below the start offset are finished. An offset that no batch covers has never been released or
 * finished. Locks are not stored.
 */
import { Heap } from '../../base/heap.ts'

/** Kafka's numbers. 1 is "acquired", which is never stored. */
export const DeliveryState = { AVAILABLE: 0, ACKNOWLEDGED: 2, ARCHIVING: 3, ARCHIVED: 4 } as const

/** The start offset of a share partition that no leader has loaded yet. */
export const NO_START = -1

export interface StateBatch {
  readonly firstOffset: number
  readonly lastOffset: number
  readonly deliveryState: number
  readonly deliveryCount: number
}

/** A whole state, or the changes to one. */
export interface StateBatches {
  readonly startOffset: number
  /** The number of finished offsets above the start offset, for the lag. −1 if it is unknown. */
  readonly deliveryCompleteCount: number
  readonly stateBatches: readonly StateBatch[]
}

export function isFinished({ deliveryState }: StateBatch): boolean {
  return deliveryState === DeliveryState.ACKNOWLEDGED || deliveryState === DeliveryState.ARCHIVED
}

/**
 * Returns batches in ascending order, without overlaps, and from `startOffset` on. Where batches overlap, the
 * higher delivery count wins, and then the higher state. That is Kafka's rule. It does not depend on the
 * order of the batches, so a write that is repeated or late does no harm.
 *
 * Finished neighbours are joined. Otherwise the state would grow for as long as one record is unfinished.
 */
export function mergeStateBatches(batches: readonly StateBatch[], startOffset: number): StateBatch[] {
  const coming = batches.toSorted((a, b) => a.firstOffset - b.firstOffset)
  const merged: StateBatch[] = []
  const open = new Heap<StateBatch>(winnerFirst)
  let next = 0
  for (let offset = startOffset; next < coming.length || open.size > 0;) {
    if (open.size === 0) offset = Math.max(offset, coming[next]!.firstOffset)
    while (next < coming.length && coming[next]!.firstOffset <= offset) open.push(coming[next++]!)
    while (open.first && open.first.lastOffset < offset) open.pop()
    const winner = open.first
    if (!winner) continue
    const lastOffset = Math.min(winner.lastOffset, (coming[next]?.firstOffset ?? Infinity) - 1)
    const { deliveryState, deliveryCount } = winner
    addStateBatch(merged, { firstOffset: offset, lastOffset, deliveryState, deliveryCount })
    if (lastOffset >= Number.MAX_SAFE_INTEGER) break
    offset = lastOffset + 1
  }
  return merged
}

function winnerFirst(a: StateBatch, b: StateBatch): number {
  return b.deliveryCount - a.deliveryCount || b.deliveryState - a.deliveryState
}

/** Appends a batch to a list, or joins it with the last one. */
export function addStateBatch(batches: StateBatch[], batch: StateBatch): void {
  const last = batches.at(-1)
  const isAlike = last && (winnerFirst(last, batch) === 0 || (isFinished(last) && isFinished(batch)))
  if (!isAlike || last.lastOffset + 1 !== batch.firstOffset) batches.push(batch)
  else {
    // With a lower count, a late write could make a finished offset available again.
    const { deliveryState, deliveryCount } = winnerFirst(last, batch) <= 0 ? last : batch
    const { firstOffset } = last
    batches[batches.length - 1] = { firstOffset, lastOffset: batch.lastOffset, deliveryState, deliveryCount }
  }
}
