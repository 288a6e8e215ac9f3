/**
 * Decides what happens to each event of a subscription. It is a pure state machine: records, responses and
 * the time go in, and requests, writes of state and dead letters come out as `DeliveryEffects`.
 *
 *     add ─► new ─► send ─┬─► 2xx ─────────────────────────────────► finished
 *                    ▲    ├─► refused, or no attempt left ─► bury ─► finished
 *                    │    └─► failed ─► save ─► waiting ─┐
 *                    └───────────────── due ◄────────────┘
 *
 * Invariants:
 * - An event holds its cursor's position until it is finished, or its retry is durable.
 * - A retry is deleted only after the sink or the dead letters have the event.
 * - With `ordering`, a cursor has one event under way, including its retries.
 * - Memory has a window of new events, and a few retries. Of the other retries it has only an index.
 */

import { FifoQueue } from '../../../base/fifo-queue.ts'
import { Heap } from '../../../base/heap.ts'
import type { Random } from '../../../base/random.ts'
import { TokenBucket } from '../../../base/token-bucket.ts'
import { payloadBytesOf } from '../../../protocol/record.ts'
import { CircuitBreaker } from './circuit-breaker.ts'
import {
  type DeliveryTask,
  firstOf,
  type PublishedRecord,
  type PushCursor,
  type RetryState,
  retryIdOf,
} from './cursor.ts'
import type { SinkResponse } from './webhook-sender.ts'

export const RETRY_BYTES_MAX = 64 << 20
const RETRY_AFTER_MS_MAX = 3_600_000
/** The pause after a failure of the broker's own, such as a dead letter that cannot be written. */
const POSTPONE_MS = 30_000
/** About what the objects of an event and of a header take in memory. */
const OVERHEAD_BYTES = { event: 512, header: 256 }
const RATE_BURST_MS = 100
/** The sink will never take this event. */
const REFUSED = new Set([400, 413, 415, 422])
/** The sink takes no event now. 0 is the lack of a response. */
const UNAVAILABLE = new Set([0, 429, 502, 503, 504])

export interface DeliveryPolicy {
  readonly scheduleMs: readonly number[]
  readonly concurrency: number
  /** Requests per second. */
  readonly rate: number | null
  /** This never changes. */
  readonly isOrdered: boolean
  readonly retriesMax: number
}

/** None of these may call the machine before it has returned. */
export interface DeliveryEffects {
  /** Sends a request. `responded`, `unsent` or `postpone` must follow. */
  send(task: DeliveryTask): void
  /** Writes a retry with its record. `saved` must follow. */
  save(task: DeliveryTask): void
  /** Writes a dead letter. `buried` must follow. */
  bury(task: DeliveryTask): void
  /** Deletes a retry. */
  forget(task: DeliveryTask): void
  /** Tells that `isBlocked` has changed for a cursor, which may have gone back. */
  blockingChanged(): void
}

export class DeliveryMachine {
  policy: DeliveryPolicy
  readonly cursors = new Map<string, PushCursor>()
  readonly breaker = new CircuitBreaker()
  /** The events in `__push_state` by their ids, about in the order of their age. */
  readonly retries = new Map<string, DeliveryTask>()
  /** The memory of the open events of all cursors. */
  windowBytes = 0
  readonly #effects: DeliveryEffects
  readonly #random: Random
  readonly #rate = new TokenBucket(RATE_BURST_MS)
  /** With `ordering`, the event of each cursor whose turn it is. */
  readonly #heads = new Map<string, DeliveryTask>()
  #fresh = new FifoQueue<DeliveryTask>()
  readonly #waiting = new Heap<DeliveryTask>((a, b) => a.dueAt - b.dueAt)
  #retryBytes = 0
  #requests = 0
  #retrying = 0
  #saving = 0
  #wasRetry = false

  constructor(policy: DeliveryPolicy, effects: DeliveryEffects, random: Random) {
    this.policy = policy
    this.#effects = effects
    this.#random = random
  }

  /** The number of requests in flight. */
  get requests(): number {
    return this.#requests
  }

  /** Whether new events must wait until there are fewer retries. */
  get isFull(): boolean {
    return this.retries.size + this.#saving >= this.policy.retriesMax || this.#retryBytes >= RETRY_BYTES_MAX
  }

  /** Returns whether a cursor must not be read, because its order waits for a retry. */
  isBlocked({ id }: PushCursor): boolean {
    const head = this.#heads.get(id)
    return head !== undefined && !head.cursor
  }

  /** Takes in a retry that an earlier owner has saved. */
  restore(retry: RetryState): void {
    const task: DeliveryTask = {
      ...retry,
      cursor: undefined,
      record: undefined,
      phase: 'waiting',
      isProbe: false,
    }
    this.#index(task)
    this.#waiting.push(task)
    if (this.policy.isOrdered) this.#heads.set(task.cursorId, task)
  }

  /** Takes in the next matching event of a cursor. */
  add(cursor: PushCursor, offset: number, { place, record }: PublishedRecord): void {
    const cursorId = cursor.id
    // An earlier owner may have saved the retry, but not the position after it.
    if (this.retries.size > 0 && this.retries.has(retryIdOf({ cursorId, offset }))) return
    const { headers, timestamp } = record
    const bytes = OVERHEAD_BYTES.event + headers.length * OVERHEAD_BYTES.header + payloadBytesOf(record)
    const task: DeliveryTask = {
      cursorId,
      offset,
      place,
      timestamp,
      bytes,
      attempts: 0,
      dueAt: 0,
      verdict: undefined,
      cursor,
      record,
      phase: 'new',
      isProbe: false,
    }
    cursor.open.add(task)
    this.windowBytes += bytes
    if (!this.policy.isOrdered) this.#fresh.push(task)
    else if (!this.#heads.has(cursorId)) this.#advanceHead(cursorId)
  }

  /** Forgets the new events of some cursors, which go back to read them again. */
  rewind(cursors: readonly PushCursor[]): void {
    for (const cursor of cursors)
      for (const task of cursor.open) {
        if (task.phase !== 'new') continue
        cursor.next = Math.min(cursor.next, task.offset)
        this.#release(task)
        if (this.#heads.get(cursor.id) === task) this.#heads.delete(cursor.id)
      }
    const all = this.#fresh
    this.#fresh = new FifoQueue()
    for (let task = all.shift(); task; task = all.shift()) if (task.cursor) this.#fresh.push(task)
  }

  /** Rewinds all cursors, except those that would read an event again which is still under way. */
  dropWindow(): void {
    const hasNewEventsLast = ({ open }: PushCursor) =>
      [...open].every((task, at, tasks) => task.phase === 'new' || tasks[at - 1]?.phase !== 'new')
    this.rewind([...this.cursors.values()].filter(hasNewEventsLast))
  }

  /** Returns whether a new event would be sent now. */
  hasDemand(now: number): boolean {
    const { concurrency } = this.policy
    return (
      !this.isFull &&
      this.#requests < Math.min(concurrency, this.breaker.limit) &&
      this.#allowedAt(now) <= now
    )
  }

  /** Starts what may start now. Returns the time at which more may, unless another input comes first. */
  poll(now: number, requestsMax = Number.POSITIVE_INFINITY): number {
    const concurrency = Math.min(this.policy.concurrency, requestsMax)
    while (this.#requests < Math.min(concurrency, this.breaker.limit)) {
      const hasFresh = this.#fresh.length > 0 && !this.isFull
      // Retries get half of the requests at most, so that those which hang leave room for new events.
      const retry = this.#retrying < Math.ceil(concurrency / 2) ? this.#waiting.first : undefined
      const dueAt = retry?.dueAt ?? Number.POSITIVE_INFINITY
      const startAt = Math.max(this.#allowedAt(now), hasFresh ? now : dueAt)
      if (startAt > now) return startAt
      this.#wasRetry = dueAt <= now && !(hasFresh && this.#wasRetry)
      this.#start(this.#wasRetry ? this.#takeRetry() : this.#takeFresh(), now)
    }
    return Number.POSITIVE_INFINITY
  }

  /** Takes in the response to `send`. */
  responded(
    task: DeliveryTask,
    { status, text, retryAfterMs = 0, isUnreachable }: SinkResponse,
    now: number,
  ): void {
    this.#requests--
    const isAccepted = status >= 200 && status < 300
    const isUnavailable = UNAVAILABLE.has(status)
    if (isAccepted || REFUSED.has(status)) this.breaker.recordSuccess()
    // An event that fails again with the sink's own error is a bad event, and says nothing of the sink.
    else if (isUnavailable || task.isProbe || task.attempts === 0)
      this.breaker.recordFailure(now, task.isProbe)
    const askedMs = status === 429 || status === 503 ? Math.min(retryAfterMs, RETRY_AFTER_MS_MAX) : 0
    this.breaker.holdUntil(now + askedMs)
    if (isAccepted) this.#finish(task)
    // Without a connection, even a single event goes on until the circuit opens. Other failures count, or a
    // topic with nothing but bad events would never reach the dead letters.
    else if (isUnreachable || (task.isProbe && isUnavailable)) this.#putBack(task, now)
    else {
      const pauseMs = this.policy.scheduleMs[task.attempts++]
      if (pauseMs === undefined || REFUSED.has(status)) {
        task.verdict = { status, text }
        this.#effects.bury(task)
      } else {
        // Up to a fifth is added, so that events which have failed together do not come back together.
        const waitMs = task.isHurried ? 0 : pauseMs + this.#random.below(Math.ceil(pauseMs / 5))
        task.dueAt = now + Math.max(askedMs, waitMs)
        this.#save(task)
      }
    }
  }

  /** Ends a `send` without using up an attempt. */
  unsent(task: DeliveryTask, now: number): void {
    this.#requests--
    this.#putBack(task, now)
  }

  /** Ends a `send` that has failed in the broker. The event waits for a while. */
  postpone(task: DeliveryTask, now: number): void {
    this.#requests--
    task.dueAt = now + POSTPONE_MS
    this.#wait(task)
  }

  /** Takes in the result of `save`. An event that could not be saved waits in the window. */
  saved(task: DeliveryTask, isDurable: boolean): void {
    const { cursor } = task
    this.#saving--
    if (isDurable && cursor) {
      this.#release(task)
      this.#index(task)
    }
    this.#wait(task)
    if (!isDurable || !cursor || !this.policy.isOrdered) return
    // The events after it would fill the window for hours, and so hold up the other partitions.
    this.rewind([cursor])
    this.#effects.blockingChanged()
  }

  /** Takes in the result of `bury`. */
  buried(task: DeliveryTask, isDurable: boolean, now: number): void {
    if (isDurable) this.#finish(task)
    else {
      task.dueAt = now + POSTPONE_MS
      if (task.cursor) this.#save(task)
      else this.#wait(task)
    }
  }

  /** Makes all retries due, also those of the requests in flight, and ends the wait for the sink. */
  hurry(now: number): void {
    this.breaker.hurry()
    // A bound on all due times keeps the order of the heap.
    for (const tasks of [this.retries, ...Array.from(this.cursors.values(), ({ open }) => open)])
      for (const task of tasks.values()) {
        task.dueAt = Math.min(task.dueAt, now)
        task.isHurried = true
      }
  }

  #allowedAt(now: number): number {
    const { rate } = this.policy
    return Math.max(this.breaker.nextAt, rate === null ? now : now + this.#rate.delayMs(rate, now))
  }

  #takeRetry(): DeliveryTask {
    const task = this.#waiting.pop()!
    task.phase = 'retrying'
    this.#retrying++
    return task
  }

  #takeFresh(): DeliveryTask {
    // A probe is a random event, so that it finds the good ones after a run of bad ones.
    if (this.breaker.isOpen)
      for (let turns = this.#random.below(this.#fresh.length); turns > 0; turns--)
        this.#fresh.push(this.#fresh.shift()!)
    const task = this.#fresh.shift()!
    task.phase = 'sending'
    return task
  }

  #start(task: DeliveryTask, now: number): void {
    if (task.verdict) this.#effects.bury(task)
    else {
      if (this.policy.rate !== null) this.#rate.record(1, this.policy.rate, now)
      task.isProbe = this.breaker.isOpen
      task.isHurried = false
      this.#requests++
      this.#effects.send(task)
    }
  }

  #save(task: DeliveryTask): void {
    this.#saving++
    this.#effects.save(task)
  }

  #putBack(task: DeliveryTask, dueAt: number): void {
    task.dueAt = dueAt
    if (task.phase === 'retrying') this.#wait(task)
    else {
      task.phase = 'new'
      this.#fresh.push(task)
    }
  }

  #wait(task: DeliveryTask): void {
    if (task.phase === 'retrying') this.#retrying--
    task.phase = 'waiting'
    if (!task.cursor) task.record = undefined
    this.#waiting.push(task)
  }

  #finish(task: DeliveryTask): void {
    if (task.phase === 'retrying') this.#retrying--
    const isSaved = !task.cursor
    if (isSaved) {
      this.retries.delete(retryIdOf(task))
      this.#retryBytes -= task.bytes
      this.#effects.forget(task)
    } else this.#release(task)
    if (!this.policy.isOrdered) return
    this.#advanceHead(task.cursorId)
    if (isSaved) this.#effects.blockingChanged()
  }

  #advanceHead(cursorId: string): void {
    const open = this.cursors.get(cursorId)?.open
    const next = open && firstOf(open)
    if (!next) this.#heads.delete(cursorId)
    else {
      this.#heads.set(cursorId, next)
      this.#fresh.push(next)
    }
  }

  /** Lets the position pass an event. */
  #release(task: DeliveryTask): void {
    task.cursor!.open.delete(task)
    task.cursor = undefined
    this.windowBytes -= task.bytes
  }

  #index(task: DeliveryTask): void {
    this.retries.set(retryIdOf(task), task)
    this.#retryBytes += task.bytes
  }
}
