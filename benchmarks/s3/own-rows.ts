/** The rows that need no peer: a killed leader, memory, disk space, and the producers beside an upload. */
import { readFileSync } from 'node:fs'
import { run, sleep } from '../../compat-tests/support/process.ts'
import { figure, printFinding } from '../figure-text.ts'
import type { Must } from '../finding.ts'
import { load } from '../load.ts'
import { settleDisk } from '../machine.ts'
import { atMost, finding, inTurn } from '../rounds.ts'
import { type Bench, printFailure, type Row } from './bench.ts'
import { endpointsOf, generate, type Ours } from './servers.ts'

const upTo = (bound: number): Must => ({ of: 'value', atMost: bound })
const print = (what: string, unit: string, ours: number[], must?: Must) =>
  printFinding(finding(what, unit, [ours], Number, must))
const textAt = async (port: number, path = '') => (await fetch(`http://127.0.0.1:${port}/${path}`)).text()

/** Returns the values that the nodes report for the series that begin with this text. */
async function metric({ meters }: Ours, series: string): Promise<number[]> {
  const pages = await Promise.all(meters.map(({ metrics }) => textAt(metrics, 'metrics')))
  const lines = pages.flatMap(page => page.split('\n')).filter(line => line.startsWith(series))
  if (lines.length === 0) throw new Error(`no node reports ${series}`)
  return lines.map(line => Number(line.split(' ').at(-1)))
}

export const failover: Row = async bench => {
  const [pauses] = await inTurn([3], bench.options.rounds, async nodes => {
    const server = await bench.ours(nodes)
    const [leader] = await metric(server, 'kafka_topic_partition_leader{topic="__bucket.bench"')
    const others = { endpoints: endpointsOf(server.ports.toSpliced(leader! - 1, 1)), connections: 4 }
    const kill = server.pids()[leader! - 1]!
    const { longestMs, requests } = await generate(server, 'put', { ...others, kill, seconds: 3 })
    await generate(server, 'get', { ...others, requests }) // fails if an acknowledged object is lost
    await server.remove()
    return longestMs
  })
  print('three nodes: longest PUT when the leader is killed', 'ms', pauses!, upTo(2_000))
}

export const memory: Row = async bench => {
  const peaksOf = async (bytes: number) => {
    const server = await bench.ours()
    const peaks = await Array.fromAsync(['put', 'get'], async mode => {
      await generate(server, mode, { bytes, requests: 1, seconds: 90 })
      return (
        Number(/^VmHWM:\s*(\d+)/m.exec(readFileSync(`/proc/${server.pids()[0]}/status`, 'utf8'))![1]) / 1_024
      )
    })
    await server.remove()
    return peaks
  }
  const bytes = bench.scaled(5 * 2 ** 30)
  const [small, large] = [await peaksOf(5e6), await peaksOf(bytes)]
  for (const [at, steps] of ['PUT', 'PUT and GET'].entries()) {
    const what = `${steps} of one object of ${figure(bytes / 2 ** 30)} GiB, against one of 5 MB`
    printFinding({ what, unit: 'peak MiB', ours: [large[at]!], theirs: [small[at]!] })
    print(what, 'MiB more', [large[at]! - small[at]!], upTo(64))
  }
}

export const overwrite: Row = async bench => {
  const server = await bench.ours()
  const [keys, bytes, waitSeconds] = [40, bench.scaled(50e6), bench.scaled(120)]
  // `du` fails if a file vanishes while it counts, but it still prints the sum.
  const share = async () =>
    Number.parseInt((await run('du', ['-sB1', server.broker.folder])).stdout, 10) / (keys * bytes)
  const shape = { keys, bytes, connections: 2, unsigned: true, seconds: 150 }
  const writing = generate(server, 'put', { ...shape, requests: 11 * keys })
  const shares = [await share()]
  while (!(await Promise.race([writing, sleep(200)]))) shares.push(await share())
  shares.push(await share())
  await generate(server, 'get', { ...shape, requests: keys })
  const what = `overwrite ${figure((keys * bytes) / 1e9)} GB ${Math.floor((await writing).requests / keys) - 1} times`
  print(what, 'peak disk use ÷ live bytes', [Math.max(...shares)], upTo(2.2))
  print(what, 'final disk use ÷ live bytes', shares.slice(-1), upTo(2.2))
  await generate(server, 'delete', { requests: keys })
  const deletedAt = performance.now()
  const waited = () => (performance.now() - deletedAt) / 1_000
  while (waited() < waitSeconds && (await share()) > 0.01) await sleep(500)
  print(`${figure(waited())} s after deleting it`, '% of its bytes on disk', [100 * (await share())], upTo(5))
}

export async function producer(bench: Bench, nodes: number): Promise<void> {
  const { folder, rounds, seconds } = bench.options
  const server = await bench.ours(nodes, true)
  const records = { topic: 'beside', records: 1, bytes: 100, seconds }
  await server.broker.createTopic(records.topic)
  const elections = async () =>
    (await metric(server, 'kafka_controller_controllerstats_leaderelectionrateandtimems_count')).reduce(
      (a, b) => a + b,
    )
  const longestTurn = async () =>
    Math.max(...(await Promise.all(server.meters.map(async ({ turns }) => Number(await textAt(turns))))))
  const what = `${nodes === 1 ? 'one node' : 'three nodes'}: a producer beside an upload, against none`
  let runs = 0
  const sample = async (hasUpload: boolean) => {
    await settleDisk(folder)
    const before = await elections()
    await longestTurn() // forgets the turns until now
    const shape = { bytes: bench.scaled(256 << 20), folder: `run-${++runs}`, seconds: seconds + 0.5 }
    // The producer does not follow a new leader. The row must still count that election.
    const produce = () =>
      load('latency', server.broker, { ...records, rate: 500 }).catch(error => printFailure(what, error))
    const [upload, latency] = await Promise.all([
      hasUpload && generate(server, 'put', shape),
      sleep(200).then(produce),
    ])
    const megabytes = upload ? (upload.requestsPerSecond * shape.bytes) / 1e6 : 0
    const turnMs = await longestTurn()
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
