/**
 * Tests brokers that are no partners, so that the links between them are silent.
 *
 * @module-tag system
 */
import { expect, test } from 'vitest'
import { SimulatedCluster } from '../../../test/support/fixtures/simulated-cluster.ts'
import { spoilGossip } from '../../../test/support/harness/simulation/gossip-faults.ts'

const quorumOf = (cluster: SimulatedCluster, id: number) => cluster.brokers.get(id)!.context.cluster.quorum!

/** Plays a story with two brokers that only observe the metadata, and share no partition. */
function playWithStrangers(
  story: (cluster: SimulatedCluster, one: number, other: number) => Promise<void>,
  brokers = 6,
) {
  return SimulatedCluster.playOn({ brokers, listed: 3 }, async cluster => {
    await cluster.pause(10_000)
    const { voters } = cluster.brokers.get(1)!.context.cluster.metadataLog.replica
    const [one, other] = cluster.nodes.filter(id => !voters.members.some(name => name.startsWith(`${id}.`)))
    expect(quorumOf(cluster, one!).replicas.partners.has(other!)).toBe(false)
    await story(cluster, one!, other!)
  })
}

test.each([6, 16])('an idle broker with one partner sends eight frames a second among %i brokers', brokers =>
  playWithStrangers(async (cluster, one) => {
    const sent = () => quorumOf(cluster, one).traffic.reduce((sum, { sentFrames }) => sum + sentFrames, 0)
    const before = sent()
    await cluster.pause(20_000)
    // Five heartbeats, a ping, an ack and a digest.
    expect((sent() - before) / 20).toBeCloseTo(8, 0)
  }, brokers),
)

test('a broker notices within four seconds that another one hangs, although their link is silent', () =>
  playWithStrangers(async (cluster, one, other) => {
    cluster.hosts.get(other)!.clock.pause()
    await cluster.until(() => !quorumOf(cluster, one).gossip.isUp(other), 4_000)
  }))

test('a broker learns of a new leader although its silent link to that leader is cut', () =>
  playWithStrangers(async (cluster, one, other) => {
    cluster.simulation.network.cut(`broker-${one}`, `broker-${other}`)
    await cluster.createTopic('t', [[other]])
    const { leaderCounts } = cluster.brokers.get(one)!.context.cluster
    expect(leaderCounts!.leaderless).toBe(1)
    await cluster.until(() => leaderCounts!.leaderless === 0, 5_000)
    expect(quorumOf(cluster, one).isAlive(other)).toBe(false)
  }))

test('without any gossip, brokers go back to heartbeats, and still notice one that hangs', () =>
  playWithStrangers(async (cluster, one, other) => {
    for (const { context } of cluster.brokers.values())
      spoilGossip(context.cluster, 'dropped', cluster.simulation.random)
    await cluster.pause(60_000)
    expect(cluster.brokers.get(one)!.context.cluster.nodes).toHaveLength(cluster.nodes.length)
    cluster.hosts.get(other)!.clock.pause()
    await cluster.until(() => !quorumOf(cluster, one).gossip.isUp(other), 1_300)
  }))
