/** The error codes that only brokers of a cluster return, each with requests that cause it. */
import { CreateTopics } from '../../src/protocol/messages/create-topics.ts'
import { DescribeQuorum } from '../../src/protocol/messages/describe-quorum.ts'
import { ElectLeaders } from '../../src/protocol/messages/elect-leaders.ts'
import { Produce } from '../../src/protocol/messages/produce.ts'
import { buildBatch } from '../../src/protocol/record.ts'
import type { WireEnvironment, WireError } from './environment.ts'

type Ask = Awaited<ReturnType<WireEnvironment['start']>>

const NODES = [1, 2, 3]

const produce = (ask: Ask, timeoutMs: number) => {
  const records = buildBatch([{ value: 'a' }])
  return ask(Produce, 9, {
    acks: -1,
    timeoutMs,
    topicData: [{ name: 't', partitionData: [{ index: 0, records }] }],
  })
}

const createTopic = (ask: Ask) =>
  ask(CreateTopics, 6, {
    timeoutMs: 1_000,
    topics: [{ name: 'n', numPartitions: 1, replicationFactor: 3, assignments: [], configs: [] }],
  })

const elect = (ask: Ask, electionType: number, topic = 't') =>
  ask(ElectLeaders, 2, { electionType, topicPartitions: [{ topic, partitions: [0] }] })

/** Kills all brokers but one, and returns a function that sends requests to this one. */
async function leaveOne(stage: WireEnvironment): Promise<Ask> {
  const cluster = await stage.startCluster()
  const ask = await stage.connect(cluster.node(3).port)
  await Promise.all([1, 2].map(id => cluster.kill(id)))
  return ask
}

export const clusterErrors: readonly WireError[] = [
  {
    error: 'NOT_ENOUGH_REPLICAS',
    when: 'fewer replicas are in sync than min.insync.replicas',
    async make(stage) {
      const cluster = await stage.startCluster({ 'min.insync.replicas': 3 })
      const leader = cluster.leaderOf('t', 0)!
      const ask = await stage.connect(cluster.node(leader).port)
      await cluster.kill(NODES.find(id => id !== leader)!)
      await stage.until('NOT_ENOUGH_REPLICAS', () => produce(ask, 200))
    },
  },
  {
    error: 'NOT_ENOUGH_REPLICAS_AFTER_APPEND',
    when: 'the followers do not answer in time',
    async make(stage) {
      const cluster = await stage.startCluster()
      const leader = cluster.leaderOf('t', 0)!
      const ask = await stage.connect(cluster.node(leader).port)
      cluster.cut(leader)
      await produce(ask, 200)
    },
  },
  {
    error: 'PREFERRED_LEADER_NOT_AVAILABLE',
    when: 'the preferred leader of a partition does not run',
    async make(stage) {
      const cluster = await stage.startCluster()
      const preferred = cluster.leaderOf('t', 0)!
      const ask = await stage.connect(cluster.node((preferred % 3) + 1).port)
      await cluster.kill(preferred)
      await stage.until('PREFERRED_LEADER_NOT_AVAILABLE', () => elect(ask, 0))
    },
  },
  {
    error: 'ELIGIBLE_LEADERS_NOT_AVAILABLE',
    when: 'all replicas of a partition are lost',
    async make(stage) {
      const cluster = await stage.startCluster()
      const ask = await stage.connect(cluster.node(1).port)
      const assignments = [{ partitionIndex: 0, brokerIds: [3] }]
      const topic = { name: 'alone', numPartitions: -1, replicationFactor: -1, assignments, configs: [] }
      await ask(CreateTopics, 6, { timeoutMs: 1_000, topics: [topic] })
      await cluster.kill(3)
      await stage.until('ELIGIBLE_LEADERS_NOT_AVAILABLE', () => elect(ask, 1, 'alone'))
    },
  },
  {
    error: 'NOT_CONTROLLER',
    when: 'a minority of the brokers has no controller',
    async make(stage) {
      const ask = await leaveOne(stage)
      await stage.until('NOT_CONTROLLER', () => createTopic(ask))
    },
  },
  {
    error: 'REQUEST_TIMED_OUT',
    when: 'the controller does not answer another broker',
    async make(stage) {
      const cluster = await stage.startCluster()
      const topics = [{ topicName: '__cluster_metadata', partitions: [{ partitionIndex: 0 }] }]
      const quorum = await (await stage.connect(cluster.node(1).port))(DescribeQuorum, 0, { topics })
      const controller = quorum.topics[0]!.partitions[0]!.leaderId
      const ask = await stage.connect(cluster.node((controller % 3) + 1).port)
      cluster.cut(controller)
      await createTopic(ask)
    },
  },
]
