import { expect, test } from 'vitest'
import type { RawClient } from '../../../test/support/clients/raw-client.ts'
import { createTopic, startLiveBroker, temporaryFolder } from '../../../test/support/fixtures/live-broker.ts'
import { SimulatedCluster } from '../../../test/support/fixtures/simulated-cluster.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { DeleteTopics } from '../../protocol/messages/delete-topics.ts'
import { DescribeQuorum } from '../../protocol/messages/describe-quorum.ts'
import { ZERO_UUID } from '../../protocol/schema.ts'

const ask = (client: RawClient, version: number, topicName = '__cluster_metadata', indexes = [0]) =>
  client.request(DescribeQuorum, version, {
    topics: [{ topicName, partitions: indexes.map(partitionIndex => ({ partitionIndex })) }],
  })

test.each([0, 1, 2])('version %i returns one voter, which is the leader', async version => {
  const { client, broker } = await startLiveBroker()
  await createTopic(client, 't')
  const answer = await ask(client, version)
  const [partition] = answer.topics[0]!.partitions
  expect(answer.errorCode).toBe(ErrorCode.NONE)
  expect(partition).toMatchObject({ errorCode: ErrorCode.NONE, leaderId: 1, leaderEpoch: 0, observers: [] })
  expect(partition!.currentVoters).toHaveLength(1)
  const [voter] = partition!.currentVoters
  expect(voter!.replicaId).toBe(1)
  expect(voter!.logEndOffset).toBeGreaterThan(0)
  expect(partition!.highWatermark).toBe(voter!.logEndOffset)
  expect(voter!.lastFetchTimestamp > 0).toBe(version >= 1)
  expect(voter!.replicaDirectoryId === ZERO_UUID).toBe(version < 2)
  const listeners = [{ name: 'PLAINTEXT', host: '127.0.0.1', port: broker.port }]
  expect(answer.nodes).toEqual(version < 2 ? [] : [{ nodeId: 1, listeners }])
})

test('each start begins a new epoch, and the log continues', async () => {
  const dataDir = await temporaryFolder()
  const first = await startLiveBroker({ dataDir })
  await createTopic(first.client, 't')
  const before = (await ask(first.client, 2)).topics[0]!.partitions[0]!
  await first.broker.close()
  const second = await startLiveBroker({ dataDir })
  const after = (await ask(second.client, 2)).topics[0]!.partitions[0]!
  expect(after.leaderEpoch).toBe(before.leaderEpoch + 1)
  expect(after.highWatermark).toBe(before.highWatermark)
  expect(after.currentVoters[0]!.replicaDirectoryId).toBe(before.currentVoters[0]!.replicaDirectoryId)
})

test.each<[string, number[]]>([
  ['t', [0]],
  ['__cluster_metadata', [1]],
  ['__cluster_metadata', [0, 0]],
])('returns an error for %s %j', async (topicName, indexes) => {
  const { client } = await startLiveBroker()
  await createTopic(client, 't')
  for (const version of [0, 1, 2]) {
    const { errorCode, topics } = await ask(client, version, topicName, indexes)
    expect(errorCode).toBe(ErrorCode.NONE)
    expect(topics[0]!.partitions.map(one => one.errorCode)).toEqual(
      indexes.map(() => ErrorCode.UNKNOWN_TOPIC_OR_PARTITION),
    )
  }
})

test('every broker of a cluster returns all voters, and how far each of them is', () =>
  SimulatedCluster.play(async cluster => {
    const topics = [{ topicName: '__cluster_metadata', partitions: [{ partitionIndex: 0 }] }]
    const stateOn = async (nodeId: number) => {
      const { topics: described, nodes } = await cluster.ask(nodeId, DescribeQuorum, { topics })
      return { ...described[0]!.partitions[0]!, nodes }
    }
    await cluster.createTopic('t', [[1, 2, 3]])
    const [state, ...others] = await Promise.all([1, 2, 3].map(stateOn))
    const { leaderId, highWatermark, currentVoters } = state!
    expect(leaderId).toBe(cluster.brokers.get(1)!.context.cluster.controllerId)
    for (const other of others) expect(other).toMatchObject({ leaderId, highWatermark })
    expect(currentVoters.map(voter => [voter.replicaId, voter.logEndOffset])).toEqual(
      [1, 2, 3].map(nodeId => [nodeId, highWatermark]),
    )
    expect(currentVoters.map(voter => voter.replicaDirectoryId)).toEqual(
      [1, 2, 3].map(nodeId => cluster.brokers.get(nodeId)!.context.cluster.metadataDirectoryId),
    )
    expect(state!.nodes).toEqual(
      [1, 2, 3].map(nodeId => {
        return { nodeId, listeners: [{ name: 'CONTROLLER', host: `broker-${nodeId}`, port: 9093 }] }
      }),
    )

    const lost = [1, 2, 3].find(nodeId => nodeId !== leaderId)!
    const lostAt = cluster.client.clock.wall()
    cluster.hosts.get(lost)!.kill()
    await cluster.pause(10_000)
    await cluster.ask(leaderId, DeleteTopics, {
      topics: [{ name: 't', topicId: ZERO_UUID }],
      timeoutMs: 5_000,
    })
    const after = await stateOn(leaderId)
    const behind = after.currentVoters.find(({ replicaId }) => replicaId === lost)!
    expect(behind.logEndOffset).toBeLessThan(after.highWatermark)
    expect(Math.abs(behind.lastFetchTimestamp - lostAt)).toBeLessThan(1_000)
    expect(behind.lastCaughtUpTimestamp).toBeLessThanOrEqual(behind.lastFetchTimestamp)
  }))
