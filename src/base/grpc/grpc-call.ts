/**
 * One call with gRPC: lets a procedure answer the request of a stream.
 *
 * The status of a call is in the headers that follow its last message. Compressed requests are refused, and
 * the client learns that it must not compress.
 */
import type { Clock, Timer } from '../clock.ts'
import type { Connection } from '../network.ts'
import { Queue } from '../queue.ts'
import {
  bytesOf,
  CERTIFICATE_SUBJECT,
  CLIENT_HOST,
  type RpcCaller,
  type RpcFailure,
  type RpcMethod,
  type RpcMethods,
} from '../rpc.ts'
import { frameMessage, GrpcError, MessageReader, PREFIX_BYTES, prefixOf, Status } from './grpc-messages.ts'
import type { Headers } from './header-decoder.ts'
import { type HeaderList, RESPONSE_END, RESPONSE_START } from './header-encoder.ts'
import type { Http2Stream, StreamEvents } from './http2-stream.ts'

/** The units of the header `grpc-timeout`, in milliseconds. */
const units: Readonly<Record<string, number>> = { H: 3_600_000, M: 60_000, S: 1_000, m: 1, u: 1e-3, n: 1e-6 }

/** Memory for a message besides its bytes. */
const MESSAGE_OVERHEAD = 150
/** Size from which a response is not copied only to get a prefix. */
const UNCOPIED_BYTES_MIN = 64 << 10

/** Without a reason, each aborted signal would make one, with a stack trace. */
const GONE = new Error('the client has gone')

export interface CallOptions {
  readonly stream: Http2Stream
  readonly headers: Headers
  readonly methods: RpcMethods
  readonly clock: Clock
  /** Size of the largest message that is received. */
  readonly messageBytes: number
  readonly client: Pick<Connection, 'remote' | 'certificateSubject'>
}

export class GrpcCall implements StreamEvents, RpcCaller {
  timeoutMs: number | undefined
  readonly #options: CallOptions
  readonly #received: MessageReader
  readonly #requests = new Queue<Buffer>()
  #method: RpcMethod | undefined
  #hasAllRequests = false
  /** Size of the largest request of a stream. A procedure that waits may still have it in memory. */
  #keptBytes = 0
  /** Wakes the procedure that waits for the next request of a stream. */
  #wake: (() => void) | undefined
  /** Aborted when the client no longer waits. Only streams need it. */
  #gone: AbortController | undefined
  #deadline: Timer | undefined
  #isRunning = false
  #hasStarted = false
  #hasEnded = false

  constructor(options: CallOptions) {
    this.#options = options
    this.#received = new MessageReader(options.messageBytes)
    const { headers, methods, clock } = options
    try {
      this.#method = findMethod(headers, methods)
      this.timeoutMs = parseTimeout(headers.get('grpc-timeout'))
      const expire = () => this.#fail(new GrpcError(Status.DEADLINE_EXCEEDED, 'context deadline exceeded'))
      if (this.timeoutMs !== undefined) this.#deadline = clock.after(this.timeoutMs, expire, 'grpc-deadline')
    } catch (error) {
      this.#fail(error)
    }
    if (this.#method && 'stream' in this.#method) void this.#run(this.#serveStream(this.#method))
  }

  get hasGone(): boolean {
    return this.#hasEnded
  }

  get connection(): object {
    return this.#options.client
  }

  data(bytes: Buffer): void {
    if (this.#hasEnded) return
    try {
      for (const message of this.#received.read(bytes)) {
        this.#requests.push(message)
        this.#options.stream.hold(MESSAGE_OVERHEAD)
      }
      if (this.#method && 'unary' in this.#method && this.#requests.length > 1) this.#refuseCount()
      this.#wake?.()
    } catch (error) {
      this.#fail(error)
    }
  }

  end(): void {
    if (this.#hasEnded) return
    this.#hasAllRequests = true
    if (!this.#received.isEmpty) this.#fail(new GrpcError(Status.INTERNAL, 'unexpected EOF'))
    else if (this.#method && 'unary' in this.#method) void this.#run(this.#serveUnary(this.#method))
    this.#wake?.()
  }

  cancel(): void {
    this.#stop()
  }

  /** Releases the stream when the work for the call has ended. */
  async #run(work: Promise<void>): Promise<void> {
    this.#isRunning = true
    try {
      await work
    } catch (error) {
      this.#fail(error)
    }
    this.#isRunning = false
    this.#stop()
  }

  async #serveUnary({ unary }: Extract<RpcMethod, { unary: unknown }>): Promise<void> {
    if (this.#requests.length !== 1) this.#refuseCount()
    const response = await unary(this.#requests.shift()!, name => this.#header(name), this)
    this.#send(Buffer.isBuffer(response) ? response : await bytesOf(response))
    this.#finish(RESPONSE_END)
  }

  #header(name: string): string | undefined {
    const { headers, client } = this.#options
    if (name === CERTIFICATE_SUBJECT) return client.certificateSubject
    return name === CLIENT_HOST ? client.remote.host : headers.get(name)
  }

  #refuseCount(): never {
    throw new GrpcError(Status.INTERNAL, `cardinality violation: ${this.#requests.length} requests`)
  }

  async #serveStream({ stream: serve }: Extract<RpcMethod, { stream: unknown }>): Promise<void> {
    const { stream } = this.#options
    this.#gone = new AbortController()
    await serve({
      headers: name => this.#header(name),
      requests: this.#readRequests(),
      send: async response => {
        this.#send(Buffer.isBuffer(response) ? response : await bytesOf(response))
        return stream.whenReady()
      },
      signal: this.#gone.signal,
    })
    this.#finish(RESPONSE_END)
  }

  async *#readRequests(): AsyncIterable<Buffer> {
    while (!this.#hasEnded) {
      const request = this.#requests.shift()
      if (request) {
        this.#options.stream.use(PREFIX_BYTES + request.length)
        const more = Math.max(0, request.length - this.#keptBytes)
        this.#keptBytes += more
        this.#options.stream.hold(more - MESSAGE_OVERHEAD)
        yield request
      } else if (this.#hasAllRequests) return
      else await new Promise<void>(resolve => (this.#wake = resolve))
    }
  }

  #send(response: Buffer): void {
    if (this.#hasEnded) return
    const { stream } = this.#options
    if (!this.#hasStarted) stream.sendHeaders(RESPONSE_START)
    this.#hasStarted = true
    if (response.length < UNCOPIED_BYTES_MIN) {
      stream.send(frameMessage(response))
      return
    }
    stream.send(prefixOf(response))
    stream.send(response)
  }

  #fail(error: unknown): void {
    const { code, message } = error as RpcFailure
    const status = typeof code === 'number' ? code : Status.INTERNAL
    this.#finish([
      ['grpc-status', String(status)],
      ['grpc-message', encodeText(message)],
      ...(status === Status.UNIMPLEMENTED ? ([['grpc-accept-encoding', 'identity']] as const) : []),
    ])
  }

  #finish(status: HeaderList): void {
    if (this.#hasEnded) return
    this.#options.stream.finish(this.#hasStarted ? status : [...RESPONSE_START, ...status])
    this.#stop()
  }

  #stop(): void {
    this.#hasEnded = true
    this.#deadline?.cancel()
    this.#gone?.abort(GONE)
    this.#wake?.()
    if (!this.#isRunning) this.#options.stream.release()
  }
}

function findMethod(headers: Headers, methods: RpcMethods): RpcMethod {
  if (headers.get(':method') !== 'POST' || !headers.get('content-type')?.startsWith('application/grpc'))
    throw new GrpcError(Status.INTERNAL, 'this is no request with gRPC')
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
