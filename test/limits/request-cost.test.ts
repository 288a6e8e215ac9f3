/**
 * @module-tag system
 */
import { expect, onTestFinished, test, vi } from 'vitest'
import { Partition } from '../../src/cluster/partitions/partition.ts'
import { ErrorCode } from '../../src/protocol/errors.ts'
import { DeleteRecords } from '../../src/protocol/messages/delete-records.ts'
import { DescribeConfigs } from '../../src/protocol/messages/describe-configs.ts'
import { DescribeProducers } from '../../src/protocol/messages/describe-producers.ts'
import { Fetch } from '../../src/protocol/messages/fetch.ts'
import { JoinGroup } from '../../src/protocol/messages/join-group.ts'
import { ListGroups } from '../../src/protocol/messages/list-groups.ts'
import { ListOffsets } from '../../src/protocol/messages/list-offsets.ts'
import { SyncGroup } from '../../src/protocol/messages/sync-group.ts'
import { buildBatch } from '../../src/protocol/record.ts'
import { createTopic, produce, startLiveBroker } from '../support/fixtures/live-broker.ts'

const { INVALID_REQUEST } = ErrorCode
const times = <T>(length: number, build: (index: number) => T) => Array.from({ length }, (_, i) => build(i))
const SMALL_MEMORY = { 'loggerhead.responses.memory.bytes': 1 << 20 }

async function startWithProducers(count: number, config = {}) {
  const live = await startLiveBroker({ topics: ['t'], config })
  const batchOf = (producerId: number) =>
    buildBatch([{ value: 'v', timestamp: Date.now() }], { producerId, producerEpoch: 0, baseSequence: 0 })
  await Promise.all(times(count, id => produce(live.client, 't', batchOf(id))))
  const describe = async (repeats: number, client = live.client) => {
    const topics = [{ name: 't', partitionIndexes: times(repeats, () => 0) }]
    return (await client.request(DescribeProducers, 0, { topics })).topics[0]!.partitions
  }
  return { ...live, describe }
}

test.each([2, 200])(
  'a partition that is named %i times is read once, and answered each time',
  async repeats => {
    const { describe } = await startWithProducers(3)
    const reads = vi.spyOn(Partition.prototype, 'producers')
    onTestFinished(() => reads.mockRestore())
    expect((await describe(repeats)).map(({ activeProducers }) => activeProducers.length)).toEqual(
      times(repeats, () => 3),
    )
    expect(reads).toHaveBeenCalledOnce()
  },
)

test('a query whose response would take a gigabyte gets an error that names the setting', async () => {
  const { describe } = await startWithProducers(1_000)
  const partitions = await describe(29_000)
  expect(partitions).toHaveLength(29_000)
  const errorMessage = expect.stringContaining('loggerhead.responses.memory.bytes')
  expect(partitions[0]).toMatchObject({ errorCode: INVALID_REQUEST, errorMessage })
  expect((await describe(1))[0]!.activeProducers).toHaveLength(1_000)
})

test('large queries that do not fit in memory together are all answered', { tags: 'system' }, async () => {
  const { describe, connect } = await startWithProducers(2, SMALL_MEMORY)
  const clients = await Promise.all(times(6, () => connect()))
  for (const partitions of await Promise.all(clients.map(client => describe(20_000, client))))
    expect(partitions.filter(({ activeProducers }) => activeProducers.length === 2)).toHaveLength(20_000)
})

test('large fetches that would wait for ever take turns with their memory', { tags: 'system' }, async () => {
  const { client, connect } = await startLiveBroker({ config: SMALL_MEMORY })
  await createTopic(client, 't')
  const request = {
    maxWaitMs: 2 ** 31 - 1,
    minBytes: 1,
    topics: [{ topic: 't', partitions: [{ partition: 0, fetchOffset: 0, partitionMaxBytes: 1_000 }] }],
    forgottenTopicsData: [{ topic: 'other', partitions: times(29_000, index => index) }],
  }
  const fetches = [client, await connect()].map(consumer => consumer.request(Fetch, 12, request))
  expect((await Promise.race(fetches)).errorCode).toBe(0)
  await produce(await connect(), 't', ['v'])
  const responses = await Promise.all(fetches)
  expect(responses.filter(({ responses }) => responses[0]!.partitions[0]!.records!.length > 0)).toHaveLength(
    1,
  )
})

test('a long name above many partitions is refused, and the longest valid name is not', async () => {
  const { client } = await startLiveBroker()
  const ask = async (name: string) => {
    const partitions = times(1_000, partitionIndex => ({ partitionIndex, timestamp: -1 }))
    const { topics } = await client.request(ListOffsets, 6, { replicaId: -1, topics: [{ name, partitions }] })
    return topics[0]!.partitions[0]!.errorCode
  }
  expect(await ask('a'.repeat(32_000))).toBe(INVALID_REQUEST)
  expect(await ask('a'.repeat(249))).toBe(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
})

test('many strings that V8 would hash alike are refused', async () => {
  const { client } = await startLiveBroker()
  const statesFilter = times(200, index => String(index).padStart(17_000))
  expect((await client.request(ListGroups, 4, { statesFilter })).errorCode).toBe(INVALID_REQUEST)
})

test('binary fields above 16 MiB together are refused before a handler sees them', async () => {
  const { client } = await startLiveBroker()
  const sync = async (members: number) => {
    const assignments = times(members, index => ({
      memberId: `m${index}`,
      assignment: Buffer.alloc(1 << 20),
    }))
    const request = { groupId: 'g', generationId: 1, memberId: 'm0', assignments }
    return (await client.request(SyncGroup, 3, request)).errorCode
  }
  expect(await sync(17)).toBe(INVALID_REQUEST)
  expect(await sync(16)).not.toBe(INVALID_REQUEST)
})

test('a member may offer 100 protocols, and no more', async () => {
  const { client } = await startLiveBroker()
  const join = async (count: number) => {
    const protocols = times(count, index => ({ name: `p${index}`, metadata: Buffer.alloc(0) }))
    const request = {
      groupId: 'g',
      sessionTimeoutMs: 10_000,
      memberId: '',
      protocolType: 'consumer',
      protocols,
    }
    return (await client.request(JoinGroup, 5, request)).errorCode
  }
  expect(await join(101)).toBe(INVALID_REQUEST)
  expect(await join(100)).not.toBe(INVALID_REQUEST)
})

test('repeated entries are answered as Apache Kafka answers them', async () => {
  const { client } = await startLiveBroker({ topics: ['t'] })
  await produce(client, 't', ['a', 'b', 'c'])
  const topics = [2, 1].map(offset => ({ name: 't', partitions: [{ partitionIndex: 0, offset }] }))
  expect((await client.request(DeleteRecords, 2, { topics, timeoutMs: 1_000 })).topics).toEqual([
    { name: 't', partitions: [{ partitionIndex: 0, lowWatermark: 1, errorCode: 0 }] },
  ])
  const resources = times(2, () => ({ resourceType: 2, resourceName: 't', configurationKeys: null }))
  expect((await client.request(DescribeConfigs, 4, { resources })).results).toHaveLength(2)
})
