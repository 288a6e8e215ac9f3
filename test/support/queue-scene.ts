/**
 * A simulated cluster with the topic `jobs`, and members of the share group `g` that send each request only
 * when a test says so. Results are short texts: `0-2 5#2` are offsets 0 to 2 in their first delivery, and
 * offset 5 in its second.
 */
import { silentLogger } from '../../src/base/logger.ts'
import type { BrokerConnection } from '../../src/client/broker-connection.ts'
import { errorOf, requireSuccess } from '../../src/client/error-response.ts'
import { ConfigResource } from '../../src/cluster/metadata/metadata.ts'
import type { AcknowledgeType } from '../../src/coordinator/delivery/acknowledgements.ts'
import type { BrokerSettings } from '../../src/embedded/settings.ts'
import { errorName } from '../../src/protocol/errors.ts'
import { SHARE_STATE_TOPIC } from '../../src/protocol/internal/topic-names.ts'
import { DescribeShareGroupOffsets } from '../../src/protocol/messages/describe-share-group-offsets.ts'
import { Fetch } from '../../src/protocol/messages/fetch.ts'
import { IncrementalAlterConfigs } from '../../src/protocol/messages/incremental-alter-configs.ts'
import { Produce } from '../../src/protocol/messages/produce.ts'
import { ShareAcknowledge } from '../../src/protocol/messages/share-acknowledge.ts'
import { ShareFetch } from '../../src/protocol/messages/share-fetch.ts'
import { ShareGroupHeartbeat } from '../../src/protocol/messages/share-group-heartbeat.ts'
import { type BatchOptions, buildBatch, readRecords } from '../../src/protocol/record.ts'
import { batchPositions } from '../../src/protocol/record-batch.ts'
import type { RecordInput } from '../../src/protocol/record-writer.ts'
import type { EncodableRequestOf } from '../../src/protocol/schema.ts'
import { SimulatedCluster } from './simulated-cluster.ts'

/** Null deletes a setting. */
type Configs = Readonly<Record<string, string | number | boolean | null>>

export interface QueueShape {
  /** With four brokers, broker 4 alone has `jobs`, and the others have the internal topics. */
  readonly brokers?: 1 | 3 | 4
  readonly partitions?: number
  readonly settings?: BrokerSettings
  /** The settings of the group. It begins at `earliest`, unless they say otherwise. */
  readonly group?: Configs
}

const TYPES: readonly AcknowledgeType[] = ['gap', 'accept', 'release', 'reject', 'renew']
const errorIn = (answer: { errorCode: number }) => errorOf(answer.errorCode)

export class QueueScene {
  readonly cluster: SimulatedCluster
  /** The warnings of the brokers. */
  readonly warnings: string[] = []

  private constructor(cluster: SimulatedCluster) {
    this.cluster = cluster
  }

  static play(shape: QueueShape, story: (scene: QueueScene) => Promise<void>): Promise<void> {
    const { brokers = 1, partitions = 1, settings, group } = shape
    const cluster = new SimulatedCluster(1, settings, brokers)
    const scene = new QueueScene(cluster)
    cluster.logger = {
      ...silentLogger,
      warn: (_fields, text) => void scene.warnings.push(text),
      limited: (_cause, _fields, text) => void scene.warnings.push(text),
    }
    const play = async () => {
      await Promise.all(cluster.nodes.map(nodeId => cluster.start(nodeId)))
      const others = cluster.nodes.slice(0, 3)
      for (const name of ['__consumer_offsets', SHARE_STATE_TOPIC]) await scene.createTopic(name, [others])
      await scene.createTopic('jobs', Array(partitions).fill(brokers === 4 ? [4] : others))
      await scene.configure({ 'share.auto.offset.reset': 'earliest', ...group })
      await story(scene)
    }
    return cluster.simulation.schedule.finish(play(), 3_600_000)
  }

  /** The first broker that runs. */
  get nodeId(): number {
    return this.cluster.brokers.keys().next().value!
  }

  get topicId(): string {
    return this.cluster.brokers.get(this.nodeId)!.context.cluster.metadata.findTopic('jobs')!.topicId
  }

  /** The broker that leads `jobs`. */
  get leader() {
    return this.cluster.brokers.get(this.leaderOf('jobs'))!
  }

  leaderOf(topic: string): number {
    return this.cluster.leadersOf(topic, this.nodeId)[0]!
  }

  kill(nodeId: number): void {
    this.cluster.hosts.get(nodeId)!.kill()
    this.cluster.brokers.delete(nodeId)
  }

  async whenLed(topic: string): Promise<void> {
    const isServed = () =>
      this.cluster.brokers.get(this.leaderOf(topic))?.context.cluster.partitions.find(topic, 0)?.replica
        .isServing
    await this.cluster.until(() => isServed() === true)
  }

  async createTopic(
    name: string,
    replicas: readonly (readonly number[])[],
    configs: Configs = {},
  ): Promise<void> {
    await this.cluster.client.retry(async () => {
      requireSuccess((await this.cluster.createTopic(name, replicas, this.nodeId)).errorCode)
    })
    if (Object.keys(configs).length > 0) await this.configure(configs, ConfigResource.TOPIC, name)
    await this.whenLed(name)
  }

  async configure(
    values: Configs,
    resourceType: number = ConfigResource.GROUP,
    resourceName = 'g',
  ): Promise<void> {
    const configs = Object.entries(values).map(([name, value]) => ({
      name,
      value: `${value}`,
      configOperation: value === null ? 1 : 0,
    }))
    const request = { resources: [{ resourceType, resourceName, configs }], validateOnly: false }
    requireSuccess(
      (await this.cluster.ask(this.nodeId, IncrementalAlterConfigs, request)).responses[0]!.errorCode,
    )
    await this.cluster.pause(100)
  }

  /** Sends one batch: some records, or a number of small ones. */
  async produce(
    records: number | readonly RecordInput[],
    index = 0,
    options: BatchOptions = {},
  ): Promise<void> {
    const timestamp = this.cluster.client.clock.wall()
    const all = typeof records === 'number' ? Array<RecordInput>(records).fill({ value: 'job' }) : records
    const batch = buildBatch(
      all.map(record => ({ timestamp, ...record })),
      options,
    )
    const topicData = [{ topicId: this.topicId, partitionData: [{ index, records: batch }] }]
    const request = { acks: -1, timeoutMs: 5_000, topicData }
    const { responses } = await this.cluster.ask(this.leaderOf('jobs'), Produce, request)
    requireSuccess(responses[0]!.partitionResponses[0]!.errorCode)
  }

  /** Returns the records in the first partition of a topic. */
  async read(topic: string) {
    const { topicId } = this.leader.context.cluster.metadata.findTopic(topic)!
    const partitions = [{ partition: 0, fetchOffset: 0, partitionMaxBytes: 1 << 24 }]
    const request = { maxWaitMs: 0, minBytes: 0, topics: [{ topicId, partitions }] }
    const { responses } = await this.cluster.ask(this.leaderOf(topic), Fetch, request)
    const bytes = responses[0]!.partitions[0]!.records!
    return [...batchPositions(bytes)].flatMap(at => readRecords(bytes, at))
  }

  heartbeat(memberId: string, memberEpoch = 0, groupId = 'g') {
    const request = {
      groupId,
      memberId,
      memberEpoch,
      subscribedTopicNames: memberEpoch === 0 ? ['jobs'] : null,
    }
    return this.cluster.client.askCoordinator(groupId, ShareGroupHeartbeat, request, errorIn)
  }

  /** Joins the group, and connects to the leader. */
  async worker(memberId: string, groupId = 'g'): Promise<RawWorker> {
    const { client } = this.cluster
    while (!(await this.heartbeat(memberId, 0, groupId)).assignment?.topicPartitions.length)
      await this.cluster.pause(100)
    await client.refresh([])
    const connection = await client.openConnection(client.view.brokers.get(this.leaderOf('jobs'))!)
    const partitions = this.cluster.leadersOf('jobs', this.nodeId).length
    return new RawWorker(connection, { groupId, memberId }, this.topicId, partitions)
  }

  async offsets(): Promise<string[]> {
    const request = { groups: [{ groupId: 'g', topics: null }] }
    const { groups } = await this.cluster.client.askCoordinator(
      'g',
      DescribeShareGroupOffsets,
      request,
      answer => errorIn(answer.groups[0]!),
    )
    return groups[0]!.topics.flatMap(({ partitions }) =>
      partitions.map(one => `from ${one.startOffset}, lag ${one.lag}`),
    )
  }
}

export class RawWorker {
  readonly connection: BrokerConnection
  readonly #sender: { groupId: string; memberId: string }
  readonly #topicId: string
  readonly #partitions: number
  epoch = 0

  constructor(
    connection: BrokerConnection,
    sender: { groupId: string; memberId: string },
    topicId: string,
    partitions: number,
  ) {
    this.connection = connection
    this.#sender = sender
    this.#topicId = topicId
    this.#partitions = partitions
  }

  /**
   * Fetches an exact number of records. Offsets of partitions but the first begin with its number and a
   * colon.
   */
  async fetch(maxRecords = 100, maxWaitMs = 0, more: Partial<EncodableRequestOf<typeof ShareFetch>> = {}) {
    const added = this.epoch === 0 ? [...Array(this.#partitions).keys()] : []
    const partitions = added.map(partitionIndex => ({ partitionIndex, acknowledgementBatches: [] }))
    const { errorCode, responses, throttleTimeMs } = await this.connection.request(
      ShareFetch,
      {
        ...this.#sender,
        ...{ maxRecords, maxWaitMs, minBytes: 1, batchSize: maxRecords, shareAcquireMode: 1 },
        shareSessionEpoch: this.epoch++,
        topics: [{ topicId: this.#topicId, partitions }],
        forgottenTopicsData: [],
        ...more,
      },
      { timeoutMs: maxWaitMs + 30_000 },
    )
    if (errorCode !== 0 || throttleTimeMs > 0) return errorCode === 0 ? 'throttled' : errorName(errorCode)!
    const parts = responses
      .flatMap(topic => topic.partitions)
      .flatMap(({ partitionIndex, errorCode, acquiredRecords }) =>
        errorCode !== 0
          ? errorName(errorCode)!
          : acquiredRecords.map(({ firstOffset: first, lastOffset: last, deliveryCount: count }) =>
              [
                partitionIndex > 0 && `${partitionIndex}:`,
                first,
                last > first && `-${last}`,
                count > 1 && `#${count}`,
              ]
                .filter(part => part !== false)
                .join(''),
            ),
      )
    return parts.join(' ')
  }

  /** Acknowledges offsets of the first partition, and returns the name of the error code. */
  async send(type: AcknowledgeType, firstOffset: number, lastOffset = firstOffset): Promise<string> {
    const acknowledgementBatches = [{ firstOffset, lastOffset, acknowledgeTypes: [TYPES.indexOf(type)] }]
    const topics = [{ topicId: this.#topicId, partitions: [{ partitionIndex: 0, acknowledgementBatches }] }]
    const request = { ...this.#sender, shareSessionEpoch: this.epoch++, isRenewAck: type === 'renew', topics }
    const { errorCode, responses } = await this.connection.request(ShareAcknowledge, request, {
      timeoutMs: 30_000,
    })
    return errorName(errorCode || responses[0]!.partitions[0]!.errorCode)!
  }
}
