/** Measures what clients are told while two brokers cannot reach each other, and while one broker is slow. */
import { placeReplicas } from '../../../src/cluster/controller/placement.ts'
import { Metadata } from '../../../src/protocol/messages/metadata.ts'
import { newUuid } from '../../../src/protocol/uuid.ts'
import { SimulatedCluster } from '../../../test/support/fixtures/simulated-cluster.ts'
import { addPartitions, controllerOf, placeable, QUIET } from '../large-cluster.ts'
import type { Row, Scenario } from '../scenario.ts'

const LOOK_MS = 100
const CUT_MS = 10_000
const SLOW_MS = 600_000
/** Ten minutes of a larger cluster would take too long. */
const SLOW_BROKERS_MAX = 12

export const cut: Scenario = async ({ brokers }) => {
  const rows: Row[] = []
  await SimulatedCluster.playOn({ brokers, listed: 3, settings: QUIET }, async cluster => {
    const lists = await createSpread(cluster)
    const pair = lists.find(nodes => !nodes.includes(controllerOf(cluster).nodeId))!.slice(0, 2)
    cluster.simulation.network.cut(`broker-${pair[0]}`, `broker-${pair[1]}`)
    let value = 0
    for (let ms = 0; ms < CUT_MS; ms += LOOK_MS) {
      await cluster.pause(LOOK_MS)
      for (const id of cluster.nodes)
        value = Math.max(value, cluster.brokers.get(id)!.context.cluster.leaderCounts!.leaderless)
      for (const id of pair) {
        const { brokers: named, topics } = await cluster.ask(id, Metadata, { topics: [{ name: 'spread' }] })
        const isLed = ({ leaderId }: { leaderId: number }) => named.some(({ nodeId }) => nodeId === leaderId)
        value = Math.max(value, topics[0]!.partitions.filter(one => !isLed(one)).length)
      }
    }
    const what = `two of ${brokers} brokers cut from each other: most partitions without a leader on any broker`
    rows.push({ what, value, unit: '', max: 0 })
  })
  return rows
}

export const slow: Scenario = async size => {
  const rows: Row[] = []
  const brokers = Math.min(size.brokers, SLOW_BROKERS_MAX)
  await SimulatedCluster.playOn({ brokers, listed: 3, settings: QUIET }, async cluster => {
    await createSpread(cluster)
    const victim = controllerOf(cluster).nodeId // it has the most to do
    cluster.chargeCpuTime()
    cluster.hosts.get(victim)!.clock.slowdown = 10
    const buried = new Set<number>()
    for (let ms = 0; ms < SLOW_MS; ms += LOOK_MS) {
      await cluster.pause(LOOK_MS)
      for (const { context } of cluster.brokers.values())
        for (const id of cluster.nodes)
          if (id !== victim && context.cluster.quorum!.gossip.statusOf(id) === 'dead') buried.add(id)
    }
    const what = `one of ${brokers} brokers at a tenth of its speed for 10 minutes: healthy brokers declared dead`
    rows.push({ what, value: buried.size, unit: '', max: 0 })
  })
  return rows
}

/** Creates a topic with one partition for each broker, and returns the brokers of each partition. */
async function createSpread(cluster: SimulatedCluster): Promise<readonly (readonly number[])[]> {
  const random = cluster.simulation.random.fork('topics')
  const lists = placeReplicas(cluster.nodes.map(placeable), cluster.nodes.length, 3, random)
  const topicId = newUuid(random)
  const changes = [{ type: 'topic' as const, topicId, value: { name: 'spread' } }]
  await controllerOf(cluster).metadataLog.change(() => ({ changes, result: undefined }))
  await addPartitions(cluster, new Map([[topicId, lists]]))
  return lists
}
