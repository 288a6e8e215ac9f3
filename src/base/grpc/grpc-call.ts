/**
 * One call with gRPC: lets a procedure answer the request of a stream.
 *
 * The status of a call is in the headers that follow its last message. Compressed requests are refused, and
 * the client learns that it must not compress.
 *
 * Messages leave in the order in which they were sent. Each streamed one is released exactly once. If the
 * call fails in the middle of one, no status can follow, and the stream is reset.
 */

import { constants, type OutgoingHttpHeaders } from 'node:http2'
import type { Clock, Timer } from '../clock.ts'
import { FifoQueue } from '../fifo-queue.ts'
import type { Connection } from '../network.ts'
import {
  CERTIFICATE_SUBJECT,
  CLIENT_HOST,
  CONNECTION_ID,
  connectionIdOf,
  type RpcCaller,
  type RpcFailure,
  type RpcLimits,
  type RpcMessage,
  type RpcMethod,
  type RpcMethods,
  SMALL_MESSAGE_BYTES,
  STREAMING_BYTES,
  type StreamedBytes,
} from '../rpc.ts'
import type { SchedulingGroup } from '../scheduling/scheduling-group.ts'
import {
  frameMessage,
  GrpcError,
  MessageReader,
  PREFIX_BYTES,
  prefixOf,
  requireSendable,
  Status,
} from './grpc-messages.ts'
import type { Http2Stream, RequestHeaders, StreamEvents } from './http2-stream.ts'

const RESPONSE_START = { ':status': 200, 'content-type': 'application/grpc' }
const RESPONSE_END = { 'grpc-status': '0' }

/** The units of the header `grpc-timeout`, in milliseconds. */
const units: Readonly<Record<string, number>> = { H: 3_600_000, M: 60_000, S: 1_000, m: 1, u: 1e-3, n: 1e-6 }

/** Memory for a message besides its bytes. */
const MESSAGE_OVERHEAD = 150
/** Longest text of an error. It may quote a long header that has cost the client one byte. */
const MESSAGE_LENGTH_MAX = 1_500
/** Size from which a response is not copied only to get a prefix. Other calls may send the same bytes. */
const UNCOPIED_BYTES_MIN = 4 << 10

/** Size up to which a streamed response never waits for the readers of longer ones. */
const SHORT_BYTES = 256 << 10

export interface CallOptions {
  readonly stream: Http2Stream
  readonly headers: RequestHeaders
  readonly methods: RpcMethods
  readonly clock: Clock
  readonly budget: SchedulingGroup
  /** See `RpcStream.prioritize`. Returns the group that replaces `budget`. */
  readonly prioritize: () => SchedulingGroup
  readonly limits: Pick<RpcLimits, 'messageBytes' | 'requireLogin'>
  readonly client: Pick<Connection, 'remote' | 'certificateSubject'>
}

/** Returns whether a request uses gRPC. */
export function isGrpc(headers: RequestHeaders): boolean {
  const type = headers.get('content-type') ?? ''
  return (
    headers.get(':method') === 'POST' && (type === 'application/grpc' || /^application\/grpc[+;]/.test(type))
  )
}

export class GrpcCall implements StreamEvents, RpcCaller {
  timeoutMs: number | undefined
  hasBegun = false
  readonly #options: CallOptions
  readonly #received: MessageReader
  readonly #requests = new FifoQueue<Buffer>()
  #budget: SchedulingGroup
  #method: RpcMethod | undefined
  #hasAllRequests = false
  /** Size of the largest request of a stream. A procedure that waits may still have it in memory. */
  #keptBytes = 0
  /** Wakes the procedure that waits for the next request of a stream. */
  #wake: (() => void) | undefined
  /** Resolves when the last message that is streamed, or waits for such a one, has left. */
  #sending: Promise<void> | undefined
  #unreleased: Set<StreamedBytes> | undefined
  #deadline: Timer | undefined
  /** While the login is being checked, the client's window stays small, and no request is passed on. */
  #login: 'unchecked' | 'checking' | 'valid' = 'unchecked'
  #isRunning = false
  #hasStarted = false
  #isInMessage = false
  #hasEnded = false

  constructor(options: CallOptions) {
    this.#options = options
    this.#budget = options.budget
    this.#received = new MessageReader(options.limits.messageBytes)
    const { headers, methods, clock } = options
    try {
      this.#method = findMethod(headers, methods)
      this.timeoutMs = parseTimeout(headers.get('grpc-timeout'))
      const expire = () => this.#fail(new GrpcError(Status.DEADLINE_EXCEEDED, 'context deadline exceeded'))
      if (this.timeoutMs !== undefined) this.#deadline = clock.after(this.timeoutMs, expire, 'grpc-deadline')
    } catch (error) {
      this.#fail(error)
      return
    }
    if ('stream' in this.#method) void this.#run(this.#serveStream(this.#method))
  }

  get hasGone(): boolean {
    return this.#hasEnded
  }

  get connection(): object {
    return this.#options.client
  }

  data(bytes: Buffer): void {
    try {
      for (const message of this.#received.read(bytes)) {
        this.#requests.push(message)
        this.#options.stream.keep(MESSAGE_OVERHEAD)
        this.#checkLoginFor(message.length)
      }
      this.#checkLoginFor(this.#received.unfinishedBytes - PREFIX_BYTES)
      this.#goOn()
    } catch (error) {
      this.#fail(error)
    }
  }

  end(): void {
    this.#hasAllRequests = true
    if (this.#received.unfinishedBytes > 0) this.#fail(new GrpcError(Status.INTERNAL, 'unexpected EOF'))
    else this.#goOn()
  }

  cancel(): void {
    this.#stop()
  }

  #checkLoginFor(messageBytes: number): void {
    if (messageBytes <= SMALL_MESSAGE_BYTES || this.#login !== 'unchecked') return
    const checking = this.#options.limits.requireLogin?.(name => this.#header(name))
    this.#login = checking ? 'checking' : 'valid'
    const admit = () => {
      this.#login = 'valid'
      this.#goOn()
    }
    checking?.then(admit).catch(error => this.#fail(error))
  }

  /** Does what the requests that have arrived allow. */
  #goOn(): void {
    const method = this.#method
    if (!method || this.#hasEnded || this.#login === 'checking') return
    const count = this.#requests.length
    if (!('unary' in method)) this.#wake?.()
    else if (count > 1 || (this.#hasAllRequests && count === 0))
      this.#fail(new GrpcError(Status.INTERNAL, `cardinality violation: ${count} requests`))
    else if (this.#hasAllRequests) void this.#run(this.#serveUnary(method))
    else if (count === 0) this.#options.stream.expect(this.#received.unfinishedBytes)
    // Some clients need an open window even for the empty frame that ends the request.
    else this.#options.stream.expect(PREFIX_BYTES + this.#requests.peek()!.length)
  }

  /** Releases the stream when the work for the call has ended. */
  async #run(work: Promise<void>): Promise<void> {
    this.#isRunning = true
    try {
      try {
        await work
      } catch (error) {
        this.#fail(error)
      } finally {
        this.#isRunning = false
        this.#stop()
      }
    } catch (error) {
      this.#options.stream.failConnection(error)
    }
  }

  async #serveUnary({ unary }: Extract<RpcMethod, { unary: unknown }>): Promise<void> {
    const { stream } = this.#options
    if (stream.mustReserve && !(await stream.reserve())) return
    this.hasBegun = true
    const response = await unary(this.#requests.shift()!, name => this.#header(name), this)
    // The calls of a batch end together.
    const turn = this.#budget.wait()
    if (turn) await turn
    if (!Buffer.isBuffer(response)) await this.#sendInOrder(response)
    else if (stream.mayHold(response.length)) this.#sendWhole(response, true)
    else
      throw new GrpcError(
        Status.RESOURCE_EXHAUSTED,
        'too many responses are waiting for the client to read them',
      )
    this.#finish(RESPONSE_END)
  }

  #header(name: string): string | undefined {
    const { headers, client } = this.#options
    if (name === CONNECTION_ID) return connectionIdOf(client)
    if (name === CERTIFICATE_SUBJECT) return client.certificateSubject
    return name === CLIENT_HOST ? client.remote.host : headers.get(name)
  }

  async #serveStream({ stream: serve }: Extract<RpcMethod, { stream: unknown }>): Promise<void> {
    const { stream } = this.#options
    if (stream.mustReserve && !(await stream.reserve())) return
    await serve({
      headers: name => this.#header(name),
      requests: this.#readRequests(),
      send: response => {
        this.hasBegun = true
        if (this.#sending || !Buffer.isBuffer(response))
          return this.#sendInOrder(response).then(() => this.#whenReady())
        this.#sendWhole(response)
        return this.#whenReady()
      },
      signal: stream.signal,
      prioritize: () => {
        this.#budget = this.#options.prioritize()
      },
    })
    await this.#sending
    this.#finish(RESPONSE_END)
  }

  async *#readRequests(): AsyncIterable<Buffer> {
    const { stream } = this.#options
    while (!this.#hasEnded) {
      if (this.#login === 'checking') {
        await new Promise<void>(resolve => (this.#wake = resolve))
        continue
      }
      const request = this.#requests.shift()
      if (request) {
        const more = Math.max(0, request.length - this.#keptBytes)
        this.#keptBytes += more
        stream.use(PREFIX_BYTES + request.length, more - MESSAGE_OVERHEAD)
        this.hasBegun = true
        if (!this.#hasEnded) yield request
        // A procedure that sends nothing would otherwise take all buffered requests in one turn.
        if (this.#requests.length > 0) await this.#budget.pause()
      } else if (this.#hasAllRequests) return
      else {
        // Only now, because a request that the procedure does not take would keep the room.
        stream.expect(this.#received.unfinishedBytes)
        await new Promise<void>(resolve => (this.#wake = resolve))
      }
    }
  }

  /** Resolves when the client is ready for more, and other work has had its turn. */
  #whenReady(): Promise<void> {
    const { stream } = this.#options
    return this.#budget.pause()?.then(() => stream.whenReady()) ?? stream.whenReady()
  }

  #start(): void {
    if (!this.#hasStarted) this.#options.stream.sendHeaders(RESPONSE_START)
    this.#hasStarted = true
  }

  #sendWhole(response: Buffer, isLast = false): void {
    const { stream } = this.#options
    this.#start()
    if (response.length < UNCOPIED_BYTES_MIN) {
      stream.send(frameMessage(response), isLast)
      return
    }
    stream.send(prefixOf(response.length))
    stream.send(response)
  }

  /** Sends a message after those that were sent before. If that fails, the call ends. */
  #sendInOrder(message: RpcMessage): Promise<void> {
    const before = this.#sending
    const send = async () => {
      if (Buffer.isBuffer(message)) {
        await before
        return this.#sendWhole(message)
      }
      if (this.#hasEnded) return message.release()
      this.#unreleased ??= new Set()
      this.#unreleased.add(message)
      await before
      await this.#sendStreamed(message)
      if (this.#unreleased.delete(message)) message.release()
    }
    const sending = send()
      .catch(error => this.#fail(error))
      .then(() => {
        if (this.#sending === sending) this.#sending = undefined
      })
    this.#sending = sending
    return sending
  }

  async #sendStreamed(message: StreamedBytes): Promise<void> {
    const { stream } = this.#options
    let length = 0
    let keptBytes = 0
    // Only a response that has begun can wait for its window.
    if (stream.beginsWithoutWindow) this.#start()
    await stream.withRoom('parts', async () => {
      keptBytes = stream.hasRoomForLong ? STREAMING_BYTES : SHORT_BYTES
      length = await message.measure(keptBytes)
      if (length > keptBytes) return
      // In the same room, because `measure` may have kept the bytes.
      if (length > SHORT_BYTES) stream.countAsLong()
      await this.#sendParts(message, length, false)
    })
    if (length <= keptBytes) return
    requireSendable(length)
    await stream.withRoom('long', () => this.#sendParts(message, length, true))
  }

  /** Sends a message. Its last bytes leave only when it is certain that no others follow. */
  async #sendParts(message: StreamedBytes, length: number, isPaced: boolean): Promise<void> {
    const { stream } = this.#options
    const gathered = [prefixOf(length)]
    let left = length
    const send = () => {
      this.#start()
      for (const bytes of gathered.splice(0)) stream.send(bytes)
      this.#isInMessage = left > 0
    }
    if (this.#hasEnded) return
    for await (const part of message.parts()) {
      gathered.push(part)
      left -= part.length
      if (left < 0) break
      if (isPaced && left > 0) {
        send()
        await this.#whenReady()
      }
      if (this.#hasEnded) return
    }
    if (left !== 0) throw new Error('a response has changed its length')
    send()
  }

  #fail(error: unknown): void {
    if (this.#hasEnded) return
    const { code, message } = error as RpcFailure
    const status = typeof code === 'number' ? code : Status.INTERNAL
    if (this.#isInMessage)
      this.#options.stream.reset(
        status === Status.DEADLINE_EXCEEDED ? constants.NGHTTP2_CANCEL : constants.NGHTTP2_INTERNAL_ERROR,
      )
    this.#finish({
      'grpc-status': String(status),
      'grpc-message': encodeText(message.slice(0, MESSAGE_LENGTH_MAX)),
      ...(status === Status.UNIMPLEMENTED && { 'grpc-accept-encoding': 'identity' }),
    })
  }

  #finish(status: OutgoingHttpHeaders): void {
    if (this.#hasEnded) return
    this.#options.stream.finish(this.#hasStarted ? status : { ...RESPONSE_START, ...status })
    this.#stop()
  }

  #stop(): void {
    this.#hasEnded = true
    this.#deadline?.cancel()
    if (this.#unreleased) for (const message of this.#unreleased) message.release()
    this.#unreleased?.clear()
    this.#wake?.()
    if (!this.#isRunning) this.#options.stream.release()
  }
}

function findMethod(headers: RequestHeaders, methods: RpcMethods): RpcMethod {
  const encoding = headers.get('grpc-encoding') ?? 'identity'
  if (encoding !== 'identity') {
    const text = `grpc: Decompressor is not installed for grpc-encoding "${encoding}"`
    throw new GrpcError(Status.UNIMPLEMENTED, text)
  }
  const path = headers.get(':path') ?? ''
  const method = methods.get(path)
  if (method) return method
  const [, service, name] = path.split('/')
  const isKnown = [...methods.keys()].some(one => one.startsWith(`/${service}/`))
  const text = isKnown ? `unknown method ${name} for service ${service}` : `unknown service ${service}`
  throw new GrpcError(Status.UNIMPLEMENTED, text)
}

/** Returns a timeout in milliseconds, or undefined if there is none. */
function parseTimeout(timeout: string | undefined): number | undefined {
  if (timeout === undefined) return undefined
  const unit = units[timeout.slice(-1)]
  const number = timeout.slice(0, -1)
  if (unit === undefined || !/^\d{1,8}$/.test(number))
    throw new GrpcError(Status.INTERNAL, `malformed grpc-timeout: ${timeout}`)
  return Math.ceil(Number(number) * unit)
}

/** Encodes a text for a header, in which only printable characters of ASCII are allowed. */
function encodeText(text: string): string {
  const encode = (byte: number) => `%${byte.toString(16).toUpperCase().padStart(2, '0')}`
  return [...Buffer.from(text)]
    .map(byte => (byte >= 0x20 && byte < 0x7f && byte !== 0x25 ? String.fromCharCode(byte) : encode(byte)))
    .join('')
}
