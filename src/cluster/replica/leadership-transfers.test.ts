/**
 * @module-tag system
 */
import { expect, test } from 'vitest'
import { SimulatedCluster } from '../../../test/support/fixtures/simulated-cluster.ts'

test('brokers that stop together do not hand their partitions back and forth', () =>
  SimulatedCluster.play(async cluster => {
    const partitions = Array.from({ length: 30 }, (_, index) => [1, 2, 3].map(id => 1 + ((id + index) % 3)))
    await cluster.createTopic('t', partitions)
    await cluster.pause(2_000)
    const all = [...cluster.brokers.values()]
    const countElections = () =>
      all.reduce((sum, { context }) => sum + context.cluster.quorum!.replicas.counters.elections, 0)
    const before = countElections()
    const begun = cluster.client.clock.mono()
    await Promise.all(all.map(broker => broker.close()))
    // Each of the 31 groups, with that of the metadata, may move once from each broker.
    expect(countElections() - before).toBeLessThanOrEqual(3 * 31)
    expect(cluster.client.clock.mono() - begun).toBeLessThan(900)
  }))

test('a broker that stops knows the new leaders before it goes, so that it can tell its clients', () =>
  SimulatedCluster.play(async cluster => {
    const partitions = Array.from({ length: 50 }, () => [1, 2, 3])
    await cluster.createTopic('t', partitions)
    for (const nodeId of [1, 2]) {
      await cluster.until(() => cluster.leadersOf('t', nodeId).every(id => id > 0))
      const { cluster: leaving } = cluster.brokers.get(nodeId)!.context
      await leaving.transferLeadership()
      expect(cluster.leadersOf('t', nodeId).filter(id => id === nodeId || id === -1)).toEqual([])
    }
  }))

test('a leader whose successor has not taken over makes itself known again', () =>
  SimulatedCluster.play(async cluster => {
    await cluster.createTopic('t', [[1, 2, 3]])
    const [leader] = cluster.leadersOf('t', 1) as [number]
    const { partitions, quorum } = cluster.brokers.get(leader)!.context.cluster
    const { replica } = partitions.find('t', 0)!
    await cluster.until(() => replica.inSync.length === 3)
    const others = [1, 2, 3].filter(id => id !== leader)
    for (const id of others) cluster.hosts.get(id)!.clock.pause()
    replica.transferLeadership(others[0]!)
    // Any change during the hand-over, such as one of the voters, withdraws the claim to lead.
    quorum!.replicas.changed(replica)
    await cluster.pause(10)
    expect(cluster.leadersOf('t', leader)).toEqual([-1])
    replica.keepLeading()
    await cluster.pause(10)
    expect(cluster.leadersOf('t', leader)).toEqual([leader])
  }))
