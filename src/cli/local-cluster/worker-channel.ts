/**
 * Carries requests for health and metrics from the supervisor of `--workers` to a worker, and the responses
 * back. They use the channel between the two processes, so a worker needs no port for them.
 *
 * A worker checks the rights of the client itself, with the client's own address.
 */
import { type Clock, waitAtMost } from '../../base/clock.ts'
import type { HttpHandler, HttpRequest, HttpResponse } from '../../base/http/http.ts'
import { NO_BODY, responseTo } from '../../base/http/http-exchange.ts'
import type { Certificates } from '../../certificates/certificates.ts'
import type { KeyStoreIdentity } from '../../security/key-store/key-store.ts'
import type { ProxyMessage, WorkerProxy } from './worker-proxy.ts'

/** A response of a worker. */
export interface WorkerHttpResponse {
  readonly status: number
  readonly headers: Readonly<Record<string, string>> | undefined
  readonly body: string
}

/** A request for a worker. */
export interface WorkerHttpRequest extends Pick<HttpRequest, 'method' | 'url' | 'clientHost'> {
  readonly id: number
  readonly authorization: string | undefined
}

/** A message of a worker. The first one says that it listens. */
export type WorkerMessage =
  | { readonly type: 'listens' }
  | { readonly type: 'identity'; readonly identity: KeyStoreIdentity }
  | ProxyMessage
  | ({ readonly type: 'answer'; readonly id: number } & WorkerHttpResponse)

/** Time after which a worker counts as hanging. Prometheus waits for ten seconds. */
const PATIENCE_MS = 5_000

/** Lets this process answer its supervisor. */
export function answerSupervisor(handler: HttpHandler, certificates: Pick<Certificates, 'lend'>): void {
  // The supervisor may close the channel at any moment.
  const send = (message: WorkerMessage) => process.connected && process.send?.(message, () => {})
  let proxy: Promise<WorkerProxy> | undefined
  process.on('message', async (message: WorkerHttpRequest | ProxyMessage | { type: 'outages' }) => {
    if ('type' in message) {
      if (message.type !== 'proxy') return
      proxy ??= import('./worker-proxy.ts').then(({ WorkerProxy }) => new WorkerProxy(send, handler))
      return (await proxy).receive(message)
    }
    const { id, authorization, ...question } = message
    const header = (name: string) => (name === 'authorization' ? authorization : undefined)
    const request = { ...question, header, body: NO_BODY, signal: new AbortController().signal }
    const { status, headers, body = '' } = await handler(request).catch(responseTo)
    send({ type: 'answer', id, status, headers, body: String(body) })
  })
  send({ type: 'listens' })
  certificates.lend(identity => send({ type: 'identity', identity }))
}

/** The supervisor's end of the channel to one process. */
export class WorkerChannel {
  readonly #send: (message: WorkerHttpRequest | ProxyMessage) => void
  readonly #clock: Clock
  readonly #waiting = new Map<number, (answer: WorkerHttpResponse | 'starting' | 'hanging') => void>()
  #proxy: WorkerProxy | undefined
  #listens = false
  #lastId = 0

  constructor(send: (message: WorkerHttpRequest | ProxyMessage) => void, clock: Clock) {
    this.#send = send
    this.#clock = clock
  }

  /** Returns the response of the worker, or why there is none. */
  async ask({
    method,
    url,
    clientHost,
    header,
  }: HttpRequest): Promise<WorkerHttpResponse | 'starting' | 'hanging'> {
    if (!this.#listens) return 'starting'
    const id = ++this.#lastId
    const answered = new Promise<WorkerHttpResponse | 'starting' | 'hanging'>(resolve =>
      this.#waiting.set(id, resolve),
    )
    this.#send({ id, method, url, clientHost, authorization: header('authorization') })
    const answer = await waitAtMost(this.#clock, PATIENCE_MS, answered, 'worker-answer')
    this.#waiting.delete(id)
    return answer ?? 'hanging'
  }

  /** Passes on a request with its body, and streams the response. Undefined while the worker starts. */
  async forward(request: HttpRequest): Promise<HttpResponse | undefined> {
    const { WorkerProxy } = await import('./worker-proxy.ts')
    this.#proxy ??= new WorkerProxy(this.#send)
    return this.#listens ? this.#proxy.forward(request) : undefined
  }

  receive(message: Exclude<WorkerMessage, { type: 'identity' }>): void {
    if (message.type === 'listens') this.#listens = true
    else if (message.type === 'proxy') this.#proxy?.receive(message)
    else this.#waiting.get(message.id)?.(message)
  }

  /** Called when the process has ended. The supervisor starts another one. */
  close(): void {
    this.#listens = false
    this.#proxy?.close()
    for (const resolve of this.#waiting.values()) resolve('starting')
  }
}
