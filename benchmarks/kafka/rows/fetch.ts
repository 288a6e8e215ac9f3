/**
 * Rows with one consumer connection. Each request fetches up to 1 MiB of a partition, which is the default of
 * Kafka's clients.
 */
import { join } from 'node:path'
import type { Shape } from '../../load.ts'
import { settleDisk } from '../../machine.ts'
import { type Bench, isBroker, type Server } from '../bench.ts'
import { compare } from '../turns.ts'
import { bareWriter } from './produce.ts'
import { atLeast, atMost, besideNode, finding, type Row } from './row.ts'

const stored = { topic: 'stored', records: 100, bytes: 1_000 }
const STORED_BYTES = 2e9

/** Fills both brokers and the bare server, which reads and checks what it sends. */
async function filled(bench: Bench) {
  const bytes = STORED_BYTES * bench.options.scale
  const brokers = await bench.sharedPair()
  for (const broker of Object.values(brokers)) await bench.fill(broker, stored, bytes)
  const bare = (shape?: Shape) =>
    bench.bare({ kind: 'bare-reads', shape: { ...stored, 'bytes-max': bytes, ...shape } })
  return { sides: { ...brokers, limit: await bare() }, bare }
}

const fetching = (bench: Bench, shape?: Shape) => (server: Server, seconds: number) =>
  bench.run('fetch', server, { ...stored, folder: server.folder, seconds, ...shape })

export const cached: Row = {
  id: 'fetch',
  title: 'Fetch 2 GB from the page cache again and again, batches of 100 kB',
  async measure(bench) {
    const { sides, bare } = await filled(bench)
    const node = await bench.bare({ kind: 'node-reads', file: join(sides.limit.folder, `${stored.topic}-0`) })
    await fetching(bench)(node, 2 * bench.options.seconds)
    const samples = await compare(
      bench,
      { ...sides, node, sendfile: await bare({ sendfile: true }) },
      fetching(bench),
    )
    const unchecked = { ours: samples.ours, limit: samples.sendfile }
    return [
      finding(samples, 'megabytesPerSecond', { must: atLeast(1.2, 2) }),
      finding(samples, 'cpuSecondsPerGB', { must: atMost(1.1, 0.7) }),
      besideNode(samples, 'megabytesPerSecond'),
      besideNode(samples, 'cpuSecondsPerGB'),
      finding(unchecked, 'megabytesPerSecond', { what: 'beside sendfile, which checks nothing' }),
      finding(unchecked, 'cpuSecondsPerGB', { what: 'beside sendfile, which checks nothing' }),
    ]
  },
}

/** Consumers usually read a record once, so nothing that a broker remembers of an earlier read helps them. */
export const firstRead: Row = {
  id: 'fetch-once',
  title: 'Fetch 500 MB from the page cache for the first time, batches of 100 kB',
  async measure(bench) {
    const bytes = (STORED_BYTES / 4) * bench.options.scale
    const limit = await bench.bare({ kind: 'bare-reads', shape: { ...stored, 'bytes-max': bytes } })
    const readOnce = async (server: Server) => {
      if (isBroker(server)) await bench.fill(server, stored, bytes)
      await settleDisk(bench.options.folder)
      return fetching(bench, { once: true })(server, 60)
    }
    const samples = await compare(bench, { ...(await bench.sharedPair()), limit }, readOnce, {
      roundsFactor: 1 / 2,
    })
    return [finding(samples, 'megabytesPerSecond', { must: atLeast(1) }), finding(samples, 'cpuSecondsPerGB')]
  },
}

export const catchUp: Row = {
  id: 'catch-up',
  title: 'A consumer reads old records from the disk, while 10 connections write 1,000 requests/s of 10 kB',
  async measure(bench) {
    const writes = { topic: 'new', connections: 10, partitions: 10, records: 10, bytes: 1_000, rate: 1_000 }
    const { sides } = await filled(bench)
    const bare = await bareWriter(bench, writes)
    const readAndWrite = async (server: Server, seconds: number) => {
      const [read, written] = await Promise.all([
        fetching(bench, { cold: true })(server, seconds),
        bench.run('latency', isBroker(server) ? server : bare, { ...writes, seconds }),
      ])
      return { ...read, p99Ms: written.p99Ms }
    }
    for (const broker of [sides.ours, sides.kafka])
      await bench.createTopic(broker, writes.topic, writes.partitions)
    const samples = await compare(bench, sides, readAndWrite)
    return [
      finding(samples, 'megabytesPerSecond', { what: 'the consumer', must: atLeast(1) }),
      finding(samples, 'p99Ms', {
        what: 'p99 of the writers',
        must: { ...atMost(1), or: { of: 'limit', atMost: 1.3 } },
      }),
    ]
  },
}
