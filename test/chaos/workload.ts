/**
 * Creates the load of a run: idempotent producers for each partition, a consumer without a group, and two
 * consumer groups. All of them continue after errors, as applications do, and tell the checker what they see.
 */

import type { Address } from '../../src/base/network.ts'
import { type TopicPartition, topicPartitionKey } from '../../src/client/topic-partition.ts'
import { InitProducerId } from '../../src/protocol/messages/init-producer-id.ts'
import { Produce } from '../../src/protocol/messages/produce.ts'
import { RotatingClient, withClient } from '../support/clients/rotating-client.ts'
import { until } from '../support/harness/process.ts'
import { Actors } from '../workloads/actors.ts'
import { environmentOf } from '../workloads/process-environment.ts'
import { RecordChecker } from '../workloads/records/checker.ts'
import { ClassicGroup } from '../workloads/records/classic-group.ts'
import { CheckedConsumer } from '../workloads/records/consumer.ts'
import {
  type LeaderConnection,
  PipelinedProducer,
  type ProducerLoad,
} from '../workloads/records/pipelined-producer.ts'
import { type Entry, entryOf } from '../workloads/records/values.ts'
import { createTopic, partitionsOf, readAll } from '../workloads/topics.ts'
import { AckTimes } from './ack-times.ts'

const single: ProducerLoad = { recordsPerBatch: 1, valueBytes: 30, pauseMs: 10 }
const small: ProducerLoad = { recordsPerBatch: 5, valueBytes: 200, pauseMs: 20 }
const large: ProducerLoad = { recordsPerBatch: 50, valueBytes: 1_000, pauseMs: 200 }

interface Shape {
  readonly settings: Readonly<Record<string, string>>
  /** The producers of each partition. */
  readonly loads: readonly (readonly ProducerLoad[])[]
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
/** Longer than a change of leader takes, so that a member rarely has to leave its group because of one. */
const answerMs = 5_000
/** This is short, because the pauses in the report include it if a leader is paused. */
const produceAnswerMs = 2_000

export class Workload {
  readonly checker = new RecordChecker()
  readonly times = new AckTimes()
  readonly topic: string
  readonly partitions: readonly TopicPartition[]
  /** The records of each partition, as `checkLogs` has read them. */
  readonly logs: readonly Entry[][]
  readonly #addresses: readonly Address[]
  readonly #settings: Shape['settings']
  readonly #actors: Actors
  readonly #producers: PipelinedProducer[]
  readonly #consumer: CheckedConsumer
  readonly #groups: ClassicGroup[]
  #consuming: Promise<unknown> | undefined

  constructor(addresses: readonly Address[], topic: string, { settings, loads } = mixed) {
    const { checker } = this
    const environment = environmentOf(addresses, answerMs)
    const partitions = partitionsOf(topic, loads.length)
    this.topic = topic
    this.partitions = partitions
    this.logs = partitions.map(() => [])
    this.#settings = settings
    this.#addresses = addresses
    this.#actors = new Actors(environment, checker.verdict.errors)
    this.#producers = partitions.flatMap(place => this.#createProducers(place, loads[place.partition]!))
    const starts = partitions.map(place => ({ ...place, offset: 0 }))
    this.#consumer = new CheckedConsumer('the consumer', checker, starts)
    this.#groups = Object.entries({ alone: ['1'], pair: ['2', '3'] }).map(
      ([name, members]) =>
        new ClassicGroup(environment, checker, {
          group: `${topic}-${name}`,
          partitions,
          members,
          sessionTimeoutMs: 6_000,
          rebalanceTimeoutMs: 6_000,
          reads: true,
          onError: this.#actors.note,
        }),
    )
  }

  get counts(): Record<string, number> {
    const sum = (numbers: number[]) => numbers.reduce((total, number) => total + number, 0)
    return {
      sent: sum(this.#producers.map(({ counts }) => counts.sent)),
      acknowledged: this.checker.acknowledged,
      stored: sum(this.logs.map(({ length }) => length)),
      'read by groups': sum(this.#groups.map(({ checker }) => checker.progress)),
      commits: sum(this.#groups.map(({ counts }) => counts.commits)),
      'producer ids given up': sum(this.#producers.map(({ counts }) => counts.endedIds)),
    }
  }

  async start(): Promise<void> {
    const rotating = new RotatingClient(this.#addresses, { timeoutMs: answerMs })
    const isCreated = () =>
      createTopic(rotating.client, this.topic, this.partitions.length, this.#settings)
        .then(
          () => true,
          () => false,
        )
        .finally(() => rotating.renew())
    await until(`topic ${this.topic} to be created`, isCreated, createMs, 500)
    for (const producer of this.#producers) producer.start()
    this.#consuming = Promise.all([
      this.#actors.repeat('consumer', client => this.#consumer.follow(client)),
      ...this.#groups.map(group => group.run()),
    ])
    await this.progress(createMs)
    await this.groupProgress(createMs)
  }

  /** Waits until a record was acknowledged in every partition. */
  async progress(timeoutMs: number): Promise<void> {
    const since = performance.now()
    const keys = this.partitions.map(topicPartitionKey)
    await until('new records in every partition', () => this.times.haveAllMoved(keys, since), timeoutMs, 20)
  }

  /** Waits until the members of each group share all partitions, and have committed new records. */
  async groupProgress(timeoutMs: number): Promise<void> {
    const waits = this.#groups.map(group => {
      const { checker } = group
      const { commits, progress } = checker
      const hasMoved = () =>
        !group.findUnsettled() && checker.commits > commits && checker.progress > progress
      return until('every group to be stable, and to commit', hasMoved, timeoutMs)
    })
    await Promise.all(waits)
  }

  /** Ends the load. Each batch gets a final result first. */
  async stopProducers(): Promise<void> {
    await Promise.all(this.#producers.map(producer => producer.stop()))
  }

  /** Reads each log through its leader, and checks it. A log that cannot be read counts as lost. */
  async checkLogs(): Promise<void> {
    const { topic, partitions, logs } = this
    try {
      const records = await withClient(this.#addresses, client =>
        readAll(client, topic, partitions.length, 'read-uncommitted'),
      )
      for (const record of records) logs[record.partition]!.push(entryOf(record))
    } finally {
      for (const place of partitions) this.checker.partition(place).checkLog(logs[place.partition]!)
    }
  }

  /** Waits until the consumer has read the checked logs, and ends all consumers. */
  async stopConsumers(timeoutMs: number): Promise<void> {
    const ends = this.logs.map(log => (log.at(-1)?.offset ?? -1) + 1)
    const hasReadAll = () =>
      this.#consumer.offsets.every(({ partition, offset }) => offset >= ends[partition]!)
    try {
      await until('a consumer to read the last record', hasReadAll, timeoutMs)
    } finally {
      await this.abandon()
    }
    // A consumer may have seen a record after the logs were read.
    for (const place of this.partitions) this.checker.partition(place).askForEnd()(ends[place.partition]!)
  }

  /** Ends all clients, wherever they are. */
  async abandon(): Promise<void> {
    for (const producer of this.#producers) producer.abandon()
    for (const actor of [this.#actors, this.#consumer, ...this.#groups]) actor.stop()
    await this.#consuming
  }

  #createProducers(place: TopicPartition, loads: readonly ProducerLoad[]): PipelinedProducer[] {
    const checker = this.checker.addPartition(place)
    return loads.map((load, index) => {
      const rotating = new RotatingClient(this.#addresses, { first: place.partition })
      return new PipelinedProducer(`p${place.partition}${'abc'[index]}`, checker, {
        ...load,
        connect: () => connectToLeader(rotating, place),
        retryMs: 50,
        deliveryMs: 60_000,
        onAcknowledged: () =>
          this.times.add(topicPartitionKey(place), performance.now(), load.recordsPerBatch),
      })
    })
  }
}

async function connectToLeader(
  rotating: RotatingClient,
  { topic, partition }: TopicPartition,
): Promise<LeaderConnection> {
  const { client } = rotating
  try {
    await client.refresh([topic])
    const connection = await client.toBroker(client.view.findPartition(topic, partition)?.leader ?? -1)
    return {
      initProducerId: () => client.ask(InitProducerId, { transactionalId: null, transactionTimeoutMs: 0 }),
      async produce(records) {
        const partitionData = [{ index: partition, records }]
        const topicData = [{ name: topic, topicId: client.view.topicIdOf(topic), partitionData }]
        const request = { acks: -1, timeoutMs: 30_000, topicData }
        const { responses } = await connection.request(Produce, request, { timeoutMs: produceAnswerMs })
        return responses[0]!.partitionResponses[0]!
      },
      close: () => rotating.renew(),
    }
  } catch (error) {
    rotating.renew()
    throw error
  }
}
