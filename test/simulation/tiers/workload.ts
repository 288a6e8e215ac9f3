/**
 * The clients of tiered topics: producers with and without transactions, consumers, and an operator who
 * deletes records, changes retention, switches tiering off and on, and replaces a topic.
 */
import { pause } from '../../../src/base/clock.ts'
import type { KafkaClient } from '../../../src/client/kafka-client.ts'
import { Producer } from '../../../src/client/producer.ts'
import { deleteTopics, trimPartitions } from '../../../src/client/topics.ts'
import { TransactionalClient } from '../../support/clients/transactional-client.ts'
import { Actors } from '../../workloads/actors.ts'
import type { WorkloadEnvironment } from '../../workloads/environment.ts'
import { atPace, configure, createTopic, readAll } from '../../workloads/topics.ts'
import { Consumers } from './consumers.ts'
import type { Witness } from './witness.ts'

const TIERED = {
  'remote.storage.enable': 'true',
  'remote.log.delete.on.disable': 'true',
  'local.retention.ms': '300',
  'segment.ms': '600',
}
const COMPACTED = {
  'cleanup.policy': 'compact',
  'min.cleanable.dirty.ratio': '0.01',
  'delete.retention.ms': '500',
}

/** The settings of the topics. Each has one partition. */
export const TOPICS: Readonly<Record<string, Record<string, string>>> = {
  kept: TIERED,
  trimmed: { ...TIERED, 'cleanup.policy': 'delete', 'retention.ms': '-1', 'retention.bytes': '-1' },
  compacted: { ...TIERED, ...COMPACTED },
  switched: { ...TIERED, 'remote.storage.enable': 'false' },
  recreated: TIERED,
}
const KEYS = 12
const VALUE_BYTES_MAX = 200
const TRANSACTION_MS = 2_000

export class TierWorkload {
  readonly consumers: Consumers
  readonly counts = { trims: 0, retentionChanges: 0, switches: 0, deletedTopics: 0 }
  /** The errors that a client may never get. */
  readonly errors: string[] = []
  readonly #stage: WorkloadEnvironment
  readonly #witness: Witness
  readonly #newKeys: { topic: string; key: Buffer }[] = []
  #actors: Actors
  #values = 0

  constructor(stage: WorkloadEnvironment, witness: Witness, fail: (text: string) => void) {
    this.#stage = stage
    this.#witness = witness
    this.#actors = new Actors(stage, this.errors)
    this.consumers = new Consumers(stage, witness, fail)
  }

  get lastError(): string {
    return this.#actors.lastError
  }

  /** Creates the topics that are missing. */
  createTopics(): Promise<void> {
    return this.#actors.insist('creator', async client => {
      for (const name of this.#witness.topics) await this.#create(client, name)
    })
  }

  /** Runs all clients until `stop`. */
  run(): Promise<unknown> {
    const running: Promise<void>[] = []
    const keep = (name: string, pauseMs: number, step: (client: KafkaClient) => Promise<unknown>) => {
      const actors = this.#actors
      const act = async (client: KafkaClient) => {
        while (!actors.isStopped) await step(client).then(() => actors.rest(pauseMs))
      }
      running.push(actors.repeat(name, act))
    }
    for (const topic of this.#witness.topics)
      keep(`writer ${topic}`, 0, client => this.#write(client, topic, 20))
    for (const id of ['a', 'b']) keep(`transactions ${id}`, 0, client => this.#transact(client, id))
    for (const id of ['a', 'b', 'c']) keep(`consumer ${id}`, 100, client => this.#consume(client))
    keep('trimmer', 2_000, client => this.#trim(client))
    keep('retention', 3_000, client => this.#changeRetention(client))
    keep('switcher', 2_500, client => this.#switch(client))
    keep('recreator', 3_000, client => this.#recreate(client))
    return Promise.all(running)
  }

  /** Lets the clients do nothing new. */
  stop(): void {
    this.#actors.stop()
    this.#actors = new Actors(this.#stage, this.errors)
  }

  /** Writes a record to each topic. */
  writeOnce(): Promise<void> {
    return this.#actors.insist('last writer', async client => {
      for (const topic of this.#witness.topics) await this.#write(client, topic, 1)
    })
  }

  /** Writes a record to each of these topics that replaces no other. */
  async writeNewKeys(topics: readonly string[]): Promise<void> {
    for (const topic of topics) {
      await this.#actors.insist('new writer', async client => {
        await client.requireTopic(topic)
        const producer = new Producer(client, {})
        const key = Buffer.from(`unique ${++this.#values}`)
        await producer.send(topic, { key, value: key, headers: [], timestamp: client.clock.wall() })
        await producer.flush()
        this.#newKeys.push({ topic, key })
      })
    }
  }

  /** Returns a record of `writeNewKeys` that its topic lacks, or undefined if all are there. */
  async findLostKey(): Promise<string | undefined> {
    const client = await this.#stage.connect('reader of new keys')
    for (const { topic, key } of this.#newKeys)
      if (!(await readAll(client, topic, 1)).some(one => one.key?.equals(key))) return `${topic} lacks ${key}`
    return undefined
  }

  /** Reads all topics from their start to their end, at both isolation levels. */
  async readAll(): Promise<void> {
    for (const topic of this.#witness.topics) {
      await this.#actors.insist('last consumer', async client => {
        const seen = await this.#find(client, topic)
        for (const isCommitted of [false, true]) await this.consumers.readAll(client, seen, isCommitted)
      })
    }
  }

  #create(client: KafkaClient, name: string): Promise<void> {
    return createTopic(client, name, 1, atPace(TOPICS[name]!, this.#stage.pace))
  }

  async #find(client: KafkaClient, topic: string) {
    await client.requireTopic(topic)
    const seen = this.#witness.find(client.view.topicIdOf(topic), 0)
    if (!seen) throw new Error(`no broker has opened ${topic} yet`)
    return seen
  }

  #anyOf<T>(choices: readonly T[]): T {
    return choices[this.#stage.random.below(choices.length)]!
  }

  /** Some keys occur only once, so that compaction cannot excuse the loss of their records. */
  #nextKey(): Buffer {
    const drawn = this.#stage.random.below(KEYS + 2)
    return Buffer.from(drawn < KEYS ? `key ${drawn}` : `unique ${++this.#values}`)
  }

  #nextValue(): Buffer {
    return Buffer.from(String(++this.#values).padEnd(this.#stage.random.below(VALUE_BYTES_MAX), '.'))
  }

  async #write(client: KafkaClient, topic: string, count: number): Promise<void> {
    const { random } = this.#stage
    const actors = this.#actors
    const producer = new Producer(client, { compression: this.#anyOf(['none', 'gzip'] as const) })
    await client.requireTopic(topic)
    for (let left = count; left > 0 && !actors.isStopped; left--) {
      const value = random.below(6) === 0 ? null : this.#nextValue()
      // Timestamps are not in order.
      const timestamp = client.clock.wall() - random.below(200)
      await producer.send(topic, { key: this.#nextKey(), value, headers: [], timestamp })
      if (random.below(2) === 0) await producer.flush().then(() => actors.rest(250))
    }
    await producer.flush()
  }

  /** Some transactions stay open for several uploads, and a third are aborted. */
  async #transact(client: KafkaClient, transactionalId: string): Promise<void> {
    const { random } = this.#stage
    const producer = new TransactionalClient(client, {
      transactionalId,
      transactionTimeoutMs: TRANSACTION_MS,
      requestTimeoutMs: TRANSACTION_MS,
      protocol: 'new',
    })
    const lasting = this.#witness.topics.filter(name => name !== 'recreated')
    await producer.start()
    for (const actors = this.#actors; !actors.isStopped;) {
      for (let left = random.below(5); left >= 0; left--) {
        const place = { topic: this.#anyOf(lasting), partition: 0 }
        await producer.send(place, [this.#nextValue()], this.#nextKey())
        await actors.rest(250)
      }
      await producer.end(random.below(3) > 0)
    }
  }

  async #consume(client: KafkaClient): Promise<void> {
    await this.consumers.sample(client, await this.#find(client, this.#anyOf(this.#witness.topics)))
  }

  async #trim(client: KafkaClient): Promise<void> {
    const seen = await this.#find(client, this.#anyOf(['trimmed', 'switched']))
    const offset = this.#stage.random.below(seen.log.endOffset + 1)
    seen.allowedStart = Math.max(seen.allowedStart, offset)
    const [start] = await trimPartitions(client, [{ topic: seen.topic, partition: 0, offset }])
    if (typeof start !== 'number') throw start
    this.#witness.noteOffsets()
    this.consumers.noteStart(seen, seen.highestEpoch, offset)
    seen.trims.push({ offset, epoch: seen.highestEpoch })
    this.counts.trims++
  }

  async #changeRetention(client: KafkaClient): Promise<void> {
    await configure(client, 'topic', 'trimmed', {
      'retention.ms': this.#anyOf(['-1', '-1', '1500', '4000']),
      'retention.bytes': this.#anyOf(['-1', '-1', '5000']),
    })
    this.counts.retentionChanges++
  }

  async #switch(client: KafkaClient): Promise<void> {
    await configure(client, 'topic', 'switched', {
      'remote.storage.enable': this.#anyOf(['true', 'true', 'false']),
    })
    this.counts.switches++
  }

  async #recreate(client: KafkaClient): Promise<void> {
    await this.#create(client, 'recreated')
    await pause(client.clock, this.#stage.random.below(3_000))
    const [deleted] = await deleteTopics(client, ['recreated'])
    if (!deleted!.error) this.counts.deletedTopics++
    await this.#create(client, 'recreated')
  }
}
