import { expect, test } from 'vitest'
import { createTopic, produce, startLiveBroker } from '../../../test/support/fixtures/live-broker.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { ListOffsets } from '../../protocol/messages/list-offsets.ts'

test.each([
  ['the end', -1, 1],
  ['the start', -2, 1],
  ['the largest timestamp', -3, 7],
  ['the local start', -4, 8],
  ['the last tiered offset', -5, 9],
  ['the earliest offset not uploaded yet', -6, 11],
  ['an unknown special timestamp', -7, 12],
])('supports %s (%i) from version %i on, and refuses it before', async (_what, timestamp, since) => {
  const { client } = await startLiveBroker()
  await createTopic(client, 'orders')
  await produce(client, 'orders', ['a'])
  for (let version = 1; version <= 11; version++) {
    const topics = [{ name: 'orders', partitions: [{ partitionIndex: 0, timestamp }] }]
    const { topics: answers } = await client.request(ListOffsets, version, { replicaId: -1, topics })
    const { errorCode } = answers[0]!.partitions[0]!
    expect([version, errorCode]).toEqual([
      version,
      version < since ? ErrorCode.UNSUPPORTED_VERSION : ErrorCode.NONE,
    ])
  }
})

test('refuses unknown isolation levels and repeated partitions', async () => {
  const { client } = await startLiveBroker()
  await createTopic(client, 'orders', { partitions: 2 })
  const ask = async (places: number[][], isolationLevel = 0) => {
    const topics = places.map(indexes => ({
      name: 'orders',
      partitions: indexes.map(partitionIndex => ({ partitionIndex, timestamp: -1 })),
    }))
    const answer = await client.request(ListOffsets, 5, { replicaId: -1, isolationLevel, topics })
    return answer.topics.flatMap(({ partitions }) => partitions.map(({ errorCode }) => errorCode))
  }
  expect(await ask([[0, 1]], 1)).toEqual([0, 0])
  expect(await ask([[0, 1]], 2)).toEqual([ErrorCode.INVALID_REQUEST, ErrorCode.INVALID_REQUEST])
  expect(await ask([[0, 1, 0]])).toEqual([ErrorCode.INVALID_REQUEST, 0])
  expect(await ask([[0], [1, 0]])).toEqual([ErrorCode.INVALID_REQUEST, 0])
})
