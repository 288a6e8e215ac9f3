/**
 * One request with HTTP/2 that does not use gRPC. It gets the same answer as with HTTP/1.1.
 *
 * If a body fails after its status is sent, the stream is reset. So the client cannot take a part of it for
 * the whole.
 */
import { CLIENT_HOST } from '../rpc.ts'
import { lengthHeaderOf, refusalOf, type WebHandler, type WebResponse, type WritePart } from '../web.ts'
import { GrowingBuffer } from './grpc-messages.ts'
import type { Headers } from './header-decoder.ts'
import { Http2Error } from './http2-frames.ts'
import { type Http2Stream, REQUEST_WINDOW, SMALL_REQUEST_BYTES, type StreamEvents } from './http2-stream.ts'

export interface WebOptions {
  readonly answer: WebHandler
  readonly bodyBytesMax: number
}

export class WebCall implements StreamEvents {
  hasBegun = false
  readonly #stream: Http2Stream
  readonly #headers: Headers
  readonly #options: WebOptions
  readonly #clientHost: string
  readonly #body = new GrowingBuffer()

  constructor(stream: Http2Stream, headers: Headers, options: WebOptions, clientHost: string) {
    this.#stream = stream
    this.#headers = headers
    this.#options = options
    this.#clientHost = clientHost
  }

  data(bytes: Buffer): void {
    const { length } = this.#body.append(bytes)
    const { bodyBytesMax } = this.#options
    const { contentLength } = this.#stream
    if ((contentLength ?? length) > bodyBytesMax) void this.#run(async () => refusalOf(413))
    else if (length > REQUEST_WINDOW / 2)
      this.#stream.expect(
        contentLength ?? (length < SMALL_REQUEST_BYTES ? SMALL_REQUEST_BYTES : bodyBytesMax),
      )
  }

  end(): void {
    const stream = this.#stream
    const body = this.#body.bytes
    // An answer may take days, so the body makes room for other uploads.
    stream.use(body.length, body.length)
    void this.#run(async () => {
      if (stream.isCancelled || (stream.mustReserve && !(await stream.reserve()))) return refusalOf(503)
      const header = (name: string) => this.#header(name)
      const [method, url] = [header(':method')!, header(':path')!]
      const { signal } = stream
      return this.#options.answer({ method, url, clientHost: this.#clientHost, header, body, signal })
    })
  }

  cancel(): void {
    if (!this.hasBegun) this.#stream.release()
  }

  #header(name: string): string | undefined {
    if (name === CLIENT_HOST) return this.#clientHost
    return (name === 'host' ? this.#headers.get(':authority') : undefined) ?? this.#headers.get(name)
  }

  async #run(answer: () => Promise<WebResponse>): Promise<void> {
    if (this.hasBegun) return
    this.hasBegun = true
    try {
      await this.#send(await answer().catch(() => refusalOf(500)))
      this.#stream.finish([])
    } catch {
      this.#stream.reset(Http2Error.INTERNAL_ERROR)
    }
    this.#stream.release()
  }

  async #send({ status, headers, body = '' }: WebResponse): Promise<void> {
    const stream = this.#stream
    const begin = (length: object) => {
      const all = Object.entries({ ':status': status, ...length, ...headers })
      stream.sendHeaders(all.map(([name, value]) => [name.toLowerCase(), String(value)]))
    }
    const isHead = this.#header(':method') === 'HEAD'
    if (typeof body === 'function') {
      begin({})
      if (!isHead) await body(part => this.#write(part))
      return
    }
    const bytes = Buffer.from(body)
    if (!stream.mayHold(bytes.length)) return this.#send(refusalOf(503))
    begin(lengthHeaderOf(status, bytes.length))
    if (!isHead) stream.send(bytes)
  }

  async #write(part: Parameters<WritePart>[0]): Promise<void> {
    const stream = this.#stream
    const send = (text: string) => {
      stream.send(Buffer.from(text))
      return stream.whenReady()
    }
    if (typeof part === 'string') return send(part)
    await stream.withRoom('long', async () => {
      for await (const text of part) {
        await send(text)
        if (stream.isCancelled) return
      }
    })
  }
}
