/**
 * Creates the load of a run: idempotent producers for each partition, a consumer without a group, and two
 * consumer groups. All of them continue after errors, as applications do, and record what they see.
 */

import type { Address } from '../../src/base/network.ts'
import { type TopicPartition, topicPartitionKey } from '../../src/client/topic-partition.ts'
import { createTopics } from '../../src/client/topics.ts'
import { RotatingClient } from '../support/clients/rotating-client.ts'
import { until } from '../support/harness/process.ts'
import { AckTimes } from './ack-times.ts'
import { emptyHistory, type LogCopy } from './history.ts'
import { SteadyConsumer } from './steady-consumer.ts'
import { SteadyMember } from './steady-member.ts'
import { type Load, SteadyProducer } from './steady-producer.ts'

const single: Load = { recordsPerBatch: 1, valueBytes: 30, pauseMs: 10 }
const small: Load = { recordsPerBatch: 5, valueBytes: 200, pauseMs: 20 }
const large: Load = { recordsPerBatch: 50, valueBytes: 1_000, pauseMs: 200 }

interface Shape {
  readonly settings: Readonly<Record<string, string>>
  /** The producers of each partition. */
  readonly loads: readonly (readonly Load[])[]
}

const mixed: Shape = {
  // The segments are small, so that some faults happen while a node begins a new segment.
  settings: { 'segment.bytes': '1048576', 'segment.index.bytes': '10240' },
  loads: [[single], [small, small], [single, small], [large]],
}

/** A fifth of that load, for a round that has many other clients. */
export const light: Shape = {
  ...mixed,
  loads: mixed.loads.map(loads => loads.map(load => ({ ...load, pauseMs: 5 * load.pauseMs }))),
}

const createMs = 60_000
const createAnswerMs = 5_000

export class Workload {
  readonly history = emptyHistory()
  readonly times = new AckTimes()
  readonly topic: string
  readonly partitions: readonly TopicPartition[]
  readonly #addresses: readonly Address[]
  readonly #settings: Shape['settings']
  readonly #producers: SteadyProducer[]
  readonly #consumer: SteadyConsumer
  readonly #members: SteadyMember[]

  constructor(addresses: readonly Address[], topic: string, { settings, loads } = mixed) {
    const { history, times } = this
    this.#settings = settings
    this.#addresses = addresses
    this.topic = topic
    this.partitions = loads.map((_, partition) => ({ topic, partition }))
    this.#producers = this.partitions.flatMap(target =>
      loads[target.partition]!.map((load, index) => {
        const name = `p${target.partition}${'abc'[index]}`
        return new SteadyProducer(addresses, target, { name, load, history, times })
      }),
    )
    this.#consumer = new SteadyConsumer(addresses, this.partitions, { name: 'consumer', history })
    this.#members = ['alone', 'pair', 'pair'].map(
      (group, index) =>
        new SteadyMember(addresses, {
          group: `${topic}-${group}`,
          name: `member ${index + 1}`,
          topic,
          history,
        }),
    )
  }

  /** The number of producer ids that producers have given up after an error. */
  get endedLives(): number {
    return this.#producers.reduce((sum, { endedLives }) => sum + endedLives, 0)
  }

  async start(): Promise<void> {
    await this.#createTopic()
    for (const actor of [...this.#producers, this.#consumer, ...this.#members]) actor.start()
    await this.progress(createMs)
    await this.groupProgress(createMs)
  }

  /** Waits until a record was acknowledged in every partition. */
  async progress(timeoutMs: number): Promise<void> {
    const since = performance.now()
    const keys = this.partitions.map(topicPartitionKey)
    await until('new records in every partition', () => this.times.haveAllMoved(keys, since), timeoutMs, 20)
  }

  /** Waits until every consumer group has committed an offset. */
  async groupProgress(timeoutMs: number): Promise<void> {
    const since = performance.now()
    const groups = [...Map.groupBy(this.#members, ({ group }) => group).values()]
    const haveMoved = () => groups.every(members => members.some(({ lastCommitMs }) => lastCommitMs > since))
    await until('a new commit of every group', haveMoved, timeoutMs)
  }

  /** Ends the load. Each batch gets a final result first. */
  async stopProducers(): Promise<void> {
    await Promise.all(this.#producers.map(producer => producer.stop()))
  }

  /** Waits until the consumer has read these logs, and ends all consumers. */
  async stopConsumers(logs: readonly LogCopy[], timeoutMs: number): Promise<void> {
    const ends = new Map(
      logs.map(({ partition, entries }) => [partition, (entries.at(-1)?.offset ?? -1) + 1]),
    )
    try {
      await this.#consumer.catchUp(ends, timeoutMs)
    } finally {
      await Promise.all([this.#consumer, ...this.#members].map(consumer => consumer.stop()))
    }
  }

  async #createTopic(): Promise<void> {
    const rotating = new RotatingClient(this.#addresses, { timeoutMs: createAnswerMs })
    const topic = {
      name: this.topic,
      partitions: this.partitions.length,
      replicationFactor: -1,
      configs: new Map(Object.entries(this.#settings)),
    }
    const isCreated = async () => {
      const [answer] = await createTopics(rotating.client, [topic]).catch(() => {
        rotating.renew()
        return []
      })
      return answer !== undefined && (!answer.error || answer.error.error === 'TOPIC_ALREADY_EXISTS')
    }
    await until(`topic ${this.topic} to be created`, isCreated, createMs, 500)
    rotating.renew()
    const { topic: name, partitions } = this
    this.history.topics.push({
      topic: name,
      action: 'create',
      partitions: partitions.length,
      outcome: 'acknowledged',
    })
  }
}
