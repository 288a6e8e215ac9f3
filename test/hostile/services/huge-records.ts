/**
 * Lets every kind of reader in the event bus deliver records that decompress from some kilobytes to
 * megabytes.
 */

import { once } from 'node:events'
import { createServer } from 'node:http'
import { type AddressInfo, connect } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { encodeRequest } from '../../../src/protocol/header.ts'
import { Produce } from '../../../src/protocol/messages/produce.ts'
import { buildBatch } from '../../../src/protocol/record.ts'
import type { RecordInput } from '../../../src/protocol/record-writer.ts'
import { SeededRandom } from '../../support/fakes/seeded-random.ts'
import type { ProbedBroker } from '../probed-broker.ts'
import type { HostileRequest } from '../suite.ts'
import { ask, PROXY_TYPE, type Target } from './state.ts'
import { overHttp } from './transport.ts'

const HUGE_BYTES = 30e6
/** Just below the size up to which the bus looks into data. */
const TEXT_BYTES = 8e6
/** Records are decompressed on other threads, so the runner would take the broker for idle too early. */
const FLOOD_MS = 15_000
const LAST = '"the last record"'
const fill = (unit: string, bytes: number) => unit.repeat(bytes / Buffer.byteLength(unit))
const envelope = (members: string) => ({
  value: `{"specversion":"1.0","id":"1","source":"/","type":"t",${members}}`,
  headers: [{ key: 'content-type', value: 'application/cloudevents+json' }],
})

/** Each is JSON, so that a consumer instance gets past it. */
const RECORDS: readonly (() => RecordInput)[] = [
  () => ({ value: `[${fill('{},', HUGE_BYTES)}0]` }),
  () => ({ value: `[${fill('null,\n', TEXT_BYTES)}0]` }),
  () => ({ key: `"${fill('é ', HUGE_BYTES)}"` }),
  () => ({ key: `"${fill('é ', 2e6)}"` }),
  () => ({ headers: [{ key: 'ce_subject', value: fill('é ', HUGE_BYTES) }] }),
  ...[2e6, HUGE_BYTES].map(bytes => () => envelope(`"data":[${fill('{},', bytes)}0]`)),
  () => envelope(`${fill('"a":null,', 2e6)}"data":0`),
]

export function hugeRecordRequestsOf(target: Target, broker: ProbedBroker): HostileRequest[] {
  const topics = ['huge']
  const call = (line: string, body?: object, type?: string) => ask(target, 'events', line, body, type)
  let filled: Promise<void> | undefined
  let clients = 0
  const prepare = async () => {
    filled ??= fillTopic(target, broker)
    await filled
  }
  /**
   * The first client reads all records. Those of the flood stop after the first bytes, and may be refused.
   */
  const requestOf = (
    name: string,
    read: (id: string, signal: AbortSignal, isAlone: boolean) => Promise<unknown>,
  ): HostileRequest => {
    let isFlood = false
    let alone: Promise<unknown> | undefined
    const send = (signal: AbortSignal) => {
      isFlood = alone !== undefined
      if (isFlood) return read(`huge${clients++}`, signal, false).catch(() => {})
      alone = read(`huge${clients++}`, signal, true)
      return alone
    }
    return {
      name,
      prepare,
      send,
      whenSent: async () => void (await (isFlood ? sleep(FLOOD_MS) : Promise.allSettled([alone]))),
    }
  }
  /** Sends a request until its responses have had the text that marks the last record. */
  const follow = async (
    line: string,
    signal: AbortSignal,
    isAlone: boolean,
    accept = '*/*',
    json?: object,
  ) => {
    const [method, url] = line.split(' ') as [string, string]
    const headers = { accept, 'content-type': 'application/json' }
    const body = JSON.stringify(json)
    if (!isAlone) {
      await overHttp(target.ports.events!, { method, url, headers, body: Buffer.from(body ?? '') })!(
        signal,
        false,
      )
      return once(signal, 'abort')
    }
    for (;;) {
      const response = await fetch(`http://127.0.0.1:${target.ports.events}${url}`, {
        method,
        headers,
        body,
        signal,
      })
      if (!response.ok) throw new Error(await response.text())
      let tail = ''
      for await (const chunk of response.body!) {
        tail = (tail + Buffer.from(chunk.subarray(-500))).slice(-500)
        if (tail.includes(LAST) || tail.includes(btoa(LAST))) return undefined
      }
    }
  }
  const deleteAfter = (signal: AbortSignal, path: string) => {
    const remove = () => void call(`DELETE ${path}`).catch(() => {})
    if (signal.aborted) remove()
    else signal.addEventListener('abort', remove)
  }
  return [
    requestOf('stream', (_, ...round) => follow('GET /events/v1/topics/huge/stream?from=earliest', ...round)),
    ...['json', 'binary'].map(format =>
      requestOf(`poll as ${format}`, async (id, signal, isAlone) => {
        const path = `/consumers/${id}/instances/${id}`
        await call(`POST /consumers/${id}`, { name: id, format, 'auto.offset.reset': 'earliest' }, PROXY_TYPE)
        deleteAfter(signal, path)
        await call(`POST ${path}/assignments`, { partitions: [{ topic: 'huge', partition: 0 }] }, PROXY_TYPE)
        await follow(`GET ${path}/records`, signal, isAlone, `application/vnd.kafka.${format}.v2+json`)
      }),
    ),
    ...['structured', 'binary'].map(format =>
      requestOf(`push as ${format}`, async (id, signal, isAlone) => {
        const done = Promise.withResolvers<void>()
        const sink = createServer((request, response) => {
          request.on('data', chunk => chunk.length < 1_000 && chunk.includes(LAST) && done.resolve())
          // A failure makes the broker store the event for a retry.
          if (isAlone) request.on('end', () => response.writeHead(clients++ % 3 === 0 ? 500 : 200).end())
          else request.pause()
        })
        await once(sink.listen({ host: '127.0.0.1', port: 0, signal }), 'listening')
        const url = `http://127.0.0.1:${(sink.address() as AddressInfo).port}`
        const path = `/events/v1/subscriptions/${id}`
        await call(`PUT ${path}`, { topics, sink: url, format, from: 'earliest', retry: ['1ms'] })
        deleteAfter(signal, path)
        await done.promise
      }),
    ),
    requestOf('queue', (id, ...round) =>
      follow(`POST /events/v1/queues/${id}/receive`, ...round, '*/*', { topics, from: 'earliest', max: 100 }),
    ),
  ]
}

async function fillTopic(target: Target, { host, port }: ProbedBroker): Promise<void> {
  await ask(target, 'http', 'POST /api/v1/topics', { name: 'huge', partitions: 1 })
  // Random bytes keep a batch within the limit on the ratio of compression.
  const noise = { key: 'noise', value: new SeededRandom(1).bytes(40_000) }
  const socket = connect({ host, port })
  for (const build of [...RECORDS, (): RecordInput => ({ value: LAST })]) {
    const record = build()
    const records = buildBatch(
      [{ ...record, timestamp: Date.now(), headers: [noise, ...(record.headers ?? [])] }],
      { compression: 'zstd' },
    )
    const topicData = [{ name: 'huge', partitionData: [{ index: 0, records }] }]
    socket.write(
      Buffer.concat(
        encodeRequest(
          Produce,
          9,
          { correlationId: 1, clientId: 'hostile' },
          { acks: 1, timeoutMs: 30_000, topicData },
        ),
      ),
    )
    await once(socket, 'data')
  }
  socket.destroy()
  const offsets = JSON.parse(await ask(target, 'events', 'GET /topics/huge/partitions/0/offsets'))
  if (offsets.end_offset !== RECORDS.length + 1) throw new Error('the broker has refused a huge record')
}
