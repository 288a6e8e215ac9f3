/**
 * Tests consumers that request a lot of data but never read it. The broker must keep their responses in
 * memory, and limits the memory for all these responses together. Other consumers must be as fast as before.
 */

import {
  askToFetch,
  batchOf,
  createTopic,
  fetchOnce,
  produceOnce,
} from '../support/clients/partition-requests.ts'
import { sleep } from '../support/harness/process.ts'
import { measured, type Report } from '../support/harness/report.ts'
import { Follower } from './follower.ts'
import { LoadedBroker, mib, politeLine, say } from './loaded-broker.ts'
import { PacedProducer } from './paced-producer.ts'
import { problemsOf } from './polite-client.ts'

const NEVER_READERS = 200
const REQUESTS_EACH = 20
const MEMORY_MIB_MAX = 128
/** The default of `loggerhead.responses.memory.bytes`, and a share of 256 KiB for each consumer. */
const BUFFERS_MIB_MAX = 64 + NEVER_READERS / 4
const RATE_SHARE_MIN = 0.9
const HISTORY_BATCHES = 1280
const BATCH_BYTES = 100000
const ANSWER_BYTES = 50 << 20

export async function neverReaders(isLong: boolean, report: Report): Promise<void> {
  // The measurement ends before the broker closes the connections of clients that read nothing.
  const stretchMs = isLong ? 25_000 : 4_000
  const problems = await LoadedBroker.load({}, async broker => {
    const { polite, watch, admin } = broker
    await fill(broker)
    await createTopic(admin, 'stream')
    const pace = { topic: 'stream', batchBytes: 50_000, bytesPerSecond: 5 << 20 }
    const producer = new PacedProducer(await broker.connect(), pace)
    const readers = await Promise.all(
      Array.from({ length: 5 }, async () => new Follower(await broker.connect(), 'stream')),
    )
    const measure = async () => {
      await polite.take()
      watch.restart()
      for (const reader of readers) reader.bytes = 0
      await sleep(stretchMs)
      const bytes = Math.min(...readers.map(reader => reader.bytes))
      const seen = await polite.take()
      const buffersMiB = (await broker.metric('nodejs_external_memory_bytes')) / 2 ** 20
      return { rate: bytes / (stretchMs / 1_000), seen, buffersMiB }
    }
    await warmUp(broker)
    await sleep(isLong ? 10_000 : 2_000)
    const before = await measure()
    const baseMiB = watch.memoryPeakMiB
    await gatherCrowd(broker)
    const during = await measure()
    const peakMiB = watch.memoryPeakMiB
    const line = (rate: number) => `slowest reader ${(rate / 1e6).toFixed(1)} MB/s`
    say(`without: at most ${mib(baseMiB)}, ${line(before.rate)}; ${politeLine(before.seen)}`)
    say(`with:    at most ${mib(peakMiB)}, ${line(during.rate)}; ${politeLine(during.seen)}`)
    producer.stop()
    const found = [...problemsOf(before.seen), ...problemsOf(during.seen), ...producer.errors]
    for (const reader of readers) found.push(...reader.errors)
    if (peakMiB > baseMiB + MEMORY_MIB_MAX) found.push(measured(`they take ${mib(peakMiB - baseMiB)}`))
    const buffersMiB = during.buffersMiB - before.buffersMiB
    say(`buffers: ${mib(buffersMiB)} more`)
    if (buffersMiB > BUFFERS_MIB_MAX) found.push(measured(`their buffers take ${mib(buffersMiB)}`))
    if (during.rate < before.rate * RATE_SHARE_MIN)
      found.push(
        `other consumers get ${Math.round((100 * during.rate) / before.rate)} % of their earlier rate`,
      )
    await broker.release()
    found.push(...(await polite.finish()))
    return found
  })
  report.judge(
    `${NEVER_READERS} consumers that never read: at most ${MEMORY_MIB_MAX} MiB, and others as fast as before`,
    problems,
  )
}

async function fill(broker: LoadedBroker): Promise<void> {
  await createTopic(broker.admin, 'history')
  const batch = batchOf(BATCH_BYTES)
  for (let count = 0; count < HISTORY_BATCHES; count++) await produceOnce(broker.admin, 'history', 0, batch)
}

/**
 * V8 takes about 60 MiB for its compiler and its young generation when a broker first gets busy, whoever the
 * clients are. One small fetch at a time causes that, and leaves no buffers that the crowd could reuse.
 */
async function warmUp(broker: LoadedBroker): Promise<void> {
  await broker.metrics()
  for (let count = 0; count < 2 * NEVER_READERS * REQUESTS_EACH; count++)
    await fetchOnce(broker.admin, 'history', count % (HISTORY_BATCHES / 4), { maxBytes: BATCH_BYTES })
}

async function gatherCrowd(broker: LoadedBroker): Promise<void> {
  for (let index = 0; index < NEVER_READERS; index++) {
    const client = await broker.connect()
    client.stopReading()
    for (let request = 0; request < REQUESTS_EACH; request++) {
      const offset = (index * REQUESTS_EACH + request) % (HISTORY_BATCHES / 2)
      askToFetch(client, 'history', offset, { maxBytes: ANSWER_BYTES })
    }
  }
}
