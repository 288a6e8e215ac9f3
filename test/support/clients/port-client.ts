/**
 * A client of HTTP/2 and gRPC that needs only a `Network`, so it also runs in a simulation. It connects with
 * its first request, and again after it has lost its connection.
 *
 * It obeys flow control in both directions. So a test can be a slow reader, and can count what a server
 * takes.
 */
import { frameMessage, MessageReader } from '../../../src/base/grpc/grpc-messages.ts'
import type { Address, Connection, Network } from '../../../src/base/network.ts'
import { RpcError } from '../../../src/base/node/rpc-client.ts'
import { PREFACE } from './frame-client.ts'
import { HeaderDecoder } from './http2/header-decoder.ts'
import { encodeHeaders } from './http2/header-encoder.ts'
import {
  FIRST_WINDOW,
  Flag,
  FRAME_BYTES_MAX,
  FrameReader,
  FrameType,
  frameHeader,
  frameOf,
  numberFrame,
  Setting,
  settingsFrame,
  WINDOW_MAX,
} from './http2/http2-frames.ts'

export type SentHeaders = Readonly<Record<string, string>>

const CANCEL = 8
const NOTHING: Buffer = Buffer.alloc(0)
const GRPC = { 'content-type': 'application/grpc' }

export class PortClient {
  readonly #network: Network
  readonly #address: Address
  readonly #windowBytes: number
  #session: Promise<Session> | undefined

  /** `windowBytes` is how much of a response the server may send before the test reads it. */
  constructor(network: Network, address: Address, windowBytes = 1 << 20) {
    this.#network = network
    this.#address = address
    this.#windowBytes = windowBytes
  }

  /** Returns a client of the same port with a connection of its own. */
  another(windowBytes?: number): PortClient {
    return new PortClient(this.#network, this.#address, windowBytes)
  }

  /** Sends the headers of a request such as `PUT /a`. The caller writes the body, and ends it. */
  async open(line: string, headers: SentHeaders = {}): Promise<Exchange> {
    const [method, path] = line.split(' ') as [string, string]
    this.#session ??= Session.connect(this.#network, this.#address, this.#windowBytes, () => {
      this.#session = undefined
    })
    const target = { ':scheme': 'http', ':authority': headers.host ?? 'localhost', ':path': path }
    return (await this.#session).open({ ':method': method, ...target, ...headers })
  }

  /** Sends a whole request, and returns the whole response. */
  async fetch(line: string, body: string | Buffer = NOTHING, headers: SentHeaders = {}) {
    const exchange = await this.open(line, headers)
    void exchange.write(Buffer.from(body), true)
    return exchange.whole()
  }

  /** Calls a procedure with one request. Returns its last response, or throws an `RpcError`. */
  async call(path: string, request = NOTHING, headers: SentHeaders = {}): Promise<Buffer> {
    const exchange = await this.open(`POST ${path}`, { ...GRPC, ...headers })
    void exchange.write(frameMessage(request), true)
    return (await Array.fromAsync(messagesOf(exchange))).at(-1)!
  }

  /** Begins a call with streams. Await each `send` before the next one. */
  async converse(path: string, headers: SentHeaders = {}) {
    const exchange = await this.open(`POST ${path}`, { ...GRPC, ...headers })
    return {
      responses: messagesOf(exchange),
      send: (request: Buffer) => exchange.write(frameMessage(request)),
      cancel: () => exchange.cancel(),
    }
  }

  async close(): Promise<void> {
    const session = await this.#session?.catch(() => undefined)
    session?.connection.destroy()
  }
}

async function* messagesOf(exchange: Exchange): AsyncGenerator<Buffer> {
  const reader = new MessageReader(Infinity)
  for await (const bytes of exchange.body()) yield* reader.read(bytes)
  const { 'grpc-status': code, 'grpc-message': text = '' } = exchange.headers
  if (code !== '0') throw new RpcError(Number(code), decodeURIComponent(text))
}

/** One connection. */
export class Session {
  connection!: Connection
  /** Number of bytes that the server allows for all requests together, and for each one at first. */
  window = FIRST_WINDOW
  streamWindow = FIRST_WINDOW
  readonly exchanges = new Map<number, Exchange>()
  readonly #decoder = new HeaderDecoder()
  readonly #settled = Promise.withResolvers<void>()
  #nextId = 1
  #isClosed = false

  static async connect(network: Network, address: Address, windowBytes: number, onClose: () => void) {
    const session = new Session()
    const reader = new FrameReader((...frame) => session.#receive(...frame))
    const close = () => {
      onClose()
      session.#isClosed = true
      session.#settled.resolve()
      for (const exchange of session.exchanges.values()) exchange.fail('the connection was lost')
    }
    const begin = (connection: Connection) => {
      session.connection = connection
      return { data: (bytes: Buffer) => reader.read(bytes), drain() {}, close }
    }
    await network.connect(address, begin).catch(error => {
      onClose()
      throw error
    })
    const settings = settingsFrame([[Setting.INITIAL_WINDOW_SIZE, windowBytes]])
    session.send(PREFACE, settings, numberFrame(FrameType.WINDOW_UPDATE, 0, WINDOW_MAX - FIRST_WINDOW))
    await session.#settled.promise
    return session
  }

  send(...frames: Buffer[]): void {
    this.connection.send(frames)
  }

  open(headers: SentHeaders): Exchange {
    if (this.#isClosed) throw new Error('the connection was lost')
    const id = this.#nextId
    this.#nextId += 2
    const exchange = new Exchange(this, id)
    this.exchanges.set(id, exchange)
    const block = encodeHeaders(Object.entries(headers))
    this.send(frameOf(FrameType.HEADERS, Flag.END_HEADERS, id, block))
    return exchange
  }

  #receive(type: number, flags: number, id: number, payload: Buffer): void {
    const exchange = this.exchanges.get(id)
    const isLast = (flags & Flag.END_STREAM) !== 0
    if (type === FrameType.DATA) exchange?.receive({}, Buffer.from(payload), isLast)
    else if (type === FrameType.HEADERS) {
      const headers = Object.fromEntries(this.#decoder.decode(payload))
      exchange?.receive(headers, NOTHING, isLast)
    } else if (type === FrameType.RST_STREAM)
      exchange?.fail(`the stream was reset (${payload.readUInt32BE()})`)
    else if (type === FrameType.WINDOW_UPDATE && id > 0) exchange?.allow(payload.readUInt32BE())
    else if (type === FrameType.WINDOW_UPDATE) {
      this.window += payload.readUInt32BE()
      for (const one of this.exchanges.values()) one.allow(0)
    } else if (type === FrameType.SETTINGS && (flags & Flag.ACK) === 0) {
      for (let at = 0; at < payload.length; at += 6)
        if (payload.readUInt16BE(at) === Setting.INITIAL_WINDOW_SIZE)
          this.streamWindow = payload.readUInt32BE(at + 2)
      this.send(frameHeader(FrameType.SETTINGS, Flag.ACK, 0, 0))
      this.#settled.resolve()
      for (const waiting of this.exchanges.values()) waiting.allow(0)
    }
  }
}

/** A request and its response. */
export class Exchange {
  /** The headers of the response that have arrived. Later ones, such as trailers, replace earlier ones. */
  headers: SentHeaders = {}
  readonly #session: Session
  readonly #id: number
  readonly #unread: Buffer[] = []
  /** What the server has allowed besides the session's `streamWindow`, less what was sent. */
  #window = 0
  #hasEnded = false
  #failure: Error | undefined
  #change = Promise.withResolvers<void>()

  constructor(session: Session, id: number) {
    this.#session = session
    this.#id = id
  }

  /** Resolves when the server has allowed all of these bytes, or wants no more. */
  async write(bytes: Buffer, isLast = false): Promise<void> {
    const session = this.#session
    for (let at = 0; !this.#hasEnded;) {
      const window = Math.max(0, session.streamWindow + this.#window)
      const length = Math.min(bytes.length - at, window, session.window, FRAME_BYTES_MAX)
      const isWhole = at + length === bytes.length
      if (length === 0 && !isWhole) {
        await this.#change.promise
        continue
      }
      const flags = isWhole && isLast ? Flag.END_STREAM : 0
      session.send(frameOf(FrameType.DATA, flags, this.#id, bytes.subarray(at, at + length)))
      this.#window -= length
      session.window -= length
      at += length
      if (isWhole) return
    }
  }

  /** Yields the body of the response. The server can send more only as it is read. */
  async *body(): AsyncGenerator<Buffer> {
    for (;;) {
      const part = this.#unread.shift()
      if (part) {
        if (!this.#hasEnded) this.#session.send(numberFrame(FrameType.WINDOW_UPDATE, this.#id, part.length))
        yield part
      } else if (this.#failure) throw this.#failure
      else if (this.#hasEnded) return
      else await this.#change.promise
    }
  }

  async whole(): Promise<{ status: number; headers: SentHeaders; body: Buffer }> {
    const body = Buffer.concat(await Array.fromAsync(this.body()))
    return { status: Number(this.headers[':status']), headers: this.headers, body }
  }

  cancel(): void {
    if (!this.#hasEnded) this.#session.send(numberFrame(FrameType.RST_STREAM, this.#id, CANCEL))
    this.#end()
  }

  receive(headers: SentHeaders, bytes: Buffer, isLast: boolean): void {
    this.headers = { ...this.headers, ...headers }
    if (bytes.length > 0) this.#unread.push(bytes)
    if (isLast) this.#end()
    else this.#wake()
  }

  allow(bytes: number): void {
    this.#window += bytes
    this.#wake()
  }

  fail(reason: string): void {
    this.#failure = new Error(reason)
    this.#end()
  }

  #end(): void {
    this.#hasEnded = true
    this.#session.exchanges.delete(this.#id)
    this.#wake()
  }

  #wake(): void {
    this.#change.resolve()
    this.#change = Promise.withResolvers()
  }
}
