/**
 * Sends the requests of one scenario to one broker: it creates topics, and describes and changes the
 * scenario's group. Topics have short names in the scenario and in its results, and a prefix on the broker.
 * Errors are returned by name, and without their messages.
 */
import { errorName } from '../../src/protocol/errors.ts'
import { ConsumerGroupDescribe } from '../../src/protocol/messages/consumer-group-describe.ts'
import { ConsumerGroupHeartbeat } from '../../src/protocol/messages/consumer-group-heartbeat.ts'
import { CreatePartitions } from '../../src/protocol/messages/create-partitions.ts'
import { CreateTopics } from '../../src/protocol/messages/create-topics.ts'
import { DeleteGroups } from '../../src/protocol/messages/delete-groups.ts'
import { DeleteTopics } from '../../src/protocol/messages/delete-topics.ts'
import { DescribeConfigs } from '../../src/protocol/messages/describe-configs.ts'
import { IncrementalAlterConfigs } from '../../src/protocol/messages/incremental-alter-configs.ts'
import { ListGroups } from '../../src/protocol/messages/list-groups.ts'
import { Metadata } from '../../src/protocol/messages/metadata.ts'
import { StreamsGroupDescribe } from '../../src/protocol/messages/streams-group-describe.ts'
import { ZERO_UUID } from '../../src/protocol/schema.ts'
import { RawClient } from '../../test/support/clients/raw-client.ts'
import type { Endpoint } from '../../test/support/harness/broker.ts'
import { until } from '../../test/support/harness/process.ts'

export const nameOf = ({ errorCode }: { errorCode: number }) => errorName(errorCode) ?? `error ${errorCode}`

const resourceTypes = { topic: 2, group: 32 }
const timeoutMs = 30_000

export class Admin {
  readonly broker: Endpoint
  readonly client: RawClient
  /** The id of the scenario's group, and the prefix of its topics. */
  readonly group: string
  /** The functions that end what the scenario has started. They run also if it fails. */
  readonly cleanups: (() => unknown)[] = []
  readonly #topicIds = new Map<string, string>()

  private constructor(broker: Endpoint, client: RawClient, group: string) {
    this.broker = broker
    this.client = client
    this.group = group
  }

  static async during<T>(broker: Endpoint, group: string, play: (admin: Admin) => Promise<T>): Promise<T> {
    const admin = new Admin(broker, await RawClient.connect(broker.port, broker.host), group)
    try {
      return await play(admin)
    } finally {
      await Promise.allSettled(admin.cleanups.map(cleanup => cleanup()))
      await admin.client.close()
    }
  }

  /** Returns the name of a topic on the broker. That of a topic for dead letters must begin with `dlq.`. */
  name = (topic: string) => topic.replace(/^(?:dlq\.)?/, start => `${start}${this.group}-`)
  shortName = (text: string) => text.replaceAll(`${this.group}-`, '')
  topicId = (topic: string) => this.#topicIds.get(topic)!
  topicOf = (id: string) => [...this.#topicIds].find(([, known]) => known === id)?.[0] ?? 'unknown'

  /** Creates topics with these numbers of partitions, and waits until the broker knows them. */
  async createTopics(counts: Record<string, number>, settings: Record<string, string> = {}): Promise<void> {
    const configs = Object.entries(settings).map(([name, value]) => ({ name, value }))
    for (const [topic, numPartitions] of Object.entries(counts)) {
      const topics = [
        { name: this.name(topic), numPartitions, replicationFactor: -1, assignments: [], configs },
      ]
      const created = (await this.client.request(CreateTopics, 7, { topics, timeoutMs })).topics[0]!
      if (created.errorCode !== 0) throw new Error(`${topic} was not created: ${nameOf(created)}`)
      this.#topicIds.set(topic, created.topicId)
      await this.#whenTopicHas(topic, numPartitions)
    }
  }

  async growTopic(topic: string, count: number): Promise<void> {
    const topics = [{ name: this.name(topic), count, assignments: null }]
    await this.client.request(CreatePartitions, 3, { topics, timeoutMs, validateOnly: false })
    await this.#whenTopicHas(topic, count)
  }

  async deleteTopic(topic: string): Promise<void> {
    await this.client.request(DeleteTopics, 5, { topicNames: [this.name(topic)], timeoutMs })
    await this.#whenTopicHas(topic, 0)
  }

  /** Returns how many partitions of a topic have a leader. */
  async partitionCount(topic: string): Promise<number> {
    const topics = [{ name: this.name(topic), topicId: ZERO_UUID }]
    const answer = await this.client.request(Metadata, 12, { topics, allowAutoTopicCreation: false })
    return answer.topics[0]!.partitions.filter(({ leaderId }) => leaderId >= 0).length
  }

  async #whenTopicHas(topic: string, count: number): Promise<void> {
    const what = `${count} partitions of ${topic}`
    await until(what, async () => (await this.partitionCount(topic)) === count)
    // The group coordinator of Apache Kafka learns of a change later than its clients.
    if (this.broker.kind === 'kafka') await until(what, async () => (await this.#assignable(topic)) === count)
  }

  /** Returns how many partitions of a topic the only member of a new group gets. */
  async #assignable(topic: string): Promise<number> {
    const member = { groupId: this.name('probe'), memberId: 'probe' }
    const join = {
      rebalanceTimeoutMs: timeoutMs,
      subscribedTopicNames: [this.name(topic)],
      topicPartitions: [],
    }
    const joined = await this.client.request(ConsumerGroupHeartbeat, 1, {
      ...member,
      ...join,
      memberEpoch: 0,
    })
    await this.client.request(ConsumerGroupHeartbeat, 1, { ...member, memberEpoch: -1 })
    await this.client.request(DeleteGroups, 2, { groupsNames: [member.groupId] })
    return joined.assignment?.topicPartitions[0]?.partitions.length ?? 0
  }

  /** Returns the values of some settings of the group or of a topic. */
  async settings(names: readonly string[], topic?: string) {
    const resourceType = topic ? resourceTypes.topic : resourceTypes.group
    const resourceName = topic ? this.name(topic) : this.group
    const resources = [{ resourceType, resourceName, configurationKeys: names }]
    const { configs } = (await this.client.request(DescribeConfigs, 4, { resources })).results[0]!
    return Object.fromEntries(names.map(name => [name, configs.find(one => one.name === name)?.value]))
  }

  /** Changes settings of the group. If the broker accepts them, waits until it uses them. */
  async configure(settings: Record<string, string>): Promise<string> {
    const configs = Object.entries(settings).map(([name, value]) => ({ name, value, configOperation: 0 }))
    const resources = [{ resourceType: resourceTypes.group, resourceName: this.group, configs }]
    const answer = await this.client.request(IncrementalAlterConfigs, 1, { resources, validateOnly: false })
    const error = nameOf(answer.responses[0]!)
    if (error === 'NONE')
      await until('the settings of the group', async () => {
        const known = await this.settings(Object.keys(settings))
        return configs.every(({ name, value }) => known[name] === value)
      })
    return error
  }

  async consumerGroup(version = 1, groupId = this.group) {
    const request = { groupIds: [groupId], includeAuthorizedOperations: true }
    return (await this.client.request(ConsumerGroupDescribe, version, request)).groups[0]!
  }

  async streamsGroup({ version = 1, includeTopologyDescription = false, groupId = this.group } = {}) {
    const request = { groupIds: [groupId], includeAuthorizedOperations: true, includeTopologyDescription }
    return (await this.client.request(StreamsGroupDescribe, version, request)).groups[0]!
  }

  /** Returns the type, the protocol type and the state with which ListGroups has the group. */
  async listed(filters: { typesFilter?: string[]; statesFilter?: string[] } = {}): Promise<string> {
    const { groups } = await this.client.request(ListGroups, 5, filters)
    const found = groups.find(({ groupId }) => groupId === this.group)
    return found ? `${found.groupType} (${found.protocolType}) ${found.groupState}` : 'not listed'
  }

  async deleteGroup(): Promise<string> {
    return nameOf((await this.client.request(DeleteGroups, 3, { groupsNames: [this.group] })).results[0]!)
  }
}
