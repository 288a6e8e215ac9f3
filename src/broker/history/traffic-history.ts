/**
 * Remembers the rates at which clients have written and read each topic on this broker.
 *
 * Invariants: a sample costs one step for each topic, whatever its partitions. Only a topic with traffic in
 * the window has a ring. Rings belong to topic ids, so a topic that is created again begins without one.
 */
import type { TopicImage } from '../../cluster/metadata/metadata-image.ts'
import type { TopicTraffic } from '../../cluster/partitions/topic-traffic.ts'
import type { BrokerContext } from '../dispatch/broker-context.ts'
import { SampleRing, SampleTable, SLOTS, slotAt, windowOf } from './sample-table.ts'

type Parts = Pick<BrokerContext, 'backgroundWork' | 'clock' | 'cluster'>

/** Amounts per second. */
export type TrafficRates = [recordsIn: number, bytesIn: number, bytesOut: number]

export interface TrafficWindow {
  /** `brokers` is the number of brokers that were up. Null stands for a slot without a sample. */
  readonly samples: ({ rates: TrafficRates; brokers: number } | null)[]
  /** Whether the traffic of some topic is missing, because too many topics had traffic. */
  readonly isOverLimit: boolean
}

/** Their rings take 4.3 MB. */
const HISTORY_TOPICS_MAX = 2_000
/** A late timer skips a slot or two. After a longer pause, the broker was frozen, and that is a gap. */
const SPAN_SLOTS_MAX = 3
const NONE: TrafficRates = [0, 0, 0]

export class TrafficHistory {
  readonly #parts: Parts
  readonly #topics = new SampleTable(HISTORY_TOPICS_MAX, NONE.length)
  /** The counters at the last sample. */
  readonly #counted = new WeakMap<TopicTraffic, TrafficRates>()
  #brokers = new SampleRing()
  #last: { slot: number; monoMs: number }
  #overLimitSlot = -Infinity

  constructor(parts: Parts) {
    this.#parts = parts
    this.#last = { slot: slotAt(parts.clock.wall()), monoMs: parts.clock.mono() }
  }

  /** Records the rates since the previous sample. */
  async sample(): Promise<void> {
    const { clock, cluster, backgroundWork } = this.#parts
    const now = { slot: slotAt(clock.wall()), monoMs: clock.mono() }
    const { slot } = now
    if (slot < this.#last.slot) this.clear() // the clock was set back
    if (slot === this.#last.slot) return
    const from = slot - this.#last.slot <= SPAN_SLOTS_MAX ? this.#last.slot + 1 : slot
    const seconds = Math.max(1, now.monoMs - this.#last.monoMs) / 1_000
    this.#last = now
    this.#topics.sweep(slot, topicId => !cluster.metadata.findTopicById(topicId))
    for (const [name, traffic] of cluster.partitions.traffic) {
      const nextTurn = backgroundWork.pause()
      if (nextTurn) await nextTurn
      if (this.#last !== now) return // cleared meanwhile
      const growth = this.#growthOf(traffic)
      const topic = growth && cluster.metadata.findTopic(name)
      if (!topic) continue
      const ring = this.#topics.ensure(topic.topicId)
      if (!ring) this.#overLimitSlot = slot
      ring?.write(
        from,
        slot,
        growth.map(amount => amount / seconds),
      )
    }
    this.#brokers.write(from, slot, [Math.max(1, cluster.nodes.length)])
  }

  /** Returns the sums over the topics that `counts` accepts, for the window that ends now. */
  async read(counts: (topic: TopicImage) => boolean, only?: TopicImage): Promise<TrafficWindow> {
    const { clock, cluster, backgroundWork } = this.#parts
    const lastSlot = slotAt(clock.wall())
    const samples = windowOf(lastSlot, slot => {
      const brokers = this.#brokers.read(slot)
      return Number.isNaN(brokers) ? null : { rates: [...NONE] as TrafficRates, brokers }
    })
    const { rings } = this.#topics
    for (const topicId of only ? [only.topicId] : [...rings.keys()]) {
      const nextTurn = backgroundWork.pause()
      if (nextTurn) await nextTurn
      const [ring, topic] = [rings.get(topicId), cluster.metadata.findTopicById(topicId)]
      if (!ring || !topic || !counts(topic)) continue
      for (const [at, sample] of samples.entries())
        for (let series = 0; sample && series < NONE.length; series++)
          sample.rates[series]! += ring.read(lastSlot - SLOTS + 1 + at, series) || 0
    }
    const isOverLimit = this.#overLimitSlot > lastSlot - SLOTS && !(only && rings.has(only.topicId))
    return { samples, isOverLimit }
  }

  clear(): void {
    const { clock, cluster } = this.#parts
    this.#topics.rings.clear()
    this.#brokers = new SampleRing()
    this.#overLimitSlot = -Infinity
    this.#last = { slot: slotAt(clock.wall()), monoMs: clock.mono() }
    for (const traffic of cluster.partitions.traffic.values()) this.#growthOf(traffic)
  }

  /** Returns how much the counters have grown since the last call, or undefined if they have not. */
  #growthOf(traffic: TopicTraffic): TrafficRates | undefined {
    const { messagesIn, bytesIn, bytesOut } = traffic
    const before = this.#counted.get(traffic) ?? NONE
    if (bytesIn === before[1] && bytesOut === before[2]) return undefined
    this.#counted.set(traffic, [messagesIn, bytesIn, bytesOut])
    return [messagesIn - before[0], bytesIn - before[1], bytesOut - before[2]]
  }
}
