/**
 * The scheduled jobs of one partition, in the order of their times. This is a pure core: `apply` replays the
 * partition, and `marksFor` decides what to write. It keeps offsets, and no values.
 *
 * Invariants:
 *
 * - The jobs depend only on the records that have no tombstone. So compaction changes nothing.
 * - Of the versions of an id, the last one counts. It is never removed before the earlier ones, which would
 *   otherwise count again.
 * - A version with the pattern of its predecessor continues that one's schedule. So an application that adds
 *   its repeating jobs at each start neither skips a run nor repeats one.
 */
import { backoffMs } from '../../../base/backoff.ts'
import { Heap } from '../../../base/heap.ts'
import type { OutgoingRecord } from '../../producer.ts'
import { nextRunRecord, type ScheduleEvent, tombstone } from './schedule-record.ts'
import type { DueTime } from './timing.ts'

/** Where a record is in its partition, and its size. */
export interface RecordPlace {
  readonly offset: number
  readonly bytes: number
}

/** A job that waits for its time. Its content is in the record at `offset`. */
export interface WaitingJob extends DueTime, RecordPlace {
  readonly id: string
}

/** A record of `add` or, without `due`, of `cancel`. */
interface Version extends RecordPlace {
  readonly version: string
  readonly due: DueTime | undefined
  /** The time of the next run, if a worker has stored one. */
  nextAt: number | undefined
}

interface Slot {
  readonly id: string
  last: Version
  /** The replaced versions, oldest first. Most slots have none. */
  older: Map<string, Version> | undefined
  /** The time from which replaced and cancelled versions should be removed. */
  tidyAt: number
  /** Set while the topic refuses the job. */
  retry: { readonly at: number; readonly failures: number } | undefined
  /** The slot's entry in the heap. Its other entries are outdated. */
  alarm: Alarm | undefined
}

interface Alarm {
  readonly at: number
  readonly offset: number
  readonly slot: Slot
}

/** Replaced versions wait this long, so that many share a transaction. */
const TIDY_AFTER_MS = 1_000
const RETRY = { minMs: 1_000, maxMs: 300_000, factor: 4 }

export const byTime = (a: Pick<Alarm, 'at' | 'offset'>, b: Pick<Alarm, 'at' | 'offset'>) =>
  a.at - b.at || a.offset - b.offset

export class ScheduleTable {
  readonly #slots = new Map<string, Slot>()
  /** The slots that need a new alarm. They get it late, because a replay removes most of them first. */
  readonly #changed = new Set<Slot>()
  #alarms = new Heap<Alarm>(byTime)

  /** Replays a record. `timestamp` is the record's. */
  apply(event: ScheduleEvent, offset: number, timestamp: number): void {
    const { id, version } = event
    const slot = this.#slots.get(id)
    const known = slot?.last.version === version ? slot.last : slot?.older?.get(version)
    if (event.kind === 'next') {
      if (!slot || !known) return
      known.nextAt = event.at
      this.#touch(slot)
      return
    }
    // As in compaction, a record that was stored twice takes the place of its first copy.
    if (slot && known) this.#remove(slot, known)
    if (event.kind === 'removed') return
    const [due, bytes] = event.kind === 'job' ? [event.due, event.bytes] : [undefined, 0]
    this.#add(id, { version, offset, bytes, due, nextAt: undefined }, timestamp + TIDY_AFTER_MS)
  }

  /** Forgets the records that were deleted from the start of the partition. Visits all jobs. */
  dropBefore(offset: number): void {
    for (const slot of this.#slots.values())
      for (const version of versionsOf(slot)) if (version.offset < offset) this.#remove(slot, version)
  }

  find(id: string): WaitingJob | undefined {
    const slot = this.#slots.get(id)
    if (!slot?.last.due) return undefined
    const { offset, bytes, due } = slot.last
    const timed = timedVersionOf(slot)
    return { id, offset, bytes, at: timed.nextAt ?? timed.due!.at, repetition: due.repetition }
  }

  /** Returns the replaced version whose schedule a job continues, if there is one. */
  findPredecessor(id: string): RecordPlace | undefined {
    const slot = this.#slots.get(id)
    const timed = slot?.last.due && timedVersionOf(slot)
    return timed === slot?.last ? undefined : timed
  }

  /** Returns the number of records of `add` and `cancel` that an id has. */
  countVersions(id: string): number {
    return 1 + (this.#slots.get(id)!.older?.size ?? 0)
  }

  /** Returns all jobs, in no particular order. */
  list(): WaitingJob[] {
    return Array.from(this.#slots.keys()).flatMap(id => this.find(id) ?? [])
  }

  /** The time from which `ready` yields an id, or `Infinity`. */
  get readyAt(): number {
    return this.#firstAlarm()?.at ?? Number.POSITIVE_INFINITY
  }

  /**
   * Yields the ids that have a due job, or versions to remove, in the order of their times. They stay ready
   * until their marks are replayed, or until `postpone` is called. The table must not change meanwhile.
   */
  *ready(nowMs: number): Generator<string, void> {
    const visited: Slot[] = []
    try {
      for (let alarm = this.#firstAlarm(); alarm && alarm.at <= nowMs; alarm = this.#firstAlarm()) {
        alarm.slot.alarm = undefined
        visited.push(alarm.slot)
        yield alarm.slot.id
      }
    } finally {
      for (const slot of visited) this.#changed.add(slot)
    }
  }

  /** Holds a job back after a failure, for longer each time. Returns the pause in milliseconds. */
  postpone(id: string, nowMs: number): number {
    const slot = this.#slots.get(id)!
    const failures = slot.retry?.failures ?? 0
    const pauseMs = backoffMs(failures, RETRY)
    slot.retry = { at: nowMs + pauseMs, failures: failures + 1 }
    this.#changed.add(slot)
    return pauseMs
  }

  /**
   * Returns the records that leave an id with only its last version, which is next due at `nextAt`. Without
   * `nextAt`, they remove that one too. They remove at most `versionsMax`, the oldest ones.
   */
  marksFor(
    id: string,
    nextAt: number | undefined,
    timestamp: number,
    versionsMax = Infinity,
  ): OutgoingRecord[] {
    const versions = versionsOf(this.#slots.get(id)!)
    const { version, due } = versions.at(-1)!
    const marks: OutgoingRecord[] = []
    if (nextAt !== undefined && due?.repetition) marks.push(nextRunRecord({ id, version }, nextAt, timestamp))
    for (const old of (nextAt === undefined ? versions : versions.slice(0, -1)).slice(0, versionsMax)) {
      const name = { id, version: old.version }
      marks.push(tombstone(old.due ? 'job' : 'cancel', name, timestamp))
      if (old.nextAt !== undefined) marks.push(tombstone('next', name, timestamp))
    }
    return marks
  }

  #add(id: string, version: Version, tidyAt: number): void {
    let slot = this.#slots.get(id)
    if (slot) {
      if (isTidy(slot)) slot.tidyAt = tidyAt
      slot.older ??= new Map()
      slot.older.set(slot.last.version, slot.last)
      slot.last = version
    } else {
      slot = { id, last: version, older: undefined, tidyAt, retry: undefined, alarm: undefined }
      this.#slots.set(id, slot)
    }
    this.#touch(slot)
  }

  #remove(slot: Slot, version: Version): void {
    this.#touch(slot)
    const last = version === slot.last ? versionsOf(slot).at(-2) : slot.last
    if (!last) {
      this.#changed.delete(slot)
      this.#slots.delete(slot.id)
      return
    }
    slot.older!.delete(version.version)
    slot.older!.delete(last.version)
    slot.last = last
    if (slot.older!.size === 0) slot.older = undefined
  }

  #touch(slot: Slot): void {
    slot.alarm = undefined
    slot.retry = undefined
    this.#changed.add(slot)
  }

  #firstAlarm(): Alarm | undefined {
    for (const slot of this.#changed) {
      const dueAt = this.find(slot.id)?.at ?? Number.POSITIVE_INFINITY
      const at = slot.retry?.at ?? (isTidy(slot) ? dueAt : Math.min(dueAt, slot.tidyAt))
      slot.alarm = { at, offset: slot.last.offset, slot }
      this.#alarms.push(slot.alarm)
    }
    this.#changed.clear()
    // The alarms of jobs that were cancelled long before their time would otherwise pile up.
    if (this.#alarms.size > 2 * this.#slots.size) {
      this.#alarms = new Heap<Alarm>(byTime)
      for (const { alarm } of this.#slots.values()) if (alarm) this.#alarms.push(alarm)
    }
    while (this.#alarms.first && this.#alarms.first.slot.alarm !== this.#alarms.first) this.#alarms.pop()
    return this.#alarms.first
  }
}

function isTidy({ last, older }: Slot): boolean {
  return !older && last.due !== undefined
}

function versionsOf({ last, older }: Slot): Version[] {
  return older ? [...older.values(), last] : [last]
}

/** Returns the version that has the time of the last one, which must be a job. */
function timedVersionOf(slot: Slot): Version {
  const versions = versionsOf(slot)
  for (let index = versions.length - 1; ; index--) {
    const { due, nextAt } = versions[index]!
    const [own, earlier] = [due!.repetition, versions[index - 1]?.due?.repetition]
    const continues = own && own.cron === earlier?.cron && own.timeZone === earlier.timeZone
    if (nextAt !== undefined || !continues) return versions[index]!
  }
}
