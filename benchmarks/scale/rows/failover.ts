/**
 * Measures how long the partitions of a broker have no leader after it has died, and who takes them over.
 *
 * The cluster has only the partitions that this broker leads. They are placed as if each were a part of a
 * topic with one partition for each broker.
 */
import { placeReplicas } from '../../../src/cluster/controller/placement.ts'
import { newUuid } from '../../../src/protocol/uuid.ts'
import { SimulatedCluster } from '../../../test/support/fixtures/simulated-cluster.ts'
import type { SimulatedHost } from '../../../test/support/harness/simulation/simulation.ts'
import { addPartitions, controllerOf, placeable, QUIET } from '../large-cluster.ts'
import { figure, type Row, type Scenario } from '../scenario.ts'

const LEADERS = 2_000
const FACTOR = 3

export const kill = failover('kill', 500, host => host.kill())
export const hang = failover('hang', 1_500, host => host.clock.pause())

function failover(fault: string, msMax: number, cause: (host: SimulatedHost) => void): Scenario {
  return async ({ brokers }) => {
    const rows: Row[] = []
    await SimulatedCluster.playOn({ brokers, settings: QUIET }, async cluster => {
      const victim = cluster.nodes.findLast(id => id !== controllerOf(cluster).nodeId)!
      await createLedBy(cluster, victim)
      const others = cluster.nodes
        .filter(id => id !== victim)
        .map(id => cluster.brokers.get(id)!.context.cluster)
      const { clock } = cluster.client
      globalThis.gc!() // otherwise one broker might pay for the garbage of all starts
      cluster.chargeCpuTime()
      const began = clock.mono()
      cause(cluster.hosts.get(victim)!)
      await cluster.until(() =>
        others.every(
          ({ leaderCounts }) => leaderCounts!.displaced === LEADERS && leaderCounts!.leaderless === 0,
        ),
      )
      const subject = `${fault} of a broker with ${figure(LEADERS)} leaders, of ${brokers} brokers`
      const what = `${subject}: time until all brokers know all successors`
      rows.push({ what, value: clock.mono() - began, unit: 'ms', max: msMax })
      const shares = Map.groupBy(cluster.leadersOf('led', others[0]!.nodeId), id => id)
      const value = (100 * Math.max(...Array.from(shares.values(), ({ length }) => length))) / LEADERS
      rows.push({ what: `${subject}: share of the largest successor`, value, unit: '%', max: 25 })
    })
    return rows
  }
}

async function createLedBy(cluster: SimulatedCluster, leader: number): Promise<void> {
  const random = cluster.simulation.random.fork('topics')
  const brokers = cluster.nodes.map(placeable)
  const lists = Array.from(
    { length: LEADERS },
    () => placeReplicas(brokers, brokers.length, FACTOR, random).find(([first]) => first === leader)!,
  )
  const topicId = newUuid(random)
  const changes = [{ type: 'topic' as const, topicId, value: { name: 'led' } }]
  await controllerOf(cluster).metadataLog.change(() => ({ changes, result: undefined }))
  await addPartitions(cluster, new Map([[topicId, lists]]))
}
