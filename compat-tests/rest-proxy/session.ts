/** Sends requests to a REST proxy, and keeps each request with the comparable part of its answer. */
import { once } from 'node:events'
import { type ClientRequest, type IncomingMessage, request } from 'node:http'
import { createInterface } from 'node:readline'
import { text } from 'node:stream/consumers'
import { comparable } from './comparable.ts'
import { createTopic, readTopic, type Stage } from './stage.ts'

/** A request, such as `GET /topics`, and the status, body and media type of its answer. */
export type Exchange = [request: string, status: number, body: unknown, mediaType?: string]

/** Scripts by title. All of them play on one proxy, in order, and each has topics and groups of its own. */
export type Scenarios = Readonly<Record<string, (proxy: Session) => Promise<unknown>>>

export type Format = 'binary' | 'json' | 'avro' | 'jsonschema' | 'protobuf'

type Headers = Readonly<Record<string, string | undefined>>

interface Answer {
  readonly status: number
  readonly mediaType: string | undefined
  readonly text: string
}

export const V2 = 'application/vnd.kafka.v2+json'
export const mediaTypeOf = (format: Format) => `application/vnd.kafka.${format}.v2+json`
export const base64 = (plain: string) => Buffer.from(plain).toString('base64')

/** Confluent needs several polls to join a group. */
const POLLS_MAX = 30

export class Session {
  readonly exchanges: Exchange[] = []
  readonly #stage: Stage
  #requests = 0

  constructor(stage: Stage) {
    this.#stage = stage
  }

  createTopic(name: string, partitions = 1, settings: Record<string, string> = {}): Promise<unknown> {
    return createTopic(this.#stage, name, partitions, settings)
  }

  /** Keeps the records of a topic, as a Kafka client reads them. */
  async readTopic(name: string): Promise<void> {
    const records = await readTopic(this.#stage.brokers[0]!, name)
    this.#stage.trace?.(`the records of ${name}\n${records.map(one => JSON.stringify(one)).join('\n')}`)
    this.exchanges.push([`the records of ${name}`, 0, records])
  }

  /** Sends a GET request for each path. */
  async get(...paths: string[]): Promise<void> {
    for (const path of paths) await this.send('GET', path)
  }

  /** Sends a POST request for each body. */
  async post(path: string, ...bodies: unknown[]): Promise<void> {
    for (const body of bodies) await this.send('POST', path, body)
  }

  /** Produces each body. `target` is a topic, or `TOPIC/partitions/N`. */
  async produce(format: Format, target: string, ...bodies: unknown[]): Promise<void> {
    for (const body of bodies)
      await this.send('POST', `/topics/${target}`, body, { 'content-type': mediaTypeOf(format) })
  }

  /**
   * Sends a string as it is, and any other body as JSON. A header that is undefined is left out. In the path,
   * CLUSTER stands for the id of the cluster. Returns the text of the answer.
   */
  async send(method: string, path: string, body?: unknown, headers?: Headers): Promise<string> {
    const sent = typeof body === 'string' ? body : JSON.stringify(body)
    const answer = await this.#ask(method, path, sent, headers)
    this.#keep(nameOf(method, path, headers, sent), path, answer)
    return answer.text
  }

  /** Polls until `count` records or an error have come, and keeps them as one answer. */
  async poll(instance: string, format: Format, count: number, query = 'timeout=200'): Promise<void> {
    const path = `${instance}/records?${query}`
    const headers = { accept: mediaTypeOf(format) }
    const lists: string[] = []
    const joined = () => `[${lists.filter(Boolean).join(',')}]`
    let answer: Answer
    do {
      answer = await this.#ask('GET', path, undefined, headers)
      if (answer.status === 200) lists.push(answer.text.trim().slice(1, -1))
    } while (answer.status === 200 && JSON.parse(joined()).length < count && lists.length < POLLS_MAX)
    this.#keep(
      nameOf('GET', path, headers),
      path,
      answer.status === 200 ? { ...answer, text: joined() } : answer,
    )
  }

  /** Sends the records in one request of v3, each only after the answer to the one before. */
  async stream(path: string, records: readonly object[]): Promise<void> {
    const outgoing = this.#open('POST', path, { 'content-type': 'application/json' })
    outgoing.write(JSON.stringify(records[0]))
    const [response] = (await once(outgoing, 'response')) as [IncomingMessage]
    const lines: string[] = []
    for await (const line of createInterface(response)) {
      const next = records[lines.push(line)]
      if (next) outgoing.write(JSON.stringify(next))
      else outgoing.end()
    }
    const name = nameOf('POST', path, undefined, `in turn: ${JSON.stringify(records)}`)
    this.#keep(name, path, this.#answerOf(name, response, lines.join('\n')))
  }

  async #ask(method: string, path: string, sent: string | undefined, headers?: Headers): Promise<Answer> {
    const usual = path.startsWith('/v3') ? 'application/json' : V2
    const ofBody = sent !== undefined && {
      'content-type': usual,
      'content-length': `${Buffer.byteLength(sent)}`,
    }
    const outgoing = this.#open(method, path, { ...ofBody, ...headers })
    const [response] = (await once(outgoing.end(sent), 'response')) as [IncomingMessage]
    return this.#answerOf(nameOf(method, path, headers, sent), response, await text(response))
  }

  /**
   * Opens a request to the next address. fetch() would add a media type to a body that has none, and sends no
   * body with GET. Each request has a connection of its own, because Confluent closes one after some
   * refusals.
   */
  #open(method: string, path: string, headers: Headers): ClientRequest {
    const { urls, clusterId } = this.#stage
    const url = `${urls[this.#requests++ % urls.length]}${path.replace('CLUSTER', clusterId)}`
    const given = Object.entries(headers).filter(([, value]) => value !== undefined)
    return request(url, { method, agent: false, headers: Object.fromEntries(given) })
  }

  #answerOf(name: string, { statusCode, headers }: IncomingMessage, received: string): Answer {
    const { urls, clusterId, trace } = this.#stage
    const general = urls.reduce(
      (all, url) => all.replaceAll(url, 'URL'),
      received.replaceAll(clusterId, 'CLUSTER'),
    )
    trace?.(`${name}\n${statusCode} ${headers['content-type'] ?? ''}\n${general}`)
    return { status: statusCode!, mediaType: headers['content-type'], text: general }
  }

  #keep(name: string, path: string, { status, mediaType, text }: Answer): void {
    const exchange: Exchange = [name, status, comparable(path, text)]
    // Clients do not read the media type of an error, and Confluent's depends on where the error arose.
    if (mediaType && mediaType !== V2 && status < 300) exchange.push(mediaType)
    this.exchanges.push(exchange)
  }
}

const nameOf = (method: string, path: string, headers?: Headers, sent?: string) =>
  [
    method,
    path,
    ...Object.entries(headers ?? {}).map(([name, value]) => `${name}:${value}`),
    sent?.slice(0, 700),
  ]
    .filter(Boolean)
    .join(' ')
