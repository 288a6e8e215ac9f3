/**
 * Clients write and read without a pause while the nodes of the cluster are killed or restarted one after
 * another. Each node leads some partitions and coordinates some groups, so every client has to find another
 * leader and another coordinator.
 *
 * The applications must not notice: no record fails, is lost or is stored twice, and groups go on from their
 * committed offsets.
 */
import { expect } from 'vitest'
import { ErrorCode } from '../../src/protocol/errors.ts'
import { ElectLeaders } from '../../src/protocol/messages/elect-leaders.ts'
import { FindCoordinator } from '../../src/protocol/messages/find-coordinator.ts'
import { OffsetFetch } from '../../src/protocol/messages/offset-fetch.ts'
import type { BrokerProcess } from '../../test/support/harness/broker.ts'
import { ask, type Cluster, createTopic, whenInSync } from '../../test/support/harness/kraft-cluster.ts'
import { type Launched, launchLines, until } from '../../test/support/harness/process.ts'
import { type Client, clients } from '../groups/members.ts'
import { kcatRead } from '../kcat/client.ts'
import { clusterSuite } from '../support/cluster-scenario.ts'
import { producers, type Writing } from './producers.ts'

const TOPIC = 'events'
const PARTITIONS = 3
/** Number of records that each client must write and read after each change. */
const STEP = 30

const members: Readonly<Record<string, Client>> = {
  kafkajs: clients.kafkajs!,
  kcat: clients['kcat, range']!,
  java: clients['java, range']!,
}

/** A group with one member, and what it has read. */
class Reading {
  readonly group: string
  readonly #process: Launched
  readonly values = new Set<string>()
  /** Places of records that were read again although their offset had been committed. */
  readonly wrongRepeats: string[] = []
  /** For each partition, the highest offset that the group is known to have committed. */
  readonly committed = new Map<number, number>()
  readonly #seen = new Set<string>()

  constructor(name: string, { bootstrap }: Cluster) {
    this.group = `readers-${name}`
    const { command, read } = members[name]!
    this.#process = launchLines(...command({ bootstrap }, this.group, TOPIC), '/dev/null', line => {
      const sighting = read(line)
      if (!sighting) return
      const { partition, offset, value } = sighting
      const place = `${partition}:${offset}`
      if (this.#seen.has(place) && offset < (this.committed.get(partition) ?? 0))
        this.wrongRepeats.push(place)
      this.#seen.add(place)
      this.values.add(value)
    })
  }

  get count(): number {
    return this.values.size
  }

  /** Asks the coordinator for the committed offsets. They must never go back. */
  async checkCommitted(cluster: Cluster): Promise<void> {
    const partitionIndexes = Array.from({ length: PARTITIONS }, (_, index) => index)
    const topics = [{ name: TOPIC, partitionIndexes }]
    const offsets = await until(`the coordinator of ${this.group}`, async () => {
      const node = cluster.nodes.find(({ isRunning }) => isRunning)!
      const { nodeId } = await ask(node, FindCoordinator, 3, { key: this.group, keyType: 0 })
      if (nodeId < 1 || !cluster.node(nodeId).isRunning) return undefined
      const answer = await ask(cluster.node(nodeId), OffsetFetch, 7, { groupId: this.group, topics })
      return answer.errorCode === ErrorCode.NONE && answer.topics[0]!.partitions
    })
    for (const { partitionIndex, committedOffset } of offsets) {
      const before = this.committed.get(partitionIndex) ?? -1
      expect(committedOffset, `${this.group} has committed ${before}`).toBeGreaterThanOrEqual(before)
      this.committed.set(partitionIndex, committedOffset)
    }
  }

  async stop(): Promise<void> {
    this.#process.kill('SIGKILL')
    await this.#process.ended
  }
}

interface Clients {
  readonly writing: readonly Writing[]
  readonly reading: readonly Reading[]
}

/** Ends each node in turn, and starts it again when all clients have found their way without it. */
async function endEach(
  cluster: Cluster,
  clients: Clients,
  end: (node: BrokerProcess) => Promise<unknown>,
): Promise<void> {
  const partitions = Array.from({ length: PARTITIONS }, (_, index) => index)
  const election = { electionType: 0, topicPartitions: [{ topic: TOPIC, partitions }] }
  for (const node of cluster.nodes) {
    // The node leads a partition when it ends, whatever happened before.
    await ask(node, ElectLeaders, 2, election)
    await progress(`with ${node.bootstrap}`, clients)
    for (const one of clients.reading) await one.checkCommitted(cluster)
    await end(node)
    await progress(`without ${node.bootstrap}`, clients)
    for (const one of clients.reading) await one.checkCommitted(cluster)
    await node.start()
    await whenInSync(cluster, TOPIC)
  }
}

/** Waits until each client has written or read some more records. */
async function progress(when: string, { writing, reading }: Clients, msMax = 60_000): Promise<void> {
  const all = [...writing, ...reading]
  const goals = all.map(one => one.count + STEP)
  const behind = () => all.flatMap((one, index) => (one.count < goals[index]! ? [index] : []))
  await until(`progress ${when}`, () => behind().length === 0, msMax).catch(error => {
    const names = [...Object.keys(producers), ...reading.map(({ group }) => group)]
    throw new Error(`${error.message}; still waiting: ${behind().map(index => names[index])}`)
  })
}

clusterSuite('cluster failover', scenario => {
  scenario(
    'clients do not notice that nodes are killed, nor a rolling restart',
    async cluster => {
      await createTopic(cluster, TOPIC, {
        assignments: [
          [1, 2, 3],
          [2, 3, 1],
          [3, 1, 2],
        ],
        settings: { 'min.insync.replicas': '2' },
      })
      const writing = await Promise.all(
        Object.values(producers).map(start => start(cluster.bootstrap, TOPIC)),
      )
      const reading = Object.keys(members).map(name => new Reading(name, cluster))
      const clients = { writing, reading }
      try {
        await progress('at the start', clients, 180_000)
        await endEach(cluster, clients, node => node.kill())
        await endEach(cluster, clients, node => node.stop())
        const written = await Promise.all(writing.map(one => one.stop()))
        expect(written.flatMap(({ errors }) => errors)).toEqual([])
        const expected = written.flatMap(({ acknowledged }) => acknowledged).toSorted()
        const stored = (await kcatRead(cluster.bootstrap, TOPIC)).map(({ payload }) => payload)
        expect(stored.toSorted()).toEqual(expected)
        for (const one of reading) {
          await until(`${one.group} to read everything`, () => one.count === expected.length)
          expect(one.wrongRepeats, `read again by ${one.group} after the commit`).toEqual([])
        }
      } finally {
        await Promise.all([...writing, ...reading].map(one => one.stop()))
      }
    },
    { timeoutMs: 300_000 },
  )
})
