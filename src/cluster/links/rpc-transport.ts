/**
 * Carries calls to other brokers, and their responses back. `peers` is its only user.
 *
 * A frame can be late by any time, and its sender acts on a failure: it tries elsewhere, or lets its client
 * go on. So each request has a deadline for its arrival, on the clock of the receiver:
 *
 *     sender     reads "500" in a response ── sends "until 680" ──── 200 ms ────►│ may give up
 *     receiver   500 ─────────────────────── serves what arrives ────────►│ 680    refuses what arrives
 *
 * Each response has a reading of the receiver's monotonic clock. A request without a recent reading is
 * refused, and is sent again with the one in the refusal. As for read leases, the clocks may differ in speed
 * by a tenth, and what they show does not matter (Gray and Cheriton 1989).
 *
 * Invariants:
 * - When `ask` rejects, the receiver has begun to serve the request, or it never will.
 * - A request is served at most once. Without an answer, nobody knows whether it was, and the caller decides.
 * - The body of a request is not read after `ask` has settled.
 */

import type { BufferPool, BufferRef } from '../../base/buffer-pool.ts'
import type { Clock, Timer } from '../../base/clock.ts'
import type { Random } from '../../base/random.ts'
import { CallError, CallTimeoutError } from '../../protocol/call-error.ts'
import { decodeFrom } from '../../protocol/codec.ts'
import type { DecodedOf } from '../../protocol/schema.ts'
import { type RecordsPart, recordsBytes } from '../../protocol/writer.ts'
import { type LinkLoad, SMALL_FRAME_BYTES } from './outbox.ts'
import { encodeInPool, FrameKind, type PeerFrame } from './peer-frame.ts'
import { CallRequest, CallResponse, CallStatus } from './peer-messages.ts'

type Request = DecodedOf<typeof CallRequest>
type Response = DecodedOf<typeof CallResponse>

export type PeerRpcRequest<Body = Buffer> = Pick<Request, 'featureId' | 'methodId' | 'partition'> & {
  body: Body
}
export type PeerRpcResponse<Body = Buffer> = Pick<Response, 'status' | 'errorCode' | 'metadataEnd'> & {
  body: Body
}

export interface RpcTransportOptions {
  send: (nodeId: number, parts: readonly Buffer[], stream: string, onSent?: () => void) => boolean
  loadOf: (nodeId: number) => LinkLoad | undefined
  clock: Clock
  random: Random
  pool: BufferPool
  /** Serves the request of another broker. Its errors are part of the response. */
  serve: (nodeId: number, request: PeerRpcRequest) => Promise<PeerRpcResponse<RecordsPart>>
  /** Returns whether `serve` needs the body only until it settles. */
  borrowsInput: (methodId: number) => boolean
}

/**
 * Time for a request to arrive, in addition to what the link and its size need. A sender that loses the
 * receiver waits this out, so it must not be longer than an election.
 */
const TRANSIT_MS = 200
const TRANSIT_MS_MAX = 5_000
/** Speed of the slowest link that a cluster supports, 5 Mbit/s, less its overhead. */
const BYTES_PER_MS = 500
/** After this time, a refused request is not sent again, because its client may have gone on. */
const RESEND_MS = 2_000
/** A reading of this age has cost a deadline 200 ms. A large request then asks for a new one first. */
const STALE_READING_MS = 2_000
/** The lowest speed of another broker's clock, compared with this one. */
const CLOCK_RATE_MIN = 0.9
const ID_MAX = 0x7fff_ffff
/** The clock id in a request whose sender has no reading. */
const UNREAD_CLOCK = -1
const NO_BYTES = Buffer.alloc(0)
const EXPIRED: PeerRpcResponse = { status: CallStatus.EXPIRED, errorCode: 0, metadataEnd: -1, body: NO_BYTES }

/** The clock of another broker, according to its last response. */
interface ClockReading extends Pick<Response, 'clockId' | 'time'> {
  /** When the response arrived, on this broker's clock. */
  readonly readAt: number
  readonly roundTripMs: number
}

/** A request without an answer. All times are on this broker's clock. */
interface Pending {
  readonly nodeId: number
  readonly request: PeerRpcRequest<RecordsPart>
  readonly promise: PromiseWithResolvers<PeerRpcResponse>
  readonly timeoutAt: number
  resendUntil: number
  sentAt: number
  /** When the deadline has certainly passed on the receiver. Never after `timeoutAt`. */
  expiresAt: number
  timer: Timer
}

export class RpcTransport {
  readonly #options: RpcTransportOptions
  readonly #pending = new Map<number, Pending>()
  readonly #readings = new Map<number, ClockReading>()
  /** Tells this clock from that of the process before, whose readings other brokers may still have. */
  readonly #clockId: number
  #lastId: number

  constructor(options: RpcTransportOptions) {
    this.#options = options
    this.#clockId = 1 + options.random.below(ID_MAX)
    // Responses to the process before this one may still arrive. They must not match a request.
    this.#lastId = options.random.below(ID_MAX)
  }

  /** Sends a request to a broker. Rejects with REQUEST_TIMED_OUT if there is no answer. */
  ask(nodeId: number, request: PeerRpcRequest<RecordsPart>, timeoutMs: number): Promise<PeerRpcResponse> {
    const { clock } = this.#options
    this.#lastId = (this.#lastId + 1) & ID_MAX
    const id = this.#lastId
    const now = clock.mono()
    const pending: Pending = {
      nodeId,
      request,
      promise: Promise.withResolvers(),
      timeoutAt: now + timeoutMs,
      resendUntil: now + Math.min(timeoutMs, RESEND_MS + transferMsOf(request)),
      sentAt: now,
      expiresAt: now,
      timer: clock.after(timeoutMs, () => this.#fail(id, 'did not respond', CallTimeoutError), 'forwarded'),
    }
    this.#pending.set(id, pending)
    this.#send(id, pending)
    return pending.promise.promise
  }

  /** Takes in a frame with a request or a response. `ref` is the reference to its memory, if it is pooled. */
  receive(nodeId: number, { kind, reader }: PeerFrame, ref?: BufferRef | null): void {
    if (kind === FrameKind.REQUEST) void this.#serve(nodeId, decodeFrom(reader, CallRequest, 0), ref)
    else this.#answered(nodeId, decodeFrom(reader, CallResponse, 0))
  }

  /** Lets all requests fail that wait for an answer of a broker, each as soon as its deadline has passed. */
  lost(nodeId: number): void {
    const { clock } = this.#options
    for (const [id, pending] of this.#pending) {
      if (pending.nodeId !== nodeId) continue
      const fail = () => this.#fail(id, 'was lost')
      const leftMs = pending.expiresAt - clock.mono()
      pending.resendUntil = Number.NEGATIVE_INFINITY
      pending.timer.cancel()
      if (leftMs > 0) pending.timer = clock.after(leftMs, fail, 'forwarded')
      else fail()
    }
  }

  #send(id: number, pending: Pending): void {
    const { clock, send, loadOf, pool } = this.#options
    const { nodeId, timeoutAt } = pending
    pending.sentAt = clock.mono()
    const link = loadOf(nodeId)
    const known = this.#readings.get(nodeId)
    const isStale = !known || pending.sentAt - known.readAt > STALE_READING_MS
    // Without its body, the request is refused at less cost.
    const isProbe = isStale && recordsBytes(pending.request.body) > SMALL_FRAME_BYTES
    const reading = isProbe ? undefined : known
    const request = isProbe ? { ...pending.request, body: NO_BYTES } : pending.request
    const stream = streamOf(FrameKind.REQUEST, request.methodId, request.body)
    const roundTripMs = Math.max(reading?.roundTripMs ?? 0, link?.roundTripMs ?? 0)
    const transitMs = TRANSIT_MS + 2 * roundTripMs + transferMsOf(request, link, stream)
    // Without a reading, the request is refused whenever it arrives. So there is no deadline to wait out.
    pending.expiresAt = Math.min(
      pending.sentAt + (reading ? Math.min(transitMs, TRANSIT_MS_MAX) : 0),
      timeoutAt,
    )
    const clockId = reading?.clockId ?? UNREAD_CLOCK
    const deadline = reading ? earliestTime(reading, pending.expiresAt) : 0
    const frame = encodeInPool(pool, FrameKind.REQUEST, CallRequest, { ...request, id, clockId, deadline })
    if (!send(nodeId, frame.parts, stream, frame.onSent)) this.#fail(id, 'cannot be reached')
  }

  async #serve(nodeId: number, request: Request, ref?: BufferRef | null): Promise<void> {
    const { clock, send, serve, borrowsInput, pool } = this.#options
    const { id, methodId, clockId, deadline } = request
    const arrivedAt = clock.mono()
    const isExpired = clockId !== this.#clockId || arrivedAt >= deadline
    // The frame's memory is reused after `receive`, unless it is retained.
    const lent = borrowsInput(methodId) ? ref : null
    lent?.retain()
    const body = lent || isExpired ? request.body : Buffer.from(request.body)
    const answer = isExpired ? EXPIRED : await serve(nodeId, { ...request, body })
    const time = Math.floor(clock.mono())
    const response = { ...answer, id, clockId: this.#clockId, time, servingMs: time - Math.floor(arrivedAt) }
    const stream = streamOf(FrameKind.RESPONSE, methodId, answer.body)
    const frame = encodeInPool(pool, FrameKind.RESPONSE, CallResponse, response)
    lent?.release()
    send(nodeId, frame.parts, stream, frame.onSent)
  }

  #answered(nodeId: number, response: Response): void {
    const { id, status, clockId, time, servingMs } = response
    const pending = this.#pending.get(id)
    if (pending?.nodeId !== nodeId) return
    const readAt = this.#options.clock.mono()
    // A long poll must not lengthen the deadlines of other calls, whose senders wait them out in a failover.
    this.#readings.set(nodeId, { clockId, time, readAt, roundTripMs: readAt - pending.sentAt - servingMs })
    if (status !== CallStatus.EXPIRED)
      this.#take(id)!.promise.resolve({ ...response, body: Buffer.from(response.body) })
    else if (readAt < pending.resendUntil) this.#send(id, pending)
    else {
      // It was not served, but `not-applied` would make the router send it again; see RESEND_MS.
      const text = `the request reached node ${nodeId} too late`
      this.#take(id)!.promise.reject(new CallError('REQUEST_TIMED_OUT', text, 'unknown'))
    }
  }

  #take(id: number): Pending | undefined {
    const pending = this.#pending.get(id)
    this.#pending.delete(id)
    pending?.timer.cancel()
    return pending
  }

  #fail(id: number, reason: string, Failure = CallError): void {
    const pending = this.#take(id)
    if (!pending) return
    const text = `node ${pending.nodeId} ${reason}; the request may have been applied`
    pending.promise.reject(new Failure('REQUEST_TIMED_OUT', text, 'unknown'))
  }
}

/**
 * Returns the stream for a request or a response. Small ones do not wait for large ones, and large ones of
 * different methods take turns.
 */
function streamOf(kind: FrameKind, method: number, body: RecordsPart): string {
  return recordsBytes(body) > SMALL_FRAME_BYTES
    ? `large frames of kind ${kind}, method ${method}`
    : 'requests'
}

/** Returns the time that a request needs on a slow link, after those that wait before it in its stream. */
function transferMsOf({ body }: PeerRpcRequest<RecordsPart>, link?: LinkLoad, stream = ''): number {
  const measured = link ? link.windowBytes / link.roundTripMs : Infinity
  return (recordsBytes(body) + (link?.waitingBytesOf(stream) ?? 0)) / Math.min(BYTES_PER_MS, measured)
}

/** Returns what the clock of another broker shows at least, when that of this broker shows `ownTime`. */
function earliestTime({ time, readAt }: ClockReading, ownTime: number): number {
  return Math.floor(time + CLOCK_RATE_MIN * (ownTime - readAt))
}
