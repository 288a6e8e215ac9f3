import { expect, test } from 'vitest'
import { createTopic, startLiveBroker } from '../../../test/support/fixtures/live-broker.ts'
import { SimulatedCluster } from '../../../test/support/fixtures/simulated-cluster.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { ElectLeaders } from '../../protocol/messages/elect-leaders.ts'

const {
  NONE,
  ELECTION_NOT_NEEDED,
  ELIGIBLE_LEADERS_NOT_AVAILABLE,
  INVALID_REQUEST,
  PREFERRED_LEADER_NOT_AVAILABLE,
  UNKNOWN_TOPIC_OR_PARTITION,
} = ErrorCode

test.each([0, 1, 2])('version %i needs no election for any partition', async version => {
  const { client } = await startLiveBroker()
  await createTopic(client, 't', { partitions: 2 })
  for (const electionType of version === 0 ? [0] : [0, 1]) {
    const answer = await client.request(ElectLeaders, version, {
      electionType,
      topicPartitions: [
        { topic: 't', partitions: [0, 1, 2] },
        { topic: 'nope', partitions: [0] },
      ],
    })
    expect(answer.errorCode).toBe(NONE)
    const codes = answer.replicaElectionResults.map(({ topic, partitionResult }) => [
      topic,
      partitionResult.map(one => one.errorCode),
    ])
    expect(codes).toEqual([
      ['t', [ELECTION_NOT_NEEDED, ELECTION_NOT_NEEDED, UNKNOWN_TOPIC_OR_PARTITION]],
      ['nope', [UNKNOWN_TOPIC_OR_PARTITION]],
    ])
  }
})

test('a request for all partitions omits those that need no election', async () => {
  const { client } = await startLiveBroker()
  await createTopic(client, 't')
  const answer = await client.request(ElectLeaders, 2, { topicPartitions: null })
  expect(answer.errorCode).toBe(NONE)
  expect(answer.replicaElectionResults).toEqual([{ topic: 't', partitionResult: [] }])
})

test.each([7, 100, 101])('refuses the unknown election type %i for the whole request', async electionType => {
  const { client } = await startLiveBroker()
  await createTopic(client, 't')
  const answer = await client.request(ElectLeaders, 2, {
    electionType,
    topicPartitions: [{ topic: 't', partitions: [0] }],
  })
  expect(answer.errorCode).toBe(INVALID_REQUEST)
  expect(answer.replicaElectionResults[0]!.partitionResult).toEqual([
    { partitionId: 0, errorCode: INVALID_REQUEST, errorMessage: `Unknown election type ${electionType}` },
  ])
})

const PREFERRED = 0
const UNCLEAN = 1
/** Leaders return only when a client asks for it. */
const manual = { 'auto.leader.rebalance.enable': false }

function elect(cluster: SimulatedCluster, electionType: number, topic: string | null, nodeId = 1) {
  const topicPartitions = topic === null ? null : [{ topic, partitions: [0, 1, 2] }]
  const request = { electionType, topicPartitions, timeoutMs: 5_000 }
  return cluster
    .ask(nodeId, ElectLeaders, request)
    .then(({ replicaElectionResults }) =>
      Object.fromEntries(
        replicaElectionResults.map(({ topic: name, partitionResult }) => [
          name,
          partitionResult.map(one => one.errorCode),
        ]),
      ),
    )
}

test('preferred leaders take over after their broker was away, whichever broker is asked', () =>
  SimulatedCluster.play(async cluster => {
    await cluster.createTopic('t', [
      [1, 2, 3],
      [2, 3, 1],
      [3, 1, 2],
    ])
    await elect(cluster, PREFERRED, 't')
    expect(cluster.leadersOf('t', 1)).toEqual([1, 2, 3])

    cluster.hosts.get(2)!.kill()
    await cluster.until(() => ![2, -1].includes(cluster.leadersOf('t', 1)[1]!))
    const without2 = [ELECTION_NOT_NEEDED, PREFERRED_LEADER_NOT_AVAILABLE, ELECTION_NOT_NEEDED]
    expect(await elect(cluster, PREFERRED, 't')).toEqual({ t: without2 })
    expect(await elect(cluster, UNCLEAN, 't')).toEqual({ t: [84, 84, 84] })

    await cluster.start(2)
    await cluster.pause(1_000)
    expect(cluster.leadersOf('t', 3)[1]).not.toBe(2)
    expect(await elect(cluster, PREFERRED, 't', 3)).toEqual({ t: [84, NONE, 84] })
    expect(cluster.leadersOf('t', 3)).toEqual([1, 2, 3])
    expect(await elect(cluster, PREFERRED, null, 2)).toEqual({ t: [] })
  }, manual))

test('a partition whose replicas are all lost gets no leader', () =>
  SimulatedCluster.play(async cluster => {
    await cluster.createTopic('t', [[2]])
    cluster.hosts.get(2)!.kill()
    await cluster.until(() => cluster.leadersOf('t', 1)[0] === -1)
    const unknown = [UNKNOWN_TOPIC_OR_PARTITION, UNKNOWN_TOPIC_OR_PARTITION]
    expect(await elect(cluster, PREFERRED, 't')).toEqual({ t: [PREFERRED_LEADER_NOT_AVAILABLE, ...unknown] })
    expect(await elect(cluster, UNCLEAN, 't')).toEqual({ t: [ELIGIBLE_LEADERS_NOT_AVAILABLE, ...unknown] })
  }, manual))
