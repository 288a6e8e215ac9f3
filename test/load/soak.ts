/**
 * Tests normal operation for a long time. Some producers and consumers run steadily, while groups, topics and
 * connections come and go. Small segments cause frequent retention and compaction. The broker's memory, file
 * descriptors and timers must not grow.
 */

import { growthPerMinute, type Point, percentile } from '../support/checkers/trend.ts'
import { createTopic } from '../support/clients/partition-requests.ts'
import { sleep } from '../support/harness/process.ts'
import { measured, type Report } from '../support/harness/report.ts'
import { Follower } from './follower.ts'
import { LoadedBroker, mib, politeLine, say } from './loaded-broker.ts'
import { PacedProducer } from './paced-producer.ts'
import { problemsOf } from './polite-client.ts'
import { type Actor, groups, keys, tableReaders, topics, visitors } from './soak-actors.ts'

const SCRAPE_MS = 1_000
const smallSegments = { 'segment.bytes': '1048576', 'retention.bytes': '4194304' }
const compacted = {
  'segment.bytes': '1048576',
  'cleanup.policy': 'compact',
  'min.cleanable.dirty.ratio': '0.1',
}
const quick = {
  'log.retention.check.interval.ms': '1000',
  'log.segment.delete.delay.ms': '1000',
  'log.cleaner.backoff.ms': '1000',
  // The cache is small enough to be full before the measurement begins.
  'loggerhead.tail.cache.bytes': '16777216',
}
/**
 * The maximum growth per minute of the broker's memory (in MiB), file descriptors and timers. The limits
 * apply only to the long form, because the short form does not run long enough to distinguish growth from
 * noise.
 */
const growthMax = { memory: 0.5, descriptors: 0.5, timers: 0.5 }
const SHORT_MEMORY_MIB_MAX = 300

/** Metrics of the broker that are read every second. */
const gauges = {
  timers: 'loggerhead_timers',
  heap: 'nodejs_heap_size_used_bytes',
  external: 'nodejs_external_memory_bytes',
  groups: 'loggerhead_groups',
  topics: 'loggerhead_topics',
  connections: 'loggerhead_connections',
  sessions: 'loggerhead_fetch_sessions',
  producers: 'loggerhead_producer_ids',
} as const

type Gauge = keyof typeof gauges

export async function soak(isLong: boolean, report: Report): Promise<void> {
  const minutes = isLong ? 20 : 1 / 3
  const problems = await LoadedBroker.load(
    { settings: quick, polite: { perSecond: 100, configs: smallSegments } },
    broker => soakFor(broker, minutes, isLong),
  )
  const length = isLong ? `${minutes} minutes` : `${Math.round(minutes * 60)} seconds`
  report.judge(`${length} of mixed load: memory, descriptors and timers do not grow`, problems)
}

async function soakFor(broker: LoadedBroker, minutes: number, isLong: boolean): Promise<string[]> {
  const { polite, watch, admin, port } = broker
  await createTopic(admin, 'steady', smallSegments, 2)
  await createTopic(admin, 'keys', compacted)
  const producers: PacedProducer[] = []
  const followers: Follower[] = []
  for (const partition of [0, 1]) {
    const pace = { topic: 'steady', partition, batchBytes: 5_000, bytesPerSecond: 500_000 }
    producers.push(new PacedProducer(await broker.connect(), pace))
    followers.push(new Follower(await broker.connect(), 'steady', { partition }))
  }
  const actors: Actor[] = [
    groups(port, 'steady'),
    topics(port),
    keys(await broker.connect(), 'keys'),
    tableReaders(port, 'keys'),
    visitors(port, 'steady'),
  ]
  await polite.take()
  watch.restart()
  const series = await watchGauges(broker, minutes * 60_000)
  const growth = {
    memory: watch.memoryGrowth,
    descriptors: watch.descriptorGrowth,
    timers: growthPerMinute(series.timers),
  }
  const found: string[] = []
  for (const actor of actors) {
    await actor.stop()
    found.push(...actor.problems)
  }
  for (const producer of producers) producer.stop()
  found.push(...producers.flatMap(({ errors }) => errors), ...followers.flatMap(({ errors }) => errors))
  if (producers.some(({ heldBackBytes }) => heldBackBytes > 0)) say('a steady producer was held back')
  const seen = await polite.take()
  tell(broker, series, growth)
  say(`${actors.map(({ name, turns }) => `${name} ${turns}`).join(', ')}; polite: ${politeLine(seen)}`)
  found.push(...problemsOf(seen), ...(await undone(broker)))
  if (isLong) {
    for (const what of ['memory', 'descriptors', 'timers'] as const)
      if (growth[what] > growthMax[what])
        found.push(measured(`${what}: ${growth[what].toFixed(2)} more each minute`))
  } else if (watch.memoryPeakMiB > SHORT_MEMORY_MIB_MAX) {
    found.push(measured(`memory reached ${mib(watch.memoryPeakMiB)}`))
  }
  await broker.release()
  found.push(...(await polite.finish()))
  return found
}

async function watchGauges(broker: LoadedBroker, forMs: number): Promise<Record<Gauge, Point[]>> {
  const names = Object.keys(gauges) as Gauge[]
  const series = Object.fromEntries(names.map(name => [name, [] as Point[]])) as Record<Gauge, Point[]>
  const endAt = performance.now() + forMs
  for (let at = performance.now(); at < endAt; at = performance.now()) {
    const metrics = await broker.metrics()
    for (const name of names)
      series[name].push({ at, value: metrics.get(gauges[name])?.samples[0]?.value ?? 0 })
    await sleep(SCRAPE_MS)
  }
  return series
}

function tell(broker: LoadedBroker, series: Record<Gauge, Point[]>, growth: Record<string, number>): void {
  const { watch } = broker
  const perMinute = Object.entries(growth).map(([what, value]) => `${what} ${value.toFixed(3)}`)
  say(
    `memory at most ${mib(watch.memoryPeakMiB)}, at the end ${mib(watch.memoryEndMiB)}; growth a minute: ${perMinute.join(', ')}`,
  )
  for (const [name, points] of Object.entries(series)) {
    const unit = name === 'heap' || name === 'external' ? 2 ** 20 : 1
    const values = points.map(({ value }) => value / unit)
    const [low, high] = [percentile(values, 0), percentile(values, 1)]
    const slope = growthPerMinute(points) / unit
    say(
      `${name}: ${low.toFixed(0)} to ${high.toFixed(0)}, at the end ${values.at(-1)?.toFixed(0)}, ${slope.toFixed(3)} a minute`,
    )
  }
}

/**
 * Returns a problem if there was no retention or no compaction during the test. Without them, the test proves
 * nothing.
 */
async function undone(broker: LoadedBroker): Promise<string[]> {
  const metrics = await broker.metrics()
  const expected = ['loggerhead_retention_segments_total', 'loggerhead_compaction_rounds_total']
  return expected
    .filter(name => !metrics.get(name)?.samples.some(({ value }) => value > 0))
    .map(name => `${name} is 0`)
}
