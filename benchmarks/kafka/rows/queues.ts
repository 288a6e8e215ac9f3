/** Rows about share groups. Each turn has a new group, which reads one partition. */
import { mkdir } from 'node:fs/promises'
import { join } from 'node:path'
import { installProgram } from '../../../compat-tests/support/conda.ts'
import { Produce } from '../../../src/protocol/messages/produce.ts'
import { buildBatch } from '../../../src/protocol/record.ts'
import { RawClient } from '../../../test/support/clients/raw-client.ts'
import { freePort, launch, runOrThrow, sleep } from '../../../test/support/harness/process.ts'
import type { Broker } from '../../brokers.ts'
import { packageIn } from '../../install.ts'
import { javaArguments } from '../../kafka-release.ts'
import { load } from '../../load.ts'
import type { Bench } from '../bench.ts'
import { openShareGroup, type Range, requireNoError, type ShareMember } from '../share-group.ts'
import { compare, inTurn, type Run, type Turns } from '../turns.ts'
import { runNodeClient } from './clients.ts'
import { atLeast, atMost, figures, finding, type Row } from './row.ts'

const topic = 'queue'
const value = Buffer.alloc(100, 'x')
const REDIS = 'redis-server=8.8.0'

const countOf = (ranges: readonly Range[]) =>
  ranges.reduce((sum, one) => sum + one.lastOffset - one.firstOffset + 1, 0)

/** Appends a batch. Returns its first offset. */
async function produce(client: RawClient, records: Buffer): Promise<number> {
  const topicData = [{ name: topic, partitionData: [{ index: 0, records }] }]
  const { responses } = await client.request(Produce, 9, { acks: -1, timeoutMs: 60_000, topicData })
  const { errorCode, baseOffset } = responses[0]!.partitionResponses[0]!
  requireNoError(errorCode)
  return baseOffset
}

const batchOf = (count: number) => buildBatch(Array(count).fill({ value, timestamp: Date.now() }))

/** Gives both brokers a topic with `count` records from offset 1 on. */
async function fill(bench: Bench, count: number, perBatch: number) {
  const pair = await bench.sharedPair()
  for (const broker of Object.values(pair)) {
    await bench.createTopic(broker, topic)
    const [client, batch] = [await RawClient.connect(broker.nodes[0]!.place.port), batchOf(perBatch)]
    for (let sent = 0; sent < count; sent += 100 * perBatch)
      await Promise.all(Array.from({ length: 100 }, () => produce(client, batch)))
    await client.close()
  }
  return pair
}

interface Turn {
  records: number
  seconds: number
}

/** Compares the shared brokers, and adds the rate of records and the broker's CPU time for each of them. */
async function compareTurns<T extends Turn>(bench: Bench, turn: Run<Broker, T>, turns?: Turns) {
  const run = async (broker: Broker, seconds: number) => {
    const before = await load('usage', broker)
    const result = await turn(broker, seconds)
    const cpuSeconds = (await load('usage', broker)).cpuSeconds - before.cpuSeconds
    const cpuMicrosecondsPerRequest = (cpuSeconds / result.records) * 1e6
    return { ...result, requestsPerSecond: result.records / result.seconds, cpuMicrosecondsPerRequest }
  }
  return compare(bench, await bench.sharedPair(), run, turns)
}

/** Takes some records, and returns how many. */
type Step = (member: ShareMember) => Promise<number>

/** Lets 1 member, and then 20, repeat a step until they are done. `goals` has their musts and aims. */
async function throughput(
  bench: Bench,
  step: Step,
  isDone: (turn: Turn, seconds: number) => boolean,
  goals: [number, number?][],
) {
  const findings = []
  for (const [index, members] of [1, 20].entries()) {
    const samples = await compareTurns(bench, async (broker, seconds) => {
      await using group = await openShareGroup(broker, topic, members, 1)
      const began = performance.now()
      let records = 0
      return await group.run(async member => {
        const taken = await step(member)
        records += taken
        const turn = { records, seconds: (performance.now() - began) / 1_000 }
        return isDone(turn, seconds) ? turn : undefined
      })
    })
    const what = members === 1 ? '1 member' : `${members} members`
    findings.push(
      finding(samples, 'requestsPerSecond', { what, unit: 'records/s', must: atLeast(...goals[index]!) }),
      finding(samples, 'cpuMicrosecondsPerRequest', { what: `CPU time with ${what}`, unit: 'µs/record' }),
    )
  }
  return findings
}

const backlog: Row = {
  id: 'share-backlog',
  title: 'A share group works off 1,000,000 records of 100 B, 500 in each fetch',
  async measure(bench) {
    const count = 1_000_000 * bench.options.scale
    await fill(bench, count, 100)
    const held = new WeakMap<ShareMember, readonly Range[]>()
    const step: Step = async member => {
      held.set(member, await member.fetch(held.get(member) ?? []))
      return countOf(held.get(member)!)
    }
    return throughput(bench, step, ({ records }) => records >= count, [
      [1, 2],
      [1.5, 3],
    ])
  },
}

const singles: Row = {
  id: 'share-singles',
  title: 'A share group takes one record of 100 B in each fetch, and acknowledges it alone',
  async measure(bench) {
    const count = 100_000 * bench.options.scale
    await fill(bench, count, 1)
    const step: Step = async member => {
      const acquired = await member.fetch([], { maxRecords: 1, maxBytes: 1_000, shareAcquireMode: 1 })
      if (acquired.length > 0) await member.accept(acquired)
      return countOf(acquired)
    }
    const isDone = (turn: Turn, seconds: number) => turn.seconds >= seconds || turn.records >= count
    return throughput(bench, step, isDone, [[1], [2, 4]])
  },
}

/** Sends a record each millisecond to 20 waiting members, and measures until its acceptance is confirmed. */
async function latencyTurn(broker: Broker, seconds: number) {
  const [client, batch] = [await RawClient.connect(broker.nodes[0]!.place.port), batchOf(1)]
  const start = (await produce(client, batch)) + 1
  await using group = await openShareGroup(broker, topic, 20, start)
  const records = Math.ceil(seconds * 1_000) + 100
  const [sentAt, latencies]: [number[], number[]] = [[], []]
  const working = group.run(async member => {
    const acquired = await member.fetch([])
    if (acquired.length > 0) await member.accept(acquired)
    for (const { firstOffset, lastOffset } of acquired)
      for (let offset = firstOffset; offset <= lastOffset; offset++)
        latencies.push(performance.now() - sentAt[offset - start]!)
    return latencies.length === records || undefined
  })
  const sending = async (began = performance.now()) => {
    const sends: Promise<number>[] = []
    while (sentAt.length < records) {
      if (performance.now() < began + sentAt.length) await sleep(1)
      sentAt.push(performance.now())
      sends.push(produce(client, batch))
    }
    await Promise.all(sends)
  }
  await Promise.all([working, sending()]).finally(() => client.close())
  // As in the other rows, the first 100 ms on new connections do not count.
  const sorted = Float64Array.from(latencies.slice(100)).sort()
  const quantile = (share: number) => sorted[Math.floor(sorted.length * share)]!
  return { records, seconds: records / 1_000, p50Ms: quantile(0.5), p99Ms: quantile(0.99) }
}

const latency: Row = {
  id: 'share-latency',
  title: '1,000 records/s of 100 B for 20 waiting members of a share group, from send to acknowledgement',
  async measure(bench) {
    await fill(bench, 0, 1)
    const samples = await compareTurns(bench, latencyTurn, { roundsFactor: 2, settles: false })
    return [finding(samples, 'p50Ms'), finding(samples, 'p99Ms', { must: atMost(1, 0.5) })]
  },
}

const firstRecord: Row = {
  id: 'share-first',
  title: 'A share consumer of the Java client in a new group, until its first record',
  async measure(bench) {
    const program = join(import.meta.dirname, '../clients/FirstRecord.java')
    const run = async ({ address }: Broker): Promise<[number, number]> =>
      JSON.parse(
        await runOrThrow('java', javaArguments('tool', program, [address, topic]), { timeoutMs: 120_000 }),
      )
    const pair = await fill(bench, 0, 1)
    for (const broker of Object.values(pair)) await run(broker)
    const samples = await inTurn(bench, pair, run, { roundsFactor: 1 / 2 })
    return [
      {
        what: 'in a running JVM',
        unit: 'ms',
        ...figures(samples, ([, ms]) => ms),
        must: { of: 'value', atMost: 500 },
      },
      { what: 'as the first consumer of its JVM', unit: 'ms', ...figures(samples, ([ms]) => ms) },
    ]
  },
}

/** Starts a Redis that syncs each write before it answers. */
async function startRedis(folder: string) {
  const missing = await installProgram('redis-server', REDIS)
  if (missing) throw new Error(missing)
  await mkdir(folder)
  const port = await freePort()
  const options = `--bind 127.0.0.1 --port ${port} --appendonly yes --appendfsync always`.split(' ')
  const redis = launch('redis-server', [...options, '--save', '', '--dir', folder], join(folder, 'redis.log'))
  const version = /v=(\S+)/.exec(await runOrThrow('redis-server', ['--version']))![1]
  return {
    address: `127.0.0.1:${port}`,
    version,
    async [Symbol.asyncDispose]() {
      redis.kill('SIGKILL')
      await redis.ended
    },
  }
}

/** Returns the module and the address of each side, as the programs of these rows take them. */
function queueSides(folder: string, broker: Broker, redis: { address: string }) {
  return {
    ours: [join(packageIn(folder), 'dist/queue.js'), broker.address],
    kafka: ['bullmq', redis.address],
  }
}

const bullmq: Row = {
  id: 'bullmq',
  title: '`loggerhead/queue` beside BullMQ on a Redis that syncs each write: jobs of 100 B, 20 at a time',
  async measure(bench) {
    const { folder, scale } = bench.options
    await using redis = await startRedis(join(folder, 'redis'))
    const broker = await bench.shared('ours')
    const sides = queueSides(folder, broker, redis)
    const run = async (side: string[]) => {
      await bench.createTopic(broker, topic)
      const rates = await runNodeClient<{ added: number; done: number }>(
        'jobs.mjs',
        ...side,
        topic,
        `${20_000 * scale}`,
      )
      await bench.deleteTopic(broker, topic)
      return rates
    }
    const samples = await inTurn(bench, sides, run, { roundsFactor: 2 / 3 })
    const usual = { unit: 'jobs/s', peer: `BullMQ on Redis ${redis.version}` }
    return [
      { what: 'a worker', ...usual, ...figures(samples, ({ done }) => done), must: atLeast(1, 3) },
      { what: 'adding jobs', ...usual, ...figures(samples, ({ added }) => added) },
    ]
  },
}

const delayed: Row = {
  id: 'bullmq-delayed',
  title: 'Delayed jobs beside BullMQ on a Redis that syncs each write: 100,000 jobs of 1 kB wait meanwhile',
  async measure(bench) {
    const { folder, scale } = bench.options
    await using redis = await startRedis(join(folder, 'redis-delayed'))
    const broker = await bench.shared('ours')
    const sides = queueSides(folder, broker, redis)
    let turns = 0
    const run = async (side: string[]) => {
      const name = `delayed-${++turns}`
      await bench.createTopic(broker, name)
      const args = [...side, name, `${100_000 * scale}`]
      return runNodeClient<Record<'sparse' | 'dense', { p50: number; p99: number }> & { heapMb: number }>(
        'delayed-jobs.mjs',
        ...args,
      )
    }
    const samples = await inTurn(bench, sides, run, { roundsFactor: 2 / 3 })
    const usual = { unit: 'ms', peer: `BullMQ on Redis ${redis.version}` }
    const rates = [
      ['sparse', '20 due jobs/s'],
      ['dense', '1,000 due jobs/s'],
    ] as const
    return [
      ...rates.flatMap(([rate, what]) => [
        { what: `lateness with ${what}, p50`, ...usual, ...figures(samples, turn => turn[rate].p50) },
        {
          what: `lateness with ${what}, p99`,
          ...usual,
          ...figures(samples, turn => turn[rate].p99),
          must: atMost(1),
        },
      ]),
      { what: "the worker's live memory", ...usual, unit: 'MB', ...figures(samples, ({ heapMb }) => heapMb) },
    ]
  },
}

export const queueRows = [backlog, singles, latency, firstRecord, bullmq, delayed]
