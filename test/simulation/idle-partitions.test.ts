/**
 * Moves idle partitions between brokers and log directories while brokers stall, stop and crash, and then
 * requires the cluster to settle by itself.
 *
 * In the other simulations, constant traffic repairs whatever a replica has missed.
 *
 * @module-tag system
 */
import { expect, test } from 'vitest'
import { pick } from '../../src/base/random.ts'
import { isReassigning, nodesOf } from '../../src/cluster/metadata/metadata-image.ts'
import type { Replica } from '../../src/cluster/replica/replica.ts'
import { AlterPartitionReassignments } from '../../src/protocol/messages/alter-partition-reassignments.ts'
import { AlterReplicaLogDirs } from '../../src/protocol/messages/alter-replica-log-dirs.ts'
import { ElectLeaders } from '../../src/protocol/messages/elect-leaders.ts'
import { entriesOf } from '../support/checkers/replica-contents.ts'
import { SeededRandom } from '../support/fakes/seeded-random.ts'
import { SimulatedCluster } from '../support/fixtures/simulated-cluster.ts'
import { byEffort } from '../support/harness/effort.ts'
import { forEachSeed } from '../support/harness/seeds.ts'

const TOPICS = ['a', 'b', 'c', 'd', 'e', 'f']
const DIRECTORIES = ['/data/a', '/data/b']
const FAULT_MS = [100, 300, 600, 1_000, 1_500, 2_500, 4_000, 8_000]
/** Short gaps let a fault hit an operation that is in progress. */
const GAP_MS = [5, 20, 150, 300, 1_000, 3_000]
const SETTLE_MS = 30_000

class IdleRun {
  readonly #cluster: SimulatedCluster
  readonly #random: SeededRandom
  /** The brokers that are paused or down. */
  readonly #away = new Set<number>()
  readonly #faults: Promise<void>[] = []

  constructor(cluster: SimulatedCluster, seed: number) {
    this.#cluster = cluster
    this.#random = new SeededRandom(seed)
  }

  async play(): Promise<void> {
    const cluster = this.#cluster
    for (const topic of TOPICS) {
      await cluster.createTopic(topic, [this.#someNodes()])
      await cluster.produce(topic, [topic])
    }
    await cluster.pause(2_000)
    for (let steps = 3 + this.#random.below(14); steps > 0; steps--) {
      pick(this.#random, this.#steps)(pick(this.#random, cluster.nodes))
      await cluster.pause(this.#random.below(pick(this.#random, GAP_MS)))
    }
    await Promise.all(this.#faults)
    for (let ms = 0; ms < SETTLE_MS && (await this.#findUnrest()).length > 0; ms += 2_000);
    expect(await this.#findUnrest()).toEqual([])
    await this.#expectRecords()
  }

  readonly #steps: ((nodeId: number) => void)[] = [
    () => this.#reassign(() => this.#someNodes()),
    () => this.#reassign(() => this.#someNodes()),
    () => this.#reassign(() => null),
    () =>
      this.#send(
        this.#cluster.ask(this.#controller, ElectLeaders, { topicPartitions: null, timeoutMs: 1_000 }),
      ),
    id => this.#moveToDirectory(id),
    id => this.#moveToDirectory(id),
    id => this.#stall([id]),
    () => this.#stall(this.#cluster.nodes),
    id => this.#cutLink(id),
    id => this.#restart(id, () => this.#cluster.brokers.get(id)!.close()),
    id => this.#restart(id, () => this.#cluster.hosts.get(id)!.cutPower()),
  ]

  #reassign(replicasOf: () => number[] | null): void {
    const topics = this.#someTopics().map(name => ({
      name,
      partitions: [{ partitionIndex: 0, replicas: replicasOf() }],
    }))
    this.#send(this.#cluster.ask(this.#controller, AlterPartitionReassignments, { topics, timeoutMs: 1_000 }))
  }

  #moveToDirectory(nodeId: number): void {
    const topics = this.#someTopics().map(name => ({ name, partitions: [0] }))
    this.#send(
      this.#cluster.ask(nodeId, AlterReplicaLogDirs, {
        dirs: [{ path: pick(this.#random, DIRECTORIES), topics }],
      }),
    )
  }

  /** A request may fail or never be answered. The cluster must settle in any case. */
  #send(request: Promise<unknown>): void {
    request.catch(() => {})
  }

  #stall(nodeIds: readonly number[]): void {
    const ms = pick(this.#random, FAULT_MS)
    for (const id of nodeIds)
      this.#whileAway(id, async () => {
        const { clock } = this.#cluster.hosts.get(id)!
        clock.pause()
        await this.#cluster.pause(ms + this.#random.below(200))
        clock.resume()
      })
  }

  #cutLink(nodeId: number): void {
    const { network } = this.#cluster.simulation
    const other = pick(
      this.#random,
      this.#cluster.nodes.filter(id => id !== nodeId),
    )
    const ends = [`broker-${nodeId}`, `broker-${other}`] as const
    network.cut(...ends, { oneWay: this.#random.below(2) === 0 })
    this.#faults.push(this.#cluster.pause(pick(this.#random, FAULT_MS)).then(() => network.heal(...ends)))
  }

  #restart(nodeId: number, end: () => Promise<void> | void): void {
    this.#whileAway(nodeId, async () => {
      await end()
      this.#cluster.hosts.get(nodeId)!.kill()
      await this.#cluster.pause(pick(this.#random, FAULT_MS))
      await this.#cluster.start(nodeId)
    })
  }

  #whileAway(nodeId: number, fault: () => Promise<void>): void {
    if (this.#away.has(nodeId)) return
    this.#away.add(nodeId)
    this.#faults.push(fault().then(() => void this.#away.delete(nodeId)))
  }

  /** Watches the cluster for two seconds, and returns what has not settled. */
  async #findUnrest(): Promise<string[]> {
    const { nodes } = this.#cluster
    const campaigns = () => nodes.map(id => this.#node(id).quorum!.replicas.campaigns.count).join()
    const before = campaigns()
    await this.#cluster.pause(2_000)
    const metadata = new Map(nodes.map(id => [id, this.#node(id).metadataLog.replica]))
    return [
      ...(campaigns() === before ? [] : ['replicas are campaigning']),
      ...unrestIn('the metadata', metadata),
      ...TOPICS.flatMap(topic => [...this.#unrestOfTopic(topic)]),
    ]
  }

  *#unrestOfTopic(topic: string): Generator<string> {
    const image = this.#node(1).metadata.findTopic(topic)!.partitions[0]!
    if (isReassigning(image)) yield `${topic} is still moving`
    const replicas = new Map<number, Replica>()
    for (const id of this.#cluster.nodes) {
      const replica = this.#node(id).partitions.find(topic, 0)?.replica
      if (replica) replicas.set(id, replica)
      if (nodesOf(image).includes(id) !== replicas.has(id))
        yield `broker ${id} and the metadata disagree on ${topic}`
      const directory = this.#cluster.brokers
        .get(id)!
        .context.directories.find(one => one.root === replica?.log.root)
      if (image.voters.find(({ nodeId }) => nodeId === id)?.directoryId !== directory?.directoryId)
        yield `broker ${id} has ${topic} in another directory than the metadata names`
    }
    yield* unrestIn(topic, replicas)
  }

  async #expectRecords(): Promise<void> {
    for (const topic of TOPICS)
      for (const id of this.#cluster.nodes) {
        const partition = this.#node(id).partitions.find(topic, 0)
        if (partition)
          expect(await entriesOf(partition), `broker ${id}`).toEqual([{ offset: 0, value: topic }])
      }
  }

  get #controller(): number {
    const { nodes } = this.#cluster
    return nodes.find(id => !this.#away.has(id) && this.#node(id).isController) ?? pick(this.#random, nodes)
  }

  #node(id: number) {
    return this.#cluster.brokers.get(id)!.context.cluster
  }

  #someNodes(): number[] {
    const left = [...this.#cluster.nodes]
    return Array.from(
      { length: 1 + this.#random.below(3) },
      () => left.splice(this.#random.below(left.length), 1)[0]!,
    )
  }

  #someTopics(): string[] {
    return TOPICS.filter(() => this.#random.below(2) === 0)
  }
}

/** Yields how the replicas of one log, by broker, differ from a group that has a leader and is in sync. */
function* unrestIn(name: string, replicas: ReadonlyMap<number, Replica>): Generator<string> {
  const [leaderId, leader] = [...replicas].find(([, { isServing }]) => isServing) ?? []
  if (!leader) return yield `${name} has no leader`
  if (leader.inSync.length < leader.voters.members.length) yield `${name} is under-replicated`
  for (const [id, replica] of replicas) {
    if (replica.leaderId !== leaderId) yield `broker ${id} does not know the leader of ${name}`
    if (replica.log.committedEnd !== leader.log.endOffset) yield `broker ${id} is behind in ${name}`
  }
}

test('idle partitions settle after moves and faults, and keep their records', { timeout: 3_600_000 }, () =>
  forEachSeed(byEffort({ quick: 3, ci: 20, long: 2_000 }), seed =>
    SimulatedCluster.playOn(
      { seed, brokers: 3 + (seed % 2), settings: { 'log.dirs': DIRECTORIES.join() } },
      cluster => new IdleRun(cluster, seed).play(),
    ),
  ),
)
