/** Counts the frames that brokers send to each other: while the cluster is idle, and for a request. */
import { ListOffsets } from '../../../src/protocol/messages/list-offsets.ts'
import { SimulatedCluster } from '../../../test/support/fixtures/simulated-cluster.ts'
import { controllerOf, QUIET } from '../large-cluster.ts'
import type { Row, Scenario } from '../scenario.ts'

const IDLE_MS = 2_000
const REQUESTS = 20
const LATEST = -1
/** With this number of topics, a broker has nearly all partners that it can get. */
const TOPICS = 16

export const frames: Scenario = async ({ brokers }) => {
  const rows: Row[] = []
  await SimulatedCluster.playOn({ brokers, listed: 3, settings: QUIET }, async cluster => {
    const sentBy = (nodeId: number) =>
      cluster.brokers
        .get(nodeId)!
        .context.cluster.quorum!.traffic.reduce((sum, one) => sum + one.sentFrames, 0)
    // The cluster is idle only when the controller has chosen its voters.
    await cluster.until(() => controllerOf(cluster).metadataReplicas.filter(one => one.isVoter).length === 5)
    await createSpread(cluster)
    await cluster.pause(IDLE_MS)
    const before = new Map(cluster.nodes.map(id => [id, sentBy(id)]))
    await cluster.pause(IDLE_MS)
    const voters = controllerOf(cluster).metadataReplicas.filter(({ isVoter }) => isVoter)
    const others = cluster.nodes.filter(id => !voters.some(({ nodeId }) => nodeId === id))
    const busiest = Math.max(
      ...(others.length > 0 ? others : cluster.nodes).map(id => sentBy(id) - before.get(id)!),
    )
    const what = `idle frames of a broker that does not vote on the metadata, of ${brokers} brokers`
    rows.push({ what, value: (busiest * 1_000) / IDLE_MS, unit: 'a second', max: 110 })

    const partitions = [{ partitionIndex: 0, currentLeaderEpoch: -1, timestamp: LATEST }]
    const request = { replicaId: -1, topics: [{ name: 'spread-0', partitions }] }
    const leader = cluster.leadersOf('spread-0', 1)[0]!
    const received = countFramesOfReplicas(cluster)
    for (let i = 0; i < REQUESTS; i++) await cluster.ask(leader, ListOffsets, request)
    await cluster.pause(10)
    const value = received.count / REQUESTS
    rows.push({ what: `frames for a ListOffsets, among ${brokers} brokers`, value, unit: '', max: 4 })
  })
  return rows
}

/** Counts the frames that replicas receive from now on. These are all but those of liveness and of calls. */
function countFramesOfReplicas({ brokers }: SimulatedCluster): { count: number } {
  const received = { count: 0 }
  for (const { context } of brokers.values()) {
    const { replicas } = context.cluster.quorum!
    const receive = replicas.receive.bind(replicas)
    replicas.receive = (...args) => {
      received.count++
      receive(...args)
    }
  }
  return received
}

/** Creates topics with one partition for each broker. */
async function createSpread(cluster: SimulatedCluster): Promise<void> {
  const topics = Array.from({ length: TOPICS }, (_, number) => ({
    name: `spread-${number}`,
    partitions: cluster.nodes.length,
    replicationFactor: 3,
    assignments: [],
    configs: () => new Map(),
  }))
  await controllerOf(cluster).admin.createTopics(topics, false)
}
