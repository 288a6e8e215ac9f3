/**
 * Rows about new processes: how soon they serve, how fast they are at first, and what they need when idle.
 */
import { mkdtemp, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { runOrThrow, sleep } from '../../../test/support/harness/process.ts'
import type { Broker, Recipe } from '../../brokers.ts'
import { node, packageIn, repository } from '../../install.ts'
import { load } from '../../load.ts'
import { type Bench, contenders, type Server } from '../bench.ts'
import { inTurn } from '../turns.ts'
import { largeBatches, smallRequests } from './produce.ts'
import { atLeast, atMost, figures, finding, type Row } from './row.ts'

/** Measures Apache Kafka and Loggerhead in turn. Each measurement has a new broker with an empty folder. */
function eachFresh<T>(bench: Bench, roundsFactor: number, measure: (broker: Broker) => Promise<T>) {
  const run = async (recipe: Recipe) => {
    const broker = await bench.fresh(recipe)
    return measure(broker).finally(() => broker.remove())
  }
  return inTurn(bench, { ours: contenders.ours, kafka: contenders.kafka }, run, { roundsFactor })
}

async function embeddedStartMs({ options }: Bench): Promise<number> {
  const folder = await mkdtemp(join(options.folder, 'embedded-'))
  const args = [join(repository, 'benchmarks/embedded.ts'), packageIn(options.folder), folder]
  const { readyMs } = JSON.parse(await runOrThrow(node, args))
  await rm(folder, { recursive: true })
  return readyMs
}

export const ready: Row = {
  id: 'ready',
  title:
    'A new broker: its first record, and its first 4 s with 20 connections, 5 in flight, 1 record of 100 B',
  async measure(bench) {
    const samples = await eachFresh(bench, 1 / 2, async broker => {
      const startMs = await broker.start({ topic: smallRequests.topic })
      return {
        startMs,
        ...(await load('produce', broker, { ...smallRequests, seconds: 4 * bench.options.scale })),
      }
    })
    const limit: number[] = []
    const embedded: number[] = []
    for (const _ of samples.ours) {
      limit.push((await bench.bare({ kind: 'bare-node' })).startMs)
      embedded.push(await embeddedStartMs(bench))
    }
    return [
      {
        what: '`loggerhead start`',
        unit: 'ms',
        ...figures(samples, one => one.startMs),
        limit,
        must: atMost(1 / 8),
      },
      {
        what: '`createBroker()`',
        unit: 'ms',
        ours: embedded,
        theirs: [],
        must: { of: 'value', atMost: 150 },
      },
      finding(samples, 'requestsPerSecond', { what: 'the first 4 s', must: atLeast(5) }),
    ]
  },
}

const REST_SECONDS = 20
const IDLE_SECONDS = 10

/** Leaves servers alone, and then measures them. They are idle, so they can be measured at the same time. */
export async function whileIdle<Side extends string>(bench: Bench, sides: Record<Side, Server>) {
  const { scale } = bench.options
  await sleep(REST_SECONDS * scale * 1_000)
  const measure = async ([side, server]: [string, Server]) => {
    const before = await load('usage', server)
    await sleep(IDLE_SECONDS * scale * 1_000)
    const { cpuSeconds, residentBytes } = await load('usage', server)
    const cpuPercent = ((cpuSeconds - before.cpuSeconds) / (IDLE_SECONDS * scale)) * 100
    return [side, [{ megabytes: residentBytes / 1e6, cpuPercent }]]
  }
  const entries = await Promise.all(Object.entries<Server>(sides).map(measure))
  return Object.fromEntries(entries) as Record<Side, { megabytes: number; cpuPercent: number }[]>
}

export const idle: Row = {
  id: 'idle',
  title: 'An idle broker, a minute after its start',
  async measure(bench) {
    const sides = { kafka: await bench.fresh(contenders.kafka), ours: await bench.fresh(contenders.ours) }
    for (const broker of Object.values(sides)) await broker.start()
    const all = { ...sides, limit: await bench.bare({ kind: 'bare-node' }) }
    // V8 returns the memory that the start has needed only after about 40 s.
    const early = await whileIdle(bench, all)
    const samples = await whileIdle(bench, all)
    return [
      {
        what: 'resident memory',
        unit: 'MB',
        ...figures(samples, one => one.megabytes),
        must: atMost(0.2, 0.12),
      },
      { what: 'the same after 30 s', unit: 'MB', ...figures(early, one => one.megabytes) },
      { what: 'CPU time', unit: '% of a core', ...figures({ ...samples, limit: [] }, one => one.cpuPercent) },
    ]
  },
}

export const reopen: Row = {
  id: 'reopen',
  title: '1,000 partitions: start after a clean stop, until a record is acknowledged in each',
  async measure(bench) {
    const probe = { topic: 'thousand', partitions: 1_000 * bench.options.scale }
    const samples = await eachFresh(bench, 1 / 6, async broker => {
      await broker.start(probe)
      await broker.stop()
      return broker.start(probe)
    })
    return [{ what: 'start', unit: 'ms', ...figures(samples, Number), must: { of: 'value', atMost: 1_000 } }]
  },
}

export const recovery: Row = {
  id: 'recovery',
  title: '10 GB in 100 partitions: start after kill -9, until a record is acknowledged in each',
  async measure(bench) {
    const probe = { topic: 'much', partitions: 100 }
    const fill = { ...largeBatches, ...probe, connections: 100, 'in-flight': 1, seconds: 600 }
    const samples = await eachFresh(bench, 1 / 6, async broker => {
      await broker.start(probe)
      await load('produce', broker, { ...fill, 'bytes-max': 10e9 * bench.options.scale })
      await broker.kill()
      return broker.start(probe)
    })
    return [{ what: 'start', unit: 'ms', ...figures(samples, Number), must: { of: 'value', atMost: 10_000 } }]
  },
}
