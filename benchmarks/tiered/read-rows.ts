/**
 * The rows that read records which are only in the bucket.
 *
 * No run finds them in a cache of the broker: that holds at most half of the topic, and each run reads
 * the whole topic in order. The files of the store may be in the page cache, for both sides alike.
 */

import { Fetch } from '../../src/protocol/messages/fetch.ts'
import { runOrThrow, sleep, until } from '../../test/support/harness/process.ts'
import { type Broker, unsynced } from '../brokers.ts'
import type { Finding } from '../finding.ts'
import { settleDisk } from '../machine.ts'
import { atLeast, finding, inTurn, warmUp } from '../rounds.ts'
import { type Bench, requireProgram, type S3Store, sizeText } from './bench.ts'
import { tailLatency } from './tail-reader.ts'
import { batches, connectTo, LATEST, PATIENCE_MS, Topic, withoutTail } from './topics.ts'

const PARTITIONS = [1, 16]
const DELAY_MS = 30

const partitionsText = (count: number) => (count === 1 ? '1 partition' : `${count} partitions`)

async function archive(bench: Bench, broker: Broker, partitions: number): Promise<Topic> {
  const topic = await Topic.create(broker, `cold${partitions}`, withoutTail, partitions)
  await topic.fill(bench.options.readBytes)
  await topic.whenTailIs(0)
  await settleDisk(bench.options.folder)
  return topic
}

export async function readFolder(bench: Bench): Promise<Finding[]> {
  const { rounds, readBytes } = bench.options
  // Apache Kafka does not sync a record before it delivers it. That matters for the readers of the tail.
  const brokers = [await bench.loggerhead(await bench.folder(), { settings: unsynced }), await bench.kafka()]
  const findings: Finding[] = []
  for (const partitions of PARTITIONS) {
    const topics: Topic[] = []
    for (const broker of brokers) topics.push(await archive(bench, broker, partitions))
    for (const topic of topics) await warmUp(topic.broker, 1, () => topic.consume())
    const samples = await inTurn(topics, rounds, topic => topic.consume())
    const what = `read ${sizeText(readBytes)} in ${partitionsText(partitions)} from a folder, against Apache Kafka`
    findings.push(
      finding(what, 'MB/s', samples, ({ megabytesPerSecond }) => megabytesPerSecond, atLeast(1)),
      finding(what, 'CPU s/GB', samples, ({ cpuSecondsPerGB }) => cpuSecondsPerGB),
    )
    if (partitions === 1) findings.push(...(await besideColdReads(bench, topics)))
  }
  return findings
}

/** Measures a reader of the tail on the broker of each topic, while another consumer reads that topic. */
async function besideColdReads(bench: Bench, topics: readonly Topic[]): Promise<Finding[]> {
  const { rounds, seconds } = bench.options
  const sides = []
  for (const cold of topics) {
    const tail = await Topic.create(cold.broker, 'tail', {})
    const alone = () => tailLatency(tail, () => sleep(seconds * 1_000))
    await warmUp(cold.broker, 1, alone)
    sides.push({ alone, beside: () => tailLatency(tail, () => cold.consume()) })
  }
  const [ours, theirs] = sides
  const [beside, kafka, alone] = await inTurn([ours!.beside, theirs!.beside, ours!.alone], rounds, run =>
    run(),
  )
  const what = 'a reader of the tail while another reads from the folder, against'
  return [
    finding(`${what} Apache Kafka`, 'p99 in ms', [beside!, kafka!], ms => ms),
    finding(`${what} no other reader`, 'p99 in ms', [beside!, alone!], ms => ms),
  ]
}

export async function readS3(bench: Bench): Promise<Finding[]> {
  await requireProgram('rclone', 'rclone=1.73.3')
  const { rounds, readBytes } = bench.options
  const store = await bench.s3()
  const broker = await bench.loggerhead(store)
  const findings: Finding[] = []
  for (const partitions of PARTITIONS) {
    store.proxy.delayMs = 0
    const topic = await archive(bench, broker, partitions)
    const { bytes } = await topic.consume()
    store.proxy.delayMs = DELAY_MS
    const sides = [async () => (await topic.consume()).seconds, () => secondsOfRclone(store, topic)]
    const samples = await inTurn(sides, rounds, async run => {
      const before = store.proxy.bytes
      const seconds = await run()
      const sent = store.proxy.bytes - before
      if (sent < 0.9 * bytes) throw new Error(`void: the store has sent only ${sent} of ${bytes} bytes`)
      return seconds
    })
    const what = `read ${sizeText(readBytes)} in ${partitionsText(partitions)} from ${store.title} at ${DELAY_MS} ms`
    findings.push(
      finding(`${what}, against rclone`, 'MB/s', samples, seconds => bytes / 1e6 / seconds, atLeast(0.7)),
    )
  }
  return findings
}

async function secondsOfRclone({ rclone }: S3Store, { name }: Topic): Promise<number> {
  const args = [
    'cat',
    '--discard',
    '--fast-list',
    '--include',
    `${name}-*/*/*.log`,
    `${rclone.remote}/topics`,
  ]
  const began = performance.now()
  await runOrThrow('rclone', args, { env: { ...process.env, ...rclone.env }, timeoutMs: PATIENCE_MS })
  return (performance.now() - began) / 1_000
}

/** Each run restarts the broker, and asks for another part of the topic. */
export async function firstRecord(bench: Bench): Promise<Finding[]> {
  const { rounds, readBytes } = bench.options
  const store = await bench.s3()
  const broker = await bench.loggerhead(store)
  const topic = await Topic.create(broker, 'cold', withoutTail)
  const parts: { time: number; offset: number }[] = []
  for (let part = 0; part < 2 * rounds; part++) {
    parts.push({ time: Date.now(), offset: await topic.offsetAt(LATEST) })
    await topic.fill(Math.max(readBytes / 50, 10 * batches.records * batches.bytes))
  }
  await topic.whenTailIs(0)
  store.proxy.delayMs = DELAY_MS
  const samples = await inTurn(['offset', 'time'], rounds, async kind => {
    const { time, offset } = parts.shift()!
    await broker.stop()
    await broker.start()
    const requests = await whenQuiet(store)
    const began = performance.now()
    await fetchFirst(topic, kind === 'time' ? await topic.offsetAt(time) : offset)
    return { ms: performance.now() - began, requests: store.proxy.requests - requests }
  })
  return ['offset', 'time'].flatMap((kind, index) => {
    const what = `first record at a cold ${kind}, from ${store.title} at ${DELAY_MS} ms`
    return [
      finding(what, 'requests', [samples[index]!], ({ requests }) => requests, { of: 'value', atMost: 3 }),
      finding(what, 'ms', [samples[index]!], ({ ms }) => ms),
    ]
  })
}

/** Waits until the store has had no request for a second, and returns the number of its requests. */
async function whenQuiet({ proxy }: S3Store): Promise<number> {
  for (;;) {
    const before = proxy.requests
    await sleep(1_000)
    if (proxy.requests === before) return before
  }
}

async function fetchFirst({ broker, name }: Topic, fetchOffset: number): Promise<void> {
  const client = await connectTo(broker)
  const topics = [{ topic: name, partitions: [{ partition: 0, fetchOffset, partitionMaxBytes: 1 << 20 }] }]
  const hasRecords = async () => {
    const { responses } = await client.request(Fetch, 12, { maxWaitMs: 500, minBytes: 1, topics })
    return (responses[0]!.partitions[0]!.records?.length ?? 0) > 0
  }
  await until(`a record at ${fetchOffset}`, hasRecords, PATIENCE_MS, 0).finally(() => client.close())
}
