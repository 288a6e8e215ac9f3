/** Sends the requests of the workload, each to any broker and on a connection of its own. */
import { withTimeout } from '../../../src/base/clock.ts'
import { PortClient, type SentHeaders } from '../../support/clients/port-client.ts'
import type { Actors } from '../actors.ts'
import type { EventEnvironment } from '../environment.ts'

/** A client outlasts an election, and gives up on a node that stays paused. */
const TIMEOUT_MS = 2_500
/** The bus remembers an `Idempotency-Key` for two minutes, so no request is repeated for longer. */
const PATIENCE_MS = 90_000
const PAUSE_MS = 200
const LATE = () => new Error('no response in time')

interface Call {
  readonly port: 'events' | 'kv'
  /** The method and the path, such as `PUT /a`. */
  readonly line: string
  readonly body?: unknown
  readonly headers?: SentHeaders
}

export class HttpCallers {
  readonly #stage: EventEnvironment
  readonly #actors: Actors
  readonly #errors: string[]

  /** `errors` gets the responses that a client may never get. */
  constructor(stage: EventEnvironment, actors: Actors, errors: string[]) {
    this.#stage = stage
    this.#actors = actors
    this.#errors = errors
  }

  /** Resolves with undefined if there is no response, or one that asks the client to try again. */
  async call({ port, line, body, headers }: Call, timeoutMs = TIMEOUT_MS) {
    const client = this.#connect(port)
    const sent = body === undefined ? '' : JSON.stringify(body)
    const fetching = client.fetch(line, sent, { 'content-type': 'application/json', ...headers })
    const response = await withTimeout(this.#stage.clock, timeoutMs, fetching, LATE, 'call').catch(error => ({
      status: 503,
      body: String(error),
    }))
    void client.close()
    const [status, text] = [response.status, String(response.body)]
    // The store has its own workload, which judges its errors.
    if (status < 300 || (status === 404 && line.startsWith('DELETE')))
      return { json: JSON.parse(text || '{}') }
    this.#actors.lastError = `${line} was answered with ${status} ${text}`
    if (port === 'events' && status !== 503 && status !== 429) this.#errors.push(this.#actors.lastError)
    return undefined
  }

  /** Repeats a request until it succeeds, and returns the JSON of the response. */
  async insist(call: Call, timeoutMsOf?: () => number | undefined) {
    const { clock } = this.#stage
    for (const endMs = clock.mono() + PATIENCE_MS; clock.mono() < endMs; await this.#actors.pause(PAUSE_MS)) {
      const response = await this.call(call, timeoutMsOf?.())
      if (response) return response.json
    }
    throw new Error(`no success in ${PATIENCE_MS} ms: ${this.#actors.lastError}`)
  }

  /** Passes on the messages of Server-Sent Events for some time, or until `take` returns false. */
  async follow(path: string, headers: SentHeaders, forMs: number, take: (message: string) => boolean) {
    const client = this.#connect('events')
    let isOpen = true
    const read = async () => {
      const exchange = await client.open(`GET ${path}`, { accept: 'text/event-stream', ...headers })
      void exchange.write(Buffer.alloc(0), true)
      let rest = ''
      for await (const part of exchange.body()) {
        const messages = (rest + part).split('\n\n')
        rest = messages.pop()!
        if (!isOpen || !messages.every(take)) return
      }
      // `EventSource` would give up for good.
      const status = exchange.headers[':status']
      if (status !== '200' && status !== '503')
        this.#errors.push(`a stream has the status ${status}: ${rest}`)
    }
    await withTimeout(this.#stage.clock, forMs, read(), LATE, 'follow').catch(this.#actors.note)
    isOpen = false
    void client.close()
  }

  #connect(port: Call['port']): PortClient {
    const { network, random } = this.#stage
    const brokers = this.#stage.ports()
    return new PortClient(network, brokers[random.below(brokers.length)]![port])
  }
}
