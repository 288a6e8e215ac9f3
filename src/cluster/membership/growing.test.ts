/**
 * Tests how the brokers of a cluster change: it grows from one, and continues with one.
 *
 * @module-tag system
 */
import { expect, test } from 'vitest'
import { entriesOf } from '../../../test/support/checkers/replica-contents.ts'
import { SimulatedCluster } from '../../../test/support/fixtures/simulated-cluster.ts'
import { MemoryDisk } from '../../base/memory/memory-disk.ts'
import { AlterPartitionReassignments } from '../../protocol/messages/alter-partition-reassignments.ts'
import { ElectLeaders } from '../../protocol/messages/elect-leaders.ts'
import { buildBatch } from '../../protocol/record.ts'
import { requireIdentity } from '../../storage/directory/data-folder.ts'
import { isReassigning, nodesOf } from '../metadata/metadata-image.ts'
import { recoverQuorum } from './recover-quorum.ts'

test('two brokers join a single one with its data, and get replicas', async () => {
  const cluster = new SimulatedCluster(1)
  const grow = async () => {
    const alone = await cluster.start(1, {
      'controller.quorum.voters': '',
      'controller.listener.names': '',
      listeners: 'PLAINTEXT://broker-1:9092',
    })
    await cluster.createTopic('t', [[1]])
    await cluster.brokers.get(1)!.context.topicCreation.createOnUse('__kv', { replicationFactor: 1 })
    const { partitions } = alone.context.cluster
    const append = async (value: string, on = partitions) => {
      const answer = await on.find('t', 0)!.append(buildBatch([{ key: null, value, timestamp: 1 }]), null)
      await answer.done
    }
    for (let i = 0; i < 20; i++) await append(`${i}`)
    await alone.close()

    await Promise.all([1, 2, 3].map(id => cluster.start(id)))
    const { cluster: first } = cluster.brokers.get(1)!.context
    await cluster.until(() => first.metadata.quorum?.voters.length === 3)
    await cluster.until(() => first.metadata.quorum?.wanted.length === 0)
    await append('after', first.partitions)
    // All brokers need the key-value store. So its topic moves by itself.
    await cluster.until(() => first.metadata.findTopic('__kv')!.partitions[0]!.voters.length === 3)
    const topics = [{ name: 't', partitions: [{ partitionIndex: 0, replicas: [1, 2, 3] }] }]
    await cluster.ask(2, AlterPartitionReassignments, { topics, timeoutMs: 1_000 })
    const on = (id: number) => cluster.findPartition(id)
    for (const id of [1, 2, 3]) {
      await cluster.until(() => on(id)?.log.committedEnd === 21)
      expect(await entriesOf(on(id)!)).toHaveLength(21)
    }
    await cluster.until(() => !isReassigning(first.metadata.findTopic('t')!.partitions[0]!))

    cluster.hosts.get(1)!.kill()
    await cluster.until(() => [2, 3].includes(cluster.leadersOf('t', 2)[0]!))
    await cluster.until(() => [2, 3].includes(cluster.brokers.get(2)!.context.cluster.controllerId))
  }
  await cluster.simulation.schedule.finish(grow(), 3_600_000)
})

test('a broker with an empty disk joins, although the settings have changed since the cluster began', async () => {
  const cluster = new SimulatedCluster(1)
  const two = { 'controller.quorum.voters': '1@broker-1:9093,2@broker-2:9093' }
  const change = async () => {
    const [first] = await Promise.all([1, 2].map(id => cluster.start(id, two)))
    const { clusterId } = first!
    for (const id of [1, 2]) {
      await cluster.brokers.get(id)!.close()
      cluster.hosts.get(id)!.kill()
      await cluster.start(id)
    }
    expect((await cluster.start(3)).clusterId).toBe(clusterId)
    const { cluster: node } = cluster.brokers.get(1)!.context
    await cluster.until(() => node.metadata.quorum?.voters.length === 3)

    cluster.hosts.get(2)!.kill()
    cluster.hosts.get(2)!.disk = new MemoryDisk()
    expect((await cluster.start(2)).clusterId).toBe(clusterId)

    // The id is final now.
    const { disk } = cluster.hosts.get(2)!.boot()
    expect(await requireIdentity(disk, '/data')).toEqual({
      clusterId,
      clusterUuid: expect.anything(),
      nodeId: 2,
      directoryId: expect.anything(),
    })
  }
  await cluster.simulation.schedule.finish(change(), 3_600_000)
})

test('a new broker gets the id of its cluster through one that was new itself when they met', async () => {
  const cluster = new SimulatedCluster(1)
  const { network, schedule } = cluster.simulation
  const grow = async () => {
    const alone = await cluster.start(1, {
      'controller.quorum.voters': '',
      'controller.listener.names': '',
      listeners: 'PLAINTEXT://broker-1:9092',
    })
    const { clusterId } = alone
    await alone.close()
    network.cut('broker-1', 'broker-3')
    const [second, third] = [cluster.start(2), cluster.start(3)]
    await cluster.pause(1_000)
    await cluster.start(1)
    const { cluster: node } = (await second).context
    await cluster.until(() => node.metadata.quorum?.voters.length === 2)
    // The third broker can only join when the second one is the controller.
    while (node.controllerId !== 2) {
      network.cut('broker-1', 'broker-2')
      await cluster.pause(3_000)
      network.heal('broker-1', 'broker-2')
      await cluster.until(() => node.controllerId >= 0)
    }
    expect((await third).clusterId).toBe(clusterId)

    network.heal()
    await cluster.until(() => cluster.brokers.get(1)!.context.cluster.quorum!.isAlive(3))
  }
  await schedule.finish(grow(), 3_600_000)
})

test('one broker goes on after the majority was lost, and others join it', () =>
  SimulatedCluster.play(async cluster => {
    await cluster.createTopic('t', [[1, 2, 3]])
    for (const id of [1, 2, 3]) cluster.hosts.get(id)!.kill()
    const { disk, clock, random } = cluster.hosts.get(1)!.boot()
    const identity = await requireIdentity(disk, '/data')
    const folder = { disk, clock, root: '/data', identity }
    const state = await recoverQuorum(folder, async ({ voters }) => voters.length === 3, random)
    expect(state).toMatchObject({ voters: [1, 2, 3] })
    for (const id of [2, 3]) cluster.hosts.get(id)!.disk = new MemoryDisk()
    const { cluster: first } = (await cluster.start(1)).context
    expect(first.controllerId).toBe(1)

    const { replicaElectionResults } = await cluster.ask(1, ElectLeaders, {
      electionType: 1,
      topicPartitions: [{ topic: 't', partitions: [0] }],
      timeoutMs: 5_000,
    })
    expect(replicaElectionResults[0]!.partitionResult[0]).toMatchObject({ errorCode: 0 })
    expect(cluster.leadersOf('t', 1)).toEqual([1])
    await Promise.all([cluster.start(2), cluster.start(3)])
    await cluster.until(() => first.metadata.quorum?.voters.length === 3)
  }))

test('the key-value store returns to brokers that were there before its recovery', () =>
  SimulatedCluster.play(async cluster => {
    await cluster.brokers.get(1)!.context.topicCreation.createOnUse('__kv', { replicationFactor: 3 })
    for (const id of [1, 2, 3]) cluster.hosts.get(id)!.kill()
    const { disk, clock, random } = cluster.hosts.get(1)!.boot()
    await recoverQuorum(
      { disk, clock, root: '/data', identity: await requireIdentity(disk, '/data') },
      async () => true,
      random,
    )
    for (const id of [2, 3]) cluster.hosts.get(id)!.disk = new MemoryDisk()
    await Promise.all([1, 2, 3].map(id => cluster.start(id)))
    const { cluster: first } = cluster.brokers.get(1)!.context
    await cluster.until(() => first.metadata.quorum?.voters.length === 3)
    await cluster.pause(5_000)

    const topicPartitions = [{ topic: '__kv', partitions: [0] }]
    await cluster.ask(1, ElectLeaders, { electionType: 1, topicPartitions, timeoutMs: 5_000 })
    await cluster.until(() => first.metadata.findTopic('__kv')!.partitions[0]!.voters.length === 3)
    const recovered = [1, 2, 3].map(id => cluster.brokers.get(id)!.context.cluster.assignments.recoveredCount)
    expect(recovered.toSorted()).toEqual([0, 0, 1])
  }))

test.each([
  { brokers: 5, listed: 3, ageMs: 5_000 },
  { brokers: 4, listed: 4, ageMs: 0 },
])('the key-value store begins on the final voters, with $listed founders among $brokers', shape =>
  SimulatedCluster.playOn(shape, async cluster => {
    const { store, cluster: first } = cluster.brokers.get(1)!.context
    await cluster.pause(shape.ageMs)
    await store.open()
    const voters = nodesOf(first.metadata.findTopic('__kv')!.partitions[0]!).toSorted()
    const leaders = cluster.leadersOf('__kv', 1)
    await cluster.pause(5_000)
    expect(voters).toEqual(first.assignments.wantedVoters.toSorted())
    expect(cluster.leadersOf('__kv', 1)).toEqual(leaders)
  }),
)
