/**
 * Members of consumer, streams and share groups that send a heartbeat only when a test says so. They use our
 * own client, so they work with Apache Kafka too.
 */
import { onTestFinished } from 'vitest'
import { nodeWorld } from '../../../src/base/node/node-world.ts'
import { parseAddress } from '../../../src/client/address.ts'
import { errorOf, requireSuccess } from '../../../src/client/error-response.ts'
import { KafkaClient } from '../../../src/client/kafka-client.ts'
import type { AcknowledgementBatch } from '../../../src/coordinator/delivery/acknowledgements.ts'
import { ConsumerGroupHeartbeat } from '../../../src/protocol/messages/consumer-group-heartbeat.ts'
import { ShareAcknowledge } from '../../../src/protocol/messages/share-acknowledge.ts'
import { ShareFetch } from '../../../src/protocol/messages/share-fetch.ts'
import { ShareGroupHeartbeat } from '../../../src/protocol/messages/share-group-heartbeat.ts'
import { StreamsGroupHeartbeat } from '../../../src/protocol/messages/streams-group-heartbeat.ts'

const REBALANCE_TIMEOUT_MS = 60_000
const PAUSE_MS = 10
const PATIENCE_MS = 30_000

/** Returns a client that is closed when the test ends. */
export function testClientFor(address: string): KafkaClient {
  const client = new KafkaClient({
    bootstrap: [parseAddress(address)!],
    world: nodeWorld(),
    clientId: 'test',
    timeoutMs: PATIENCE_MS,
  })
  onTestFinished(() => client.close())
  return client
}

export abstract class HeartbeatMember {
  /** The client. A test replaces it when the broker has moved. */
  client: KafkaClient
  readonly groupId: string
  readonly memberId: string
  epoch = 0

  constructor(client: KafkaClient, groupId: string, memberId: string) {
    this.client = client
    this.groupId = groupId
    this.memberId = memberId
  }

  /** The number of partitions, or of active tasks, that the member was given last. */
  abstract get count(): number

  /** Joins, or confirms the last assignment. Throws if the broker returns an error. */
  abstract heartbeat(): Promise<void>

  /** Sends heartbeats until the member has `count` partitions or active tasks, and then confirms them. */
  async settle(count: number): Promise<this> {
    const deadline = performance.now() + PATIENCE_MS
    for (await this.heartbeat(); this.count !== count; await this.heartbeat()) {
      if (performance.now() > deadline) throw new Error(`${this.memberId} has ${this.count}, not ${count}`)
      await new Promise(resolve => setTimeout(resolve, PAUSE_MS))
    }
    await this.heartbeat()
    return this
  }

  async leave(): Promise<void> {
    this.epoch = -1
    await this.heartbeat()
  }
}

const errorIn = (answer: { errorCode: number; errorMessage: string | null }) =>
  errorOf(answer.errorCode, answer.errorMessage)

/** A member of a consumer group. It subscribes to a list of topics, or to a regular expression. */
export class ConsumerMember extends HeartbeatMember {
  readonly #topics: readonly string[] | string
  #owned: readonly { topicId: string; partitions: readonly number[] }[] = []

  constructor(client: KafkaClient, groupId: string, memberId: string, topics: readonly string[] | string) {
    super(client, groupId, memberId)
    this.#topics = topics
  }

  get count(): number {
    return this.#owned.flatMap(({ partitions }) => partitions).length
  }

  async heartbeat(): Promise<void> {
    const { groupId, memberId, epoch } = this
    const topics = this.#topics
    const joining = {
      rebalanceTimeoutMs: REBALANCE_TIMEOUT_MS,
      ...(typeof topics === 'string' ? { subscribedTopicRegex: topics } : { subscribedTopicNames: topics }),
    }
    if (epoch === 0) this.#owned = []
    const request = {
      groupId,
      memberId,
      memberEpoch: epoch,
      topicPartitions: this.#owned,
      ...(epoch === 0 && joining),
    }
    const answer = await this.client.askCoordinator(groupId, ConsumerGroupHeartbeat, request, errorIn)
    this.epoch = answer.memberEpoch
    this.#owned = answer.assignment?.topicPartitions ?? this.#owned
  }
}

type TaskList = readonly { subtopologyId: string; partitions: readonly number[] }[]

/** A member of a streams group, with a process of its own. Its one subtopology has a store. */
export class StreamsMember extends HeartbeatMember {
  readonly #topics: readonly string[]
  #active: TaskList = []
  #standby: TaskList = []

  constructor(client: KafkaClient, groupId: string, memberId: string, topics: readonly string[]) {
    super(client, groupId, memberId)
    this.#topics = topics
  }

  get count(): number {
    return this.#active.flatMap(({ partitions }) => partitions).length
  }

  async heartbeat(): Promise<void> {
    const { groupId, memberId, epoch } = this
    if (epoch === 0) this.#active = this.#standby = []
    const request = {
      groupId,
      memberId,
      memberEpoch: epoch,
      endpointInformationEpoch: 0,
      activeTasks: this.#active,
      standbyTasks: this.#standby,
      warmupTasks: [],
      ...(epoch === 0 && this.#joining()),
    }
    const answer = await this.client.askCoordinator(groupId, StreamsGroupHeartbeat, request, errorIn)
    this.epoch = answer.memberEpoch
    this.#active = answer.activeTasks ?? this.#active
    this.#standby = answer.standbyTasks ?? this.#standby
  }

  #joining() {
    const name = `${this.groupId}-counts-changelog`
    const subtopology = {
      subtopologyId: '0',
      sourceTopics: this.#topics,
      sourceTopicRegex: [],
      stateChangelogTopics: [{ name, partitions: 0, replicationFactor: 0, topicConfigs: [] }],
      repartitionSinkTopics: [],
      repartitionSourceTopics: [],
      copartitionGroups: [],
    }
    return {
      rebalanceTimeoutMs: REBALANCE_TIMEOUT_MS,
      processId: `process-of-${this.memberId}`,
      clientTags: [],
      topology: { epoch: 0, subtopologies: [subtopology] },
    }
  }
}

const ACKNOWLEDGE_TYPES = { accept: 1, release: 2, reject: 3 } as const

/** A member of a share group. It fetches and acknowledges in the first partition of its topic. */
export class QueueMember extends HeartbeatMember {
  readonly #topic: string
  #assigned: readonly { partitions: readonly number[] }[] = []
  #session: { client: KafkaClient; epoch: number } | undefined

  constructor(client: KafkaClient, groupId: string, memberId: string, topic: string) {
    super(client, groupId, memberId)
    this.#topic = topic
  }

  get count(): number {
    return this.#assigned.flatMap(({ partitions }) => partitions).length
  }

  async heartbeat(): Promise<void> {
    const { groupId, memberId, epoch } = this
    const subscribedTopicNames = epoch === 0 ? [this.#topic] : null
    const request = { groupId, memberId, memberEpoch: epoch, subscribedTopicNames }
    const answer = await this.client.askCoordinator(groupId, ShareGroupHeartbeat, request, errorIn)
    this.epoch = answer.memberEpoch
    this.#assigned = answer.assignment?.topicPartitions ?? this.#assigned
  }

  /** Locks up to `maxRecords` records. Returns their delivery counts by offset. */
  async fetch(maxRecords: number, maxWaitMs = 0): Promise<Record<number, number>> {
    const { connection, head } = await this.#next([])
    const sizes = { maxWaitMs, minBytes: 1, maxRecords, batchSize: maxRecords, shareAcquireMode: 1 }
    const answer = await connection.request(ShareFetch, { ...head, ...sizes, forgottenTopicsData: [] })
    const counts: Record<number, number> = {}
    for (const { acquiredRecords } of partitionsIn(answer))
      for (const { firstOffset, lastOffset, deliveryCount } of acquiredRecords)
        for (let offset = firstOffset; offset <= lastOffset; offset++) counts[offset] = deliveryCount
    return counts
  }

  /** Resolves when the outcomes, by offset, are stored. */
  async acknowledge(outcomes: Record<number, keyof typeof ACKNOWLEDGE_TYPES>): Promise<void> {
    const { connection, head } = await this.#next(
      Object.entries(outcomes).map(([offset, outcome]) => ({
        firstOffset: Number(offset),
        lastOffset: Number(offset),
        acknowledgeTypes: [ACKNOWLEDGE_TYPES[outcome]],
      })),
    )
    partitionsIn(await connection.request(ShareAcknowledge, head))
  }

  /** Like a real client, a fetch names the partition only when it opens the session. */
  async #next(acknowledgementBatches: AcknowledgementBatch[]) {
    const { client, groupId, memberId } = this
    const { topicId, partitions } = await client.requireTopic(this.#topic)
    if (this.#session?.client !== client) this.#session = { client, epoch: 0 }
    const shareSessionEpoch = this.#session.epoch++
    const isNamed = shareSessionEpoch === 0 || acknowledgementBatches.length > 0
    const topics = isNamed ? [{ topicId, partitions: [{ partitionIndex: 0, acknowledgementBatches }] }] : []
    const connection = await client.toLeader(partitions[0]!.leader)
    return { connection, head: { groupId, memberId, shareSessionEpoch, topics } }
  }
}

type Outcome = Parameters<typeof errorIn>[0]

/** Throws the first error of a response. */
function partitionsIn<Partition extends Outcome>(
  answer: Outcome & { responses: readonly { partitions: readonly Partition[] }[] },
): Partition[] {
  const partitions = answer.responses.flatMap(({ partitions }) => partitions)
  for (const { errorCode, errorMessage } of [answer, ...partitions]) requireSuccess(errorCode, errorMessage)
  return partitions
}
