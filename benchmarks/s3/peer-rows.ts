/** The rows that compare Loggerhead with other servers. */
import { sleep } from '../../test/support/harness/process.ts'
import { usageOf } from '../blobs/bench.ts'
import { figure } from '../figure-text.ts'
import { atLeast, atMost, REST_MS } from '../rounds.ts'
import type { Bench, Goal, measure, Row, Sides } from './bench.ts'
import { generate, type Server, type Shape } from './servers.ts'

const small = { bytes: 4_096, connections: 32 }

/** A peer that has not stored all keys of the listing by then lists fewer. */
const FILL_SECONDS_MAX = 30

type Samples = Sides<Awaited<ReturnType<typeof measure>>[]>

function printSpeed(bench: Bench, what: string, samples: Samples, goal: Goal, bytes?: number): void {
  const [unit, factor] = bytes ? ['MB/s', bytes / 1e6] : ['requests/s', 1]
  bench.print(what, unit, samples, one => one.requestsPerSecond * factor, goal)
  bench.print(what, 'CPU ms per request', samples, one => one.cpuMs)
  bench.print(what, 'resident MB', samples, one => one.residentMB)
}

/** Writes only new keys. Otherwise a server would collect its garbage while another one is measured. */
function comparePuts(bench: Bench, servers: Sides<Server>, shape: Shape): Promise<Samples> {
  let runs = 0
  return bench.compare(servers, 'put', () => ({ ...shape, folder: `run-${++runs}` }))
}

async function compareGets(bench: Bench, servers: Sides<Server>, shape: Shape, keys: number) {
  await bench.inTurn(
    servers.keys(),
    side => generate(servers.get(side)!, 'put', { ...shape, requests: keys }),
    1,
  )
  return bench.compare(servers, 'get', () => ({ ...shape, keys }))
}

export const put: Row = async bench => {
  const samples = await comparePuts(bench, await bench.start(['minio', 'seaweedfs']), small)
  printSpeed(bench, 'PUT of 4 KiB × 32', samples, { minio: atLeast(2), seaweedfs: atLeast(0.8) })
}

export const get: Row = async bench => {
  const samples = await compareGets(
    bench,
    await bench.start(['minio', 'seaweedfs']),
    small,
    bench.scaled(2_000),
  )
  printSpeed(bench, 'GET of 4 KiB × 32', samples, atLeast(0.8))
}

export const large: Row = async bench => {
  const servers = await bench.start(['minio'])
  const shape = { bytes: bench.scaled(64 << 20), connections: 4 }
  const what = `of ${figure(shape.bytes / 2 ** 20)} MiB × 4`
  printSpeed(bench, `GET ${what}`, await compareGets(bench, servers, shape, 8), atLeast(0.7), shape.bytes)
  printSpeed(bench, `PUT ${what}`, await comparePuts(bench, servers, shape), atLeast(0.7), shape.bytes)
}

export const three: Row = async bench => {
  const samples = await comparePuts(bench, await bench.start(['garage'], 3), small)
  printSpeed(bench, 'three nodes: PUT of 4 KiB × 32', samples, atLeast(1))
}

export const list: Row = async bench => {
  const servers = await bench.start(['minio', 'seaweedfs'])
  const [keys, bytes] = [bench.scaled(100_000), 16]
  const stored = new Map<string, number>()
  await bench.inTurn(
    servers.keys(),
    async side => {
      const seconds = FILL_SECONDS_MAX * (side === 'loggerhead' ? 2 : 1)
      const shape = { ...small, bytes, unsigned: true, requests: keys, seconds }
      const { requests } = await generate(servers.get(side)!, 'put', shape)
      stored.set(side, requests)
      if (requests < keys) bench.titles.set(side, `${bench.titles.get(side)} with ${figure(requests)}`)
    },
    1,
  )
  const shapeOf = (side: string) => ({ bytes, keys: stored.get(side)!, seconds: bench.options.seconds / 2 })
  const ours = `${figure(stored.get('loggerhead')!)} keys`
  const listings = await bench.compare(servers, 'list', shapeOf)
  const rates = [...listings].map(
    ([side, all]) => [side, all.map(one => one.requestsPerSecond * stored.get(side)!)] as const,
  )
  bench.print(`list ${ours}`, 'keys/s', new Map(rates), Number, atLeast(1))
  const pages = await bench.compare(servers, 'prefixes', shapeOf)
  bench.print(`100 prefixes above ${ours}`, 'pages/s', pages, one => one.requestsPerSecond, atLeast(1))
}

export const start: Row = async bench => {
  const samples = await bench.inTurn(bench.sides('moto', 'minio', 'seaweedfs'), async side => {
    const server = await bench.prepare(side)
    // The generator must already be trying to connect when the server starts.
    const launched = sleep(100).then(async () => [Date.now(), await server.launch()] as const)
    const [{ endedAtUnixMs }, [startedAt]] = await Promise.all([generate(server, 'ready', {}), launched])
    await sleep(bench.scaled(REST_MS))
    const { residentBytes } = await usageOf(server)
    await server.remove()
    return { ms: endedAtUnixMs - startedAt, megabytes: residentBytes / 1e6 }
  })
  bench.print('start to the first stored object', 'ms', samples, ({ ms }) => ms, atMost(1))
  bench.print('idle memory', 'MB', samples, ({ megabytes }) => megabytes, atMost(1))
}
