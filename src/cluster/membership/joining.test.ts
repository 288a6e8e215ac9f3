/**
 * Tests how brokers join by one address, and who of them votes.
 *
 * @module-tag system
 */
import { describe, expect, test } from 'vitest'
import { listeningLogger } from '../../../test/support/fixtures/one-log.ts'
import { SimulatedCluster } from '../../../test/support/fixtures/simulated-cluster.ts'
import { SimulatedHost } from '../../../test/support/harness/simulation/simulation.ts'
import { MemoryDisk } from '../../base/memory/memory-disk.ts'
import { KafkaClient } from '../../client/kafka-client.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { AddRaftVoter } from '../../protocol/messages/add-raft-voter.ts'
import { DescribeCluster } from '../../protocol/messages/describe-cluster.ts'
import { Metadata } from '../../protocol/messages/metadata.ts'
import { RemoveRaftVoter } from '../../protocol/messages/remove-raft-voter.ts'
import { requireIdentity } from '../../storage/directory/data-folder.ts'
import { DRAINED_BROKERS, isReassigning } from '../metadata/metadata-image.ts'
import type { PartitionImage } from '../metadata/metadata-records.ts'
import { recoverQuorum } from './recover-quorum.ts'

type BrokerSettings = NonNullable<Parameters<SimulatedCluster['start']>[1]>

const seeded = (seed: string): BrokerSettings => ({
  'controller.quorum.voters': '',
  'controller.quorum.bootstrap.servers': seed,
})
const nodeOf = (cluster: SimulatedCluster, id: number) => cluster.brokers.get(id)!.context.cluster
const join = (cluster: SimulatedCluster, ids: readonly number[], seed = 'broker-1:9093') =>
  Promise.all(ids.map(id => cluster.start(id, seeded(seed))))

/** Returns a text such as `1 2 3 | 4 5`: the voters, and the observers. */
function membersOf(image: PartitionImage | undefined): string {
  if (!image || isReassigning(image)) return 'changing'
  const ids = (replicas: PartitionImage['voters']) =>
    replicas.map(({ nodeId }) => nodeId).sort((a, b) => a - b)
  return [...ids(image.voters), '|', ...ids(image.observers)].join(' ')
}

async function untilMembers(
  cluster: SimulatedCluster,
  on: number,
  members: string,
  msMax?: number,
): Promise<void> {
  const present = () => membersOf(nodeOf(cluster, on).metadata.quorum)
  await cluster.until(() => present() === members, msMax).catch(() => expect(present()).toBe(members))
}

/** Plays a story whose brokers the story starts itself. */
function playEmpty(
  story: (cluster: SimulatedCluster) => Promise<void>,
  settings?: (id: number) => BrokerSettings,
): Promise<void> {
  const cluster = new SimulatedCluster(1, settings)
  return cluster.simulation.schedule.finish(story(cluster), 3_600_000)
}

const storeOf = (cluster: SimulatedCluster, id: number) =>
  nodeOf(cluster, id).metadata.findTopic('__kv')?.partitions[0]

async function put(cluster: SimulatedCluster, id: number, value: string): Promise<void> {
  const { status } = await cluster.portOf(id).fetch('PUT /kv/v1/keys/k', value)
  expect(status).toBeLessThan(300)
}

const get = async (cluster: SimulatedCluster, id: number) =>
  String((await cluster.portOf(id).fetch('GET /kv/v1/keys/k')).body)

test('brokers join through any one node, observe, and two more vote from seven on', () =>
  SimulatedCluster.play(async cluster => {
    await put(cluster, 1, 'first')
    await join(cluster, [4])
    await join(cluster, [5, 6], 'broker-4:9093')
    await untilMembers(cluster, 6, '1 2 3 | 4 5 6')
    await cluster.until(() => membersOf(storeOf(cluster, 6)) === '1 2 3 | 4 5 6')
    expect(await get(cluster, 6)).toBe('first')
    const status = await cluster.portOf(6).fetch('POST /v3/maintenance/status', '{}')
    expect(JSON.parse(String(status.body))).toMatchObject({ isLearner: true })
    expect(await cluster.createTopic('t', [[4, 5, 6]], 5)).toMatchObject({ errorCode: 0 })
    await join(cluster, [7])
    await untilMembers(cluster, 7, '1 2 3 4 5 | 6 7')
    await cluster.until(() => membersOf(storeOf(cluster, 7)) === '1 2 3 4 5 | 6 7')
    await cluster.brokers.get(7)!.readiness.whenReady
    for (const id of [1, 2]) cluster.hosts.get(id)!.kill()
    await cluster.pause(2_000)
    await put(cluster, 7, 'second')
    expect(await get(cluster, 6)).toBe('second')
  }))

test('a broker answers the first request to the store, although it does not observe the store yet', () =>
  SimulatedCluster.play(async cluster => {
    await join(cluster, [4])
    await put(cluster, 4, 'first')
    await join(cluster, [5])
    expect(await get(cluster, 5)).toBe('first')
  }))

test('observers do not make a majority', () =>
  SimulatedCluster.play(async cluster => {
    await join(cluster, [4, 5, 6])
    await untilMembers(cluster, 1, '1 2 3 | 4 5 6')
    const { controllerId } = nodeOf(cluster, 1)
    const { metadata, admin } = nodeOf(cluster, controllerId)
    for (const id of [1, 2, 3])
      if (id !== controllerId) cluster.simulation.network.cut(`broker-${controllerId}`, `broker-${id}`)
    const change = admin.alterConfigs(4, '', () => new Map([['log.retention.ms', '1']]), false)
    await expect(change).rejects.toThrow()
    expect(metadata.configsOf(4, '').has('log.retention.ms')).toBe(false)
  }))

test('a change of the metadata waits only a moment for an observer that hangs', () =>
  SimulatedCluster.play(async cluster => {
    await join(cluster, [4])
    const { admin } = nodeOf(cluster, nodeOf(cluster, 1).controllerId)
    await cluster.pause(500)
    for (const id of [1, 2, 3]) cluster.simulation.network.cut(`broker-${id}`, 'broker-4')
    const beganMs = cluster.client.clock.mono()
    await admin.alterConfigs(4, '', () => new Map([['log.retention.ms', '1']]), false)
    expect(cluster.client.clock.mono() - beganMs).toBeLessThan(200)
  }))

test('an observer takes the place of a voter that has been dead for five minutes', () =>
  SimulatedCluster.play(async cluster => {
    await join(cluster, [4])
    cluster.hosts.get(2)!.kill()
    await cluster.pause(290_000)
    expect(membersOf(nodeOf(cluster, 4).metadata.quorum)).toBe('1 2 3 | 4')
    await untilMembers(cluster, 4, '1 3 4 | 2')
    await (await cluster.start(2)).readiness.whenReady
  }))

test('voters that were drained can stop together', () =>
  SimulatedCluster.play(async cluster => {
    await put(cluster, 1, 'kept')
    await join(cluster, [4])
    const { admin } = nodeOf(cluster, nodeOf(cluster, 1).controllerId)
    await admin.alterConfigs(4, '', () => new Map([[DRAINED_BROKERS, '1,2']]), false)
    await cluster.pause(2_000)
    for (const id of [1, 2]) cluster.hosts.get(id)!.kill()
    await cluster.pause(2_000)
    await cluster.until(() => nodeOf(cluster, 4).controllerId > 2)
    expect(await get(cluster, 4)).toBe('kept')
  }))

test('an observer comes back without its seed, with an empty disk, and at another address', () =>
  SimulatedCluster.play(async cluster => {
    await put(cluster, 2, 'kept')
    await join(cluster, [4])
    await cluster.brokers.get(4)!.close()
    await join(cluster, [4], 'nowhere:9093')
    cluster.hosts.get(4)!.kill()
    cluster.hosts.get(4)!.disk = new MemoryDisk()
    await cluster.start(4, {
      ...seeded('broker-3:9093'),
      listeners: 'PLAINTEXT://broker-4:9092,CONTROLLER://broker-4:7000',
    })
    await cluster.until(() => nodeOf(cluster, 4).partitions.find('__kv', 0) !== undefined)
    expect(await get(cluster, 4)).toBe('kept')
    expect(nodeOf(cluster, 1).metadata.findBroker(4)!.peerAddress).toEqual({ host: 'broker-4', port: 7000 })
  }))

test('the others follow a founder to another port, although their settings have the old one', () =>
  SimulatedCluster.play(async cluster => {
    await cluster.brokers.get(1)!.close()
    const { readiness } = await cluster.start(1, {
      listeners: 'PLAINTEXT://broker-1:9092,CONTROLLER://broker-1:7000',
      'controller.quorum.voters': '1@broker-1:7000,2@broker-2:9093,3@broker-3:9093',
    })
    await readiness.whenReady
    await cluster.brokers.get(2)!.close()
    await cluster.start(2)
    await cluster.until(() => nodeOf(cluster, 2).quorum!.isAlive(1))
  }))

test('a name counts with all its addresses, and a joining broker never founds a cluster', () =>
  playEmpty(async cluster => {
    const { aliases } = cluster.simulation.network
    aliases.set('all', ['broker-4', 'broker-5', 'broker-3'])
    let hasJoined = false
    const joining = join(cluster, [4, 5], 'all:9093').then(() => (hasJoined = true))
    await cluster.pause(20_000)
    expect(hasJoined).toBe(false)
    await Promise.all([joining, ...[1, 2, 3].map(id => cluster.start(id))])
    await untilMembers(cluster, 5, '1 2 3 | 4 5')
  }))

test('a single broker with a secret becomes a cluster without a stop', () =>
  playEmpty(async cluster => {
    await cluster.start(1, { 'controller.quorum.voters': '1@broker-1:9093' })
    await put(cluster, 1, 'alone')
    await Promise.all(
      [2, 3].map(id =>
        cluster.start(id, {
          ...seeded('broker-1:9093'),
          'controller.listener.names': '',
          listeners: `PLAINTEXT://broker-${id}:9092`,
        }),
      ),
    )
    await untilMembers(cluster, 2, '1 2 3 |')
    await cluster.until(() => membersOf(storeOf(cluster, 2)) === '1 2 3 |')
    cluster.hosts.get(1)!.kill()
    await cluster.pause(2_000)
    expect(await get(cluster, 3)).toBe('alone')
  }))

test("dedicated controllers and brokers start with the settings of Kafka's files", () =>
  playEmpty(
    async cluster => {
      await Promise.all([1, 2, 3, 4].map(id => cluster.start(id)))
      await untilMembers(cluster, 2, '1 | 2 3 4')
      const connection = await cluster.client.toBroker(2)
      const { brokers, controllerId } = await connection.request(Metadata, {
        topics: [],
        allowAutoTopicCreation: false,
      })
      expect([brokers.map(({ nodeId }) => nodeId), controllerId]).toEqual([[2, 3, 4], 2])
      expect(await cluster.createTopic('t', [[1]], 2)).toMatchObject({
        errorCode: ErrorCode.INVALID_REPLICA_ASSIGNMENT,
      })
      expect(await cluster.createTopic('t', [[2, 3, 4]], 2)).toMatchObject({ errorCode: 0 })
      await put(cluster, 4, 'v')
      await cluster.until(() => membersOf(storeOf(cluster, 2)) === '2 3 4 |')
      for (const id of [1, 3]) {
        cluster.hosts.get(id)!.kill()
        await (await cluster.start(id)).readiness.whenReady
      }
      expect(await get(cluster, 3)).toBe('v')
    },
    id => ({
      ...seeded('broker-1:9093'),
      'process.roles': id === 1 ? 'controller' : 'broker',
      listeners: id === 1 ? 'CONTROLLER://broker-1:9093' : `PLAINTEXT://broker-${id}:9092`,
    }),
  ))

test('founders that have all lost their disks wait for an observer, from which the cluster is recovered', () =>
  SimulatedCluster.play(async cluster => {
    await join(cluster, [4])
    await cluster.createTopic('t', [[4]])
    for (const id of [1, 2, 3]) {
      cluster.hosts.get(id)!.kill()
      cluster.hosts.get(id)!.disk = new MemoryDisk()
    }
    let hasStarted = false
    // They do not know the observer, so it needs a moment to find them.
    const founders = [1, 2, 3].map(id => cluster.pause(1_000 * id).then(() => cluster.start(id)))
    void Promise.race(founders).then(() => (hasStarted = true))
    await cluster.pause(10_000)
    expect(hasStarted).toBe(false)
    await cluster.brokers.get(4)!.close()
    const { disk, clock, random } = cluster.hosts.get(4)!.boot()
    await recoverQuorum(
      { disk, clock, root: '/data', identity: await requireIdentity(disk, '/data') },
      async () => true,
      random,
    )
    await Promise.all([join(cluster, [4]), ...founders])
    expect(nodeOf(cluster, 1).metadata.findTopic('t')).toBeDefined()
  }))

test("Kafka's tools add and remove voters, the controller included", () =>
  SimulatedCluster.play(async cluster => {
    await join(cluster, [4, 5])
    const named = (voterId: number) => ({
      clusterId: null,
      voterId,
      voterDirectoryId: nodeOf(cluster, voterId).metadataDirectoryId,
    })
    const add = (id: number) =>
      cluster.ask(5, AddRaftVoter, { ...named(id), timeoutMs: 5_000, listeners: [] })
    const remove = (id: number) => cluster.ask(5, RemoveRaftVoter, named(id))
    expect(await add(3)).toMatchObject({ errorCode: 0 }) // the controller has chosen it already
    expect(nodeOf(cluster, 5).metadata.configsOf(4, '').has('loggerhead.metadata.voters')).toBe(false)
    expect(await add(4)).toMatchObject({ errorCode: 0 })
    await untilMembers(cluster, 5, '1 2 3 4 | 5')
    expect(await add(4)).toMatchObject({ errorCode: ErrorCode.DUPLICATE_VOTER })
    expect(await remove(5)).toMatchObject({ errorCode: ErrorCode.VOTER_NOT_FOUND })
    const { controllerId } = nodeOf(cluster, 5)
    expect(await remove(controllerId)).toMatchObject({ errorCode: 0 })
    const [first, second, third] = [1, 2, 3, 4].filter(id => id !== controllerId) as [number, number, number]
    await cluster.pause(5_000)
    await untilMembers(cluster, 5, `${first} ${second} ${third} | ${controllerId} 5`)
    cluster.hosts.get(first)!.kill()
    await cluster.pause(2_000)
    expect(await remove(second)).toMatchObject({ errorCode: ErrorCode.INVALID_REQUEST })
  }))

describe('one line explains, and nothing changes, if a new broker has', () => {
  const cases: [string, BrokerSettings, RegExp][] = [
    [
      'a wrong secret',
      { 'loggerhead.cluster.secret': 'wrong' },
      /broker-1:9093 cannot be reached: it has a different loggerhead.cluster.secret/,
    ],
    [
      'the id of another cluster',
      { 'loggerhead.cluster.id': 'other' },
      /cannot be reached: it belongs to cluster /,
    ],
    [
      'the node.id of a running one',
      { 'node.id': 2 },
      /cannot be reached: two brokers have the same node.id 2/,
    ],
    [
      'a seed that refuses connections',
      seeded('broker-1:9999'),
      /broker-1:9999 cannot be reached: ECONNREFUSED. A seed must be the controller listener/,
    ],
    ['a seed that hangs', seeded('hung:9093'), /hung:9093 cannot be reached: it does not respond/],
  ]
  test.each(cases)('%s', (_, settings, line) =>
    SimulatedCluster.play(async cluster => {
      const deaf = () => ({ data() {}, drain() {}, close() {} })
      await cluster.simulation.network.host('hung').listen({ host: 'hung', port: 9093 }, deaf)
      await cluster.pause(1_000)
      const { endOffset } = nodeOf(cluster, 1).metadataLog
      const { logger, lines } = listeningLogger()
      cluster.logger = logger
      void cluster.start(4, { ...seeded('broker-1:9093'), ...settings })
      await cluster.pause(30_000)
      expect(lines).toEqual([expect.stringMatching(line)])
      expect(nodeOf(cluster, 1).metadataLog.endOffset).toBe(endOffset)
    }),
  )
})

test('a broker that was refused because of its node.id joins with another one, in the same folder', () =>
  SimulatedCluster.play(async cluster => {
    void cluster.start(4, { ...seeded('broker-1:9093'), 'node.id': 2 }).catch(() => {})
    await cluster.pause(1_000)
    cluster.hosts.get(4)!.kill()
    await join(cluster, [4])
    await untilMembers(cluster, 1, '1 2 3 | 4')
  }))

test("a client of Kafka on the controller listener is told to use a broker's listener", () =>
  SimulatedCluster.play(async cluster => {
    const world = new SimulatedHost(cluster.simulation, 'tool').boot()
    const client = new KafkaClient({ bootstrap: [{ host: 'broker-1', port: 9093 }], world })
    const connection = await client.toAny()
    const request = { includeClusterAuthorizedOperations: false, endpointType: 2 }
    expect(await connection.request(DescribeCluster, request)).toMatchObject({
      errorCode: ErrorCode.UNSUPPORTED_ENDPOINT_TYPE,
      errorMessage: expect.stringContaining('--bootstrap-server'),
      clusterId: '',
    })
  }))

test('a single broker does not join another cluster with its data', () =>
  SimulatedCluster.play(async cluster => {
    const alone = {
      'controller.quorum.voters': '',
      'controller.listener.names': '',
      listeners: 'PLAINTEXT://broker-4:9092',
    }
    await (await cluster.start(4, alone)).close()
    await expect(cluster.start(4)).rejects.toThrow(
      'contains the data of a single broker, which cannot join another cluster',
    )
    await cluster.start(4, alone)
  }))
