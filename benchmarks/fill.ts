/**
 * `npm run bench -- fill [--gigabytes 2] [--rounds 3]`: measures how fast a broker gets copies of partitions,
 * and how much of their rate clients keep meanwhile.
 *
 * The partitions have two replicas, and move from the second broker to the third. The clients first send as
 * much as the brokers take. After that, and during the move, they want to send half of it.
 */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { NodeClock } from '../src/base/node/node-clock.ts'
import { NodeNetwork } from '../src/base/node/node-network.ts'
import { NodeRandom } from '../src/base/node/node-random.ts'
import { KafkaClient } from '../src/client/kafka-client.ts'
import { CreateTopics } from '../src/protocol/messages/create-topics.ts'
import { createLoggerhead } from '../test/support/harness/cluster/loggerhead-cluster.ts'
import { moveTo, waitForMoves } from '../test/support/harness/cluster/replica-changes.ts'
import { commandIn, installPackage } from './install.ts'
import { buildLoad, load } from './load.ts'

const { values } = parseArgs({
  args: process.argv.slice(3),
  options: {
    gigabytes: { type: 'string', default: '2' },
    rounds: { type: 'string', default: '3' },
  },
})
const bytes = Number(values.gigabytes) * 1e9
const PARTITIONS = 8
const small = { topic: 'clients', partitions: 8, bytes: 100, connections: 20, records: 1 }

await buildLoad()
const folder = await mkdtemp(join(tmpdir(), 'loggerhead-fill-'))
await installPackage(folder)
const command = commandIn(folder)
const cluster = await createLoggerhead({ folder, count: 3, hasDisk: false, hasProxies: false, command })
const client = new KafkaClient({
  bootstrap: cluster.nodes.map(({ port }) => ({ host: 'localhost', port })),
  world: { clock: new NodeClock({ keepsAlive: true }), network: new NodeNetwork(), random: new NodeRandom() },
  timeoutMs: 60_000,
})
try {
  await Promise.all(cluster.nodes.map(node => node.start()))
  const [first, second, third] = cluster.nodes
  const target = { address: `localhost:${first!.port}`, pids: [first!.pid] }
  const topicOn = (name: string, brokerIds: number[]) => {
    const assignments = Array.from({ length: PARTITIONS }, (_, partitionIndex) => ({
      partitionIndex,
      brokerIds,
    }))
    return { name, numPartitions: -1, replicationFactor: -1, assignments, configs: [] }
  }
  const topics = [topicOn('large', [1, 2]), topicOn(small.topic, [1, 2, 3])]
  const created = await client.ask(CreateTopics, { topics, timeoutMs: 60_000 })
  for (const { name, errorMessage } of created.topics)
    if (errorMessage) throw new Error(`${name}: ${errorMessage}`)
  let written = 0
  while (written < bytes)
    written += (
      await load('produce', target, {
        topic: 'large',
        partitions: PARTITIONS,
        connections: 8,
        records: 1_000,
        bytes: 1_000,
        seconds: 5,
      })
    ).bytes
  const highest = await load('produce', target, { ...small, 'in-flight': 1, seconds: 5 })
  const rate = Math.round(highest.requestsPerSecond / 2)
  const before = await load('latency', target, { ...small, rate, seconds: 5 })
  console.log(
    `${(written / 1e9).toFixed(1)} GB; clients: ${Math.round(highest.requestsPerSecond)} requests/s`,
  )
  for (let round = 0; round < Number(values.rounds); round++) {
    const nodes = round % 2 === 0 ? [first!, third!] : [first!, second!]
    const began = performance.now()
    await moveTo(cluster, ['large'], nodes)
    let isOver = false
    const moving = waitForMoves(cluster).then(() => {
      isOver = true
      return (performance.now() - began) / 1_000
    })
    const shares: number[] = []
    const delays: number[] = []
    while (!isOver) {
      const during = await load('latency', target, { ...small, rate, seconds: 3 })
      if (isOver) break
      shares.push(during.requestsPerSecond / rate)
      delays.push(during.p50Ms)
    }
    const speed = written / 1e6 / (await moving)
    const kept = Math.round(100 * Math.min(...shares))
    console.log(
      `${speed.toFixed(0)} MB/s; clients kept ${kept} % of half their highest rate, ` +
        `p50 ${before.p50Ms.toFixed(1)} → ${Math.max(...delays).toFixed(1)} ms`,
    )
  }
} finally {
  await client.close()
  await cluster.end()
  await rm(folder, { recursive: true, force: true })
}
