/**
 * Defines a subscription's place in one partition, and the events that it has read but not finished.
 *
 *              position              next                 end
 *     finished │ some are still open │ not read yet       │
 *
 * Invariant: each event before the position has reached the sink, the dead letters, or `__push_state`. Only
 * the position is stored, so the next owner sends the finished events after it again.
 */

import { type OffsetGap, offsetsBetween } from '../../../protocol/offset-gaps.ts'
import type { BatchRecord } from '../../../protocol/record.ts'
import type { EventOrigin } from '../events/cloud-event.ts'

/** Why a partition is read. A redrive reads the dead letters. */
export type CursorKind = 'live' | 'replay' | 'redrive'

export interface PushCursor extends EventOrigin {
  readonly id: string
  readonly source: CursorKind
  next: number
  /** Where a replay or a redrive ends. For live events, the end of the partition as last seen. */
  end: number
  /** The gaps of the partition as last seen. */
  gaps?: readonly OffsetGap[] | undefined
  /** In the order of their offsets. */
  readonly open: Set<DeliveryTask>
}

/** A record, with the place where it was published. */
export interface PublishedRecord {
  readonly place: EventOrigin
  readonly record: BatchRecord
}

/** The facts that `__push_state` has of an event that waits, besides its record. */
export interface RetryState {
  readonly cursorId: string
  /** The offset in the cursor's partition. In a redrive, the record itself has that of the original. */
  readonly offset: number
  readonly place: EventOrigin
  readonly timestamp: number
  readonly bytes: number
  attempts: number
  dueAt: number
  /** The last response, once the event has failed for good. It then waits only for its dead letter. */
  verdict: { readonly status: number; readonly text: string } | undefined
}

/** An event that is not finished. */
export interface DeliveryTask extends RetryState {
  /** Undefined once `__push_state` has the event. */
  cursor: PushCursor | undefined
  /** Undefined while the event waits in `__push_state`. */
  record: BatchRecord | undefined
  /** `retrying` lasts from the due time until the event waits again. */
  phase: 'new' | 'sending' | 'waiting' | 'retrying'
  isProbe: boolean
  /** Whether a retry was asked for since its last request began. The next one then follows at once. */
  isHurried?: boolean
}

export function cursorOf(source: CursorKind, place: EventOrigin, next: number, end: number): PushCursor {
  const { topic, topicId, partition } = place
  return { id: cursorIdOf(source, place), source, topic, topicId, partition, next, end, open: new Set() }
}

export function cursorIdOf(source: CursorKind, { topicId, partition }: EventOrigin): string {
  return `${source}/${topicId}/${partition}`
}

export function retryIdOf({ cursorId, offset }: Pick<RetryState, 'cursorId' | 'offset'>): string {
  return `${cursorId}/${offset}`
}

export function positionOf(cursor: PushCursor): number {
  return firstOf(cursor.open)?.offset ?? cursor.next
}

/** Returns the number of offsets that are not finished. */
export function remainingOf(cursors: readonly PushCursor[]): number {
  return cursors.reduce(
    (sum, { open, next, end, gaps }) => sum + open.size + offsetsBetween(next, end, gaps),
    0,
  )
}

export function firstOf<Item>(items: { values(): Iterator<Item, undefined> }): Item | undefined {
  return items.values().next().value
}
