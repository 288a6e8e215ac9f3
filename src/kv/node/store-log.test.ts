import { afterEach, expect, test } from 'vitest'
import { RawClient } from '../../../test/support/clients/raw-client.ts'
import { StoreBroker } from '../../../test/support/fixtures/store-broker.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { KV_TOPIC } from '../../protocol/internal/topic-names.ts'
import { AlterUserScramCredentials } from '../../protocol/messages/alter-user-scram-credentials.ts'
import { DeleteRecords } from '../../protocol/messages/delete-records.ts'
import { DeleteTopics } from '../../protocol/messages/delete-topics.ts'
import { Fetch } from '../../protocol/messages/fetch.ts'
import { FindCoordinator } from '../../protocol/messages/find-coordinator.ts'
import { IncrementalAlterConfigs } from '../../protocol/messages/incremental-alter-configs.ts'
import { Produce } from '../../protocol/messages/produce.ts'
import { buildBatch } from '../../protocol/record.ts'

const { NONE, INVALID_TOPIC_EXCEPTION, TOPIC_AUTHORIZATION_FAILED, CLUSTER_AUTHORIZATION_FAILED } = ErrorCode
let client: RawClient | undefined

afterEach(() => client?.close())

async function openStore() {
  const store = await StoreBroker.start()
  await store.put('a', 'secret')
  client = await RawClient.connect(store.broker.listeners[0]!.port)
  return { ...store, client, cluster: store.broker.context.cluster }
}

test.each([KV_TOPIC, '__consumer_offsets'])(
  'no client writes to %s, not even with the id of an administrator',
  async name => {
    const { client } = await openStore()
    await client.request(FindCoordinator, 4, { keyType: 0, coordinatorKeys: ['g'] })
    const records = buildBatch([{ value: 'junk', timestamp: 1 }])
    const topicData = [{ name, partitionData: [{ index: 0, records }] }]
    const answer = await client.request(
      Produce,
      9,
      { acks: -1, timeoutMs: 1_000, topicData },
      '__admin_client',
    )
    expect(answer.responses[0]!.partitionResponses[0]!.errorCode).toBe(INVALID_TOPIC_EXCEPTION)
  },
)

test('not even an administrator deletes the log of the store', async () => {
  const { client } = await openStore()
  const { responses } = await client.request(DeleteTopics, 5, { topicNames: [KV_TOPIC], timeoutMs: 1_000 })
  expect(responses[0]!.errorCode).toBe(ErrorCode.POLICY_VIOLATION)
})

test('while the store has logins, clients of Kafka cannot get around them', async () => {
  const { client, cluster } = await openStore()
  const read = async () => {
    const partitions = [{ partition: 0, fetchOffset: 0, partitionMaxBytes: 1_000 }]
    const request = { maxWaitMs: 0, minBytes: 0, maxBytes: 1_000, topics: [{ topic: KV_TOPIC, partitions }] }
    return (await client.request(Fetch, 11, request)).responses[0]!.partitions[0]!.errorCode
  }
  expect(await read()).toBe(NONE)
  await cluster.admin.changeAccess(() => ({
    changes: [{ type: 'storeLogin', isEnabled: true }],
    result: undefined,
  }))
  expect(await read()).toBe(TOPIC_AUTHORIZATION_FAILED)
  const deleted = await client.request(DeleteTopics, 5, { topicNames: [KV_TOPIC], timeoutMs: 1_000 })
  expect(deleted.responses[0]!.errorCode).toBe(TOPIC_AUTHORIZATION_FAILED)
  const partitions = [{ partitionIndex: 0, offset: -1 }]
  const topics = [{ name: KV_TOPIC, partitions }]
  const trimmed = await client.request(DeleteRecords, 2, { topics, timeoutMs: 1_000 })
  expect(trimmed.topics[0]!.partitions[0]!.errorCode).toBe(TOPIC_AUTHORIZATION_FAILED)
  const configs = [{ name: 'retention.ms', configOperation: 0, value: '1' }]
  const resources = [{ resourceType: 2, resourceName: KV_TOPIC, configs }]
  const altered = await client.request(IncrementalAlterConfigs, 1, { resources, validateOnly: false })
  expect(altered.responses[0]!.errorCode).toBe(TOPIC_AUTHORIZATION_FAILED)
  const salt = Buffer.from('salt')
  const upsertions = [{ name: 'root', mechanism: 1, iterations: 4_096, salt, saltedPassword: salt }]
  const changed = await client.request(AlterUserScramCredentials, 0, { deletions: [], upsertions })
  expect(changed.results[0]!.errorCode).toBe(CLUSTER_AUTHORIZATION_FAILED)
})
