/**
 * Knows all topics with their sizes and rates. A rate is the growth of the brokers' counters since the
 * previous reading, so the first reading of a visit has none.
 */
import type { Unavailable, ViewOutput } from '../../../broker/introspection/introspection.ts'
import { onTopic } from '../../api/rights.ts'
import type { ServiceHost } from '../../service.ts'
import type { ConsoleCall } from '../route.ts'
import { byName, CachedValue, describable, forEachInTurns, gather } from './gather.ts'

const COUNTERS = ['recordsIn', 'bytesIn', 'bytesOut'] as const

/** The amounts that clients write and read in a second. */
export type TopicRates = Record<(typeof COUNTERS)[number], number>

/** `records` counts offsets, so it includes transaction markers and the gaps that compaction leaves. */
type Load = TopicRates & { bytes: number; records: number }
type Reading = ViewOutput<'topicLoads'>['rows'][number]

interface Loads {
  readonly byTopic: ReadonlyMap<string, Load>
  readonly byBroker: ReadonlyMap<number, TopicRates>
  readonly silent: Unavailable[]
}

/** After a longer pause, the growth of a counter says nothing about the present. */
const PAUSE_MS_MAX = 10_000
const REST_MS_PER_ROW = 0.3
const NO_LOAD: Load = { bytes: 0, records: 0, recordsIn: 0, bytesIn: 0, bytesOut: 0 }

export class TopicStats {
  readonly topics: CachedValue<ViewOutput<'topicList'>['rows']>
  readonly loads: CachedValue<Loads>
  readonly #host: ServiceHost
  /** The previous readings, by broker and topic. */
  #last = { readings: new Map<string, Reading>(), expiresAt: -Infinity }

  constructor(host: ServiceHost) {
    const { clock, membership } = host
    this.#host = host
    this.loads = new CachedValue(clock, () => this.#readLoads())
    this.topics = new CachedValue(clock, async () => {
      const { rows } = await gather(host, 'topicList', { nodeIds: [membership.nodeId] })
      return { value: rows.sort(byName), restMs: rows.length * REST_MS_PER_ROW }
    })
  }

  async #readLoads() {
    const { clock } = this.#host
    const last = clock.mono() < this.#last.expiresAt ? this.#last.readings : undefined
    const { rows, silent } = await gather(this.#host, 'topicLoads')
    const readings = new Map<string, Reading>()
    const [byTopic, byBroker] = [new Map<string, Load>(), new Map<number, Load>()]
    await forEachInTurns(this.#host, rows, now => {
      const key = `${now.nodeId} ${now.name}`
      if (readings.has(key)) return
      readings.set(key, now)
      const load = loadOf(now, last?.get(key))
      byTopic.set(now.name, sumOf(load, byTopic.get(now.name)))
      byBroker.set(now.nodeId, sumOf(load, byBroker.get(now.nodeId)))
    })
    const restMs = rows.length * REST_MS_PER_ROW
    this.#last = { readings, expiresAt: clock.mono() + restMs + PAUSE_MS_MAX }
    return { value: { byTopic, byBroker, silent }, restMs }
  }
}

function loadOf(now: Reading, before = now): Load {
  const load = { ...NO_LOAD, bytes: now.bytes, records: now.records }
  // Counters begin again when their broker restarts, or their topic is created again.
  if (now.atMs > before.atMs)
    for (const name of COUNTERS)
      load[name] = (1_000 * Math.max(0, now[name] - before[name])) / (now.atMs - before.atMs)
  return load
}

function sumOf(a: Load, b = NO_LOAD): Load {
  return {
    bytes: a.bytes + b.bytes,
    records: a.records + b.records,
    recordsIn: a.recordsIn + b.recordsIn,
    bytesIn: a.bytesIn + b.bytesIn,
    bytesOut: a.bytesOut + b.bytesOut,
  }
}

/**
 * Returns the topics that the caller may describe, in the order of their names. The total leaves out the
 * internal ones.
 */
export async function visibleTopics(call: ConsoleCall) {
  const stats = call.singleton(TopicStats)
  const [all, loads] = await Promise.all([stats.topics.read(), stats.loads.read()])
  const maySee = describable(call, onTopic)
  const topics: ((typeof all)[number] & { load: Load })[] = []
  let total = NO_LOAD
  await forEachInTurns(call.host, all, topic => {
    if (!maySee(topic.name)) return
    const load = loads.byTopic.get(topic.name) ?? NO_LOAD
    topics.push({ ...topic, load })
    if (!topic.isInternal) total = sumOf(total, load)
  })
  return { topics, total, loads }
}
