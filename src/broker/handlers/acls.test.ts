import { expect, test } from 'vitest'
import type { RawClient } from '../../../test/support/clients/raw-client.ts'
import {
  createTopic,
  fetchOnce,
  produce,
  startLiveBroker,
  temporaryFolder,
} from '../../../test/support/fixtures/live-broker.ts'
import { AddPartitionsToTxn } from '../../protocol/messages/add-partitions-to-txn.ts'
import { CreateAcls } from '../../protocol/messages/create-acls.ts'
import { DeleteAcls } from '../../protocol/messages/delete-acls.ts'
import { DescribeAcls } from '../../protocol/messages/describe-acls.ts'
import { DescribeTopicPartitions } from '../../protocol/messages/describe-topic-partitions.ts'
import { FindCoordinator } from '../../protocol/messages/find-coordinator.ts'
import { Metadata } from '../../protocol/messages/metadata.ts'
import { OffsetCommit } from '../../protocol/messages/offset-commit.ts'
import { OffsetFetch } from '../../protocol/messages/offset-fetch.ts'
import { TxnOffsetCommit } from '../../protocol/messages/txn-offset-commit.ts'
import { AclOperation, AclPermission, PatternType, ResourceType } from '../../security/acl.ts'

const SECURITY_DISABLED = 54
const TOPIC_AUTHORIZATION_FAILED = 29
const CLUSTER_AUTHORIZATION_FAILED = 31
const withRules = {
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
} as const
const everything = {
  resourceTypeFilter: ResourceType.ANY,
  resourceNameFilter: null,
  patternTypeFilter: PatternType.ANY,
  principalFilter: null,
  hostFilter: null,
  operation: AclOperation.ANY,
  permissionType: AclPermission.ANY,
}

/** Lets Ann read a topic, and returns the error codes. */
async function create(client: RawClient, ...topics: string[]) {
  const answer = await client.request(CreateAcls, 3, {
    creations: topics.map(resourceName => ({
      resourceType: ResourceType.TOPIC,
      resourceName,
      resourcePatternType: PatternType.LITERAL,
      principal: 'User:ann',
      host: '*',
      operation: AclOperation.READ,
      permissionType: AclPermission.ALLOW,
    })),
  })
  return answer.results.map(({ errorCode }) => errorCode)
}

async function namesOf(client: RawClient) {
  const { errorCode, resources } = await client.request(DescribeAcls, 3, everything)
  return errorCode === 0 ? resources.map(({ resourceName }) => resourceName).sort() : errorCode
}

/** Returns a request that lets clients in a range of addresses write to a topic. */
function writersIn(host: string, resourceName: string) {
  const topic = { resourceType: ResourceType.TOPIC, resourceName, resourcePatternType: PatternType.LITERAL }
  const right = {
    principal: 'User:*',
    host,
    operation: AclOperation.WRITE,
    permissionType: AclPermission.ALLOW,
  }
  return { creations: [{ ...topic, ...right }] }
}

test('a rule for a range of addresses applies to the clients in it', async () => {
  const config = { ...withRules, 'allow.everyone.if.no.acl.found': true }
  const { client } = await startLiveBroker({ config, topics: ['near', 'far'] })
  await client.request(CreateAcls, 3, writersIn('127.0.0.0/8', 'near'))
  await client.request(CreateAcls, 3, writersIn('10.0.0.0/8', 'far'))
  expect((await produce(client, 'near', ['x'])).errorCode).toBe(0)
  expect((await produce(client, 'far', ['x'])).errorCode).toBe(TOPIC_AUTHORIZATION_FAILED)
})

test('rules are created, listed and deleted, and survive a restart', async () => {
  const dataDir = await temporaryFolder()
  const config = { ...withRules, 'super.users': 'User:ANONYMOUS' }
  const first = await startLiveBroker({ dataDir, config })
  expect(await create(first.client, 'a', 'b', '')).toEqual([0, 0, 42])
  await first.client.close()
  await first.broker.close()
  const { client } = await startLiveBroker({ dataDir, config })
  expect(await namesOf(client)).toEqual(['a', 'b'])
  const filters = [{ ...everything, resourceNameFilter: 'a' }]
  const { filterResults } = await client.request(DeleteAcls, 3, { filters })
  expect(filterResults).toMatchObject([
    { errorCode: 0, matchingAcls: [{ resourceName: 'a', principal: 'User:ann', permissionType: 3 }] },
  ])
  expect(await namesOf(client)).toEqual(['b'])
})

test('a client without the right neither sees nor changes rules', async () => {
  const { client } = await startLiveBroker({ config: withRules })
  expect(await create(client, 'a')).toEqual([CLUSTER_AUTHORIZATION_FAILED])
  expect(await namesOf(client)).toBe(CLUSTER_AUTHORIZATION_FAILED)
})

test('a topic that a request names counts as one refusal, and a topic that a list lacks as none', async () => {
  const { broker, client } = await startLiveBroker({
    topics: ['t'],
    config: { ...withRules, 'allow.everyone.if.no.acl.found': true, 'offsets.topic.num.partitions': 1 },
  })
  const groupId = 'g'
  const topics = [
    { name: 't', partitions: [{ partitionIndex: 0, committedOffset: 1, committedMetadata: null }] },
  ]
  await client.request(FindCoordinator, 3, { key: groupId })
  await client.request(OffsetCommit, 7, { groupId, generationIdOrMemberEpoch: -1, memberId: '', topics })
  await create(client, 't') // The first rule closes the topic to everyone else.
  const refusals = async () => /access_denied_total{resource="TOPIC"} (\d+)/.exec(await broker.metrics())![1]

  await client.request(Metadata, 12, { topics: null })
  await client.request(DescribeTopicPartitions, 0, { topics: [] })
  await client.request(OffsetFetch, 7, { groupId, topics: null })
  expect(await refusals()).toBe('0')

  await client.request(Metadata, 12, { topics: [{ name: 't' }] })
  await client.request(DescribeTopicPartitions, 0, { topics: [{ name: 't' }] })
  await client.request(OffsetFetch, 7, { groupId, topics: [{ name: 't', partitionIndexes: [0] }] })
  const producer = { transactionalId: 'x', producerId: 1, producerEpoch: 0 }
  await client.request(TxnOffsetCommit, 2, { ...producer, groupId, topics })
  await client.request(AddPartitionsToTxn, 3, {
    v3AndBelowTransactionalId: 'x',
    v3AndBelowTopics: [{ name: 't', partitions: [0, 1] }],
  })
  expect(await refusals()).toBe('5')
})

test('refuses rules if the broker would not check them', async () => {
  const { client } = await startLiveBroker()
  expect(await create(client, 'a', 'b')).toEqual([SECURITY_DISABLED, SECURITY_DISABLED])
  expect(await namesOf(client)).toBe(SECURITY_DISABLED)
  const { filterResults } = await client.request(DeleteAcls, 3, { filters: [everything] })
  expect(filterResults).toMatchObject([{ errorCode: SECURITY_DISABLED, matchingAcls: [] }])
})

test('a client that loses its right while a fetch waits gets no records', async () => {
  const { client, connect } = await startLiveBroker({
    config: { ...withRules, 'allow.everyone.if.no.acl.found': true },
  })
  await createTopic(client, 't')
  const fetching = fetchOnce(await connect(), 't', 0, { maxWaitMs: 60_000 })
  const rule = {
    resourceType: ResourceType.TOPIC,
    ...{ resourceName: 't', resourcePatternType: PatternType.LITERAL, principal: 'User:*', host: '*' },
  }
  const { results } = await client.request(CreateAcls, 3, {
    creations: [
      { ...rule, operation: AclOperation.WRITE, permissionType: AclPermission.ALLOW },
      { ...rule, operation: AclOperation.READ, permissionType: AclPermission.DENY },
    ],
  })
  expect(results.map(({ errorCode }) => errorCode)).toEqual([0, 0])
  expect(await produce(client, 't', ['secret'])).toMatchObject({ errorCode: 0 })
  expect(await fetching).toMatchObject({ errorCode: TOPIC_AUTHORIZATION_FAILED, highWatermark: -1 })
})
