/**
 * Serves a request that may be expensive: a large one, or a query, whose cost depends on the broker's state.
 *
 *   decode ─► memory free? ─ yes ─► handler ─► response
 *      ▲          │ no                 │ the response outgrows the memory that is free
 *      └──── wait for memory ◄─────────┘ (only a query, which may be served twice)
 *
 * Invariants:
 *
 * - A waiting request holds only its frame, which its connection counts.
 * - Later requests of the connection do not overtake it.
 * - A request is refused only for its own cost. The cost of others delays it.
 */

import { KafkaError, LimitError } from '../../protocol/errors.ts'
import { type BudgetLimits, RequestBudget } from '../../protocol/request-budget.ts'
import { memoryOf, type RequestContext } from './request-context.ts'
import { flowOf } from './request-flow.ts'
import type { RequestResources } from './request-resources.ts'
import type { WorkingMemory } from './working-memory.ts'

/** Time after which long work yields. */
const SLICE_MS = 4
/** A longer slice has mostly waited, for example for the disk. */
const COUNTED_SLICE_MS_MAX = 20
/** A request that needs more heap has taken a slice to decode. It is about 2,000 entries. */
const QUICK_DECODE_BYTES = 1 << 20
/** Time on the event loop after which a query is refused. */
const QUERY_MS_MAX = 10_000

/** Ends the attempt of a query that must wait for memory. No client receives it. */
const NO_ROOM = new KafkaError('REQUEST_TIMED_OUT', 'the response must wait for memory')

export interface MeteredWork {
  readonly api: string
  readonly isQuery: boolean
  /** Whether the next request of the connection may start while this one is served. */
  readonly overlaps: boolean
  readonly expectsResponse: boolean
  readonly memory: WorkingMemory
  /** The estimated heap for the decoded request. */
  readonly requestBytes: number
  /** Drops the decoded request, until `decode` is called. */
  forget(): void
  decode(): void
  serve(): Buffer[] | null | Promise<Buffer[] | null>
  refuse(error: KafkaError): Buffer[]
}

export class MeteredRequest implements BudgetLimits {
  readonly #work: MeteredWork
  readonly #context: RequestContext
  readonly #resources: RequestResources
  #takenBytes = 0
  #sliceBeganMs = 0
  #spentMs = 0
  /** Handlers turn errors into the results of single entries, so the first one is kept here. */
  #failure: KafkaError | undefined

  constructor(work: MeteredWork, context: RequestContext) {
    this.#work = work
    this.#context = context
    this.#resources = memoryOf(context).resources
  }

  async serve(): Promise<Buffer[] | null> {
    const { requestBytes, memory } = this.#work
    const { ref } = this.#context
    ref?.retain()
    try {
      let response = await (this.#tryTake(requestBytes) ? this.#attempt() : this.#attemptLater(requestBytes))
      if (this.#failure === NO_ROOM)
        response = await this.#attemptLater(Math.max(requestBytes, this.#resources.responseBytesMax))
      return this.#failure ? this.#work.refuse(this.#failure) : response
    } finally {
      ref?.release()
      memory.release(this.#takenBytes)
    }
  }

  pause(): Promise<void> | undefined {
    const { broker, session } = this.#context
    const sliceMs = broker.clock.mono() - this.#sliceBeganMs
    if (sliceMs < SLICE_MS) return undefined
    this.#spentMs += Math.min(sliceMs, COUNTED_SLICE_MS_MAX)
    if (this.#work.isQuery && (this.#spentMs > QUERY_MS_MAX || session.isClosed)) {
      const message = `The request takes more than ${QUERY_MS_MAX} ms to process. Ask for less in each request.`
      this.#failure ??= new KafkaError('INVALID_REQUEST', message)
      throw this.#failure
    }
    return this.#resources.scheduler.nextTurn(flowOf(this.#work.api, session)).then(() => {
      this.#sliceBeganMs = broker.clock.mono()
    })
  }

  requireRoom(bytes: number): void {
    const { responseBytesMax } = this.#resources
    const limit = 'loggerhead.responses.memory.bytes'
    if (bytes > responseBytesMax) {
      const message = `The response would exceed ${responseBytesMax} bytes. Ask for less, or increase ${limit}.`
      this.#failure ??= new LimitError(limit, 'INVALID_REQUEST', message)
    } else if (!this.#tryTake(bytes)) this.#failure ??= NO_ROOM
    if (this.#failure) throw this.#failure
  }

  async #attempt(): Promise<Buffer[] | null> {
    const { clock } = this.#context.broker
    const { api, overlaps, requestBytes } = this.#work
    this.#work.decode()
    if (requestBytes > QUICK_DECODE_BYTES && !overlaps)
      await this.#resources.scheduler.nextTurn(flowOf(api, this.#context.session))
    this.#failure = undefined
    this.#sliceBeganMs = clock.mono()
    this.#context.budget = new RequestBudget(this)
    try {
      const response = await this.#work.serve()
      // This also covers a query that lists the broker's state without counting it.
      if (this.#work.isQuery && response) {
        const bytes = response.reduce((sum, { length }) => sum + length, 0)
        this.requireRoom(Math.min(bytes, this.#resources.responseBytesMax))
      }
      return response
    } catch (error) {
      if (error !== this.#failure) throw error
      return null
    }
  }

  async #attemptLater(bytes: number): Promise<Buffer[] | null> {
    const { session } = this.#context
    const { api, memory } = this.#work
    const flow = flowOf(api, session)
    this.#work.forget()
    memory.release(this.#takenBytes)
    this.#takenBytes = 0
    const resume = session.suspend!(!this.#work.expectsResponse)
    const admitted = Promise.withResolvers<boolean>()
    const cancel = memory.wait(flow, bytes, () => admitted.resolve(true))
    const stopListening = session.onClose(() => cancel() && admitted.resolve(false))
    try {
      if (!(await admitted.promise)) throw new Error(`the connection is closing, so ${api} is not served`)
      this.#takenBytes = bytes
      await this.#resources.scheduler.nextTurn(flow)
      return this.#attempt()
    } finally {
      stopListening()
      resume()
    }
  }

  /** Makes sure that this request has `bytes` in total. Returns false if it would have to wait for them. */
  #tryTake(bytes: number): boolean {
    const { session } = this.#context
    // Another broker has counted the request, and might hold memory for which this one's requests wait.
    if (!session.suspend) return true
    if (bytes <= Math.max(this.#takenBytes, this.#resources.smallBytesMax)) return true
    if (!this.#work.memory.tryTake(bytes - this.#takenBytes, bytes)) return false
    this.#takenBytes = bytes
    return true
  }
}

/** Returns the budget of a request. A small one that is no query needs no limits. */
export function budgetOf(context: RequestContext): RequestBudget {
  return context.budget ?? new RequestBudget()
}
