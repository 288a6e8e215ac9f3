/** One fault: what it does, which requests it applies to, and how often it has been applied. */

import type { Clock } from '../../base/clock.ts'
import { ErrorCode, type ErrorName } from '../../protocol/errors.ts'
import type { AnyApi } from '../../protocol/schema.ts'
import { SERVICE_LISTENER } from '../../settings/listeners.ts'
import type { HandlerContext } from '../dispatch/broker-context.ts'
import { errorDepth } from '../requests/error-depth.ts'
import type { AnyBody } from '../requests/request-context.ts'
import { containsPart, type RequestPart, type ResponseError } from '../requests/response-error.ts'
import type { ResponseShape } from '../requests/response-shape.ts'
import type { ClientSession } from '../requests/session.ts'

/** Selects the requests that a fault applies to. */
export interface FaultOptions {
  /** Applies the fault only to this topic. By default, it applies to all topics. */
  topic?: string
  /** Applies the fault only to this partition. By default, it applies to all partitions. */
  partition?: number
  /** Applies the fault only to this client ID. By default, it applies to all clients. */
  clientId?: string
  /** The number of matching requests to let through before the fault applies. The default is 0. */
  skip?: number
  /**
   * The number of requests after which the fault removes itself. By default, it applies until you remove it.
   */
  times?: number
  /**
   * `before` (the default): the fault applies before the request is handled. `after`: the request is handled,
   * and the fault applies to its response.
   */
  when?: 'before' | 'after'
}

/** The options of a fault, with those that only the console uses. */
export interface InternalFaultOptions extends FaultOptions {
  /** The time after which the fault removes itself. */
  lifetimeMs?: number
  /** Whether the console's own requests pass, so that it can show what the fault does to others. */
  sparesConsole?: boolean
  /** The only bucket to which a fault of S3 applies. */
  bucket?: string
}

/** An injected fault. */
export interface Fault extends Disposable {
  /** The number of requests that the fault has affected. */
  readonly hits: number
  /**
   * Removes the fault and releases any requests that it is delaying. Leaving a `using` block does the same.
   */
  remove(): void
}

/** The effect of a fault on a request. */
export type FaultEffect =
  | { readonly kind: 'error'; readonly error: ErrorName }
  | { readonly kind: 'delay'; readonly ms: number }
  | { readonly kind: 'disconnect' }

/** A fault with its counters and the requests that it delays. */
export class LiveFault implements Fault {
  /** One of Kafka's APIs, or the name of an operation of S3. */
  readonly api: AnyApi | string
  readonly effect: FaultEffect
  readonly when: 'before' | 'after'
  /** Whether the fault is restricted to a topic or a partition. */
  readonly isRestricted: boolean
  hits = 0
  readonly #options: InternalFaultOptions
  readonly #part: RequestPart
  readonly #onEnd: (fault: LiveFault) => void
  readonly #held = new Set<() => void>()
  #seen = 0

  constructor(
    api: AnyApi | string,
    effect: FaultEffect,
    options: InternalFaultOptions,
    findTopicName: (topicId: string) => string | undefined,
    onEnd: (fault: LiveFault) => void,
  ) {
    const { topic, partition, when = 'before' } = options
    this.api = api
    this.effect = effect
    this.when = when
    this.isRestricted = topic !== undefined || partition !== undefined
    this.#options = options
    this.#part = { topic, partition, findTopicName }
    this.#onEnd = onEnd
  }

  get isHolding(): boolean {
    return this.#held.size > 0
  }

  /**
   * Returns whether the fault applies to a request, and counts the request if it matches. After the fault has
   * been applied to `times` requests, it is removed.
   */
  appliesTo(request: AnyBody, { clientId, session }: HandlerContext, shape: ResponseShape): boolean {
    const { clientId: wanted } = this.#options
    if (this.#options.sparesConsole && clientId === 'console' && session.listenerName === SERVICE_LISTENER)
      return false
    if (wanted !== undefined && wanted !== clientId) return false
    if (this.effect.kind === 'error' && errorDepth(shape, this.effect.error, this.#part) === undefined)
      return false
    return containsPart(shape, request, this.#part) && this.#count()
  }

  /** Like `appliesTo`, for a request of S3. */
  appliesToS3(operation: string, bucket: string): boolean {
    return this.api === operation && (this.#options.bucket ?? bucket) === bucket && this.#count()
  }

  #count(): boolean {
    const { skip = 0, times = Number.POSITIVE_INFINITY } = this.#options
    if (this.#seen++ < skip) return false
    this.hits++
    if (this.hits >= times) this.#onEnd(this)
    return true
  }

  /** Returns the error response for the part of the request that the fault applies to. */
  refusal(shape: ResponseShape, error: ErrorName): ResponseError {
    const depth = errorDepth(shape, error, this.#part)!
    return {
      shape,
      depth,
      code: ErrorCode[error],
      text: `${error}, caused by an injected fault`,
      part: this.#part,
    }
  }

  /** Waits for `ms` milliseconds. The wait ends early if the fault is removed or the connection closes. */
  hold(ms: number, session: Pick<ClientSession, 'onClose'>, clock: Clock): Promise<void> {
    return new Promise(resolve => {
      const end = () => {
        timer.cancel()
        stopListening()
        this.#held.delete(end)
        resolve()
      }
      const timer = clock.after(ms, end, 'fault-delay')
      const stopListening = session.onClose(end)
      this.#held.add(end)
    })
  }

  remove(): void {
    this.#onEnd(this)
    for (const end of [...this.#held]) end()
  }

  [Symbol.dispose](): void {
    this.remove()
  }
}
