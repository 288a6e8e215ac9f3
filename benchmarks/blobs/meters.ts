/** Measures what a load does to a broker: to its memory, its disk, its event loop and its Kafka producers. */
import { readFileSync } from 'node:fs'
import { run, sleep } from '../../test/support/harness/process.ts'
import { printFinding } from '../figure-text.ts'
import type { Must } from '../finding.ts'
import { load } from '../load.ts'
import { settleDisk } from '../machine.ts'
import { atMost, finding, inTurn } from '../rounds.ts'
import { type Options, printFailure } from './bench.ts'
import type { Ours } from './servers.ts'

export const upTo = (bound: number): Must => ({ of: 'value', atMost: bound })
export const print = (what: string, unit: string, ours: number[], must?: Must) =>
  printFinding(finding(what, unit, [ours], Number, must))
const textAt = async (port: number, path = '') => (await fetch(`http://127.0.0.1:${port}/${path}`)).text()

/** Returns the values that the nodes report for the series that begin with this text. */
export async function metric({ meters }: Ours, series: string): Promise<number[]> {
  const pages = await Promise.all(meters.map(({ metrics }) => textAt(metrics, 'metrics')))
  const lines = pages.flatMap(page => page.split('\n')).filter(line => line.startsWith(series))
  if (lines.length === 0) throw new Error(`no node reports ${series}`)
  return lines.map(line => Number(line.split(' ').at(-1)))
}

/** Returns the index of the node that leads a topic. */
export async function findLeader(server: Ours, topic: string): Promise<number> {
  return (await metric(server, `kafka_topic_partition_leader{topic="${topic}"`))[0]! - 1
}

/** Returns the longest turn of any node's event loop since the last call, in milliseconds. */
export async function longestTurn({ meters }: Ours): Promise<number> {
  return Math.max(...(await Promise.all(meters.map(async ({ turns }) => Number(await textAt(turns))))))
}

export function peakMiB(server: Ours): number {
  return Number(/^VmHWM:\s*(\d+)/m.exec(readFileSync(`/proc/${server.pids()[0]}/status`, 'utf8'))![1]) / 1_024
}

export async function diskBytes({ broker }: Ours): Promise<number> {
  // `du` fails if a file vanishes while it counts, but it still prints the sum.
  return Number.parseInt((await run('du', ['-sB1', broker.folder])).stdout, 10)
}

/** Takes samples while some work lasts, and one after it. */
export async function sampleDuring(work: Promise<object>, take: () => Promise<number>): Promise<number[]> {
  const samples: number[] = []
  while (!(await Promise.race([work, sleep(200)]))) samples.push(await take())
  return [...samples, await take()]
}

/** Measures a Kafka producer with and without an upload. That lasts some seconds, and returns its MB/s. */
export async function compareProducer(
  { folder, rounds, seconds }: Options,
  server: Ours,
  upload: (seconds: number) => Promise<number>,
): Promise<void> {
  const nodes = server.ports.length
  const records = { topic: 'beside', records: 1, bytes: 100, seconds }
  await server.broker.createTopic(records.topic)
  const elections = async () =>
    (await metric(server, 'kafka_controller_controllerstats_leaderelectionrateandtimems_count')).reduce(
      (a, b) => a + b,
    )
  const what = `${nodes === 1 ? 'one node' : 'three nodes'}: a producer beside an upload, against none`
  const sample = async (hasUpload: boolean) => {
    await settleDisk(folder)
    const before = await elections()
    await longestTurn(server) // forgets the turns until now
    // The producer does not follow a new leader. The row must still count that election.
    const produce = () =>
      load('latency', server.broker, { ...records, rate: 500 }).catch(error => printFailure(what, error))
    const [megabytes, latency] = await Promise.all([
      hasUpload ? upload(seconds + 0.5) : 0,
      sleep(200).then(produce),
    ])
    const turnMs = await longestTurn(server)
    return {
      p99Ms: latency?.p99Ms ?? Number.POSITIVE_INFINITY,
      megabytes,
      turnMs,
      elections: (await elections()) - before,
    }
  }
  await load('produce', server.broker, { ...records, 'in-flight': 1 })
  await sample(true)
  const samples = await inTurn([true, false], rounds, sample)
  const beside = samples[0]!
  printFinding(finding(what, 'p99 in ms', samples, one => one.p99Ms, atMost(2)))
  printFinding(finding(what, 'longest turn of the event loop in ms', samples, one => one.turnMs, upTo(20)))
  print(
    what,
    'MB/s of the upload',
    beside.map(one => one.megabytes),
  )
  if (nodes > 1)
    print(
      what,
      'elections during all uploads',
      [beside.reduce((sum, one) => sum + one.elections, 0)],
      upTo(0),
    )
}
