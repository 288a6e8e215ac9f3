/**
 * Rows in which requests are due at a fixed rate, whatever the broker does. Latency counts from that moment.
 */
import type { Finding, Must } from '../../finding.ts'
import { type LoadReport, load } from '../../load.ts'
import type { Bench, Server } from '../bench.ts'
import { inTurn, warmUp } from '../turns.ts'
import { bareWriter, nodeWriter, producing, smallRequests, type Writes } from './produce.ts'
import { atMost, besideNode, finding, type Row } from './row.ts'

/** Compares the shared brokers and a limit, which is the disk alone unless a server is given. */
export async function latencies(
  bench: Bench,
  shape: Writes & { rate: number },
  must: Must,
  { nodes = 1, limit }: { nodes?: number; limit?: Server } = {},
): Promise<Finding[]> {
  const brokers = await bench.sharedPair(nodes)
  const { folder } = bench.options
  const run = (server: Server | undefined, seconds: number) =>
    server
      ? bench.run('latency', server, { ...shape, seconds })
      : load('syncs', undefined, { folder, rate: shape.rate, seconds })
  const node = await nodeWriter(bench, { ...shape, 'in-flight': 1 }, nodes)
  // At a low rate, a compiler would need many minutes to find the code that matters.
  await warmUp(bench, brokers, producing(bench, { ...shape, 'in-flight': 1 }))
  for (const broker of Object.values(brokers)) await run(broker, bench.options.seconds)
  // Rare stalls decide the p99 of a round, so there are more rounds. And the load writes little, while a sync
  // of the whole disk keeps a virtual disk busy for seconds.
  const samples = await inTurn(bench, { ...brokers, limit, node }, run, { roundsFactor: 2, settles: false })
  return [finding(samples, 'p99Ms', { must }), besideNode(samples, 'p99Ms'), finding(samples, 'p50Ms')]
}

export const latency: Row = {
  id: 'latency',
  title: '1,000 requests/s on 1 connection, 1 record of 100 B; the limit is the disk alone',
  measure(bench) {
    const must: Must = { ...atMost(1, 0.5), or: { of: 'limit', atMost: 1.3 } }
    return latencies(bench, { topic: 'latency', records: 1, bytes: 100, rate: 1_000 }, must)
  },
}

export const curveRates = [1_000, 3_000, 10_000, 20_000, 35_000, 60_000, 100_000, 160_000]
export const curveName = (rate: number) => `p99 at ${rate.toLocaleString('en-US')} requests/s`
/** A side that answers less than this share of the rate in every round is overloaded. */
const KEEPS_UP = 0.9

export const curve: Row = {
  id: 'curve',
  title:
    'Throughput against p99: 20 connections, 1 record of 100 B; a dash means that the side cannot keep up',
  async measure(bench) {
    const shape = { ...smallRequests, topic: 'curve' }
    let sides: Record<string, Server> = {
      ...(await bench.sharedPair()),
      limit: await bareWriter(bench, shape),
    }
    await warmUp(bench, sides, producing(bench, shape))
    const findings: Finding[] = []
    for (const rate of curveRates) {
      const run = (server: Server, seconds: number) =>
        bench.run('latency', server, { ...shape, rate, seconds: seconds / 2 })
      const samples: Record<string, LoadReport[]> = await inTurn(bench, sides, run, { roundsFactor: 1 / 2 })
      for (const [side, reports] of Object.entries(samples))
        if (reports.every(report => report.requestsPerSecond < rate * KEEPS_UP)) delete samples[side]
      sides = Object.fromEntries(Object.entries(sides).filter(([side]) => side in samples))
      findings.push(finding({ ours: [], ...samples }, 'p99Ms', { what: curveName(rate) }))
    }
    return findings
  },
}
