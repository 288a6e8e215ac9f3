import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { type ConnectionOptions, connect as connectWithTls } from 'node:tls'
import { NodeRandom } from '../../../src/base/node/node-random.ts'
import { type ClientLogin, logIn } from '../../../src/client/login.ts'
import { decodeFrom } from '../../../src/protocol/codec.ts'
import { FrameAssembler } from '../../../src/protocol/frame.ts'
import { encodeRequest, readResponseHeader } from '../../../src/protocol/header.ts'
import { Reader } from '../../../src/protocol/reader.ts'
import type { AnyApi, Api, Decoded, Encodable, Fields } from '../../../src/protocol/schema.ts'

/** A test client with one connection. It can use any API in any version, and send invalid bytes. */
export class RawClient {
  readonly #socket: Socket
  readonly #waiting = new Map<number, Waiter>()
  #correlationId = 0
  /** Resolves when the broker has closed the connection. */
  readonly closed: Promise<void>

  private constructor(socket: Socket) {
    this.#socket = socket
    const assembler = new FrameAssembler({
      frameBytesMax: 200 << 20,
      frameBytesMin: 4,
      deliver: frame => {
        const correlationId = frame.readInt32BE(0)
        this.#waiting.get(correlationId)?.resolve(frame)
        this.#waiting.delete(correlationId)
      },
    })
    socket.on('data', (chunk: Buffer) => assembler.push(chunk))
    socket.on('error', () => {})
    // Does not await `once`, because that promise would reject if the connection was reset.
    this.closed = new Promise(resolve => {
      socket.once('close', () => {
        for (const { reject } of this.#waiting.values()) reject(closedError())
        this.#waiting.clear()
        resolve()
      })
    })
  }

  /**
   * Connects to a broker, with TLS if `tls` has options for it, such as `{ ca }` with the certificate of the
   * authority, or `{ ca, key, cert }`.
   */
  static async connect(port: number, host = '127.0.0.1', tls?: ConnectionOptions): Promise<RawClient> {
    const socket = tls ? connectWithTls({ host, port, ...tls }) : connect({ host, port, noDelay: true })
    await once(socket, tls ? 'secureConnect' : 'connect')
    return new RawClient(socket)
  }

  /** Logs in. Returns the lifetime of the session in milliseconds, or 0 if it does not end. */
  logIn(login: ClientLogin): Promise<number> {
    const address = { host: this.#socket.remoteAddress!, port: this.#socket.remotePort! }
    return logIn(login, {
      address,
      ask: (api, body) => this.request(api, api.versions[1], body),
      random: new NodeRandom(),
    })
  }

  /** Sends a request, and returns the decoded response. Rejects if the broker closes the connection. */
  async request<Request extends Fields, Response extends Fields>(
    api: Api<Request, Response>,
    version: number,
    body: Encodable<Request>,
    clientId: string | null = 'test',
  ): Promise<Decoded<Response>> {
    const correlationId = ++this.#correlationId
    const frame = this.#answerTo(correlationId)
    this.send(Buffer.concat(encodeRequest(api, version, { correlationId, clientId }, body)))
    return decodeAnswer(api, version, await frame)
  }

  /** Sends a request without waiting for a response. */
  tell<Request extends Fields, Response extends Fields>(
    api: Api<Request, Response>,
    version: number,
    body: Encodable<Request>,
  ): void {
    const header = { correlationId: ++this.#correlationId, clientId: 'test' }
    this.send(Buffer.concat(encodeRequest(api, version, header, body)))
  }

  /** Calls `send`, and passes all that it sends at once to the operating system. Returns its result. */
  together<T>(send: () => T): T {
    this.#socket.cork()
    try {
      return send()
    } finally {
      this.#socket.uncork()
    }
  }

  /** Stops reading what the broker sends. */
  stopReading(): void {
    this.#socket.pause()
  }

  resumeReading(): void {
    this.#socket.resume()
  }

  /** The number of bytes that are waiting in this client, because the connection does not accept them yet. */
  get unsentBytes(): number {
    return this.#socket.writableLength
  }

  /** Sends bytes unchanged. */
  send(bytes: Buffer): void {
    this.#socket.write(bytes)
  }

  /**
   * Waits for the response to a request that was sent with `send`. Returns the bytes after the correlation
   * id.
   */
  async answerBytes(correlationId: number): Promise<Buffer> {
    return (await this.#answerTo(correlationId)).subarray(4)
  }

  async close(): Promise<void> {
    this.#socket.destroy()
    await this.closed
  }

  #answerTo(correlationId: number): Promise<Buffer> {
    if (this.#socket.closed) return Promise.reject(closedError())
    return new Promise((resolve, reject) => this.#waiting.set(correlationId, { resolve, reject }))
  }
}

interface Waiter {
  resolve: (frame: Buffer) => void
  reject: (error: Error) => void
}

const closedError = () => new Error('the broker closed the connection')

function decodeAnswer<Request extends Fields, Response extends Fields>(
  api: Api<Request, Response>,
  version: number,
  frame: Buffer,
): Decoded<Response> {
  const reader = new Reader(frame)
  readResponseHeader(reader, api as AnyApi, version)
  return decodeFrom(reader, api.response, version)
}
