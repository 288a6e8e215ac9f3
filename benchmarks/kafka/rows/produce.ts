/** Rows in which the load generator writes to one broker as fast as the broker answers. */
import type { Finding, Must } from '../../finding.ts'
import { load, type Shape } from '../../load.ts'
import type { Bench, Server } from '../bench.ts'
import { compare, inTurn, warmUp } from '../turns.ts'
import { atLeast, atMost, besideNode, figures, finding, type Row } from './row.ts'

export const smallRequests = { topic: 'small', connections: 20, records: 1, bytes: 100, 'in-flight': 5 }
export const largeBatches = { topic: 'bulk', records: 1_000, bytes: 1_000, 'in-flight': 5, 'bytes-max': 6e9 }

export type Writes = Shape & { topic: string }

export const producing = (bench: Bench, shape: Writes) => (server: Server, seconds: number) =>
  bench.run('produce', server, { ...shape, seconds })

/** Starts the bare server for writes. A second thread only pays if reading a commit takes long. */
export function bareWriter(bench: Bench, { records = 1, bytes = 0 }: Shape, nodes = 1): Promise<Server> {
  return bench.bare({ kind: 'bare-writes', nodes, shape: { 'in-flight': records * bytes > 1e5 ? 2 : 1 } })
}

/** Starts the bare server in Node, and warms it up. */
export async function nodeWriter(bench: Bench, shape: Writes, nodes = 1): Promise<Server> {
  const server = await bench.bare({ kind: 'node-writes', nodes })
  await producing(bench, shape)(server, 2 * bench.options.seconds)
  return server
}

/** Compares the shared brokers and the bare servers. */
export async function requestRates(bench: Bench, shape: Writes, must: Must, nodes = 1): Promise<Finding[]> {
  const bare = { limit: await bareWriter(bench, shape, nodes), node: await nodeWriter(bench, shape, nodes) }
  const samples = await compare(
    bench,
    { ...(await bench.sharedPair(nodes)), ...bare },
    producing(bench, shape),
  )
  return [
    finding(samples, 'requestsPerSecond', { must }),
    besideNode(samples, 'requestsPerSecond'),
    finding(samples, 'cpuMicrosecondsPerRequest'),
  ]
}

export const small: Row = {
  id: 'small',
  title: '20 connections, 5 in flight, 1 record of 100 B',
  measure: bench => requestRates(bench, smallRequests, atLeast(4.3, 6)),
}

export const wide: Row = {
  id: 'wide',
  title: '100 connections on 100 partitions, 1 in flight, 1 record of 100 B',
  measure(bench) {
    const shape = { ...smallRequests, topic: 'wide', connections: 100, partitions: 100, 'in-flight': 1 }
    return requestRates(bench, shape, atLeast(1.7, 3))
  },
}

export const batches: Row = {
  id: 'batches',
  title: '1 connection, 5 in flight, 100 records of 100 B',
  measure: bench =>
    requestRates(bench, { topic: 'batches', records: 100, bytes: 100, 'in-flight': 5 }, atLeast(1.1, 1.5)),
}

/**
 * Tries every way to write and sync briefly. Returns the fastest one, and the fastest that overwrites
 * nothing.
 */
async function bestWaysToSync({ options }: Bench): Promise<{ disk: Shape; appending: Shape }> {
  const tried: { way: Shape; speed: number }[] = []
  for (const layout of ['overwritten', 'allocated', 'appended'] as const)
    for (const sync of ['fdatasync', 'O_DSYNC', 'O_DIRECT'] as const)
      for (const inFlight of [1, 8]) {
        const way = { layout, sync, 'in-flight': inFlight, folder: options.folder }
        const report = await load('disk', undefined, { ...way, seconds: options.seconds / 4 })
        tried.push({ way, speed: report.megabytesPerSecond })
      }
  const ways = tried.sort((a, b) => b.speed - a.speed).map(({ way }) => way)
  return { disk: ways[0]!, appending: ways.find(({ layout }) => layout !== 'overwritten')! }
}

export const bulk: Row = {
  id: 'bulk',
  title: '1 connection, 5 in flight, batches of 1 MB',
  async measure(bench) {
    const ways = await bestWaysToSync(bench)
    const servers = { ...(await bench.sharedPair()), limit: await bareWriter(bench, largeBatches) }
    const produce = producing(bench, largeBatches)
    await warmUp(bench, servers, produce)
    const samples = await inTurn(bench, { ...servers, ...ways }, (side: Server | Shape, seconds) =>
      'address' in side ? produce(side, seconds) : load('disk', undefined, { ...side, seconds }),
    )
    const noteOf = (way: Shape) => `${way.layout}, ${way.sync}, ${way['in-flight']} in flight`
    const { ours } = samples
    return [
      finding({ ...samples, limit: samples.disk }, 'megabytesPerSecond', {
        must: { ...atLeast(1, 1.3), or: { of: 'limit', atLeast: 0.9 } },
        note: `the limit is what the disk syncs at best: ${noteOf(ways.disk)}`,
      }),
      finding({ ours, limit: samples.appending }, 'megabytesPerSecond', {
        what: 'beside what the disk appends at best',
        note: noteOf(ways.appending),
      }),
      finding({ ours, limit: samples.limit }, 'megabytesPerSecond', { what: 'beside the bare server' }),
      finding(samples, 'cpuSecondsPerGB'),
    ]
  },
}

export const memory: Row = {
  id: 'memory',
  title: 'After small requests and large batches',
  async measure(bench) {
    const samples = await inTurn(
      bench,
      await bench.sharedPair(),
      async (broker: Server, seconds) => {
        for (const shape of [smallRequests, largeBatches]) await producing(bench, shape)(broker, seconds)
        return load('usage', broker)
      },
      { roundsFactor: 1 / 3 },
    )
    const megabytes = figures(samples, ({ residentBytes }) => residentBytes / 1e6)
    return [{ what: 'resident memory', unit: 'MB', ...megabytes, must: atMost(1 / 3) }]
  },
}

const spread = (partitions: number): Row => ({
  id: `partitions-${partitions}`,
  title: `${partitions.toLocaleString('en-US')} ${partitions === 1 ? 'partition' : 'partitions'}: 20 connections, 5 in flight, 10 records of 100 B, each request to the next partition`,
  async measure(bench) {
    const count = Math.ceil(partitions * bench.options.scale)
    const shape = { ...smallRequests, topic: 'spread', records: 10, partitions: count, spread: true } as const
    const sides = { ...(await bench.sharedPair()), limit: await bareWriter(bench, shape) }
    for (const broker of [sides.ours, sides.kafka]) await bench.createTopic(broker, shape.topic, count)
    const run = producing(bench, shape)
    // Loggerhead creates the files of a partition with its first checkpoint, and Kafka with the topic. The
    // speed is low and steady meanwhile, so the warm-up would take it for the final one.
    if (count > 1_000)
      for (const broker of [sides.kafka, sides.ours]) await run(broker, bench.options.warmUpSecondsMax)
    const samples = await compare(bench, sides, run, { roundsFactor: 2 / 3 })
    return [finding(samples, 'requestsPerSecond', { must: atLeast(1) }), finding(samples, 'p99Ms')]
  },
})

export const partitionRows = [1, 100, 10_000].map(spread)
