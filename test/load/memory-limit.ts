/**
 * Tests that a broker respects its memory limits under full load. Everything that uses memory happens at the
 * same time: producers send without pauses, some requests are incomplete, some consumers never read their
 * responses, and others read everything from the start.
 *
 * The broker runs in a control group with a memory limit. To calculate this limit, the memory of an idle
 * broker and the broker's own limits are added, and the sum is multiplied by 1.5. The kernel must not kill
 * the broker.
 */

import { askToFetch, createTopic } from '../support/clients/partition-requests.ts'
import type { RawClient } from '../support/clients/raw-client.ts'
import { sleep } from '../support/harness/process.ts'
import type { Report } from '../support/harness/report.ts'
import { ControlGroup } from './control-group.ts'
import { Follower } from './follower.ts'
import { LoadedBroker, mib, politeLine, say } from './loaded-broker.ts'
import { PacedProducer } from './paced-producer.ts'
import { problemsOf } from './polite-client.ts'

const TIMES_BUDGET = 1.5
/** The memory that an idle broker uses. */
const IDLE_MIB = 90
/**
 * The sum of the broker's limits: loggerhead.requests.memory.bytes, loggerhead.tail.cache.bytes,
 * loggerhead.responses.memory.bytes, free buffers and read-ahead.
 */
const BOUNDS_MIB = 64 + 24 + 64 + 64 + 16
/**
 * Environment variables that the container image also sets. They make the C library return large buffers to
 * the system. Without them, the broker would use twice as much resident memory under this load
 * (docs/reference/load.md).
 */
const ALLOCATOR = ['env', 'MALLOC_MMAP_THRESHOLD_=131072', 'MALLOC_TRIM_THRESHOLD_=131072']
const PARTITIONS = 8
const BATCH_BYTES = 1_000_000
const BYTES_PER_SECOND = 400 << 20
const UNFINISHED = 20
const UNFINISHED_BYTES = 90 << 20
const NEVER_READERS = 50
const READERS = 4
const RETAINED_BYTES = 256 << 20

export async function memoryLimit(isLong: boolean, report: Report): Promise<void> {
  const limitMiB = Math.round((IDLE_MIB + BOUNDS_MIB) * TIMES_BUDGET)
  const title = `full load in ${limitMiB} MiB, ${TIMES_BUDGET} times the sum of the limits`
  const obstacle = await ControlGroup.obstacle('memory')
  if (obstacle !== undefined) return report.skip(title, `no control group for memory (${obstacle})`)
  const group = await ControlGroup.create('memory')
  try {
    await group.limitMemory(limitMiB << 20)
    const settings = { 'log.retention.check.interval.ms': '1000', 'log.segment.delete.delay.ms': '1000' }
    const options = { under: [...ALLOCATOR, ...group.under], settings, polite: { perSecond: 20 } }
    const problems = await LoadedBroker.load(options, broker => loadFully(broker, isLong, group))
    if (group.kills > 0) problems.push(`the kernel killed ${group.kills} times`)
    report.judge(`${title}: never killed`, problems)
  } finally {
    await group.remove()
  }
}

async function loadFully(broker: LoadedBroker, isLong: boolean, group: ControlGroup): Promise<string[]> {
  const { polite, watch, admin } = broker
  const seconds = isLong ? 120 : 8
  await createTopic(
    admin,
    'full',
    { 'retention.bytes': String(RETAINED_BYTES), 'segment.bytes': '67108864' },
    PARTITIONS,
  )
  const producers: PacedProducer[] = []
  const followers: Follower[] = []
  for (let partition = 0; partition < PARTITIONS; partition++) {
    const bytesPerSecond = BYTES_PER_SECOND / PARTITIONS
    producers.push(
      new PacedProducer(await broker.connect(), {
        topic: 'full',
        partition,
        batchBytes: BATCH_BYTES,
        bytesPerSecond,
      }),
    )
  }
  await sleep(1_000)
  for (let partition = 0; partition < READERS; partition++) {
    const shape = { partition, maxBytes: 20 << 20, startsAgain: true }
    followers.push(new Follower(await broker.connect(), 'full', shape))
  }
  for (let count = 0; count < UNFINISHED; count++) sendHalf(await broker.connect())
  for (let count = 0; count < NEVER_READERS; count++) {
    const client = await broker.connect()
    client.stopReading()
    askToFetch(client, 'full', 0, { partition: count % PARTITIONS, maxBytes: 50 << 20 })
  }
  await sleep(seconds * 1_000)
  const seen = await polite.take()
  for (const producer of producers) producer.stop()
  const megabytes = (bytes: number) => `${Math.round(bytes / seconds / 1e6)} MB/s`
  const written = producers.reduce((sum, { acknowledgedBytes }) => sum + acknowledgedBytes, 0)
  const read = followers.reduce((sum, { bytes }) => sum + bytes, 0)
  const peak = group.memoryPeakBytes
  const all = peak === undefined ? '' : `, with the page cache ${mib(peak / 2 ** 20)}`
  say(
    `at most ${mib(watch.memoryPeakMiB)} resident${all}; written ${megabytes(written)}, read ${megabytes(read)}`,
  )
  say(`polite: ${politeLine(seen)}`)
  const found = [...problemsOf(seen), ...producers.flatMap(({ errors }) => errors)]
  for (const follower of followers) found.push(...follower.errors)
  if (written === 0 || read === 0) found.push('the load did not run')
  await broker.release()
  if (broker.process.isRunning) found.push(...(await polite.finish()))
  return found
}

/** Sends half of a large request. */
function sendHalf(client: RawClient): void {
  const size = Buffer.alloc(12)
  size.writeInt32BE(UNFINISHED_BYTES)
  size.writeInt16BE(7, 6) // Produce, version 7
  client.send(size)
  client.send(Buffer.alloc(UNFINISHED_BYTES / 2))
}
