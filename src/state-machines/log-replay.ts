/**
 * Applies the committed records of a `ReplicatedLog` to a state, and tells callers how far it has come.
 *
 * Invariant: each record is applied once, after all earlier ones. If one cannot be read or applied, the
 * replay stays before it, and tries again with the next commit or caller.
 */

import { assert } from '../base/assert.ts'
import type { Clock, Timer } from '../base/clock.ts'
import { SchedulingGroup } from '../base/scheduling/scheduling-group.ts'
import { KafkaError } from '../protocol/errors.ts'
import { isTransactionMarker, type LoggedRecord } from '../protocol/logged-entry.ts'
import type { CommittedPart, ReplayHandle, ReplicatedLog } from './replicated-log.ts'

const TIMEOUT_MS = 5_000

interface Waiter extends PromiseWithResolvers<void> {
  readonly offset: number
  readonly timer: Timer
}

export interface PartApplier {
  applyPart(part: CommittedPart): Promise<void>
}

export interface LogReplayOptions {
  readonly log: Pick<ReplicatedLog, 'committedEnd' | 'read' | 'watch'>
  /** Throws if records from an offset on were deleted. A state without them would be wrong. */
  readonly requireRecords: (fromOffset: number) => void
  /** Applies one record. Or, as an object, a whole part: all of it or nothing. */
  readonly apply: ((record: LoggedRecord) => void) | PartApplier
  readonly fromOffset: number
  readonly clock: Clock
}

export class LogReplay implements ReplayHandle {
  readonly #options: LogReplayOptions
  readonly #waiters = new Set<Waiter>()
  readonly #work: SchedulingGroup
  #appliedEnd: number
  #isRunning = false
  #isClosed = false

  constructor(options: LogReplayOptions) {
    this.#options = options
    this.#work = new SchedulingGroup(options.clock, 'background')
    this.#appliedEnd = options.fromOffset
    options.log.watch(() => void this.#run())
    void this.#run()
  }

  reach(offset: number): Promise<void> {
    if (this.#isClosed) return Promise.reject(closedError())
    if (offset <= this.#appliedEnd) return Promise.resolve()
    const expire = () =>
      this.#end(waiter).reject(new KafkaError('REQUEST_TIMED_OUT', 'this replica is behind'))
    const timer = this.#options.clock.after(TIMEOUT_MS, expire, 'log-replay')
    const waiter: Waiter = { ...Promise.withResolvers(), offset, timer }
    this.#waiters.add(waiter)
    void this.#run()
    return waiter.promise
  }

  close(): void {
    this.#isClosed = true
    this.#rejectAll(closedError())
  }

  async #run(): Promise<void> {
    if (this.#isRunning) return
    this.#isRunning = true
    const { log } = this.#options
    try {
      // A read that brings nothing would bring nothing again, unless more was committed meanwhile.
      for (let end = this.#appliedEnd; end < log.committedEnd && !this.#isClosed;) {
        end = log.committedEnd
        await this.#applyCommitted()
      }
    } catch (error) {
      this.#rejectAll(error)
    }
    this.#isRunning = false
  }

  async #applyCommitted(): Promise<void> {
    const { log, apply, requireRecords } = this.#options
    requireRecords(this.#appliedEnd)
    for await (const part of log.read(this.#appliedEnd)) {
      const { entries, end } = part
      if (this.#isClosed) return
      requireRecords(this.#appliedEnd)
      assert(end > this.#appliedEnd, 'the replay never goes back')
      if ('applyPart' in apply) await apply.applyPart(part)
      else
        for (const entry of entries) {
          if (!isTransactionMarker(entry)) apply(entry)
          this.#appliedEnd = entry.offset + 1
        }
      this.#appliedEnd = end
      for (const waiter of this.#waiters) if (waiter.offset <= end) this.#end(waiter).resolve()
      // Records that are in memory arrive without a turn of the event loop.
      if (end < log.committedEnd) await this.#work.yield()
    }
  }

  #rejectAll(error: unknown): void {
    for (const waiter of this.#waiters) this.#end(waiter).reject(error)
  }

  #end(waiter: Waiter): Waiter {
    waiter.timer.cancel()
    this.#waiters.delete(waiter)
    return waiter
  }
}

const closedError = () => new KafkaError('REPLICA_NOT_AVAILABLE', 'this broker no longer has this replica')
