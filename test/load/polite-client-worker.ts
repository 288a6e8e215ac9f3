/**
 * Runs the client of polite-client.ts in a separate thread, so that the load does not disturb its
 * measurements.
 *
 * The client writes numbered records at fixed times, even if earlier requests have no response yet. The
 * duration of a request is measured from the time at which the request was due. A second connection reads the
 * topic, and checks that each number appears once and in order.
 */
import { parentPort, workerData } from 'node:worker_threads'
import { buildBatch, readRecords } from '../../src/protocol/record.ts'
import { batchPositions } from '../../src/protocol/record-batch.ts'
import { percentile } from '../support/checkers/trend.ts'
import { fetchOnce, produceOnce } from '../support/clients/partition-requests.ts'
import { RawClient } from '../support/clients/raw-client.ts'
import type { PoliteOptions, PoliteStretch } from './polite-client.ts'

/** The default timeout of Kafka's clients. */
const TIMEOUT_MS = 30_000
const STEP_MS = 1
const PROBLEMS_MAX = 5

const { port, topic, perSecond, valueBytes } = workerData as PoliteOptions
const padding = '.'.repeat(valueBytes)

let latencies: number[] = []
let problems: string[] = []
let lost = 0
const underWay = new Set<{ dueAt: number; isLate: boolean }>()
let timeouts = 0
let written = 0
let acknowledged = 0
let read = 0
let isStopping = false

function note(problem: string): void {
  lost++
  if (problems.length < PROBLEMS_MAX) problems.push(problem)
}

const messageOf = (error: unknown) => (error instanceof Error ? error.message : String(error))

async function write(client: RawClient, dueAt: number): Promise<void> {
  const number = written++
  const request = { dueAt, isLate: false }
  underWay.add(request)
  try {
    const batch = buildBatch([{ value: `${number} ${padding}`, timestamp: Date.now() }])
    const { errorCode, baseOffset } = await produceOnce(client, topic, 0, batch)
    if (errorCode !== 0) note(`Produce answered ${errorCode} for record ${number}`)
    else if (baseOffset !== number) note(`record ${number} was put at offset ${baseOffset}`)
    else acknowledged++
  } catch (error) {
    if (!isStopping) note(messageOf(error))
  } finally {
    underWay.delete(request)
    latencies.push(performance.now() - dueAt)
  }
}

async function follow(): Promise<void> {
  const client = await RawClient.connect(port)
  while (!isStopping || read < acknowledged) {
    const { errorCode, records } = await fetchOnce(client, topic, read, { maxWaitMs: 500 })
    if (errorCode !== 0) return note(`Fetch answered ${errorCode} at ${read}`)
    if (!records) continue
    for (const at of batchPositions(records))
      for (const { offset, value } of readRecords(records, at)) {
        if (offset < read) continue
        if (offset !== read || Number.parseInt(String(value), 10) !== read)
          return note(`offset ${read} has the value ${String(value).slice(0, 20)} with offset ${offset}`)
        read++
      }
  }
  await client.close()
}

function stretch(): PoliteStretch {
  const now = performance.now()
  for (const request of underWay)
    if (!request.isLate && now - request.dueAt > TIMEOUT_MS) {
      request.isLate = true
      timeouts++
    }
  timeouts += latencies.filter(ms => ms > TIMEOUT_MS).length
  const taken = {
    answered: latencies.length,
    lost,
    timeouts,
    p50Ms: percentile(latencies, 0.5),
    p99Ms: percentile(latencies, 0.99),
    maxMs: percentile([...latencies, ...Array.from(underWay, ({ dueAt }) => now - dueAt)], 1),
    problems,
  }
  latencies = []
  problems = []
  lost = 0
  timeouts = 0
  return taken
}

const client = await RawClient.connect(port)
const following = follow().catch(error => note(`following: ${messageOf(error)}`))
const beganAt = performance.now()
let due = 0
const timer = setInterval(() => {
  for (; beganAt + (due * 1_000) / perSecond <= performance.now(); due++)
    void write(client, beganAt + (due * 1_000) / perSecond)
}, STEP_MS)

async function finish(): Promise<void> {
  clearInterval(timer)
  const deadline = performance.now() + TIMEOUT_MS
  while (underWay.size > 0 && performance.now() < deadline)
    await new Promise(resolve => setTimeout(resolve, 20))
  isStopping = true
  const late = new Promise<void>(resolve =>
    setTimeout(() => {
      if (read < acknowledged) note(`${acknowledged} records were acknowledged, ${read} could be read`)
      resolve()
    }, TIMEOUT_MS).unref(),
  )
  await Promise.race([following, late])
  await client.close()
}

parentPort!.on('message', async (what: 'take' | 'stop') => {
  if (what === 'stop') await finish()
  parentPort!.postMessage(stretch())
  if (what === 'stop') parentPort!.close()
})
parentPort!.postMessage('ready')
