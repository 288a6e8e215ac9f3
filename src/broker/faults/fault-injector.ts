/**
 * Injects faults (errors, delays and dropped connections) into requests after they are decoded. The injector
 * is installed only while there are faults.
 *
 * Faults act on a request in this order:
 *
 * 1. The request is delayed.
 * 2. The connection is dropped, or parts of the request get errors. The handler does not see these parts.
 * 3. The handler is called for the rest of the request.
 * 4. Errors replace results in the response, the response is delayed, or the connection is dropped.
 *
 * Requests of one connection are always handled in order, even if one of them is delayed, because producers
 * rely on the order.
 */

import { isPromise } from '../../base/built-ins.ts'
import type { Timer } from '../../base/clock.ts'
import { onAbort } from '../../base/connection-fault.ts'
import { didYouMean } from '../../base/did-you-mean.ts'
import { ErrorCode, type ErrorName } from '../../protocol/errors.ts'
import { Fetch } from '../../protocol/messages/fetch.ts'
import { Produce } from '../../protocol/messages/produce.ts'
import { ShareFetch } from '../../protocol/messages/share-fetch.ts'
import type { AnyApi } from '../../protocol/schema.ts'
import type { AppliedFault, BrokerContext, Interceptor, KafkaCall } from '../dispatch/broker-context.ts'
import { handlers } from '../handlers/index.ts'
import { depthOf } from '../requests/error-depth.ts'
import { cachedResponseShape } from '../requests/refuse-all.ts'
import type { AnyBody, PendingResponse } from '../requests/request-context.ts'
import {
  canSplitRequest,
  mergeRefused,
  overwriteWithError,
  type ResponseError,
  splitRequest,
} from '../requests/response-error.ts'
import type { ResponseShape } from '../requests/response-shape.ts'
import type { ClientSession } from '../requests/session.ts'
import type { ApiName } from './api-name.ts'
import {
  type Fault,
  type FaultEffect,
  type FaultOptions,
  type InternalFaultOptions,
  LiveFault,
} from './fault.ts'
import {
  S3_ERRORS,
  S3_OPERATIONS,
  type S3ErrorName,
  type S3FaultOptions,
  type S3OperationName,
} from './s3-fault.ts'
import { hasShareSession, shareResponseTo, withSessionPartitions } from './share-faults.ts'

/** Injects faults into a broker's request handling. */
export interface Faults {
  /**
   * Responds to matching requests with an error. If the API reports errors per entry, every entry gets the
   * error. Otherwise, the whole request does.
   *
   * @example
   * ```ts
   * const fault = broker.faults.error('Produce', 'NOT_LEADER_OR_FOLLOWER', { topic: 'orders', times: 2 })
   * fault.hits // the number of requests that have failed so far
   * ```
   */
  error(api: ApiName, error: ErrorName, options?: FaultOptions): Fault
  /**
   * Answers requests of S3 with an error.
   *
   * @example
   * ```ts
   * broker.faults.error('PutObject', 'SlowDown', { bucket: 'uploads', times: 2 })
   * ```
   */
  error(operation: S3OperationName, error: S3ErrorName, options?: S3FaultOptions): Fault
  /**
   * Delays matching requests by `ms` milliseconds. With `when: 'after'`, delays their responses instead.
   *
   * @example
   * ```ts
   * using slow = broker.faults.delay('Fetch', 200, { clientId: 'billing' }) // until the block ends
   * ```
   */
  delay(api: ApiName | S3OperationName, ms: number, options?: FaultOptions & S3FaultOptions): Fault
  /**
   * Closes the connection instead of responding.
   *
   * @example
   * ```ts
   * // The broker stores the next batch, but the producer gets no acknowledgement.
   * broker.faults.disconnect('Produce', { when: 'after', times: 1 })
   * ```
   */
  disconnect(api: ApiName | S3OperationName, options?: FaultOptions & S3FaultOptions): Fault
  /** Removes all faults. */
  clear(): void
}

const INITIAL_EPOCH = 0
const FINAL_EPOCH = -1
const SESSION_NOT_FOUND: AnyBody = { errorCode: ErrorCode.FETCH_SESSION_ID_NOT_FOUND, responses: [] }

class DroppedConnection extends Error {
  override name = 'DroppedConnection'
}

const injectors = new WeakMap<BrokerContext, FaultInjector>()

/** Returns the only injector of a broker, which a program and the console share. */
export function injectorOf(broker: BrokerContext): FaultInjector {
  if (!injectors.has(broker)) injectors.set(broker, new FaultInjector(broker))
  return injectors.get(broker)!
}

/** The faults of one broker. The injector intercepts requests only while there are faults. */
class FaultInjector implements Faults, Interceptor {
  readonly #broker: BrokerContext
  readonly #apis = new Map<string, AnyApi>(handlers.map(({ api }) => [api.name, api]))
  #faults: readonly LiveFault[] = []
  /**
   * A promise for each connection with a delayed request. It resolves when the connection's next request may
   * be handled.
   */
  readonly #turns = new Map<ClientSession, Promise<void>>()
  /** Faults that are delaying a request now, including those that no longer apply to new requests. */
  readonly #delaying = new Set<LiveFault>()

  constructor(broker: BrokerContext) {
    this.#broker = broker
  }

  error(api: string, error: ErrorName | S3ErrorName, options: FaultOptions = {}): Fault {
    return this.add(api, { kind: 'error', error: error as ErrorName }, options)
  }

  delay(api: string, ms: number, options: FaultOptions = {}): Fault {
    return this.add(api, { kind: 'delay', ms }, options)
  }

  disconnect(api: string, options: FaultOptions = {}): Fault {
    return this.add(api, { kind: 'disconnect' }, options)
  }

  /** Throws a `TypeError` if the broker cannot have this fault. */
  add(name: string, effect: FaultEffect, options: InternalFaultOptions): LiveFault {
    const isOfS3 = S3_OPERATIONS.some(operation => operation === name)
    const api = isOfS3 ? name : this.#requireApi(name, effect, options)
    if (isOfS3) requireS3Fault(effect, options)
    const findTopicName = (topicId: string) => this.#broker.cluster.metadata.findTopicById(topicId)?.name
    const fault = new LiveFault(api, effect, options, findTopicName, ended => {
      expiry?.cancel()
      this.#faults = this.#faults.filter(other => other !== ended)
      this.#install()
    })
    const { lifetimeMs } = options
    const expiry: Timer | undefined =
      lifetimeMs === undefined
        ? undefined
        : this.#broker.clock.after(lifetimeMs, () => fault.remove(), 'fault-expiry')
    this.#faults = [...this.#faults, fault]
    this.#install()
    return fault
  }

  #requireApi(name: string, effect: FaultEffect, options: InternalFaultOptions): AnyApi {
    const api = this.#apis.get(name)
    if (!api) throw new TypeError(`Loggerhead does not support ${name}, so faults cannot be injected into it`)
    if (effect.kind === 'error') requireKnownError(effect.error)
    if (options.bucket !== undefined) throw new TypeError(`${name} is not an S3 operation: remove \`bucket\``)
    const shape = cachedResponseShape(api, api.versions[1])
    for (const subject of ['topic', 'partition'] as const) {
      if (options[subject] === undefined || depthOf(shape, subject) !== undefined) continue
      throw new TypeError(`${name} does not return errors for individual ${subject}s: remove \`${subject}\``)
    }
    return api
  }

  faultsFor(operation: string, bucket: string): AppliedFault[] {
    const applied = this.#faults.filter(fault => fault.appliesToS3(operation, bucket))
    return applied.map(fault => ({
      when: fault.when,
      effect: fault.effect,
      wait: async signal => {
        const onClose = (end: () => void) => onAbort(signal, end)
        if (!signal.aborted) await this.#applyDelays([fault], { onClose })
      },
    }))
  }

  /** Returns whether a fault still applies to new requests. */
  has(fault: LiveFault): boolean {
    return this.#faults.includes(fault)
  }

  clear(): void {
    for (const fault of [...this.#faults, ...this.#delaying]) fault.remove()
  }

  serve(call: KafkaCall): PendingResponse {
    const { api, context } = call
    const shape = cachedResponseShape(api, context.version)
    const request = this.#withPartitions(call)
    if (request === null) return SESSION_NOT_FOUND
    const active = this.#faults.filter(fault => fault.api === api && fault.appliesTo(request, context, shape))
    if (active.length === 0 && !this.#turns.has(context.session)) return call.handle(request)
    return this.#serveWithFaults({ ...call, request }, active, shape)
  }

  #install(): void {
    const isNeeded = this.#faults.length > 0 || this.#turns.size > 0
    this.#broker.interceptor = isNeeded ? this : undefined
  }

  /** Returns a request that names all its partitions, if a fault must see them. See `withoutSession`. */
  #withPartitions(call: KafkaCall): AnyBody | null {
    const mustSee = this.#faults.some(
      ({ api, effect, isRestricted }) => api === call.api && (effect.kind === 'error' || isRestricted),
    )
    if (mustSee && call.api.key === Fetch.key) return withoutSession(call.request)
    return mustSee && call.api.key === ShareFetch.key ? withSessionPartitions(call) : call.request
  }

  async #serveWithFaults(
    call: KafkaCall,
    active: readonly LiveFault[],
    shape: ResponseShape,
  ): Promise<AnyBody | null> {
    const { session, holder } = call.context
    const before = active.filter(fault => fault.when === 'before')
    const after = active.filter(fault => fault.when === 'after')
    const answering = await this.#begin(call, before, shape)
    const response = await answering.response
    const changed =
      response &&
      errorsOf(after, shape).reduce((body, refusal) => overwriteWithError(refusal, body), response)
    await this.#applyDelays(after, session)
    if (!after.some(drops) && !session.isClosed) return changed
    for (const ref of holder.held ?? []) ref.release()
    holder.held = null
    throw new DroppedConnection(`an injected fault dropped the connection after ${call.api.name}`)
  }

  /**
   * Waits until the connection's earlier requests have been passed to their handlers, then calls the handler
   * of this request. Does not wait for the response, because the connection's next request would then have to
   * wait for it too.
   *
   * The response is returned in an object. If its promise were returned directly, `await` would also wait for
   * the response.
   */
  async #begin(
    call: KafkaCall,
    faults: readonly LiveFault[],
    shape: ResponseShape,
  ): Promise<{ response: PendingResponse }> {
    const { session } = call.context
    const earlier = this.#turns.get(session)
    if (!earlier && !faults.some(({ effect }) => effect.kind === 'delay')) {
      return { response: responseTo(call, faults, shape) }
    }
    const { promise: turn, resolve: begin } = Promise.withResolvers<void>()
    this.#turns.set(session, turn)
    this.#install()
    try {
      await earlier
      await this.#applyDelays(faults, session)
      // When a connection closes, the memory of its requests is released for reuse. The delayed request must
      // not be read after that.
      if (session.isClosed)
        throw new DroppedConnection('the client disconnected while its request was delayed')
      return { response: responseTo(call, faults, shape) }
    } finally {
      begin()
      if (this.#turns.get(session) === turn) this.#turns.delete(session)
      this.#install()
    }
  }

  async #applyDelays(faults: readonly LiveFault[], session: Pick<ClientSession, 'onClose'>): Promise<void> {
    for (const fault of faults) {
      if (fault.effect.kind !== 'delay') continue
      this.#delaying.add(fault)
      await fault.hold(fault.effect.ms, session, this.#broker.clock)
      if (!fault.isHolding) this.#delaying.delete(fault)
    }
  }
}

function requireKnownError(error: string): void {
  if (!Object.hasOwn(ErrorCode, error)) {
    // kafkajs still has the name that Kafka gave up in version 2.6.
    const meant = `${error}`.replace('NOT_LEADER_FOR_PARTITION', 'NOT_LEADER_OR_FOLLOWER')
    throw new TypeError(`Kafka has no error named ${error}${didYouMean(meant, Object.keys(ErrorCode))}`)
  }
}

function requireS3Fault(effect: FaultEffect, options: InternalFaultOptions): void {
  if (effect.kind === 'error' && !(S3_ERRORS as readonly string[]).includes(effect.error))
    throw new TypeError(`an S3 fault cannot return the error ${effect.error}, only ${S3_ERRORS.join(', ')}`)
  for (const name of ['topic', 'partition', 'clientId'] as const)
    if (options[name] !== undefined) throw new TypeError(`an S3 request has no ${name}: remove it`)
}

function drops({ effect }: LiveFault): boolean {
  return effect.kind === 'disconnect'
}

function errorsOf(faults: readonly LiveFault[], shape: ResponseShape): ResponseError[] {
  return faults.flatMap(fault =>
    fault.effect.kind === 'error' ? [fault.refusal(shape, fault.effect.error)] : [],
  )
}

/**
 * Drops the connection or returns errors, as the faults with `when: 'before'` require. If a part of the
 * request remains to be handled, the handler gets this part in the same turn of the event loop.
 */
function responseTo(call: KafkaCall, faults: readonly LiveFault[], shape: ResponseShape): PendingResponse {
  const { api, request } = call
  if (faults.some(drops))
    throw new DroppedConnection(`an injected fault dropped the connection before ${api.name}`)
  const refusals = errorsOf(faults, shape)
  if (refusals.length > 0 && hasShareSession(api)) return shareResponseTo(call, refusals)
  const written: ResponseError[] = []
  const refused: AnyBody[] = []
  let rest: AnyBody | null = request
  for (const refusal of refusals) {
    if (rest === null) break
    if (!canSplitRequest(refusal, rest)) {
      written.push(refusal)
      continue
    }
    const parts = splitRequest(refusal, rest)
    refused.push(parts.response)
    rest = parts.rest
  }
  if (rest === null)
    return isAnswered(call) ? refused.reduce((response, part) => mergeRefused(shape, part, response)) : null
  if (refused.length > 0 && api === Fetch) rest = withoutWait(rest)
  const served = call.handle(rest)
  const complete = (response: AnyBody | null) => {
    if (response === null) return null
    const whole = refused.reduce((body, part) => mergeRefused(shape, body, part), response)
    return written.reduce((body, refusal) => overwriteWithError(refusal, body), whole)
  }
  return isPromise(served) ? served.then(complete) : complete(served)
}

/**
 * Returns whether the client gets a response. A producer with acks=0 gets none, and therefore no error
 * either.
 */
function isAnswered({ api, request }: KafkaCall): boolean {
  return api !== Produce || request.acks !== 0
}

/**
 * Returns a Fetch request without its session (KIP-227). If the request continues an existing session,
 * returns null, and the caller must refuse the request.
 *
 * Some faults for Fetch apply to certain partitions, or add an error to each partition. To apply such a
 * fault, the injector must know all partitions that the client fetches. Within a session, only the first
 * request names them all. So while there are such faults, the broker creates no sessions. Clients can handle
 * this, because a broker may refuse sessions at any time.
 */
function withoutSession(request: AnyBody): AnyBody | null {
  const epoch = request.sessionEpoch as number
  if (epoch > INITIAL_EPOCH) return null
  return epoch === FINAL_EPOCH ? request : { ...request, sessionEpoch: FINAL_EPOCH }
}

/**
 * Returns a Fetch request that the broker answers without waiting for records. It is used if some partitions
 * have an error. Otherwise the client would get the error only after records have arrived in another
 * partition, or after the maximum wait.
 */
function withoutWait(request: AnyBody): AnyBody {
  return { ...request, maxWaitMs: 0 }
}
