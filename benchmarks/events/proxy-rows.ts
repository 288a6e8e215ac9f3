/** The rows that publish and consume beside a REST proxy. Each topic has one partition. */
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import type { Must } from '../finding.ts'
import { type LoadReport, load, type Shape } from '../load.ts'
import { atLeast, finding } from '../rounds.ts'
import { type Bench, newName, type Row, type Server, send } from './bench.ts'

const V2 = 'application/vnd.kafka.v2+json'
const BINARY = 'application/vnd.kafka.binary.v2+json'

/** A server, and the request that publishes to a topic there. */
interface Publisher extends Server {
  readonly topic: string
  readonly records: number
  readonly request: string
  readonly mediaType: string
}

async function byV2(server: Server, records: number, bytes: number): Promise<Publisher> {
  const topic = newName()
  const value = Buffer.alloc(bytes, 'x').toString('base64')
  const body = { records: Array.from({ length: records }, () => ({ value })) }
  await send('POST', `${server.url}/topics/${topic}`, body, BINARY)
  return {
    ...server,
    topic,
    records,
    request: `POST /topics/${topic}\t${JSON.stringify(body)}`,
    mediaType: BINARY,
  }
}

/** A proxy answers 200 also if records fail, so the end of the topic tells whether all have arrived. */
async function publish(
  { options }: Bench,
  publisher: Publisher,
  shape: Shape,
  times = 1,
): Promise<LoadReport> {
  const { url, topic, records, request, mediaType } = publisher
  const offsets = `${url}/topics/${topic}/partitions/0/offsets`
  const end = async () => (await send<{ end_offset: number }>('GET', offsets, undefined, V2)).end_offset
  const requests = join(options.folder, 'requests')
  await writeFile(requests, Array(times).fill(request).join('\n'))
  const before = await end()
  const report = await load('http', publisher, { ...shape, requests, 'media-type': mediaType })
  const missing = report.requests * records - ((await end()) - before)
  if (missing !== 0) throw new Error(`void: ${url} has not stored ${missing} records`)
  return report
}

const throughput = (what: string, reports: LoadReport[][], must: Must) => [
  finding(what, 'requests/s', reports, report => report.requestsPerSecond, must),
  finding(what, 'CPU µs/request', reports, report => report.cpuMicrosecondsPerRequest || Number.NaN),
]

const withPeer = ({ options: { peer } }: Bench, bus: Server) => (peer ? [bus, peer] : [bus])

export const publishSmall: Row = async bench => {
  await using bus = await bench.startBus()
  const sides = await Promise.all(withPeer(bench, bus).map(server => byV2(server, 1, 100)))
  const request = `POST /events/v1/topics/${sides[0]!.topic}\t${'x'.repeat(100)}`
  const shape = { connections: 50, seconds: bench.options.seconds }
  const [own, ...reports] = await bench.warmInTurn(
    [{ ...sides[0]!, request, mediaType: 'text/plain' }, ...sides],
    8,
    side => publish(bench, side, shape),
  )
  return [
    ...throughput('publish 1 × 100 B with v2, 50 connections', reports, atLeast(2, 4)),
    ...throughput(
      "the same with /events/v1, against the peer's v2",
      [own!, ...reports.slice(1)],
      atLeast(2, 4),
    ),
  ]
}

export const publishLarge: Row = async bench => {
  await using bus = await bench.startBus()
  const sides = await Promise.all(withPeer(bench, bus).map(server => byV2(server, 100, 1_000)))
  const shape = { connections: 10, seconds: bench.options.seconds }
  const reports = await bench.warmInTurn(sides, 2, side => publish(bench, side, shape))
  return throughput('publish 100 × 1 kB with v2, 10 connections', reports, atLeast(1, 2))
}

/**
 * Polls a topic from its start, and returns the megabytes of values per second. The time before the first
 * records does not count, and neither does the last poll, for which Confluent's proxy would wait a second.
 */
async function poll({ url, topic }: Publisher, records: number, seconds: number): Promise<number> {
  const config = { format: 'binary', 'auto.offset.reset': 'earliest', 'auto.commit.enable': 'false' }
  const { base_uri: instance } = await send<{ base_uri: string }>(
    'POST',
    `${url}/consumers/${newName()}`,
    config,
    V2,
  )
  await send('POST', `${instance}/assignments`, { partitions: [{ topic, partition: 0 }] }, V2)
  const maxBytes = Math.min(4_000_000, records * 100)
  const next = async () => {
    const response = await fetch(`${instance}/records?max_bytes=${maxBytes}`, {
      headers: { accept: BINARY, 'accept-encoding': 'identity' },
    })
    const body = Buffer.from(await response.arrayBuffer())
    if (!response.ok) throw new Error(`${response.url}: ${body}`)
    let count = 0
    for (let at = body.indexOf('{'); at >= 0; at = body.indexOf('{', at + 1)) count++
    return count
  }
  let first = 0
  while (first === 0) first = await next()
  const began = performance.now()
  let count = 0
  while (first + count < 0.8 * records && performance.now() - began < seconds * 1_000) count += await next()
  const ms = performance.now() - began
  await send('DELETE', instance, undefined, V2)
  return count / ms
}

export const consume: Row = async bench => {
  await using bus = await bench.startBus()
  const sides = await Promise.all(withPeer(bench, bus).map(server => byV2(server, 100, 1_000)))
  const requests = bench.scaled(2_000)
  for (const side of sides) await publish(bench, side, { connections: 10, once: true }, requests)
  const rates = await bench.warmInTurn(sides, 2, side => poll(side, requests * 100, bench.options.seconds))
  return [finding('consume records of 1 kB with v2, 4 MB a poll', 'MB/s', rates, Number, atLeast(1, 2))]
}
