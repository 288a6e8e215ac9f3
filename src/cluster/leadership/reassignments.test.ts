/**
 * Tests moves of partitions to other brokers, with whole brokers in virtual time.
 *
 * @module-tag system
 */
import { describe, expect, test } from 'vitest'
import { entriesOf } from '../../../test/support/checkers/replica-contents.ts'
import { SimulatedCluster } from '../../../test/support/fixtures/simulated-cluster.ts'
import { readPlacements } from '../../client/admin/reassignments.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { AlterPartitionReassignments } from '../../protocol/messages/alter-partition-reassignments.ts'
import { ElectLeaders } from '../../protocol/messages/elect-leaders.ts'
import { IncrementalAlterConfigs } from '../../protocol/messages/incremental-alter-configs.ts'
import { ListPartitionReassignments } from '../../protocol/messages/list-partition-reassignments.ts'
import { buildBatch } from '../../protocol/record.ts'
import { ConfigResourceCode, isReassigning, nodesOf } from '../metadata/metadata-image.ts'
import { ReplicaController } from './replica-controller.ts'

const on = (cluster: SimulatedCluster, id: number) => cluster.findPartition(id)
const nodes = (cluster: SimulatedCluster, id = 1) =>
  nodesOf(cluster.brokers.get(id)!.context.cluster.metadata.findTopic('t')!.partitions[0]!)

async function move(cluster: SimulatedCluster, replicas: number[] | null) {
  const topics = [{ name: 't', partitions: [{ partitionIndex: 0, replicas }] }]
  const { responses } = await cluster.ask(1, AlterPartitionReassignments, { topics, timeoutMs: 1_000 })
  return responses[0]!.partitions[0]!
}

async function list(cluster: SimulatedCluster) {
  const { topics } = await cluster.ask(1, ListPartitionReassignments, { topics: null, timeoutMs: 1_000 })
  return topics.flatMap(({ partitions }) => partitions)
}

/** Appends a record to the partition, at the broker that leads it. */
async function append(cluster: SimulatedCluster, value: string) {
  for (;;) {
    const leader = cluster.leadersOf('t', 1)[0]!
    try {
      const answer = await on(cluster, leader)!.append(buildBatch([{ key: null, value, timestamp: 1 }]), null)
      await answer.done
      return
    } catch {
      await cluster.pause(20)
    }
  }
}

/** Cuts broker 3 off, so that no move to it can end. */
async function isolateThird(cluster: SimulatedCluster) {
  for (const id of [1, 2]) cluster.simulation.network.cut(`broker-${id}`, 'broker-3')
  await cluster.until(() => !cluster.brokers.get(1)!.context.cluster.quorum!.isAlive(3))
}

describe('a partition moves', () => {
  test.each([
    { from: [1], to: [2] },
    { from: [1, 2], to: [3, 2] },
    { from: [1, 2], to: [2, 1] },
    { from: [1], to: [1, 2, 3] },
    { from: [1, 2, 3], to: [3] },
  ])('from the brokers $from to $to while clients write', ({ from, to }) =>
    SimulatedCluster.play(async cluster => {
      await cluster.createTopic('t', [from])
      const values = Array.from({ length: 60 }, (_, index) => `value ${index}`)
      for (const value of values.slice(0, 20)) await append(cluster, value)
      expect(await move(cluster, to)).toMatchObject({ errorCode: 0 })
      for (const value of values.slice(20)) {
        await append(cluster, value)
        await cluster.pause(20)
      }
      await cluster.until(() => nodes(cluster).join() === to.join())
      expect(await list(cluster)).toEqual([])
      for (const id of to) {
        await cluster.until(() => on(cluster, id)!.log.committedEnd === values.length)
        const entries = await entriesOf(on(cluster, id)!)
        expect(entries).toHaveLength(values.length)
      }
      for (const id of [1, 2, 3].filter(one => !to.includes(one)))
        await cluster.until(() => on(cluster, id) === undefined)
    }),
  )
})

test('a move shows its progress, and can be cancelled', () =>
  SimulatedCluster.play(async cluster => {
    await cluster.createTopic('t', [[1, 2]])
    await append(cluster, 'one')
    await isolateThird(cluster)
    expect(await move(cluster, [3, 2])).toMatchObject({ errorCode: 0 })
    await cluster.pause(1_000)
    expect(await list(cluster)).toEqual([
      { partitionIndex: 0, replicas: [3, 2, 1], addingReplicas: [3], removingReplicas: [1] },
    ])
    await append(cluster, 'two')

    expect(await move(cluster, null)).toMatchObject({ errorCode: 0 })
    await cluster.until(() => nodes(cluster).join() === '1,2')
    cluster.simulation.network.heal()
    await append(cluster, 'three')
    expect(await list(cluster)).toEqual([])
    expect(await move(cluster, null)).toMatchObject({ errorCode: ErrorCode.NO_REASSIGNMENT_IN_PROGRESS })
  }))

test('a replica that only an earlier target wanted is listed as one to remove', () =>
  SimulatedCluster.play(async cluster => {
    await cluster.createTopic('t', [[1]])
    await append(cluster, 'one')
    await isolateThird(cluster)
    await move(cluster, [2, 3])
    await cluster.pause(1_000)
    await move(cluster, [3])
    expect(await list(cluster)).toEqual([
      { partitionIndex: 0, replicas: [3, 1, 2], addingReplicas: [3], removingReplicas: [1, 2] },
    ])
  }))

test('a client finds the target of a partition, even if its move ends between two requests', () =>
  SimulatedCluster.play(async cluster => {
    const { client } = cluster
    await cluster.createTopic('t', [[1, 2]])
    await isolateThird(cluster)
    await move(cluster, [3, 2])
    await cluster.pause(1_000)
    const topics = await client.refresh(['t'])
    expect(topics[0]!.partitions[0]!.replicas).toEqual([3, 2, 1])
    const target = [{ topic: 't', partition: 0, replicas: [3, 2] }]
    expect(await readPlacements(client, topics)).toEqual(target)

    cluster.simulation.network.heal()
    await cluster.until(() => nodes(cluster).join() === '3,2')
    expect(await readPlacements(client, topics)).toEqual(target)
  }))

test('replicas on lost brokers leave first, so that the others keep their majority', () =>
  SimulatedCluster.play(async cluster => {
    await cluster.createTopic('t', [[1, 2, 3]])
    await append(cluster, 'one')
    cluster.hosts.get(3)!.kill()
    await cluster.until(() => !cluster.brokers.get(1)!.context.cluster.quorum!.isAlive(3))
    expect(await move(cluster, [1])).toMatchObject({ errorCode: 0 })
    await cluster.until(() => nodes(cluster).join() === '1')
    await append(cluster, 'two')
  }))

test('the voters change only after a majority of the present ones has agreed', () =>
  SimulatedCluster.play(async cluster => {
    await cluster.createTopic('t', [[1, 2, 3]])
    await append(cluster, 'one')
    const voters = () =>
      cluster.brokers
        .get(2)!
        .context.cluster.metadata.findTopic('t')!
        .partitions[0]!.voters.map(({ nodeId }) => nodeId)
    // Broker 1 does not know yet that it has lost broker 3. So broker 2 leaves first.
    cluster.simulation.network.cut('broker-1', 'broker-3')
    expect(await move(cluster, [1])).toMatchObject({ errorCode: 0 })
    await cluster.until(() => voters().length < 3)
    expect(voters()).toEqual([1, 3])
    await cluster.pause(5_000)
    expect(voters()).toEqual([1, 3])
    cluster.simulation.network.heal()
    await cluster.until(() => nodes(cluster).join() === '1')
  }))

test('a throttle slows down the copy until it is removed, and slows down no client', () =>
  SimulatedCluster.play(async cluster => {
    await cluster.createTopic('t', [[1, 2]])
    for (let index = 0; index < 3; index++) await append(cluster, 'x'.repeat(900_000))
    const alter = async (resourceType: number, resourceName: string, name: string, value: string | null) => {
      const configs = [{ name, configOperation: value === null ? 1 : 0, value }]
      const request = { resources: [{ resourceType, resourceName, configs }], validateOnly: false }
      const { responses } = await cluster.ask(1, IncrementalAlterConfigs, request)
      expect(responses).toMatchObject([{ errorCode: 0 }])
    }
    await alter(ConfigResourceCode.TOPIC, 't', 'follower.replication.throttled.replicas', '0:3')
    await alter(ConfigResourceCode.BROKER, '3', 'follower.replication.throttled.rate', '100000')
    await move(cluster, [1, 2, 3])
    await cluster.pause(5_000)
    const { clock } = cluster.client
    const begin = clock.mono()
    await append(cluster, 'new')
    expect(clock.mono() - begin).toBeLessThan(1_000)
    expect(await list(cluster)).toHaveLength(1)

    await alter(ConfigResourceCode.BROKER, '3', 'follower.replication.throttled.rate', null)
    const image = () => cluster.brokers.get(1)!.context.cluster.metadata.findTopic('t')!.partitions[0]!
    await cluster.until(() => !isReassigning(image()), 5_000)
  }))

test('a client may forbid another number of replicas', () =>
  SimulatedCluster.play(async cluster => {
    await cluster.createTopic('t', [[1, 2]])
    const topics = [{ name: 't', partitions: [{ partitionIndex: 0, replicas: [3] }] }]
    const request = { topics, timeoutMs: 1_000, allowReplicationFactorChange: false }
    const { responses } = await cluster.ask(1, AlterPartitionReassignments, request)
    expect(responses[0]!.partitions[0]).toMatchObject({ errorCode: ErrorCode.INVALID_REPLICATION_FACTOR })
  }))

test('the last replica goes on alone after the others were lost, if somebody asks for it', () =>
  SimulatedCluster.play(async cluster => {
    const controller = cluster.brokers.get(1)!.context.cluster.controllerId
    const [one, other] = [1, 2, 3].filter(id => id !== controller) as [number, number]
    // The metadata keeps its majority, and the partition loses its own.
    await cluster.createTopic('t', [[one, other]])
    await append(cluster, 'kept')
    await cluster.until(() => on(cluster, other)!.log.committedEnd === 1)
    cluster.hosts.get(one)!.kill()
    await cluster.until(() => cluster.leadersOf('t', controller)[0] === -1)
    const topicPartitions = [{ topic: 't', partitions: [0] }]
    const request = { electionType: 1, topicPartitions, timeoutMs: 5_000 }
    const { replicaElectionResults } = await cluster.ask(controller, ElectLeaders, request)
    expect(replicaElectionResults[0]!.partitionResult[0]).toMatchObject({ errorCode: 0 })
    expect(cluster.leadersOf('t', controller)).toEqual([other])
    expect(await entriesOf(on(cluster, other)!)).toHaveLength(1)

    // The lost broker comes back after all. Its old copy counts no more, and it gets a new one.
    await move(cluster, [other, one])
    await cluster.start(one)
    await cluster.until(() => nodes(cluster, controller).join() === [other, one].join())
    await cluster.until(() => cluster.leadersOf('t', controller)[0] === other)
    await cluster.until(() => on(cluster, other)!.replica.inSync.length === 2)
    expect(on(cluster, one)!.replica.id).not.toBe(`${one}.0`)
    expect(await entriesOf(on(cluster, one)!)).toHaveLength(1)
  }))

test('a partition moves to a broker that is still opening others of the topic', () =>
  SimulatedCluster.play(async cluster => {
    const { disk } = cluster.hosts.get(3)!
    const healed = Promise.withResolvers<void>()
    const heal = disk.fail({ on: ['write', 'sync'], times: Infinity, wait: () => healed.promise })
    await cluster.createTopic('t', [[1], [3]])
    await move(cluster, [3])
    heal()
    healed.resolve()
    await cluster.until(() => nodes(cluster).join() === '3')
    await cluster.until(() => on(cluster, 3)!.replica.isServing)
  }))

test('a new replica has the settings that the topic got while its log was being opened', () =>
  SimulatedCluster.play(async cluster => {
    const change = (resourceName: string) => {
      const config = { name: 'max.message.bytes', configOperation: 0, value: '5000' }
      const resources = [{ resourceType: ConfigResourceCode.TOPIC, resourceName, configs: [config] }]
      return cluster.ask(1, IncrementalAlterConfigs, { resources, validateOnly: false })
    }
    const { partitions } = cluster.brokers.get(3)!.context.cluster
    for (let delayMs = 0; delayMs < 12; delayMs++) {
      const name = `after-${delayMs}`
      await cluster.createTopic(name, [[1]])
      const topics = [{ name, partitions: [{ partitionIndex: 0, replicas: [1, 3] }] }]
      const moving = cluster.ask(1, AlterPartitionReassignments, { topics, timeoutMs: 1_000 })
      await cluster.pause(delayMs)
      await Promise.all([moving, change(name)])
      await cluster.until(() => partitions.find(name, 0) !== undefined)
      expect(partitions.find(name, 0)!.rules.batchBytesMax, name).toBe(5000)
    }
  }))

test.each(['before', 'during'])(
  'an idle partition moves although its successor has lost sight of the leader %s a hand-over',
  when =>
    SimulatedCluster.play(async cluster => {
      await cluster.createTopic('t', [[1, 2]])
      await cluster.until(() => on(cluster, 2)?.replica.leaderId === 1)
      await cluster.pause(2_000)
      const [leader, successor] = [on(cluster, 1)!.replica, on(cluster, 2)!.replica]
      if (when === 'before') successor.loseLeader()
      else {
        // A busy broker resumes and tries again in one turn. Its claim then says that it does not serve.
        leader.keepLeading()
        leader.transferLeadership(2)
        await cluster.pause(500)
        if (leader.isLeader) leader.keepLeading()
      }
      await move(cluster, [2])
      await cluster.until(() => nodes(cluster).join() === '2', 5_000)
    }),
)

test('a follower of an idle partition finds its leader again', () =>
  SimulatedCluster.play(async cluster => {
    await cluster.createTopic('t', [[1, 2]])
    await cluster.until(() => on(cluster, 2)?.replica.leaderId === 1)
    await cluster.pause(2_000)
    const { replica } = on(cluster, 2)!
    replica.loseLeader()
    cluster.brokers.get(2)!.context.cluster.quorum!.replicas.campaigns.awaitLeader(replica)
    await cluster.pause(1_000)
    expect(replica.leaderId).toBe(1)
  }))

test.each([0, 1, 2, 3, 5])('a move that is cancelled after %i ms leaves no replica behind', ms =>
  SimulatedCluster.play(async cluster => {
    await cluster.createTopic('t', [[1]])
    await cluster.pause(1_000)
    const moving = move(cluster, [1, 3])
    await cluster.pause(ms)
    await Promise.all([moving, move(cluster, null)])
    await cluster.pause(5_000)
    expect(on(cluster, 3) !== undefined).toBe(nodes(cluster).includes(3))
  }),
)

test('a report that a leader made under an earlier goal removes no replica', () =>
  SimulatedCluster.play(async cluster => {
    await cluster.createTopic('t', [[1, 2, 3]])
    await move(cluster, [1])
    const { metadata } = cluster.brokers.get(1)!.context.cluster
    const { topicId, partitions } = metadata.findTopic('t')!
    const { votersVersion } = partitions[0]!
    const report = {
      topicId,
      partition: 0,
      votersVersion,
      caughtUp: [1, 2, 3],
      isUnverified: false,
      dispensable: [],
    }
    const stepsFor = (wanted: number[]) =>
      new ReplicaController(metadata, []).advance(1, [{ ...report, wanted }], {
        brokers: [],
        directoryOn: () => '',
      })
    expect(stepsFor([1, 2])).toEqual([])
    expect(stepsFor([1])).toHaveLength(1)
  }))
