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

/** A job that waits for its time. Its content is in the record at `offset`. */
export interface WaitingJob extends DueTime {
  readonly id: string
  readonly offset: number
  readonly bytes: number
}

/** A record of `add` or, without `due`, of `cancel`. */
interface Version {
  readonly version: string
  readonly offset: number
  readonly bytes: number
  readonly due: DueTime | undefined
  /** The time of the next run, if a worker has stored one. */
  nextAt: number | undefined
}

interface Slot {
  readonly id: string
  /** The versions, oldest first. A slot without any is deleted. */
  readonly versions: Version[]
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
const RETRY = { minMs: 1_000, maxMs: 300_000 }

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
    if (event.kind === 'job' || event.kind === 'cancel') {
      const [due, bytes] = event.kind === 'job' ? [event.due, event.bytes] : [undefined, 0]
      this.#add(id, { version, offset, bytes, due, nextAt: undefined }, timestamp + TIDY_AFTER_MS)
      return
    }
    const index = slot?.versions.findIndex(other => other.version === version) ?? -1
    if (!slot || index < 0) return
    if (event.kind === 'next') slot.versions[index]!.nextAt = event.at
    else slot.versions.splice(index, 1)
    this.#touch(slot)
  }

  /** Forgets the records that were deleted from the start of the partition. Visits all jobs. */
  dropBefore(offset: number): void {
    for (const slot of this.#slots.values()) {
      const kept = slot.versions.findIndex(version => version.offset >= offset)
      if (kept === 0) continue
      slot.versions.splice(0, kept < 0 ? slot.versions.length : kept)
      this.#touch(slot)
    }
  }

  find(id: string): WaitingJob | undefined {
    const versions = this.#slots.get(id)?.versions ?? []
    const { due, offset = 0, bytes = 0 } = versions.at(-1) ?? {}
    return due && { id, offset, bytes, at: nextRunOf(versions), repetition: due.repetition }
  }

  /** Returns all jobs, in no particular order. */
  list(): WaitingJob[] {
    return Array.from(this.#slots.keys()).flatMap(id => this.find(id) ?? [])
  }

  /** The time from which `takeReady` returns an id, or `Infinity`. */
  get readyAt(): number {
    return this.#firstAlarm()?.at ?? Number.POSITIVE_INFINITY
  }

  /**
   * Returns the next id that has a due job, or versions to remove. It does not come again until its marks are
   * replayed, or until `putBack` or `postpone` is called.
   */
  takeReady(nowMs: number): string | undefined {
    const alarm = this.#firstAlarm()
    if (!alarm || alarm.at > nowMs) return undefined
    alarm.slot.alarm = undefined
    return alarm.slot.id
  }

  putBack(id: string): void {
    this.#changed.add(this.#slots.get(id)!)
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
   * `nextAt`, they remove that one too.
   */
  marksFor(id: string, nextAt: number | undefined, timestamp: number): OutgoingRecord[] {
    const { versions } = this.#slots.get(id)!
    const { version, due } = versions.at(-1)!
    const marks: OutgoingRecord[] = []
    if (nextAt !== undefined && due?.repetition) marks.push(nextRunRecord({ id, version }, nextAt, timestamp))
    for (const old of nextAt === undefined ? versions : versions.slice(0, -1)) {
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
      slot.versions.push(version)
    } else {
      slot = { id, versions: [version], tidyAt, retry: undefined, alarm: undefined }
      this.#slots.set(id, slot)
    }
    this.#touch(slot)
  }

  #touch(slot: Slot): void {
    slot.alarm = undefined
    slot.retry = undefined
    if (slot.versions.length > 0) this.#changed.add(slot)
    else {
      this.#changed.delete(slot)
      this.#slots.delete(slot.id)
    }
  }

  #firstAlarm(): Alarm | undefined {
    for (const slot of this.#changed) {
      const { due, offset } = slot.versions.at(-1)!
      const dueAt = due ? nextRunOf(slot.versions) : Number.POSITIVE_INFINITY
      const at = slot.retry?.at ?? (isTidy(slot) ? dueAt : Math.min(dueAt, slot.tidyAt))
      slot.alarm = { at, offset, slot }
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

function isTidy({ versions }: Slot): boolean {
  return versions.length === 1 && versions[0]!.due !== undefined
}

/** Returns the time of the last version, which must be a job. */
function nextRunOf(versions: readonly Version[]): number {
  for (let index = versions.length - 1; ; index--) {
    const { due, nextAt } = versions[index]!
    const [own, earlier] = [due!.repetition, versions[index - 1]?.due?.repetition]
    const continues = own && own.cron === earlier?.cron && own.timeZone === earlier.timeZone
    if (nextAt !== undefined || !continues) return nextAt ?? due!.at
  }
}
