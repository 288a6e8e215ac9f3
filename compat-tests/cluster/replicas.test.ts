/**
 * Asks single nodes of a cluster: what a broker answers that does not lead a partition, and what producers
 * are told while replicas are missing. Each node is in a rack of its own, where consumers may read.
 */
import { fileURLToPath } from 'node:url'
import { expect } from 'vitest'
import { ErrorCode, errorName } from '../../src/protocol/errors.ts'
import { Fetch } from '../../src/protocol/messages/fetch.ts'
import { ListOffsets } from '../../src/protocol/messages/list-offsets.ts'
import { Metadata } from '../../src/protocol/messages/metadata.ts'
import { Produce } from '../../src/protocol/messages/produce.ts'
import { buildBatch } from '../../src/protocol/record.ts'
import { ZERO_UUID } from '../../src/protocol/schema.ts'
import type { Endpoint } from '../../test/support/harness/broker.ts'
import { ensureKafkaJars, javaArguments } from '../../test/support/harness/kafka-jars.ts'
import {
  ask,
  type Cluster,
  createTopic,
  partitionsOf,
  whenInSync,
} from '../../test/support/harness/kraft-cluster.ts'
import { type Launched, launchLines, until } from '../../test/support/harness/process.ts'
import { clusterSuite, type DeclareInCluster } from '../support/cluster-scenario.ts'

/** Produces one record, and returns the result for the partition. */
async function produce(
  node: Endpoint,
  topic: string,
  options: { acks?: number; timeoutMs?: number; value?: string } = {},
) {
  const { acks = -1, timeoutMs = 5_000, value = 'x' } = options
  const records = buildBatch([{ value, timestamp: Date.now() }])
  const topicData = [{ name: topic, partitionData: [{ index: 0, records }] }]
  const { responses, nodeEndpoints } = await ask(node, Produce, 10, { acks, timeoutMs, topicData })
  return { ...responses[0]!.partitionResponses[0]!, nodeEndpoints }
}

async function fetch(node: Endpoint, topic: string) {
  const { topics } = await ask(node, Metadata, 12, { topics: [{ name: topic, topicId: ZERO_UUID }] })
  const partitions = [{ partition: 0, fetchOffset: 0, partitionMaxBytes: 1_000 }]
  const request = { maxWaitMs: 0, minBytes: 0, topics: [{ topicId: topics[0]!.topicId, partitions }] }
  const { responses, nodeEndpoints } = await ask(node, Fetch, 16, request)
  return { ...responses[0]!.partitions[0]!, nodeEndpoints }
}

async function listOffsets(node: Endpoint, topic: string) {
  const topics = [{ name: topic, partitions: [{ partitionIndex: 0, timestamp: -1 }] }]
  return (await ask(node, ListOffsets, 7, { replicaId: -1, topics })).topics[0]!.partitions[0]!
}

async function leaderOf({ nodes }: Cluster, topic: string): Promise<number> {
  return until(`a leader of ${topic}`, async () => {
    const [first] = await partitionsOf(nodes.find(({ isRunning }) => isRunning)!, topic)
    return first && first.leaderId > 0 && first.leaderId
  })
}

/** A Java consumer in the rack of one node. Notes what it reads, and from which node. */
class NearbyReader {
  readonly offsets: number[] = []
  readonly #process: Launched
  #node = 'none'

  constructor({ bootstrap }: Cluster, topic: string, rack: string) {
    const args = javaArguments(program, [bootstrap, topic, rack])
    this.#process = launchLines('java', args, '/dev/null', line => {
      const [offset, node] = line.split(' ')
      this.offsets.push(Number(offset))
      this.#node = node!
    })
  }

  /** Produces records, each after the last one was read, until one comes from an expected node. */
  async readFrom(cluster: Cluster, topic: string, isExpected: (nodeId: number) => boolean): Promise<void> {
    const value = 'x'.repeat(10_000)
    const readOne = async () => {
      const count = this.offsets.length
      const leader = cluster.node(await leaderOf(cluster, topic))
      const stored = await produce(leader, topic, { value }).catch(() => undefined)
      if (stored?.errorCode !== ErrorCode.NONE) return false // the leader has changed
      await until('the record', () => this.offsets.length > count, 100_000)
      return isExpected(Number(this.#node.replace('node-', '')))
    }
    await until('a record from an expected node', readOne, 100_000)
  }

  async stop(): Promise<void> {
    this.#process.kill('SIGKILL')
    await this.#process.ended
  }
}

const program = fileURLToPath(new URL('ReadNearby.java', import.meta.url))
const racks = (nodeId: number) => ({
  'broker.rack': `rack-${nodeId}`,
  'replica.selector.class': 'org.apache.kafka.common.replica.RackAwareReplicaSelector',
})

const declare = (scenario: DeclareInCluster) => {
  scenario('a broker that does not lead a partition says who does', async cluster => {
    await createTopic(cluster, 'led', { assignments: [[2, 1, 3]] })
    const leaderId = await leaderOf(cluster, 'led')
    const { leaderEpoch } = (await partitionsOf(cluster.node(1), 'led'))[0]!
    const { host, port } = cluster.node(leaderId)
    expect((await produce(cluster.node(leaderId), 'led')).errorCode).toBe(ErrorCode.NONE)
    const follower = cluster.node((leaderId % 3) + 1)
    const answers: object[] = [await produce(follower, 'led')]
    // The followers of Apache Kafka serve consumers themselves (KIP-392).
    if (cluster.kind === 'loggerhead') answers.push(await fetch(follower, 'led'))
    for (const answer of answers) {
      expect(answer).toMatchObject({
        errorCode: ErrorCode.NOT_LEADER_OR_FOLLOWER,
        currentLeader: { leaderId, leaderEpoch },
        nodeEndpoints: [{ nodeId: leaderId, host, port }],
      })
    }
    expect((await listOffsets(follower, 'led')).errorCode).toBe(ErrorCode.NOT_LEADER_OR_FOLLOWER)
  })

  scenario('producers learn that too few replicas are in sync', async cluster => {
    await createTopic(cluster, 'two', { settings: { 'min.insync.replicas': '2' } })
    await createTopic(cluster, 'three', { settings: { 'min.insync.replicas': '3' } })
    const all = async (acks: number) => {
      const leaders = { two: await leaderOf(cluster, 'two'), three: await leaderOf(cluster, 'three') }
      const codes = Object.entries(leaders).map(async ([topic, leaderId]) => {
        const { errorCode } = await produce(cluster.node(leaderId), topic, { acks, timeoutMs: 1_000 })
        return [topic, errorName(errorCode)] as const
      })
      return Object.fromEntries(await Promise.all(codes))
    }
    const whole = await all(-1)
    expect(whole).toEqual({ two: 'NONE', three: 'NONE' })

    const gone = ((await leaderOf(cluster, 'two')) % 3) + 1
    await cluster.node(gone).stop()
    const isOut = async (topic: string) => {
      const [partition] = await partitionsOf(cluster.node((gone % 3) + 1), topic)
      return partition!.leaderId > 0 && partition!.isrNodes.length === 2
    }
    await until('the replica to leave', async () => (await isOut('two')) && (await isOut('three')))
    const withoutOne = { acksAll: await all(-1), acksOne: await all(1) }
    expect(withoutOne).toEqual({
      acksAll: { two: 'NONE', three: 'NOT_ENOUGH_REPLICAS' },
      acksOne: { two: 'NONE', three: 'NONE' },
    })
    await cluster.node(gone).start()
    await whenInSync(cluster, 'three')
    return { withoutOne, after: await all(-1) }
  })

  scenario(
    'a leader without a majority acknowledges no record',
    async cluster => {
      await createTopic(cluster, 't')
      const leader = cluster.node(await leaderOf(cluster, 't'))
      const others = cluster.nodes.filter(node => node !== leader)

      // While the others are only silent, the leader still leads. It cannot commit the record in time.
      for (const { pid } of others) process.kill(-pid, 'SIGSTOP')
      const silent = await produce(leader, 't', { timeoutMs: 200 })
      for (const { pid } of others) process.kill(-pid, 'SIGCONT')
      expect(errorName(silent.errorCode)).toBe('NOT_ENOUGH_REPLICAS_AFTER_APPEND')
      await whenInSync(cluster, 't')

      await Promise.all(others.map(node => node.kill()))
      await until('the leader to resign', async () => (await partitionsOf(leader, 't'))[0]!.leaderId === -1)
      // Clients then look for another leader, which may exist if this broker is the one that was cut off.
      for (const acks of [1, -1])
        expect(errorName((await produce(leader, 't', { acks })).errorCode)).toBe('NOT_LEADER_OR_FOLLOWER')

      await Promise.all(others.map(node => node.start()))
      await whenInSync(cluster, 't')
      const next = cluster.node(await leaderOf(cluster, 't'))
      expect((await produce(next, 't')).errorCode).toBe(ErrorCode.NONE)
    },
    { loggerheadOnly: 'Apache Kafka keeps the leader, and lets producers time out' },
  )

  scenario(
    'a Java consumer reads in its rack, and from the leader while that replica is away',
    async cluster => {
      await ensureKafkaJars()
      await createTopic(cluster, 'nearby')
      const leader = await leaderOf(cluster, 'nearby')
      const follower = (leader % 3) + 1
      const reader = new NearbyReader(cluster, 'nearby', `rack-${follower}`)
      try {
        await reader.readFrom(cluster, 'nearby', nodeId => nodeId === follower)
        await cluster.node(follower).kill()
        await reader.readFrom(cluster, 'nearby', nodeId => nodeId !== follower)
        await cluster.node(follower).start()
        await whenInSync(cluster, 'nearby')
        await reader.readFrom(cluster, 'nearby', nodeId => nodeId === follower)
        expect(reader.offsets).toEqual(reader.offsets.map((_, index) => index))
      } finally {
        await reader.stop()
      }
    },
    { timeoutMs: 300_000 },
  )
}

clusterSuite('cluster replicas', declare, racks)
