/**
 * Defines a subscription's place in one partition, and the events that it has read but not finished.
 *
 *              position              next                 end
 *     finished │ some are still open │ not read yet       │
 *
 * Invariant: each event before the position has reached the sink, the dead letters, or `__push_state`. Only
 * the position is stored, so the next owner sends the finished events after it again.
 */

import { type Gap, offsetsBetween } from '../../../protocol/offset-gaps.ts'
import type { BatchRecord } from '../../../protocol/record.ts'
import type { RecordPlace } from '../events/cloud-event.ts'

/** Why a partition is read. A redrive reads the dead letters. */
export type Source = 'live' | 'replay' | 'redrive'

export interface Cursor extends RecordPlace {
  readonly id: string
  readonly source: Source
  next: number
  /** Where a replay or a redrive ends. For live events, the end of the partition as last seen. */
  end: number
  /** The gaps of the partition as last seen. */
  gaps?: readonly Gap[] | undefined
  /** In the order of their offsets. */
  readonly open: Set<Task>
}

/** A record, with the place where it was published. */
export interface PlacedRecord {
  readonly place: RecordPlace
  readonly record: BatchRecord
}

/** The facts that `__push_state` has of an event that waits, besides its record. */
export interface Retry {
  readonly cursorId: string
  /** The offset in the cursor's partition. In a redrive, the record itself has that of the original. */
  readonly offset: number
  readonly place: RecordPlace
  readonly timestamp: number
  readonly bytes: number
  attempts: number
  dueAt: number
  /** The last response, once the event has failed for good. It then waits only for its dead letter. */
  verdict: { readonly status: number; readonly text: string } | undefined
}

/** An event that is not finished. */
export interface Task extends Retry {
  /** Undefined once `__push_state` has the event. */
  cursor: Cursor | undefined
  /** Undefined while the event waits in `__push_state`. */
  record: BatchRecord | undefined
  /** `retrying` lasts from the due time until the event waits again. */
  phase: 'new' | 'sending' | 'waiting' | 'retrying'
  isProbe: boolean
  /** Whether a retry was asked for since its last request began. The next one then follows at once. */
  isHurried?: boolean
}

export function cursorOf(source: Source, place: RecordPlace, next: number, end: number): Cursor {
  const { topic, topicId, partition } = place
  return { id: cursorIdOf(source, place), source, topic, topicId, partition, next, end, open: new Set() }
}

export function cursorIdOf(source: Source, { topicId, partition }: RecordPlace): string {
  return `${source}/${topicId}/${partition}`
}

export function retryIdOf({ cursorId, offset }: Pick<Retry, 'cursorId' | 'offset'>): string {
  return `${cursorId}/${offset}`
}

export function positionOf(cursor: Cursor): number {
  return firstOf(cursor.open)?.offset ?? cursor.next
}

/** Returns the number of offsets that are not finished. */
export function remainingOf(cursors: readonly Cursor[]): number {
  return cursors.reduce(
    (sum, { open, next, end, gaps }) => sum + open.size + offsetsBetween(next, end, gaps),
    0,
  )
}

export function firstOf<Item>(items: { values(): Iterator<Item, undefined> }): Item | undefined {
  return items.values().next().value
}
