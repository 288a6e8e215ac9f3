import { expect, test } from 'vitest'
import { describe, set } from '../../../test/support/config-client.ts'
import { createTopic, startLiveBroker, temporaryFolder } from '../../../test/support/live-broker.ts'
import type { RawClient } from '../../../test/support/raw-client.ts'
import { ConfigResource } from '../../cluster/metadata/metadata.ts'
import { GROUP_TOPIC } from '../../coordinator/group-coordinator.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { DeleteTopics } from '../../protocol/messages/delete-topics.ts'
import { FindCoordinator } from '../../protocol/messages/find-coordinator.ts'
import { ListGroups } from '../../protocol/messages/list-groups.ts'
import { Metadata } from '../../protocol/messages/metadata.ts'
import { OffsetCommit } from '../../protocol/messages/offset-commit.ts'
import { OffsetFetch } from '../../protocol/messages/offset-fetch.ts'

const { TOPIC, BROKER } = ConfigResource
const GROUPS = Array.from({ length: 20 }, (_, index) => `group-${index}`)

async function commit(client: RawClient, groupId: string, committedOffset: number): Promise<number> {
  const { topics } = await client.request(OffsetCommit, 9, {
    groupId,
    generationIdOrMemberEpoch: -1,
    memberId: '',
    topics: [{ name: 't', partitions: [{ partitionIndex: 0, committedOffset, committedMetadata: '' }] }],
  })
  return topics[0]!.partitions[0]!.errorCode
}

/** Returns the offset that a group has committed, or a text with the error code. */
async function committed(client: RawClient, groupId: string): Promise<number | string> {
  const topics = [{ name: 't', partitionIndexes: [0] }]
  const answer = await client.request(OffsetFetch, 8, { groups: [{ groupId, topics }] })
  const { errorCode, topics: found } = answer.groups[0]!
  return errorCode === 0 ? found[0]!.partitions[0]!.committedOffset : `error ${errorCode}`
}

async function findCoordinator(client: RawClient, key: string): Promise<number> {
  return (await client.request(FindCoordinator, 3, { key, keyType: 0 })).errorCode
}

test('groups survive a change of the configured number of partitions of their topic', async () => {
  const dataDir = await temporaryFolder()
  const first = await startLiveBroker({ dataDir, config: { 'offsets.topic.num.partitions': 7 } })
  await createTopic(first.client, 't')
  await findCoordinator(first.client, 'any')
  for (const [index, group] of GROUPS.entries()) expect(await commit(first.client, group, index)).toBe(0)
  await first.broker.close()

  const { client } = await startLiveBroker({ dataDir, config: { 'offsets.topic.num.partitions': 3 } })
  for (const [index, group] of GROUPS.entries()) expect(await committed(client, group)).toBe(index)
  for (const group of GROUPS) expect(await commit(client, group, 100)).toBe(0)
  const { groups } = await client.request(ListGroups, 4, {})
  expect(groups.map(({ groupId }) => groupId).sort()).toEqual([...GROUPS].sort())
})

test('groups work when a client has created their topic with any number of partitions', async () => {
  const { client } = await startLiveBroker({ config: { 'offsets.topic.num.partitions': 2 } })
  await createTopic(client, 't')
  expect((await createTopic(client, GROUP_TOPIC, { partitions: 5 })).errorCode).toBe(0)
  for (const [index, group] of GROUPS.entries()) {
    expect(await findCoordinator(client, group)).toBe(0)
    expect(await commit(client, group, index)).toBe(0)
  }
  for (const [index, group] of GROUPS.entries()) expect(await committed(client, group)).toBe(index)
})

test('groups start empty after their topic was deleted and created again', async () => {
  const { client } = await startLiveBroker()
  await createTopic(client, 't')
  await findCoordinator(client, 'g')
  await commit(client, 'g', 5)
  await client.request(DeleteTopics, 1, { topicNames: [GROUP_TOPIC], timeoutMs: 1_000 })
  expect(await commit(client, 'g', 6)).toBe(ErrorCode.NOT_COORDINATOR)
  await createTopic(client, GROUP_TOPIC, { partitions: 3 })
  expect(await committed(client, 'g')).toBe(-1)
  expect(await commit(client, 'g', 7)).toBe(0)
  expect(await committed(client, 'g')).toBe(7)
})

test('the largest commit follows the current settings of the topic and the broker', async () => {
  const { client } = await startLiveBroker({ config: { 'offsets.topic.num.partitions': 1 } })
  await createTopic(client, 't')
  await findCoordinator(client, 'g')
  const store = async () => {
    const partitions = [{ partitionIndex: 0, committedOffset: 1, committedMetadata: 'x'.repeat(3_000) }]
    const offsets = { groupId: 'g', memberId: '', topics: [{ name: 't', partitions }] }
    return (await client.request(OffsetCommit, 8, offsets)).topics[0]!.partitions[0]!.errorCode
  }
  expect(await store()).toBe(0)
  await set(client, { type: BROKER, name: '1' }, { 'message.max.bytes': '2000' })
  expect(await store()).toBe(ErrorCode.INVALID_COMMIT_OFFSET_SIZE)
  await set(client, { type: TOPIC, name: GROUP_TOPIC }, { 'max.message.bytes': '100000' })
  expect(await store()).toBe(0)
  await set(client, { type: TOPIC, name: GROUP_TOPIC }, { 'max.message.bytes': '1000' })
  expect(await store()).toBe(ErrorCode.INVALID_COMMIT_OFFSET_SIZE)
})

test('the topic of groups is compacted, unless a client creates it with other settings', async () => {
  const config = { 'offsets.topic.num.partitions': 2, 'offsets.topic.segment.bytes': 2_000_000 }
  const policyOf = async (client: RawClient) => {
    const { configs } = await describe(client, { type: TOPIC, name: GROUP_TOPIC })
    const values = new Map(configs.map(({ name, value }) => [name, value]))
    return [values.get('cleanup.policy'), values.get('segment.bytes')]
  }
  const used = await startLiveBroker({ config })
  const { topics } = await used.client.request(Metadata, 9, {
    topics: [{ name: GROUP_TOPIC }],
    allowAutoTopicCreation: true,
  })
  expect(topics[0]!.partitions).toHaveLength(2)
  expect(await policyOf(used.client)).toEqual(['compact', '2000000'])
  const created = await startLiveBroker({ config })
  await createTopic(created.client, GROUP_TOPIC, { partitions: 5 })
  expect(await policyOf(created.client)).toEqual(['delete', '1073741824'])
})
