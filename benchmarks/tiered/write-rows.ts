/** The rows that compare a tiered topic with one that is not: producing to it, and copying it to a broker. */
import { readdir } from 'node:fs/promises'
import { AlterPartitionReassignments } from '../../src/protocol/messages/alter-partition-reassignments.ts'
import { ListPartitionReassignments } from '../../src/protocol/messages/list-partition-reassignments.ts'
import { Metadata } from '../../src/protocol/messages/metadata.ts'
import { until } from '../../test/support/harness/process.ts'
import type { Settings } from '../brokers.ts'
import type { Finding } from '../finding.ts'
import { load } from '../load.ts'
import { settleDisk } from '../machine.ts'
import { atLeast, atMost, finding, inTurn } from '../rounds.ts'
import { type Bench, sizeText } from './bench.ts'
import { ask, batches, LATEST, LATEST_TIERED, PATIENCE_MS, Topic, tiered } from './topics.ts'

/** Requests per second while the latency is measured. They are 100 MB. */
const RATE = 1_000

export async function produce(bench: Bench, kind: 'folder' | 's3'): Promise<Finding[]> {
  const { rounds, seconds, folder } = bench.options
  const store = kind === 's3' ? await bench.s3() : await bench.folder()
  const direct: Settings = 'direct' in store ? { 'loggerhead.remote.endpoint': store.direct } : {}
  const broker = await bench.loggerhead(store, { settings: direct })
  let runs = 0
  /** Loads a new topic, so that no run inherits uploads from the one before. */
  const run = async (mode: 'produce' | 'latency', settings: Settings) => {
    const topic = await Topic.create(broker, `run${++runs}`, settings)
    await settleDisk(folder)
    const report = await load(mode, broker, {
      ...topic.shape,
      ...batches,
      connections: 4,
      rate: RATE,
      seconds,
    })
    const uploaded = ((await topic.offsetAt(LATEST_TIERED)) + 1) / (await topic.offsetAt(LATEST))
    await broker.deleteTopic(topic.name)
    return { ...report, uploadedPercent: 100 * uploaded }
  }
  const sides = [tiered, {}]
  for (const settings of sides) await run('produce', settings)
  const fastest = await inTurn(sides, rounds, settings => run('produce', settings))
  const paced = await inTurn(sides, rounds, settings => run('latency', settings))
  const what = `produce while uploading to ${store.title}, against no tiering`
  return [
    finding(what, 'MB/s', fastest, ({ megabytesPerSecond }) => megabytesPerSecond, atLeast(0.8)),
    finding(what, '% uploaded at the end', [fastest[0]!], ({ uploadedPercent }) => uploadedPercent),
    finding(what, 'p99 in ms at 100 MB/s', paced, ({ p99Ms }) => p99Ms, atMost(1.5)),
  ]
}

export async function newReplica(bench: Bench): Promise<Finding[]> {
  const { rounds, replicaBytes, folder } = bench.options
  const tailBytes = replicaBytes / 50
  const cluster = await bench.loggerhead(await bench.folder(), { nodes: 3 })
  // Retention removes whole segments, so they must be much smaller than the tail.
  const segmentBytes = Math.max(1 << 20, Math.round(tailBytes / 4))
  const segments = { 'segment.bytes': `${segmentBytes}`, 'min.insync.replicas': '1' }
  const short = await Topic.create(cluster, 'short', {
    ...segments,
    ...tiered,
    'local.retention.bytes': `${tailBytes}`,
  })
  await short.fill(replicaBytes)
  await short.whenTailIs(tailBytes + segmentBytes)
  const whole = await Topic.create(cluster, 'whole', segments)
  await whole.fill(replicaBytes)
  const copy = async (topic: Topic) => {
    await settleDisk(folder)
    const began = performance.now()
    await move(topic, [1, 2])
    const seconds = (performance.now() - began) / 1_000
    await move(topic, [1])
    const { dataFolder } = cluster.nodes[1]!.place
    const isGone = async () => !(await readdir(dataFolder)).some(name => name.startsWith(`${topic.name}-`))
    await until(`the copy of ${topic.name} to be deleted`, isGone, PATIENCE_MS)
    return seconds
  }
  await copy(short)
  const samples = await inTurn([short, whole], rounds, copy)
  const what = `new replica of ${sizeText(replicaBytes)} with a tail of ${sizeText(tailBytes)}, against no tiering`
  return [finding(what, 's', samples, seconds => seconds, atMost(0.1))]
}

/** Moves a partition, and waits until exactly these replicas are in sync. */
async function move({ broker, name }: Topic, replicas: number[]): Promise<void> {
  const topics = [{ name, partitions: [{ partitionIndex: 0, replicas }] }]
  const { errorMessage, responses } = await ask(broker, AlterPartitionReassignments, { topics })
  const refusal = errorMessage ?? responses[0]!.partitions[0]!.errorMessage
  if (refusal) throw new Error(`${name} does not move: ${refusal}`)
  const hasMoved = async () => {
    const { isrNodes } = (await ask(broker, Metadata, { topics: [{ name }] })).topics[0]!.partitions[0]!
    if (isrNodes.length !== replicas.length) return false
    return (await ask(broker, ListPartitionReassignments, { topics: null })).topics.length === 0
  }
  await until(`${name} to move`, hasMoved, PATIENCE_MS, 20)
}
