/**
 * @module-tag system
 */
import { expect, test } from 'vitest'
import { DamagedPartition, UNCACHED } from '../../test/support/fixtures/damaged-partition.ts'
import { SimulatedCluster } from '../../test/support/fixtures/simulated-cluster.ts'
import { TIERING } from '../../test/support/fixtures/tier-fixture.ts'
import { SimulatedHost } from '../../test/support/harness/simulation/simulation.ts'
import { listNodes } from '../client/cluster-nodes.ts'
import { KafkaClient } from '../client/kafka-client.ts'
import { buildBatch } from '../protocol/record.ts'
import { readHealth } from './cluster-health.ts'

const ASSIGNMENTS = [
  [1, 2, 3],
  [2, 3, 1],
  [3, 1, 2],
]
const PARTITIONS = ['t-0', 't-1', 't-2']
const settings = { 'min.insync.replicas': 3 }

const healthy = {
  healthy: true,
  brokers: [1, 2, 3],
  unreachable: [],
  brokenLinks: [],
  leaderless: [],
  underReplicated: [],
  underMinInSync: [],
  lagging: [],
  damaged: [],
  fullDisks: [],
}

test('a lost node and its partitions are reported until it is back', () =>
  SimulatedCluster.play(async cluster => {
    const { client, hosts } = cluster
    await cluster.createTopic('t', ASSIGNMENTS)
    await cluster.pause(1_000)
    expect(await readHealth(client)).toMatchObject(healthy)
    // The topic needs all three replicas in sync.
    expect((await readHealth(client)).survives).toEqual({ failures: 0, ofMetadata: 1, limitedBy: ['t'] })

    hosts.get(3)!.kill()
    await cluster.pause(5_000)
    const problems = { unreachable: [3], underReplicated: PARTITIONS, underMinInSync: PARTITIONS }
    expect(await readHealth(client)).toMatchObject({ ...healthy, healthy: false, ...problems })
    const nodes = await listNodes(client, [])
    expect(nodes[2]).toEqual({ nodeId: 3, host: 'broker-3', port: 9092, rack: null, isUp: false })

    await cluster.start(3)
    await cluster.pause(5_000)
    expect(await readHealth(client)).toMatchObject(healthy)
  }, settings))

test('a lost node is reported even if it is only a controller', () =>
  SimulatedCluster.play(
    async cluster => {
      await cluster.pause(1_000)
      expect(await readHealth(cluster.client)).toMatchObject({ ...healthy, brokers: [1, 2] })
      expect(
        cluster.brokers
          .get(3)!
          .health()
          .filter(({ ok }) => !ok),
      ).toEqual([])
      cluster.hosts.get(3)!.kill()
      await cluster.pause(5_000)
      expect(await readHealth(cluster.client)).toMatchObject({ healthy: false, unreachable: [3] })
    },
    id => (id === 3 ? { 'process.roles': 'controller', listeners: 'CONTROLLER://broker-3:9093' } : {}),
  ))

test('the warnings and the full disk of a node that is only a controller are reported', () =>
  SimulatedCluster.play(
    async cluster => {
      cluster.hosts.get(3)!.disk.space = async () => ({ availableBytes: 20 << 20, totalBytes: 2 ** 30 })
      await cluster.pause(3_000)
      const { warnings, fullDisks, survives } = await readHealth(cluster.client)
      expect(warnings.join()).toMatch(
        /disk space on controller 3.*on controller 3: this node is not configured with the cluster's object store/,
      )
      expect([fullDisks, survives?.failures]).toEqual([[{ broker: 3, directory: '/data' }], 0])
    },
    id => (id === 3 ? { 'process.roles': 'controller', listeners: 'CONTROLLER://broker-3:9093' } : TIERING),
  ))

test('a client that may not describe the cluster learns that it sees no warnings', () =>
  SimulatedCluster.play(
    async ({ client }) =>
      expect((await readHealth(client)).warnings.join()).toContain('not shown: authenticate'),
    {
      'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
      'super.users': 'User:admin',
    },
  ))

test('damaged replicas are reported until they are repaired', () =>
  SimulatedCluster.play(async cluster => {
    const partition = await DamagedPartition.create(cluster, 5)
    const flips = await Promise.all([1, 2, 3].map(id => partition.aimAt(id, 2)))
    for (const flip of flips) flip()
    await partition.fetch(2)
    await cluster.pause(1_000)
    const { damaged, healthy: isHealthy } = await readHealth(cluster.client)
    expect(isHealthy).toBe(false)
    expect(damaged).toEqual([1, 2, 3].map(broker => ({ broker, partition: 't-0' })))

    flips[2]!() // one copy is good again
    await cluster.pause(10_000)
    expect(await readHealth(cluster.client)).toMatchObject(healthy)
  }, UNCACHED))

test('a damaged replica counts as a voter of a partition without a leader', () =>
  SimulatedCluster.play(async cluster => {
    const partition = await DamagedPartition.create(cluster, 5)
    for (const id of [1, 2, 3]) await partition.flip(id, 2)
    await partition.fetch(2)
    await cluster.pause(1_000)
    for (const id of [2, 3]) cluster.hosts.get(id)!.kill()
    await cluster.pause(3_000)
    const [topic] = await cluster.client.refresh(['t'])
    expect(topic!.partitions[0]).toMatchObject({ leader: -1, offline: [2, 3] })
  }, UNCACHED))

test('without a majority there is neither a controller nor a leader', () =>
  SimulatedCluster.play(async cluster => {
    await cluster.createTopic('t', ASSIGNMENTS)
    for (const nodeId of [2, 3]) cluster.hosts.get(nodeId)!.kill()
    await cluster.pause(5_000)
    const problems = { healthy: false, controller: -1, unreachable: [2, 3], leaderless: PARTITIONS }
    expect(await readHealth(cluster.client)).toMatchObject(problems)
  }))

/** Returns a client that asks this broker first. */
function clientOf({ simulation }: SimulatedCluster, nodeId: number): KafkaClient {
  const world = new SimulatedHost(simulation, 'observer').boot()
  return new KafkaClient({ bootstrap: [{ host: `broker-${nodeId}`, port: 9092 }], world })
}

test('a follower that only its leader cannot reach lags', () =>
  SimulatedCluster.play(async cluster => {
    await cluster.createTopic('t', [[1, 2, 3]])
    const leader = cluster.leadersOf('t', 1)[0]!
    const follower = [1, 2].find(nodeId => nodeId !== leader)!
    cluster.simulation.network.cut(`broker-${leader}`, `broker-${follower}`)
    await cluster.pause(5_000)
    const batch = buildBatch([{ key: null, value: 'x'.repeat(5_000), timestamp: 1 }])
    const partition = cluster.partitionOn(leader)
    await (await partition.append(batch, null)).done
    const seenBy = [1, 2, 3].find(nodeId => nodeId !== leader && nodeId !== follower)!
    await cluster.until(() => cluster.leadersOf('t', seenBy)[0] === leader)
    expect(await readHealth(clientOf(cluster, seenBy))).toMatchObject({
      ...healthy,
      healthy: false,
      brokenLinks: [
        { from: Math.min(leader, follower), to: Math.max(leader, follower) },
        { from: Math.max(leader, follower), to: Math.min(leader, follower) },
      ],
      underReplicated: ['t-0'],
      lagging: [{ broker: follower, partition: 't-0', missingBytes: batch.length, lateMs: null }],
    })
  }))

test('a cut between two followers is reported, although nothing lags', () =>
  SimulatedCluster.play(async cluster => {
    await cluster.pause(1_000)
    const { controllerId } = cluster.brokers.get(1)!.context.cluster
    const [a, b] = [1, 2, 3].filter(nodeId => nodeId !== controllerId)
    cluster.simulation.network.cut(`broker-${a}`, `broker-${b}`)
    await cluster.pause(5_000)
    expect(await readHealth(clientOf(cluster, controllerId))).toMatchObject({
      ...healthy,
      healthy: false,
      brokenLinks: [
        { from: a, to: b },
        { from: b, to: a },
      ],
    })
  }))

test('a broker that refuses producers for lack of space makes the cluster unhealthy', () =>
  SimulatedCluster.play(async cluster => {
    cluster.hosts.get(2)!.disk.space = async () => ({ availableBytes: 0, totalBytes: 2 ** 30 })
    await cluster.pause(2_000)
    const fullDisks = [{ broker: 2, directory: expect.any(String) }]
    expect(await readHealth(cluster.client)).toMatchObject({ ...healthy, healthy: false, fullDisks })
  }))
