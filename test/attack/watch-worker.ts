/**
 * Measures the broker during every attack. This program runs in a separate thread, so that the attacking code
 * does not delay the measurements.
 *
 * - The polite client sends only a few valid requests. At short intervals, it writes and reads small records,
 *   and sends a request for which the broker does not use the disk. The broker must accept each request, and
 *   every record must be readable.
 * - The operating system reports the broker's memory. The broker's metrics report the delays of its event
 *   loop. The time for which the broker waited for a processor is subtracted from these delays.
 */
import { readFileSync } from 'node:fs'
import { Agent, get } from 'node:http'
import { parentPort, workerData } from 'node:worker_threads'
import { AlterClientQuotas } from '../../src/protocol/messages/alter-client-quotas.ts'
import { ApiVersions } from '../../src/protocol/messages/api-versions.ts'
import { CreateTopics } from '../../src/protocol/messages/create-topics.ts'
import { Fetch } from '../../src/protocol/messages/fetch.ts'
import { Produce } from '../../src/protocol/messages/produce.ts'
import { buildBatch, readRecords } from '../../src/protocol/record.ts'
import { batchPositions } from '../../src/protocol/record-batch.ts'
import { RawClient } from '../support/clients/raw-client.ts'
import { CLIENT_ID as ATTACKER } from '../support/fixtures/wire-form.ts'
import { waitedMs } from '../support/harness/stopwatch.ts'
import type { Measure, WatchedBroker } from './watch.ts'

const { pid, port, httpPort } = workerData as WatchedBroker
const CLIENT_ID = 'polite'
const TOPIC = 'polite'
const STEP_MS = 20
const SCRAPE_MS = 500
const PAGE_BYTES = 4096

let measure = newMeasure()
let written = 0
let isStopping = false

function newMeasure(): Measure {
  const none = { requests: 0, questionMsMax: 0, produceMsMax: 0, fetchMsMax: 0, starvedMs: 0 }
  return { ...none, rssBytes: 0, rssPeakBytes: 0, loopDelayMs: 0, problems: [] }
}

const pause = (ms: number) => new Promise(resolve => setTimeout(resolve, ms))

async function timed<T>(field: 'questionMsMax' | 'produceMsMax' | 'fetchMsMax', run: Promise<T>): Promise<T> {
  const began = performance.now()
  const result = await run
  measure[field] = Math.max(measure[field], performance.now() - began)
  measure.requests++
  return result
}

const valueNumbered = (number: number) => `polite record ${number}`

async function writeOne(client: RawClient): Promise<void> {
  const records = buildBatch([{ value: valueNumbered(written), timestamp: Date.now() }])
  const topicData = [{ name: TOPIC, partitionData: [{ index: 0, records }] }]
  const request = client.request(Produce, 9, { acks: -1, timeoutMs: 5_000, topicData }, CLIENT_ID)
  const { responses } = await timed('produceMsMax', request)
  const { errorCode, baseOffset } = responses[0]!.partitionResponses[0]!
  if (errorCode !== 0 || baseOffset !== written) {
    throw new Error(`Produce answers ${errorCode} with offset ${baseOffset} for record ${written}`)
  }
  written++
}

/** Reads and checks the records from an offset on. Returns the offset after the last record. */
async function read(client: RawClient, offset: number): Promise<number> {
  const partitions = [{ partition: 0, fetchOffset: offset, partitionMaxBytes: 1 << 20 }]
  const body = { maxWaitMs: 0, minBytes: 1, maxBytes: 1 << 20, topics: [{ topic: TOPIC, partitions }] }
  const { responses } = await timed('fetchMsMax', client.request(Fetch, 11, body, CLIENT_ID))
  const { errorCode, records } = responses[0]!.partitions[0]!
  if (errorCode !== 0 || !records) throw new Error(`Fetch answers ${errorCode} at ${offset}`)
  let next = offset
  for (const at of batchPositions(records)) {
    for (const record of readRecords(records, at)) {
      if (record.offset < next) continue
      const value = record.value?.toString()
      if (record.offset !== next || value !== valueNumbered(next)) {
        throw new Error(`record ${next} reads ${value} at offset ${record.offset}`)
      }
      next++
    }
  }
  if (next === offset) throw new Error(`nothing at offset ${offset}`)
  return next
}

async function writeAndRead(): Promise<void> {
  const client = await RawClient.connect(port)
  for (let next = written; !isStopping;) {
    await writeOne(client)
    next = await read(client, next)
    await pause(STEP_MS)
  }
  await client.close()
}

async function ask(): Promise<void> {
  const client = await RawClient.connect(port)
  while (!isStopping) {
    await timed('questionMsMax', client.request(ApiVersions, 0, {}, CLIENT_ID))
    await pause(STEP_MS)
  }
  await client.close()
}

async function readAll(): Promise<void> {
  const client = await RawClient.connect(port)
  for (let next = 0; next < written;) next = await read(client, next)
  await client.close()
}

async function createTopic(): Promise<void> {
  const client = await RawClient.connect(port)
  const topics = [{ name: TOPIC, numPartitions: 1, replicationFactor: 1, assignments: [], configs: [] }]
  const answer = await client.request(CreateTopics, 5, { topics, timeoutMs: 5_000 }, CLIENT_ID)
  if (answer.topics[0]!.errorCode !== 0)
    throw new Error(`CreateTopics answers ${answer.topics[0]!.errorCode}`)
  await client.close()
}

/**
 * Sets very high quotas for the attacker, and for the client that checks the broker. Otherwise a quota that
 * an attack creates for all clients could throttle both of them.
 */
async function grantQuotas(): Promise<void> {
  const client = await RawClient.connect(port)
  const keys = ['producer_byte_rate', 'consumer_byte_rate', 'request_percentage', 'controller_mutation_rate']
  const ops = keys.map(key => ({ key, value: 1e12, remove: false }))
  const entries = [CLIENT_ID, ATTACKER].map(entityName => ({
    entity: [{ entityType: 'client-id', entityName }],
    ops,
  }))
  await client.request(AlterClientQuotas, 1, { entries, validateOnly: false })
  await client.close()
}

function weigh(): void {
  try {
    const pages = Number(readFileSync(`/proc/${pid}/statm`, 'utf8').split(' ')[1])
    measure.rssBytes = pages * PAGE_BYTES
    measure.rssPeakBytes = Math.max(measure.rssPeakBytes, measure.rssBytes)
  } catch {
    if (!isStopping) measure.problems.push('the broker is gone')
  }
}

/** The threads with which V8 collects garbage. The event loop waits for them. */
const GARBAGE_THREADS = /V8Worker/

const ownWait = () => Number(readFileSync('/proc/thread-self/schedstat', 'utf8').split(' ')[1]) / 1e6
let brokerWaitedMs = waitedMs(pid, GARBAGE_THREADS)
let ownWaitedMs = ownWait()

/**
 * Measures how long the broker and this thread have waited for a processor since the last call. Adds both
 * times to `measure.starvedMs`. Returns the time for which the broker has waited, in milliseconds.
 */
function noteStarvation(): number {
  const [broker, own] = [waitedMs(pid, GARBAGE_THREADS), ownWait()]
  const ms = broker - brokerWaitedMs
  measure.starvedMs += ms + own - ownWaitedMs
  brokerWaitedMs = broker
  ownWaitedMs = own
  return ms
}

const agent = new Agent({ keepAlive: true, maxSockets: 1 })

function scrape(): Promise<void> {
  return new Promise((resolve, reject) => {
    const request = get({ host: '127.0.0.1', port: httpPort, path: '/metrics', agent }, response => {
      let text = ''
      response.setEncoding('utf8').on('data', chunk => {
        text += chunk
      })
      response.on('end', () => {
        const [, seconds] = /^nodejs_eventloop_lag_max_seconds (\S+)$/m.exec(text) ?? []
        if (seconds === undefined) return reject(new Error(`/metrics answers ${response.statusCode}`))
        measure.loopDelayMs = Math.max(measure.loopDelayMs, Number(seconds) * 1_000 - noteStarvation())
        resolve()
      })
    })
    request.setTimeout(30_000, () => request.destroy(new Error('/metrics does not respond')))
    request.on('error', reject)
  })
}

async function scrapeAgain(): Promise<void> {
  while (!isStopping) {
    await scrape()
    await pause(SCRAPE_MS)
  }
}

function keep(what: string, loop: () => Promise<void>): Promise<void> {
  return loop().catch(error => {
    if (!isStopping) measure.problems.push(`${what}: ${error instanceof Error ? error.message : error}`)
  })
}

await createTopic()
await grantQuotas()
setInterval(weigh, 25).unref()
const loops = [
  keep('the polite client', writeAndRead),
  keep('the polite question', ask),
  keep('metrics', scrapeAgain),
]

parentPort!.on('message', async (message: 'take' | 'stop') => {
  if (message === 'stop') {
    isStopping = true
    await Promise.all(loops)
    await readAll().catch(error => measure.problems.push(`reading everything again: ${error.message}`))
    agent.destroy()
  } else {
    await scrape().catch(error => measure.problems.push(`metrics: ${error.message}`))
  }
  weigh()
  const taken = measure
  measure = newMeasure()
  parentPort!.postMessage(taken)
  if (message === 'stop') parentPort!.close()
})
parentPort!.postMessage('ready')
