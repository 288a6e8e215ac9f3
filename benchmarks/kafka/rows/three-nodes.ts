/**
 * Rows with three nodes on the same cores and the same disk. Each partition has three replicas. Under
 * load the first node leads all of them, because the load generator talks to one broker. CPU time is that of
 * all nodes.
 */

import type { KafkaClient } from '../../../src/client/kafka-client.ts'
import { Producer } from '../../../src/client/producer.ts'
import { createTopics } from '../../../src/client/topics.ts'
import { until } from '../../../test/support/harness/process.ts'
import type { Broker } from '../../brokers.ts'
import type { Must } from '../../finding.ts'
import { contenders } from '../bench.ts'
import { connect, restart } from '../client.ts'
import { measureTakeovers } from '../takeover.ts'
import { compare, inTurn } from '../turns.ts'
import { latencies } from './latency.ts'
import { bareWriter, largeBatches, producing, requestRates, smallRequests } from './produce.ts'
import { atLeast, atMost, figures, finding, type Row } from './row.ts'
import { whileIdle } from './start.ts'

const nodes = 3
const small = { ...smallRequests, partitions: 20 }

const smallRow = (inFlight: number, must: Must): Row => ({
  id: `three-${inFlight}`,
  title: `Three nodes: 20 connections on 20 partitions, ${inFlight} in flight, 1 record of 100 B`,
  measure: bench => requestRates(bench, { ...small, 'in-flight': inFlight }, must, nodes),
})

const latency: Row = {
  id: 'three-latency',
  title: 'Three nodes: 500 requests/s on 20 connections, 1 record of 100 B',
  measure: async bench =>
    latencies(bench, { ...small, rate: 500 }, atMost(0.7, 0.4), {
      nodes,
      limit: await bareWriter(bench, small, nodes),
    }),
}

const bulk: Row = {
  id: 'three-bulk',
  title: 'Three nodes: 1 connection, 5 in flight, batches of 1 MB',
  async measure(bench) {
    const sides = { ...(await bench.sharedPair(nodes)), limit: await bareWriter(bench, largeBatches, nodes) }
    const samples = await compare(bench, sides, producing(bench, largeBatches), { roundsFactor: 1 / 2 })
    return [finding(samples, 'megabytesPerSecond', { must: atLeast(1) }), finding(samples, 'cpuSecondsPerGB')]
  },
}

export const threeNodeRows = [smallRow(5, atLeast(4.5, 8)), smallRow(1, atLeast(3, 5)), latency, bulk]

async function allInSync(client: KafkaClient, topic: string): Promise<void> {
  const isInSync = async () => {
    const partitions = (await client.refresh([topic]))[0]?.partitions ?? []
    return partitions.length > 0 && partitions.every(({ inSync }) => inSync.length === nodes)
  }
  await until(`all replicas of ${topic} to be in sync`, isInSync, 60_000, 500)
}

/** Creates a topic whose leaders the cluster chooses. */
async function createSpread(cluster: Broker, name: string, partitions: number): Promise<void> {
  await using client = connect(cluster)
  await createTopics(client, [{ name, partitions, replicationFactor: nodes, configs: new Map() }])
  await allInSync(client, name)
}

/**
 * Kills the leader of a partition. Returns the milliseconds until a producer has its next acknowledgement.
 */
async function killLeader(cluster: Broker, topic: string): Promise<number> {
  await using client = connect(cluster)
  const producer = new Producer(client)
  const write = async () => {
    await producer.send(topic, { key: null, value: null, headers: [], timestamp: Date.now(), partition: 0 })
    await producer.flush()
  }
  await allInSync(client, topic) // the node of the last kill catches up
  await write()
  const { leader } = (await client.requireTopic(topic)).partitions[0]!
  const node = cluster.nodes.find(({ place }) => place.id === leader)!
  const killedAt = performance.now()
  await node.end('SIGKILL')
  await write()
  const gap = performance.now() - killedAt
  await restart(node)
  return gap
}

export const failover: Row = {
  id: 'failover',
  title: 'Three new nodes with 1,000 partitions: idle, and then the leader is killed',
  async measure(bench) {
    const topic = 'thousand'
    const ours = await bench.started({ ...contenders.ours, nodes })
    const kafka = await bench.started({ ...contenders.kafka, nodes })
    for (const cluster of [ours, kafka]) await createSpread(cluster, topic, 1_000 * bench.options.scale)
    const idle = await whileIdle(bench, { ours, kafka })
    const gaps = await inTurn(bench, { ours, kafka }, (cluster: Broker) => killLeader(cluster, topic), {
      roundsFactor: 1 / 2,
    })
    return [
      {
        what: 'resident memory of a node',
        unit: 'MB',
        ...figures(idle, one => one.megabytes / nodes),
        must: atMost(1 / 4),
      },
      {
        what: 'CPU time of a node',
        unit: '% of a core',
        ...figures(idle, one => one.cpuPercent / nodes),
        must: { of: 'value', atMost: 1 },
      },
      {
        what: 'from the kill to the next acknowledgement',
        unit: 'ms',
        ...figures(gaps, Number),
        must: { of: 'value', atMost: 500 },
      },
    ]
  },
}

export const takeover: Row = {
  id: 'takeover',
  title: 'Three nodes: the coordinator of 1,000,000 offsets is killed',
  async measure(bench) {
    const { rounds, scale } = bench.options
    const cluster = await bench.started({ ...contenders.ours, nodes })
    const ours = await measureTakeovers(cluster, { offsets: 1e6 * scale, kills: Math.ceil(rounds / 2) })
    return [
      { what: 'until another one answers', unit: 'ms', ours, theirs: [], must: { of: 'value', atMost: 300 } },
    ]
  },
}
