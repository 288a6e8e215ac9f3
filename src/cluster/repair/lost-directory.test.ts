/**
 * Tests a broker of a cluster that has lost only the log directory with its metadata.
 *
 * @module-tag system
 */
import { expect, test } from 'vitest'
import { entriesOf } from '../../../test/support/checkers/replica-contents.ts'
import { SimulatedCluster } from '../../../test/support/fixtures/simulated-cluster.ts'
import { AlterPartitionReassignments } from '../../protocol/messages/alter-partition-reassignments.ts'
import { ElectLeaders } from '../../protocol/messages/elect-leaders.ts'
import { buildBatch } from '../../protocol/record.ts'
import { isReassigning, nodesOf } from '../metadata/metadata-image.ts'

const SETTINGS = { 'log.dirs': '/a,/b', 'cordoned.log.dirs': '/a' }
const BROKEN = 3
/** The directory with the metadata. */
const LOST = '/a'

/** Three brokers, the last of which loses its metadata. */
class Story {
  readonly cluster: SimulatedCluster

  constructor(cluster: SimulatedCluster) {
    this.cluster = cluster
  }

  static play(story: (world: Story) => Promise<void>): Promise<void> {
    return SimulatedCluster.play(cluster => story(new Story(cluster)), SETTINGS)
  }

  on(id: number, topic: string) {
    return this.cluster.findPartition(id, topic)
  }

  /** Creates a topic whose replica on the third broker is in the directory that stays. */
  async create(topic: string, brokers: number[]): Promise<void> {
    await this.cluster.createTopic(topic, [brokers])
    await this.cluster.until(() => this.on(BROKEN, topic) !== undefined)
    if (this.on(BROKEN, topic)!.log.root === LOST) throw new Error(`${topic} is in ${LOST}`)
  }

  /** Appends a record at the leader that one of the brokers knows. */
  async append(topic: string, value: string, askedId = 1): Promise<void> {
    await this.cluster.until(() => this.cluster.leadersOf(topic, askedId)[0] !== -1)
    const partition = this.on(this.cluster.leadersOf(topic, askedId)[0]!, topic)!
    const { done } = await partition.append(buildBatch([{ key: null, value, timestamp: 1 }]), null)
    await done
  }

  async move(topic: string, replicas: number[], waits = true): Promise<void> {
    const topics = [{ name: topic, partitions: [{ partitionIndex: 0, replicas }] }]
    const { responses } = await this.cluster.ask(1, AlterPartitionReassignments, { topics, timeoutMs: 1_000 })
    expect(responses[0]!.partitions[0]).toMatchObject({ errorCode: 0 })
    if (!waits) return
    const image = () => this.cluster.brokers.get(1)!.context.cluster.metadata.findTopic(topic)!.partitions[0]!
    await this.cluster.until(() => !isReassigning(image()) && nodesOf(image()).join() === replicas.join())
  }

  /** Starts the broker, and cuts its power before it changes certain files, after some earlier changes. */
  async failAt(path: string, skipped = 0): Promise<void> {
    const host = this.cluster.hosts.get(BROKEN)!
    const failed = Promise.withResolvers<void>()
    host.beforeChange = changed => {
      if (!changed.startsWith(path) || skipped-- > 0) return
      host.beforeChange = undefined
      host.cutPower()
      failed.resolve()
    }
    const started = this.cluster.start(BROKEN).then(() => Promise.reject(new Error('the power did not fail')))
    await Promise.race([failed.promise, started])
  }

  loseDirectory(): void {
    this.cluster.hosts.get(BROKEN)!.loseFolder(LOST)
  }
}

test('a broker comes back without its metadata, and keeps its other replicas, even if it fails meanwhile', () =>
  Story.play(async world => {
    const { cluster } = world
    // Nobody else has these records. The broker had an older replica of the partition before.
    await world.create('alone', [BROKEN])
    await world.move('alone', [1])
    await world.move('alone', [BROKEN])
    await world.append('alone', 'one')
    await world.create('t', [1, 2, BROKEN])
    await world.append('t', 'one')
    world.loseDirectory()
    await world.failAt('/b/loggerhead-checkpoint')
    await cluster.start(BROKEN)
    await cluster.until(() => cluster.leadersOf('alone', 1)[0] === BROKEN)
    expect(await entriesOf(world.on(BROKEN, 'alone')!)).toHaveLength(1)
    await cluster.until(() => world.on(BROKEN, 't')?.log.committedEnd === 1)
  }))

test.each([10, 30, 45, 55])('a broker gets back all replicas, even if it fails after %i changes', changes =>
  SimulatedCluster.play(
    async cluster => {
      const world = new Story(cluster)
      const topics = ['a', 'b', 'c', 'd']
      for (const topic of topics) {
        await cluster.createTopic(topic, [[1, 2, BROKEN]])
        await world.append(topic, 'one')
      }
      await cluster.until(() => topics.every(topic => world.on(BROKEN, topic)?.log.committedEnd === 1))
      const roots = topics.map(topic => world.on(BROKEN, topic)!.log.root)
      expect(new Set(roots).size).toBe(2)
      world.loseDirectory()
      await world.failAt(`${LOST}/`, changes)
      await cluster.start(BROKEN)
      await cluster.until(() => topics.every(topic => world.on(BROKEN, topic)?.log.committedEnd === 1))
    },
    { 'log.dirs': '/a,/b' },
  ),
)

test('brokers without metadata found no new cluster if one of them has old partitions', () =>
  Story.play(async world => {
    const { cluster } = world
    await world.create('alone', [BROKEN])
    await world.append('alone', 'one')
    for (const id of [1, 2]) cluster.hosts.get(id)!.loseDisk()
    world.loseDirectory()
    for (const id of [1, 2, BROKEN]) cluster.start(id).catch(() => {}) // they wait until the end of the test
    await cluster.pause(10_000)
    expect(await cluster.hosts.get(BROKEN)!.disk.list('/b/alone-0')).toContain('00000000000000000000.log')
    for (const id of [1, 2, BROKEN]) {
      const { disk } = cluster.hosts.get(id)!
      expect(await disk.exists('/a/__cluster_metadata-0')).toBe(false)
    }
  }))

test('a broker without its metadata removes a replica without which the others have gone on', () =>
  Story.play(async world => {
    const { cluster } = world
    const { network } = cluster.simulation
    await world.create('t', [1, 2, BROKEN])
    await world.append('t', 'kept')
    for (const id of [2, BROKEN]) network.cut('broker-1', `broker-${id}`)
    await cluster.until(() => ![1, -1].includes(cluster.leadersOf('t', 2)[0]!))
    await world.append('t', 'given up', 2)
    world.loseDirectory()
    cluster.hosts.get(2)!.loseFolder('/b')
    network.heal()
    await cluster.start(2)
    const election = { electionType: 1, topicPartitions: [{ topic: 't', partitions: [0] }], timeoutMs: 5_000 }
    expect(await cluster.ask(1, ElectLeaders, election)).toMatchObject({ errorCode: 0 })
    await world.append('t', 'new')
    await world.move('t', [1, BROKEN], false)
    await cluster.start(BROKEN)
    await cluster.until(() => world.on(BROKEN, 't')?.log.committedEnd === world.on(1, 't')!.log.endOffset)
    expect(await entriesOf(world.on(BROKEN, 't')!)).toEqual(await entriesOf(world.on(1, 't')!))
  }))

test.each([
  ['derives', {}],
  ['is told', { 'loggerhead.cluster.id': 'MkU3OEVBNTcwNTJENDM2Qg' }],
])('a new broker that %s the cluster id joins, although it has lost a directory before', (_, settings) =>
  SimulatedCluster.play(
    async cluster => {
      const NEW = 4
      for (const id of cluster.nodes) await cluster.brokers.get(id)!.close()
      // Nobody answers, so the broker waits until its power fails.
      cluster.start(NEW).catch(() => {})
      await cluster.pause(1_000)
      cluster.hosts.get(NEW)!.cutPower()
      cluster.hosts.get(NEW)!.loseFolder(LOST)
      await Promise.all(cluster.nodes.map(id => cluster.start(id)))
      await cluster.start(NEW)
      await cluster.until(() => cluster.brokers.get(1)!.context.cluster.metadata.brokers.has(NEW))
    },
    { ...SETTINGS, ...settings },
  ),
)
