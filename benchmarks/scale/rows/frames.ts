/** Counts the frames that brokers send to each other: while the cluster is idle, and for a request. */
import { ListOffsets } from '../../../src/protocol/messages/list-offsets.ts'
import { SimulatedCluster } from '../../../test/support/simulated-cluster.ts'
import { controllerOf, QUIET } from '../large-cluster.ts'
import type { Row, Scenario } from '../scenario.ts'

const IDLE_MS = 2_000
const REQUESTS = 500
const LATEST = -1
/** With this number of topics, a broker has nearly all partners that it can get. */
const TOPICS = 16

export const frames: Scenario = async ({ brokers }) => {
  const rows: Row[] = []
  await SimulatedCluster.playOn({ brokers, settings: QUIET }, async cluster => {
    const { clock } = cluster.client
    const sentBy = (nodeId: number) =>
      cluster.brokers
        .get(nodeId)!
        .context.cluster.quorum!.traffic.reduce((sum, one) => sum + one.sentFrames, 0)
    /** Returns the frames that each broker sends during some work, and the time that it takes. */
    const count = async (work: () => Promise<unknown>) => {
      const [before, began] = [cluster.nodes.map(sentBy), clock.mono()]
      await work()
      const sent = new Map(cluster.nodes.map((nodeId, at) => [nodeId, sentBy(nodeId) - before[at]!]))
      return { sent, all: [...sent.values()].reduce((a, b) => a + b), ms: clock.mono() - began }
    }
    await createSpread(cluster)
    await cluster.pause(IDLE_MS)
    const idle = await count(() => cluster.pause(IDLE_MS))
    const voters = controllerOf(cluster).metadataReplicas.filter(({ isVoter }) => isVoter)
    const others = cluster.nodes.filter(id => !voters.some(({ nodeId }) => nodeId === id))
    const busiest = Math.max(...(others.length > 0 ? others : cluster.nodes).map(id => idle.sent.get(id)!))
    const what = `idle frames of a broker that does not vote on the metadata, of ${brokers} brokers`
    rows.push({ what, value: (busiest * 1_000) / idle.ms, unit: 'a second', max: 110 })

    const partitions = [{ partitionIndex: 0, currentLeaderEpoch: -1, timestamp: LATEST }]
    const request = { replicaId: -1, topics: [{ name: 'spread-0', partitions }] }
    const leader = cluster.leadersOf('spread-0', 1)[0]!
    const busy = await count(async () => {
      for (let i = 0; i < REQUESTS; i++) await cluster.ask(leader, ListOffsets, request)
    })
    const value = Math.round((busy.all - (idle.all * busy.ms) / idle.ms) / REQUESTS)
    rows.push({ what: `frames for a ListOffsets, among ${brokers} brokers`, value, unit: '', max: 4 })
  })
  return rows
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
