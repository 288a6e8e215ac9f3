/**
 * Keeps the progress of a subscription in `__push_state`. Beside `definition`, its store has these items:
 *
 *     progress                                      the positions, the counters, and whether it is paused
 *     retry/SOURCE/TOPIC-ID/PARTITION/OFFSET        a `RetryState`, with a batch of its one record as the payload
 *
 * Invariant: each write has the positions, and deletes all retries that are finished. So a new owner never
 * finds a retry together with an earlier or a later state of its partition, and `ordering` holds.
 */
import type { SchedulingGroup } from '../../../base/scheduling/scheduling-group.ts'
import { type BatchRecord, buildBatch, currentRecord, openRecords } from '../../../protocol/record.ts'
import { STEP_HEADERS } from '../../../protocol/record-cursor.ts'
import { EVENT_HEADERS_MAX, type EventOrigin } from '../events/cloud-event.ts'
import type { WorkerState, WorkerStateChange } from '../state/worker-state.ts'
import {
  type CursorKind,
  cursorOf,
  type DeliveryTask,
  type PushCursor,
  positionOf,
  type RetryState,
  retryIdOf,
} from './cursor.ts'
import type { DeliveryMachine } from './delivery-machine.ts'

export const RETRY = 'retry/'
/** The size after which a write takes no further retry. */
const WRITE_BYTES = 1 << 20

/** The part of the item `progress` that the state machine does not hold. */
export interface ProgressSummary {
  /** Why the subscription is paused. */
  paused: string | null
  job: { readonly kind: 'replay' | 'redrive'; readonly total: number } | null
  /** Whether the cursors of the last redrive have passed all dead letters before them. */
  isRedriveWhole: boolean
  readonly counts: Record<
    'delivered' | 'failedAttempts' | 'deadLetters' | 'dropped' | 'lost' | 'filterErrors',
    number
  >
}

interface Fields extends ProgressSummary {
  readonly cursors: readonly (EventOrigin & { source: CursorKind; position: number; end: number })[]
}

/** Returns the item `progress` of a subscription that has read nothing yet. */
export function firstProgress(paused: ProgressSummary['paused']): Fields {
  const counts = { delivered: 0, failedAttempts: 0, deadLetters: 0, dropped: 0, lost: 0, filterErrors: 0 }
  return { cursors: [], paused, job: null, isRedriveWhole: false, counts }
}

export class SubscriptionProgress {
  readonly ledger: ProgressSummary
  readonly #store: WorkerState
  readonly #delivery: DeliveryMachine
  readonly #budget: SchedulingGroup
  readonly #afterWrite: (error: unknown) => void
  readonly #unsaved: DeliveryTask[] = []
  #finished: WorkerStateChange[] = []
  #lastWrite: Promise<unknown> = Promise.resolve()
  #nextWrite: Promise<void> | undefined

  /** Restores what an earlier owner has stored. `afterWrite` gets undefined if a write has succeeded. */
  constructor(
    store: WorkerState,
    delivery: DeliveryMachine,
    budget: SchedulingGroup,
    afterWrite: (error: unknown) => void,
  ) {
    this.#store = store
    this.#delivery = delivery
    this.#budget = budget
    this.#afterWrite = afterWrite
    const { cursors, ...ledger } = store.get<Fields>('progress') ?? firstProgress(null)
    this.ledger = ledger
    for (const saved of cursors) {
      const cursor = cursorOf(saved.source, saved, saved.position, saved.end)
      delivery.cursors.set(cursor.id, cursor)
    }
    const retries = store
      .items()
      .flatMap(item => (item.startsWith(RETRY) ? store.get<RetryState>(item)! : []))
    for (const retry of retries.sort((a, b) => a.timestamp - b.timestamp)) delivery.restore(retry)
  }

  /** Writes a retry soon, and tells the state machine the result. */
  save(task: DeliveryTask): void {
    this.#unsaved.push(task)
    void this.write().catch(() => {})
  }

  /** Deletes a retry with the next write. */
  forget(task: DeliveryTask): void {
    this.#finished.push({ item: RETRY + retryIdOf(task), fields: null })
  }

  async readRecord(task: DeliveryTask): Promise<BatchRecord> {
    const batch = openRecords(await this.#store.readPayload(RETRY + retryIdOf(task)), 0)
    batch.cursor.next()
    while (batch.cursor.uncheckedHeaders >= EVENT_HEADERS_MAX + STEP_HEADERS) {
      batch.cursor.checkHeaders()
      await this.#budget.pause()
    }
    return currentRecord(batch, EVENT_HEADERS_MAX)
  }

  /** Resolves when the present state is durable. The calls during one write share the next one. */
  write(): Promise<void> {
    this.#nextWrite ??= this.#lastWrite.then(() => this.#write())
    this.#lastWrite = this.#nextWrite.catch(() => {})
    return this.#nextWrite
  }

  /** Writes once more. No write follows. */
  close(): Promise<unknown> {
    this.#unsaved.length = 0
    return this.write().catch(() => {})
  }

  async #write(): Promise<void> {
    this.#nextWrite = undefined
    let count = 0
    for (let bytes = 0; count < this.#unsaved.length && bytes < WRITE_BYTES; count++)
      bytes += this.#unsaved[count]!.bytes
    const tasks = this.#unsaved.splice(0, count)
    if (this.#unsaved.length > 0) void this.write().catch(() => {})
    const finished = this.#finished
    this.#finished = []
    const fields: Fields = { ...this.ledger, cursors: Array.from(this.#delivery.cursors.values(), fieldsOf) }
    let failure: unknown
    try {
      // Each of these steps copies the records.
      const isHuge = tasks.some(({ bytes }) => bytes > WRITE_BYTES)
      if (isHuge) await this.#budget.yield()
      const retries = tasks.map(changeOf)
      if (isHuge) await this.#budget.yield()
      await this.#store.write([{ item: 'progress', fields }, ...finished, ...retries])
    } catch (error) {
      failure = error
      this.#finished = [...finished, ...this.#finished]
    }
    for (const task of tasks) this.#delivery.saved(task, failure === undefined)
    this.#afterWrite(failure)
    if (failure !== undefined) throw failure
  }
}

function fieldsOf(cursor: PushCursor): Fields['cursors'][number] {
  const { source, topic, topicId, partition, end } = cursor
  return { source, topic, topicId, partition, position: positionOf(cursor), end }
}

function changeOf(task: DeliveryTask): WorkerStateChange {
  const { cursorId, offset, timestamp, bytes, attempts, dueAt, verdict } = task
  const place = { topic: task.place.topic, topicId: task.place.topicId, partition: task.place.partition }
  const fields: RetryState = { cursorId, offset, place, timestamp, bytes, attempts, dueAt, verdict }
  const payload = buildBatch([task.record!])
  return { item: RETRY + retryIdOf(task), fields, payload }
}
