/** Requests that each make a broker keep one more item of some kind of state. They need the topic `t`. */
import type { KafkaClient } from '../../../src/client/kafka-client.ts'
import { ConfigResourceCode } from '../../../src/cluster/metadata/metadata-image.ts'
import { AddOffsetsToTxn } from '../../../src/protocol/messages/add-offsets-to-txn.ts'
import { AlterConfigs } from '../../../src/protocol/messages/alter-configs.ts'
import { ConsumerGroupHeartbeat } from '../../../src/protocol/messages/consumer-group-heartbeat.ts'
import { FindCoordinator } from '../../../src/protocol/messages/find-coordinator.ts'
import { InitProducerId } from '../../../src/protocol/messages/init-producer-id.ts'
import { JoinGroup } from '../../../src/protocol/messages/join-group.ts'
import { OffsetCommit } from '../../../src/protocol/messages/offset-commit.ts'
import { ShareFetch } from '../../../src/protocol/messages/share-fetch.ts'
import { TxnOffsetCommit } from '../../../src/protocol/messages/txn-offset-commit.ts'

/** Stores an item with a name on a broker that runs alone, and returns the error code. */
type Filler = (client: KafkaClient, name: string) => Promise<number>

export async function prepareFillers(client: KafkaClient): Promise<void> {
  await client.requireTopic('t', { allowCreate: true })
  for (const keyType of [0, 1]) await client.ask(FindCoordinator, { keyType, coordinatorKeys: ['any'] })
}

async function begin(client: KafkaClient, transactionalId: string, groupId: string) {
  const { producerId, producerEpoch } = await client.ask(InitProducerId, {
    transactionalId,
    transactionTimeoutMs: 900_000,
  })
  const transaction = { transactionalId, producerId, producerEpoch, groupId }
  return { ...transaction, errorCode: (await client.ask(AddOffsetsToTxn, transaction)).errorCode }
}

function offsetsOf({ view }: KafkaClient) {
  const partitions = [{ partitionIndex: 0, committedOffset: 0, committedMetadata: '' }]
  return [{ name: 't', topicId: view.topicIdOf('t'), partitions }]
}

export const fillers = {
  async offsets(client, groupId) {
    const { topics } = await client.ask(OffsetCommit, { groupId, memberId: '', topics: offsetsOf(client) })
    return topics[0]!.partitions[0]!.errorCode
  },
  async 'classic members'(client, groupId) {
    const protocols = [{ name: groupId, metadata: Buffer.from(groupId) }]
    const member = {
      memberId: '',
      groupInstanceId: groupId,
      sessionTimeoutMs: 1_800_000,
      rebalanceTimeoutMs: 1_800_000,
    }
    return (await client.ask(JoinGroup, { ...member, groupId, protocolType: 'other', protocols })).errorCode
  },
  async consumers(client, name) {
    const member = {
      memberId: 'a',
      memberEpoch: 0,
      rackId: name,
      rebalanceTimeoutMs: 60_000,
      topicPartitions: [],
    }
    const request = { ...member, groupId: name.slice(0, 100), subscribedTopicNames: ['t'] }
    return (await client.ask(ConsumerGroupHeartbeat, request)).errorCode
  },
  transactions: async (client, name) => (await begin(client, name, 'g')).errorCode,
  /** All names with the same first letter and length share a group, so only the offsets add up. */
  async 'offsets in transactions'(client, name) {
    const transaction = await begin(client, name.slice(0, 20), name[0]!.repeat(name.length))
    const { topics } = await client.ask(TxnOffsetCommit, { ...transaction, topics: offsetsOf(client) })
    return topics[0]!.partitions[0]!.errorCode
  },
  async 'settings of groups'(client, resourceName) {
    const configs = [{ name: 'streams.rack.aware.assignment.tags', value: resourceName }]
    const resources = [{ resourceType: ConfigResourceCode.GROUP, resourceName, configs }]
    return (await client.ask(AlterConfigs, { resources, validateOnly: false })).responses[0]!.errorCode
  },
  /** A session has one partition for every 64 characters of the name. */
  async 'share sessions'(client, name) {
    const partitions = Array.from({ length: name.length >> 6 }, (_, index) => ({
      partitionIndex: 1 + index,
      acknowledgementBatches: [],
    }))
    const topics = [{ topicId: client.view.topicIdOf('t'), partitions }]
    const session = {
      groupId: name.slice(0, 100),
      memberId: 'a',
      shareSessionEpoch: 0,
      forgottenTopicsData: [],
    }
    const request = { ...session, topics, maxWaitMs: 0, minBytes: 0, maxRecords: 1, batchSize: 1 }
    return (await client.ask(ShareFetch, request)).errorCode
  },
} satisfies Record<string, Filler>
