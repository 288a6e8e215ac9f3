/**
 * The clients and the sinks of the event bus, in the simulation or against real processes.
 *
 *     start ─► faults ─► settle ─► until `findUnsettled` finds nothing ─► stop ─► readLogs
 *
 * Publishers repeat each event through any broker until one acknowledges it. Followers resume their streams
 * on any broker. An unordered and an ordered subscription send the events to sinks that fail. A writer
 * changes keys, and a mirror copies some of them.
 */
import { Actors } from '../actors.ts'
import type { EventEnvironment } from '../environment.ts'
import { createTopic, readAll } from '../topics.ts'
import { checkEvents } from './checker.ts'
import { FaultySink } from './faulty-sink.ts'
import { emptyHistory, type Publish, type Stream, SUBSCRIPTIONS, type SubscriptionKind } from './history.ts'
import { HttpCallers } from './http-callers.ts'

export const EVENT_PARTITIONS = 3

const API = '/events/v1'
const PUBLISHERS = 2
const FOLLOWERS = 2
const KEYS = 6
const PAUSE_MS = 300
/** The longest time for which a follower stays with one broker. */
const FOLLOW_MS = 2_000
/** A publisher with this timeout gives up at about the time at which its event is stored. */
const IMPATIENT_MS = 12
const DELIVERY = { filters: [{ prefix: { type: 'order.' } }], retry: ['50ms', '200ms'], timeout: '300ms' }

const base64 = (text: string) => Buffer.from(text).toString('base64')
const fromBase64 = (text: string) => String(Buffer.from(text, 'base64'))

export class EventWorkload {
  readonly history = emptyHistory()
  readonly topic: string
  readonly #stage: EventEnvironment
  readonly #actors: Actors
  readonly #callers: HttpCallers
  readonly #sinks: FaultySink[] = []
  #writing: Promise<unknown> | undefined
  #following: Promise<unknown> | undefined
  #isSettling = false
  #writes = 0

  /** The names of all topics, subscriptions and keys begin with `name`. */
  constructor(stage: EventEnvironment, name: string) {
    this.#stage = stage
    this.topic = name
    this.#actors = new Actors(stage, this.history.errors)
    this.#callers = new HttpCallers(stage, this.#actors, this.history.errors)
  }

  /** Resolves when the subscriptions and the mirror exist. */
  async start(): Promise<void> {
    const { topic } = this
    await this.#actors.insist('creator', async client => {
      await createTopic(client, topic, EVENT_PARTITIONS, {})
      await createTopic(client, this.#nameOf('mirror'), 1, { 'cleanup.policy': 'compact' })
      for (const kind of SUBSCRIPTIONS) await createTopic(client, `dlq.${this.#nameOf(kind)}`, 1, {})
    })
    await Promise.all([...SUBSCRIPTIONS.map(kind => this.#subscribe(kind)), this.#createMirror()])
    const publishers = Array.from({ length: PUBLISHERS }, () => this.#loop(() => this.#publish()))
    this.#writing = Promise.all([...publishers, this.#loop(() => this.#writeKeys())])
    this.#following = Promise.all(Array.from({ length: FOLLOWERS }, () => this.#follow()))
  }

  /** Resolves when the last event is acknowledged. */
  async settle(): Promise<void> {
    this.#isSettling = true
    await this.#writing
  }

  /** Returns what has not arrived yet. A fault that no waiting can heal is left to the checker. */
  async findUnsettled(): Promise<string | undefined> {
    const prefix = { key: base64(`${this.topic}/`), range_end: base64(`${this.topic}0`) }
    const { kvs = [] } = await this.#callers.insist({ port: 'kv', line: 'POST /v3/kv/range', body: prefix })
    const pairs = kvs.map((kv: { key: string; value: string }) => [kv.key, kv.value].map(fromBase64))
    this.history.keys = Object.fromEntries(pairs)
    const failure = await this.readLogs().catch(String)
    if (failure) return failure
    const { streams, delivered, mirror } = checkEvents(this.history)
    return [...streams, ...delivered, ...mirror].find(fault => /lacks|neither|in the store/.test(fault))
  }

  /** Ends the streams, and deletes the subscriptions and the mirror. */
  async stop(): Promise<void> {
    this.#isSettling = true
    this.#actors.stop()
    const paths = SUBSCRIPTIONS.map(kind => `subscriptions/${this.#nameOf(kind)}`)
    const remove = (path: string) => this.#callers.insist({ port: 'events', line: `DELETE ${API}/${path}` })
    try {
      await Promise.all([...paths, `mirrors/${this.#nameOf('mirror')}`].map(remove))
    } finally {
      await Promise.all([this.#following, ...this.#sinks.map(sink => sink.close())])
    }
  }

  /** Adds the events, the dead letters and the records of the mirror to the history. */
  async readLogs(): Promise<void> {
    const { history } = this
    const client = await this.#stage.connect('event auditor')
    try {
      const events = await readAll(client, this.topic, EVENT_PARTITIONS)
      history.log = events.map(({ partition, offset, value }) => ({
        partition,
        offset,
        event: Number(value),
      }))
      for (const kind of SUBSCRIPTIONS) {
        const letters = await readAll(client, `dlq.${this.#nameOf(kind)}`, 1)
        history.subscriptions[kind].letters = letters.map(({ value }) => Number(value))
      }
      history.changes = (await readAll(client, this.#nameOf('mirror'), 1)).map(({ key, value, headers }) => ({
        key: String(key),
        value: value && String(value),
        revision: Number(headers.find(header => String(header.key) === 'ce_revision')!.value),
      }))
    } finally {
      this.#stage.end(client)
    }
  }

  #nameOf(part: SubscriptionKind | 'mirror'): string {
    return `${this.topic}-${part}`
  }

  async #subscribe(kind: SubscriptionKind): Promise<void> {
    const sink = new FaultySink(this.#stage, this.history.subscriptions[kind].deliveries)
    this.#sinks.push(sink)
    const ordering = kind === 'ordered' ? 'partition' : 'none'
    const body = { topics: [this.topic], sink: await sink.listen(), ordering, ...DELIVERY }
    const path = `${API}/subscriptions/${this.#nameOf(kind)}`
    const { secret } = await this.#callers.insist({ port: 'events', line: `PUT ${path}`, body })
    // Only the first response has the secret, and that may have been lost.
    sink.secret =
      secret ?? (await this.#callers.insist({ port: 'events', line: `POST ${path}/secret` })).secret
  }

  /** The mirror has something to copy before it follows. */
  async #createMirror(): Promise<void> {
    await this.#writeKeys()
    const name = this.#nameOf('mirror')
    const body = { prefix: `${this.topic}/`, topic: name }
    await this.#callers.insist({ port: 'events', line: `PUT ${API}/mirrors/${name}`, body })
  }

  async #loop(act: () => Promise<unknown>): Promise<void> {
    while (!this.#isSettling) {
      await act().catch(error => this.history.errors.push(String(error)))
      await this.#actors.rest(PAUSE_MS)
    }
  }

  async #publish(): Promise<void> {
    const { random } = this.#stage
    const { publishes } = this.history
    const event = publishes.length + 1
    const publish: Publish = { event, matches: random.below(4) > 0, attempts: 0 }
    publishes.push(publish)
    const headers = {
      'idempotency-key': `${this.topic}-${event}`,
      'ce-specversion': '1.0',
      'ce-id': String(event),
      'ce-source': '/shop',
      'ce-type': publish.matches ? 'order.placed' : 'cart.filled',
    }
    const line = `POST ${API}/topics/${this.topic}${random.below(2) === 0 ? `?key=${random.below(10)}` : ''}`
    const timeoutMsOf = () =>
      publish.attempts++ === 0 && random.below(5) === 0 ? random.below(IMPATIENT_MS) : undefined
    const call = { port: 'events', line, body: event, headers } as const
    const { partition, offset } = await this.#callers.insist(call, timeoutMsOf)
    publish.place = { partition, offset }
  }

  /** Behaves like `EventSource`, but often leaves a broker, also between two events of one write. */
  async #follow(): Promise<void> {
    const { random } = this.#stage
    const stream: Stream = { events: [], connections: 0 }
    this.history.streams.push(stream)
    let lastId: string | undefined
    const take = (message: string) => {
      const field = (name: string) => new RegExp(`^${name}: (.*)$`, 'm').exec(message)?.[1]
      const [name, data] = [field('event'), field('data')]
      lastId = field('id') ?? lastId
      if (name === 'gap') this.history.errors.push(`a stream reports the gap ${data}`)
      if (name === undefined && data !== undefined) stream.events.push(JSON.parse(data).data)
      return random.below(40) > 0
    }
    while (!this.#actors.isStopped) {
      stream.connections++
      const path = `${API}/topics/${this.topic}/stream?from=earliest`
      await this.#callers.follow(
        path,
        lastId ? { 'last-event-id': lastId } : {},
        random.below(FOLLOW_MS),
        take,
      )
      await this.#actors.rest(PAUSE_MS)
    }
  }

  /** Puts or deletes one key of the prefix, and in the same revision puts one beside it. */
  async #writeKeys(): Promise<void> {
    const { random } = this.#stage
    const [key, value] = [base64(`${this.topic}/${random.below(KEYS)}`), base64(String(++this.#writes))]
    const isDelete = this.#writes > 1 && random.below(3) === 0
    const success = [
      isDelete ? { request_delete_range: { key } } : { request_put: { key, value } },
      { request_put: { key: base64(`${this.topic}0`), value } },
    ]
    await this.#callers.insist({ port: 'kv', line: 'POST /v3/kv/txn', body: { success } })
  }
}
