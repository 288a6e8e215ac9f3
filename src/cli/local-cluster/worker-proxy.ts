/**
 * Carries the console's requests from the supervisor of `--workers` to a worker, over the channel between the
 * two processes. The worker sees the client's own address and login. The two sides take turns:
 *
 *     supervisor   request        body         more        more
 *     worker               read         head         part        end
 *
 * So the worker decides how large a body may be, and a slow browser holds its stream back. Either side ends
 * an exchange with `close`.
 */
import { assert } from '../../base/assert.ts'
import {
  HttpError,
  type HttpHandler,
  type HttpRequest,
  type HttpResponse,
  type WritePart,
} from '../../base/http/http.ts'
import { bufferOf, responseTo } from '../../base/http/http-exchange.ts'
import { jsonResponse } from '../../services/router.ts'

type Step =
  | ({ kind: 'request'; headers: Record<string, string | undefined> } & Pick<
      HttpRequest,
      'method' | 'url' | 'clientHost'
    >)
  | ({ kind: 'head' } & Pick<HttpResponse, 'status' | 'headers'>)
  | { kind: 'read'; bytesMax: number }
  | { kind: 'body' | 'part'; base64: string }
  | { kind: 'more' | 'end' | 'close' }

export interface ProxyMessage {
  readonly type: 'proxy'
  readonly id: number
  readonly step: Step
}

/** The headers that a service reads. The supervisor's port has checked `Host` and `Origin` already. */
const HEADERS = ['accept-encoding', 'authorization', 'content-type', 'token']
/** The most bytes of a response in one message. */
const PART_BYTES = 256 << 10

/** One side of the channel. */
export class WorkerProxy {
  readonly #send: (message: ProxyMessage) => void
  readonly #handler: HttpHandler | undefined
  readonly #exchanges = new Map<number, { ended: AbortController; answer?: PromiseWithResolvers<Step> }>()
  #lastId = 0

  /** Only a worker has a `handler`. */
  constructor(send: (message: ProxyMessage) => void, handler?: HttpHandler) {
    this.#send = send
    this.#handler = handler
  }

  async forward({ method, url, clientHost, header, body, signal }: HttpRequest): Promise<HttpResponse> {
    const { ask, close } = this.#open(++this.#lastId)
    signal.addEventListener('abort', close)
    try {
      const headers = Object.fromEntries(HEADERS.map(name => [name, header(name)]))
      let step = await ask({ kind: 'request', method, url, clientHost, headers })
      if (step.kind === 'read')
        step = await ask({ kind: 'body', base64: (await body.read(step.bytesMax)).toString('base64') })
      const { kind: _, ...head } = step as Step & { kind: 'head' }
      return {
        ...head,
        async body(write) {
          try {
            for (
              let next = await ask({ kind: 'more' });
              next.kind === 'part';
              next = await ask({ kind: 'more' })
            )
              await write(Buffer.from(next.base64, 'base64'))
          } finally {
            close()
          }
        },
      }
    } catch (error) {
      close()
      throw error
    }
  }

  receive({ id, step }: ProxyMessage): void {
    if (step.kind === 'request') void this.#serve(id, step)
    else if (step.kind === 'close') this.#end(id)
    else this.#exchanges.get(id)?.answer?.resolve(step)
  }

  /** Ends all exchanges, because the other process has ended. */
  close(): void {
    for (const id of this.#exchanges.keys()) this.#end(id)
  }

  async #serve(id: number, { headers, method, url, clientHost }: Step & { kind: 'request' }): Promise<void> {
    const { ask, close, signal } = this.#open(id)
    const read = async (bytesMax: number) =>
      Buffer.from(((await ask({ kind: 'read', bytesMax })) as { base64: string }).base64, 'base64')
    const whole = {
      read,
      [Symbol.asyncIterator]: () => assert(false, 'a worker reads a body whole') as never,
    }
    const request = { method, url, clientHost, header: (name: string) => headers[name], body: whole, signal }
    const { body = '', status, headers: answered = {} } = await this.#handler!(request).catch(responseTo)
    // Like a server, this drops the parts for a client that has gone, and always calls the function.
    const tell = (step: Step) => ask(step).catch(() => {})
    const write: WritePart = async part => {
      for await (const piece of typeof part === 'string' || ArrayBuffer.isView(part) ? [part] : part) {
        const bytes = bufferOf(piece)
        for (let at = 0; at < bytes.length; at += PART_BYTES)
          await tell({ kind: 'part', base64: bytes.toString('base64', at, at + PART_BYTES) })
        if (signal.aborted) return
      }
    }
    await tell({ kind: 'head', status, headers: answered })
    await (typeof body === 'function' ? body(write) : write(body)).then(() => tell({ kind: 'end' }), close)
  }

  #open(id: number) {
    const ended = new AbortController()
    this.#exchanges.set(id, { ended })
    const ask = async (step: Step) => {
      ended.signal.throwIfAborted()
      const answer = Promise.withResolvers<Step>()
      this.#exchanges.set(id, { ended, answer })
      this.#send({ type: 'proxy', id, step })
      return answer.promise
    }
    const close = () => {
      if (!ended.signal.aborted) this.#send({ type: 'proxy', id, step: { kind: 'close' } })
      this.#end(id)
    }
    return { ask, close, signal: ended.signal }
  }

  #end(id: number): void {
    const exchange = this.#exchanges.get(id)
    this.#exchanges.delete(id)
    const error = new HttpError(
      jsonResponse(503, { error: 'BROKER_NOT_AVAILABLE', message: 'the worker has exited' }),
    )
    exchange?.ended.abort(error)
    exchange?.answer?.reject(error)
  }
}
