/**
 * @module-tag system
 */
import { expect, test } from 'vitest'
import { SimulatedCluster } from '../../../test/support/fixtures/simulated-cluster.ts'
import { frameOf, spoilGossip } from '../../../test/support/harness/simulation/gossip-faults.ts'
import { describeMembers } from '../../client/cluster-members.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { Metadata } from '../../protocol/messages/metadata.ts'
import { UnregisterBroker } from '../../protocol/messages/unregister-broker.ts'
import { encodeGossip } from './gossip-messages.ts'
import { NO_NODE } from './swim-message.ts'

const nodeOf = (cluster: SimulatedCluster, id: number) => cluster.brokers.get(id)!.context.cluster
const gossipOf = (cluster: SimulatedCluster, id: number) => nodeOf(cluster, id).quorum!.gossip
const cut = ({ simulation }: SimulatedCluster, one: number, other: number) =>
  simulation.network.cut(`broker-${one}`, `broker-${other}`)

/** Returns the controller, and then the other brokers. */
function rolesOf(cluster: SimulatedCluster) {
  const { controllerId } = nodeOf(cluster, 1)
  return [controllerId, ...cluster.nodes.filter(id => id !== controllerId)] as [number, number, number]
}

/** Returns what a broker tells its clients of the brokers and of the topic `t`. */
async function toldBy(cluster: SimulatedCluster, id: number) {
  const { brokers, topics } = await cluster.ask(id, Metadata, { topics: [{ name: 't' }] })
  const { partitions } = topics[0]!
  return {
    brokers: brokers.map(({ nodeId }) => nodeId),
    leaders: partitions.map(({ leaderId }) => leaderId),
    offline: partitions.flatMap(({ offlineReplicas }) => offlineReplicas),
  }
}

/** Asks the controller to remove a broker, and expects that no registration changes. */
async function expectNoRemoval(cluster: SimulatedCluster, controller: number, brokerId: number) {
  const { metadata } = nodeOf(cluster, controller)
  const before = metadata.brokersRevision
  const { errorCode } = await cluster.ask(controller, UnregisterBroker, { brokerId })
  expect([errorCode, metadata.brokersRevision]).toEqual([ErrorCode.INVALID_REQUEST, before])
}

test('two brokers that are cut from each other tell their clients all brokers and leaders, also new ones', () =>
  SimulatedCluster.play(async cluster => {
    const [controller, one, other] = rolesOf(cluster)
    await cluster.createTopic('t', [[one], [other]])
    cut(cluster, one, other)
    for (let look = 0; look < 30; look++) {
      await cluster.pause(100)
      for (const id of [one, other])
        expect(await toldBy(cluster, id)).toEqual({ brokers: [1, 2, 3], leaders: [one, other], offline: [] })
    }
    expect(cluster.leadersOf('t', one)).toEqual([one, -1]) // the broker itself relies only on its links

    await cluster.createTopic('new', [[other]], controller)
    await cluster.until(() => nodeOf(cluster, one).leaderCounts!.leaderless === 0, 300)

    cluster.hosts.get(other)!.kill()
    await cluster.pause(300)
    expect(await toldBy(cluster, one)).toMatchObject({ leaders: [one, -1], offline: [other] })
  }))

test.each([
  ['kill', 10],
  ['hang', 1_500],
] as const)('after a %s, a broker is gone from Metadata within %i ms', (fault, ms) =>
  SimulatedCluster.play(async cluster => {
    await cluster.createTopic('t', [[3]])
    if (fault === 'kill') cluster.hosts.get(3)!.kill()
    else cluster.hosts.get(3)!.clock.pause()
    await cluster.pause(ms)
    expect(await toldBy(cluster, 1)).toEqual({ brokers: [1, 2], leaders: [-1], offline: [3] })
  }),
)

test('a broker that reaches nobody names no other broker as soon as its links are lost', () =>
  SimulatedCluster.play(async cluster => {
    await cluster.createTopic('t', [[3]])
    for (const other of [2, 3]) cut(cluster, 1, other)
    await cluster.pause(1_300)
    expect(await toldBy(cluster, 1)).toEqual({ brokers: [1], leaders: [-1], offline: [3] })
  }))

test('the members show who has left, who is dead, and the load of those that are up', () =>
  SimulatedCluster.playOn({ brokers: 5 }, async cluster => {
    await cluster.pause(5_000)
    await cluster.brokers.get(4)!.close()
    cluster.hosts.get(5)!.kill()
    await cluster.pause(100)
    const load = { bytesPerSecond: 0 }
    expect(await describeMembers(cluster.client, 2)).toMatchObject({
      seenBy: 2,
      members: [
        { id: 1, status: 'alive', link: 'partner', load },
        { id: 2, status: 'alive', link: 'self', load },
        { id: 3, status: 'alive', link: 'partner', load },
        { id: 4, status: 'left', link: 'down', load: null },
        { id: 5, status: 'dead', link: 'down', load: null },
      ],
    })
  }))

test('gossip that calls a running broker dead does not let the controller remove it', () =>
  SimulatedCluster.play(async cluster => {
    const [controller, liar, victim] = rolesOf(cluster)
    const reports = [
      { nodeId: victim, incarnation: 2 ** 48, status: 'left', accuser: liar, load: null },
    ] as const
    const probe = { prober: NO_NODE, target: NO_NODE, sequence: 0 }
    gossipOf(cluster, controller).receive(liar, frameOf(encodeGossip({ type: 'gossip', probe, reports })))
    spoilGossip(nodeOf(cluster, controller), 'dropped', cluster.simulation.random)
    await cluster.pause(3_000)
    expect(gossipOf(cluster, controller).statusOf(victim)).toBe('left')
    await expectNoRemoval(cluster, controller, victim)
  }))

test('the controller does not remove a broker that only others reach', () =>
  SimulatedCluster.play(async cluster => {
    const [controller, victim] = rolesOf(cluster)
    cut(cluster, controller, victim)
    await cluster.pause(3_000)
    await expectNoRemoval(cluster, controller, victim)
  }))
