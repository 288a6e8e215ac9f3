/**
 * Sends requests to a schema registry, and keeps each request with its answer.
 *
 * The kept answers lack what two registries may say differently: timestamps, and the wording of errors and of
 * incompatibilities.
 */
import { once } from 'node:events'
import { type IncomingMessage, request } from 'node:http'
import { text } from 'node:stream/consumers'

/** A request, such as `GET /subjects`, and the status and body of its answer. */
export type Exchange = [request: string, status: number, body: unknown, mediaType?: string]

/** Scripts by title. All of them play on one registry, in order, and each has subjects of its own. */
export type Scenarios = Readonly<Record<string, (registry: Session) => Promise<unknown>>>

export interface Registered {
  readonly id: number
  readonly version: number
  readonly guid: string
  readonly schema: string
}

type Headers = Readonly<Record<string, string | undefined>>

const MEDIA_TYPE = 'application/vnd.schemaregistry.v1+json'

export class Session {
  readonly exchanges: Exchange[] = []
  readonly #urls: readonly string[]

  /** The requests go to all `urls` in turn. */
  constructor(urls: readonly string[]) {
    this.#urls = urls
  }

  /** Sends a GET request for each path. */
  async get(...paths: string[]): Promise<void> {
    for (const path of paths) await this.send('GET', path)
  }

  /** Sends a DELETE request for each path. */
  async delete(...paths: string[]): Promise<void> {
    for (const path of paths) await this.send('DELETE', path)
  }

  post(path: string, body: unknown): Promise<Registered> {
    return this.send('POST', path, body)
  }

  put(path: string, body: unknown): Promise<unknown> {
    return this.send('PUT', path, body)
  }

  /** Registers the schemas in turn, and returns the last answer. */
  async register(subject: string, ...schemas: object[]): Promise<Registered> {
    let answer: Registered | undefined
    for (const schema of schemas) answer = await this.post(`/subjects/${subject}/versions`, schema)
    return answer!
  }

  /** Sends a string as it is, and any other body as JSON. A header that is undefined is left out. */
  async send<Answer>(method: string, path: string, body?: unknown, headers?: Headers): Promise<Answer> {
    const sent = typeof body === 'string' ? body : JSON.stringify(body)
    const all = Object.entries({ 'content-type': sent === undefined ? undefined : MEDIA_TYPE, ...headers })
    const url = this.#urls[this.exchanges.length % this.#urls.length]
    // A broker answers for an id that it knows without asking the leader, so it may not know of a delete yet.
    if (this.#urls.length > 1 && path.startsWith('/schemas/') && this.#hasDeleted())
      await fetch(`${url}/mode`)
    // fetch() would add a media type to a body that has none. Each request has a connection of its own,
    // because Confluent closes one after some refusals.
    const outgoing = request(`${url}${path}`, {
      method,
      agent: false,
      headers: Object.fromEntries(all.filter(hasValue)),
    })
    const [response] = (await once(outgoing.end(sent), 'response')) as [IncomingMessage]
    const received = await text(response)
    // A bare schema is compared as text, because the order of its keys and its digits count.
    const isBare = response.statusCode === 200 && /\/schema(?:\?|$)/.test(path)
    const answer = isBare || !/^[[{\d"]/.test(received) ? received : JSON.parse(received)
    const name = [method, path, headers && JSON.stringify(headers), sent?.slice(0, 300)].filter(Boolean)
    const exchange: Exchange = [name.join(' '), response.statusCode!, comparable(path, answer)]
    const type = response.headers['content-type']
    if (type && type !== MEDIA_TYPE) exchange.push(type)
    this.exchanges.push(exchange)
    return answer
  }

  #hasDeleted(): boolean {
    return this.exchanges.some(([request]) => request.startsWith('DELETE'))
  }
}

const byText = (a: unknown, b: unknown) => (JSON.stringify(a) < JSON.stringify(b) ? -1 : 1)
const hasValue = ([, value]: [string, unknown]) => value !== undefined

/** Paths of lists whose order is that of a hash table in Confluent. */
const UNORDERED = /\/schemas\/(?:types|ids\/\d+\/(?:subjects|versions))/
/** Fields that differ between two servers, or between two runs. */
const OWN = new Set(['ts', 'message', 'commitId', 'kafka-cluster', 'schema-registry-cluster'])

function comparable(path: string, answer: unknown): unknown {
  if (Array.isArray(answer) && UNORDERED.test(path))
    return /limit=[1-9]/.test(path) ? answer.length : answer.toSorted(byText)
  return JSON.parse(JSON.stringify(answer), (name, value) => {
    if (OWN.has(name)) return typeof value
    return name === 'messages' ? kindsIn(value) : value
  })
}

/** Returns the kinds of the incompatibilities that messages name, such as TYPE_MISMATCH. */
const kindsIn = (messages: string[]) =>
  messages.flatMap(message => /(?:errorType: ?['"]|\()([A-Z_]{6,})\b/.exec(message)?.[1] ?? [])
