import { expect, test } from 'vitest'
import { SimulatedCluster } from '../../../test/support/fixtures/simulated-cluster.ts'

const ASSIGNMENTS = Array.from({ length: 60 }, () => [1, 2, 3])

/** Creates a topic of which broker 1 has all first replicas, and returns the brokers that lead it. */
async function firstLeaders(cluster: SimulatedCluster, msMax: number): Promise<number[]> {
  await cluster.createTopic('t', ASSIGNMENTS, 2)
  await cluster.until(() => !cluster.leadersOf('t', 2).includes(-1), msMax)
  return [...new Set(cluster.leadersOf('t', 2))]
}

/** Lets broker 1 need this time to open each of its logs. */
function slowDown(cluster: SimulatedCluster, ms: number): void {
  const directory = cluster.brokers.get(1)!.context.directories[0]!
  const openLog = directory.openLog.bind(directory)
  directory.openLog = (...args) => cluster.pause(ms).then(() => openLog(...args))
}

test('a broker that opens a large topic more slowly than the others still leads its partitions', () =>
  SimulatedCluster.play(async cluster => {
    slowDown(cluster, 300)
    expect(await firstLeaders(cluster, 5_000)).toEqual([1])
  }))

test('the others take over a large topic if its first broker opens nothing', () =>
  SimulatedCluster.play(async cluster => {
    slowDown(cluster, 60_000)
    const began = cluster.client.clock.mono()
    void cluster.createTopic('t', ASSIGNMENTS, 2).catch(() => {})
    await cluster.pause(100)
    await cluster.until(() => !cluster.leadersOf('t', 2).includes(-1))
    expect(cluster.client.clock.mono() - began).toBeLessThan(1_500)
  }))
