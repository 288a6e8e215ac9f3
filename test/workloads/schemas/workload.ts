/**
 * The clients of a schema registry, in the simulation or against real processes.
 *
 *     start ─► faults ─► stop ─► audit ─► perhaps a restart of all brokers, and another audit
 *
 * Clients register, look up, list and delete through all brokers, and read each new id from another broker at
 * once. Rivals race for a new subject. A second writer puts schemas into `_schemas`, with other spellings of
 * their keys. A producer sends bursts of records to a topic that demands schemas. The first registration
 * creates `_schemas`, which is then compacted all the time.
 */
import { pause } from '../../../src/base/clock.ts'
import { alterConfigs } from '../../../src/client/admin/configs.ts'
import { errorOf } from '../../../src/client/error-response.ts'
import type { KafkaClient } from '../../../src/client/kafka-client.ts'
import { Producer } from '../../../src/client/producer.ts'
import { SCHEMAS_TOPIC } from '../../../src/protocol/internal/topic-names.ts'
import { Produce } from '../../../src/protocol/messages/produce.ts'
import { buildBatch } from '../../../src/protocol/record.ts'
import { Actors } from '../actors.ts'
import type { RegistryEnvironment } from '../environment.ts'
import { createTopic, readAll } from '../topics.ts'
import { type Call, emptyHistory, type Send } from './history.ts'
import { definitionOf, RegistryClient, SCHEMA_TYPES } from './registry-client.ts'

const CLEANER_MS = 500
/** The settings that the brokers need. */
export const SCHEMA_SETTINGS = { 'log.cleaner.backoff.ms': String(CLEANER_MS) }

const SEGMENT_MS = 200
const COMPACTION = { 'delete.retention.ms': 100, 'min.cleanable.dirty.ratio': 0.01 }
const CLIENTS = 4
/** The clients share this many subjects at a time. */
const SUBJECTS = 2
/** A subject is replaced after this many calls, because the search for their order grows quickly. */
const CALLS_MAX = 25
const OPEN_WRITES_MAX = 4
const PAUSE_MS = 200
const PRODUCE_MS = 2_000
/** Time in which each broker must answer after the faults. */
const ANSWER_MS = 15_000
/** The second writer has its own context and range of ids, so that the two registries never collide. */
const OTHER_IDS = 1_000_000
const UNKNOWN_ID = 999_999

export class SchemaWorkload {
  readonly history = emptyHistory()
  /** The topic that demands schemas. */
  readonly topic: string
  readonly #stage: RegistryEnvironment
  readonly #segmentMs: number
  readonly #actors: Actors
  readonly #registry: RegistryClient
  readonly #subjects: string[] = []
  /** The subject that the second writer fills, and from which the clients delete. */
  #otherSubject: string | undefined
  /** The ids that are registered for the topic. */
  readonly #ids: number[] = []
  #names = 0
  #running: Promise<unknown> | undefined

  /** The names of the topic and of all subjects begin with `name`. */
  constructor(stage: RegistryEnvironment, name: string) {
    this.#stage = stage
    this.#segmentMs = SEGMENT_MS * (stage.pace ?? 1)
    this.topic = name
    this.#actors = new Actors(stage, this.history.errors)
    this.#registry = new RegistryClient(stage, this.history)
  }

  /** Resolves when the topic exists. The clients then run until `stop`. */
  async start(): Promise<void> {
    const actors = this.#actors
    const check = { 'confluent.value.schema.validation': 'true' }
    await actors.insist('creator', client => createTopic(client, this.topic, 1, check))
    this.#running = Promise.all([
      ...Array.from({ length: CLIENTS }, () => this.#loop(PAUSE_MS, () => this.#act())),
      this.#loop(5 * PAUSE_MS, () => this.#race()),
      actors.insist('configurer', client => compactOften(client, this.#segmentMs)),
      actors.repeat('second writer', client => this.#writeBeside(client)),
      actors.repeat('checked producer', client => this.#produce(client)),
    ])
  }

  /** Resolves when all clients have ended. */
  async stop(): Promise<void> {
    this.#actors.stop()
    await this.#running
  }

  /**
   * Reads everything from every broker. Then deletes the highest id for good, and lets compaction remove it.
   * If all brokers start again now, the next audit shows whether they still know of it.
   */
  async audit(): Promise<void> {
    const subject = this.#newSubject()
    await this.#require(subject, { kind: 'register', schema: this.#newSchema('number') })
    const subjects = new Set(this.history.calls.map(({ subject }) => subject))
    const list = (broker: number) => [...subjects].map(one => this.#require(one, { kind: 'list' }, broker))
    await Promise.all(this.#stage.brokers().flatMap(list))
    for (const isPermanent of [false, true])
      await this.#registry.call(subject, { kind: 'delete', isPermanent })
    const client = await this.#stage.connect('auditor')
    try {
      const records = await readAll(client, this.topic, 1)
      this.history.stored = Object.fromEntries(
        records.map(one => [one.offset, String(one.value!.subarray(5))]),
      )
      await client.requireTopic(SCHEMAS_TOPIC)
      // Only a later record closes a segment.
      await pause(this.#stage.clock, 2 * this.#segmentMs)
      await write(client, new Producer(client), { keytype: 'NOOP', magic: 0 }, null)
      await pause(this.#stage.clock, 3 * CLEANER_MS)
    } finally {
      this.#stage.end(client)
    }
  }

  async #require(subject: string, request: Parameters<RegistryClient['call']>[1], broker?: number) {
    const { clock } = this.#stage
    const end = clock.mono() + ANSWER_MS
    const goesOn = () => this.#actors.pause(PAUSE_MS).then(() => clock.mono() < end)
    if (await this.#registry.insist(subject, request, goesOn, broker)) return
    throw new Error(`the registry does not answer after ${ANSWER_MS} ms: ${this.#registry.lastError}`)
  }

  async #loop(pauseMsMax: number, act: () => Promise<unknown>): Promise<void> {
    while (!this.#actors.isStopped) {
      await act()
      await this.#actors.rest(pauseMsMax)
    }
  }

  async #act(): Promise<unknown> {
    const { random } = this.#stage
    const other = random.below(4) === 0 ? this.#otherSubject : undefined
    const subject = other && !this.#isFull(other) ? other : this.#pickSubject()
    const seen = this.#callsOf(subject).flatMap(({ request, answer }) =>
      request.kind === 'put' ? (answer ? request : []) : (answer?.versions ?? []),
    )
    const { id, schema, version = 1 } = this.#pick(seen) ?? {}
    const remove = (isPermanent: boolean, version?: number) =>
      this.#registry.call(subject, { kind: 'delete', version, isPermanent })
    const newSchema = () => this.#newSchema(random.below(4) === 0 ? 'text' : 'number')
    const actions = [
      () => this.#registry.call(subject, { kind: 'list' }),
      () => schema && this.#registry.call(subject, { kind: 'look up', schema }),
      () => id && this.#registry.call(subject, { kind: 'read id', id }),
      () => remove(random.below(2) === 0, random.below(3) === 0 ? undefined : version),
      () => remove(false, version).then(() => remove(true, version)),
    ]
    const registrations = [
      () => this.#register(subject, newSchema()),
      () => this.#register(subject, newSchema()),
      () => this.#register(subject, schema ?? newSchema()),
      async () => {
        const newest = await this.#register(subject, newSchema())
        if (!newest) return
        for (const isPermanent of [false, true]) await remove(isPermanent, newest.version)
        await this.#registry.call(subject, { kind: 'read id', id: newest.id! })
      },
    ]
    return this.#pick(subject === other ? actions : [...actions, ...registrations])!()
  }

  /** Registers a schema, and reads its id at once from any broker. */
  async #register(subject: string, schema: string) {
    const [added] = (await this.#registry.call(subject, { kind: 'register', schema }))?.versions ?? []
    if (added) await this.#registry.call(subject, { kind: 'read id', id: added.id! })
    return added
  }

  #race(): Promise<unknown> {
    const subject = this.#newSubject()
    return Promise.all(['number', 'text'].map(word => this.#register(subject, this.#newSchema(word))))
  }

  /** Writes each version with one spelling of its key, and may soft-delete it with another. */
  async #writeBeside(client: KafkaClient): Promise<void> {
    const { random } = this.#stage
    await client.requireTopic(SCHEMAS_TOPIC)
    const producer = new Producer(client)
    const subject = `:.beside-${this.topic}:${this.#newSubject()}`
    this.#otherSubject = subject
    for (let version = 1; !this.#actors.isStopped && !this.#isFull(subject); version++) {
      const schema = this.#newSchema('number')
      const id = OTHER_IDS + this.#names
      const keys = [
        { subject, version, magic: 1, keytype: 'SCHEMA' },
        { keytype: 'SCHEMA', subject, version, magic: 0 },
      ]
      for (const [index, key] of keys.slice(0, 1 + random.below(2)).entries()) {
        const request = { kind: 'put', version, schema, id, isDeleted: index > 0 } as const
        const call: Call = { subject, request, calledAt: this.#registry.now(), answeredAt: Infinity }
        this.history.calls.push(call)
        const value = { subject, version, id, ...definitionOf(subject, schema), deleted: request.isDeleted }
        await write(client, producer, key, value)
        Object.assign(call, { answeredAt: this.#registry.now(), answer: { status: 200, versions: [] } })
        await this.#actors.rest(PAUSE_MS)
      }
    }
  }

  /**
   * Sends several batches without waiting. The first often has an id that is a moment old, and waits until
   * its broker has heard of it. The others must not overtake it.
   */
  async #produce(client: KafkaClient): Promise<void> {
    const { random } = this.#stage
    const goesOn = () => this.#actors.rest(PAUSE_MS).then(() => !this.#actors.isStopped)
    while (await goesOn()) {
      const { topicId, partitions } = await client.requireTopic(this.topic)
      const connection = await client.toLeader(partitions[0]!.leader)
      if (this.#ids.length === 0 || random.below(3) === 0) {
        const request = { kind: 'register', schema: this.#newSchema('number') } as const
        const answer = await this.#registry.insist(`${this.topic}-value`, request, goesOn)
        if (answer?.status !== 200) return
        this.#ids.push(answer.versions[0]!.id!)
      }
      const burst = ++this.#names
      const foreignId = this.#callsOf(this.#pickSubject()).at(-1)?.answer?.versions[0]?.id ?? UNKNOWN_ID
      const others = Array.from({ length: 3 }, () =>
        random.below(5) > 0 ? this.#pick(this.#ids)! : foreignId,
      )
      const sending = [this.#ids.at(-1)!, ...others].map(async (id, index) => {
        const send: Send = {
          value: `record ${burst}/${index} with id ${id}`,
          isValid: id !== foreignId,
          burst,
        }
        this.history.sends.push(send)
        const value = Buffer.from(`\0\0\0\0\0${send.value}`)
        value.writeInt32BE(id, 1)
        const records = buildBatch([{ key: null, value, timestamp: client.clock.wall() }])
        const topicData = [{ name: this.topic, topicId, partitionData: [{ index: 0, records }] }]
        const { responses } = await connection.request(Produce, {
          acks: -1,
          timeoutMs: PRODUCE_MS,
          topicData,
        })
        const { errorCode, baseOffset } = responses[0]!.partitionResponses[0]!
        const error = errorOf(errorCode)
        send.outcome = error?.error ?? baseOffset
        if (error) this.#actors.note(error)
      })
      await Promise.all(sending)
    }
  }

  #pickSubject(): string {
    const index = this.#stage.random.below(SUBJECTS)
    const subject = this.#subjects[index]
    if (subject === undefined || this.#isFull(subject)) this.#subjects[index] = this.#newSubject()
    return this.#subjects[index]!
  }

  #isFull(subject: string): boolean {
    const calls = this.#callsOf(subject)
    const open = calls.filter(({ request, answer }) => !answer && /register|delete|put/.test(request.kind))
    return calls.length >= CALLS_MAX || open.length >= OPEN_WRITES_MAX
  }

  #callsOf(subject: string): Call[] {
    return this.history.calls.filter(call => call.subject === subject)
  }

  /** No name of a subject is the beginning of another. */
  #newSubject(): string {
    return `${this.topic}-${++this.#names}-${this.#pick(SCHEMA_TYPES)}`
  }

  #newSchema(word: string): string {
    return `${word}_${++this.#names}`
  }

  #pick<T>(all: readonly T[]): T | undefined {
    return all[this.#stage.random.below(all.length || 1)]
  }
}

async function compactOften(client: KafkaClient, segmentMs: number): Promise<void> {
  const changes = Object.entries({ ...COMPACTION, 'segment.ms': segmentMs }).map(
    ([name, value]) => ({ operation: 'set', name, value: String(value) }) as const,
  )
  const error = await alterConfigs(client, { type: 'topic', name: SCHEMAS_TOPIC }, changes)
  if (error) throw error
}

async function write(
  client: KafkaClient,
  producer: Producer,
  key: object,
  value: object | null,
): Promise<void> {
  const record = { key: Buffer.from(JSON.stringify(key)), value: value && Buffer.from(JSON.stringify(value)) }
  await producer.send(SCHEMAS_TOPIC, { ...record, headers: [], timestamp: client.clock.wall() })
  await producer.flush()
}
