/**
 * The subscriptions of a consumer group's members. Equal subscriptions are kept once, because most
 * members of a group have the same one.
 */

import { LongKeyMap } from '../../../base/collections/long-key-map.ts'
import { adjustCount } from '../../../base/collections/maps.ts'
import { fitsTopicName } from '../../../storage/log/segment-names.ts'
import { estimateHeapBytes } from '../group-memory.ts'
import type { SlicedWork } from '../heartbeat/pace.ts'
import type { TopicDirectory, TopicLayout } from '../topic-directory.ts'
import type { ConsumerMetadata } from './consumer-records.ts'
import { RegexSubscription } from './regex-subscription.ts'

export interface ConsumerSubscription {
  readonly key: string
  readonly names: ReadonlySet<string>
  readonly regex: string | null
  members: number
}

export class ConsumerSubscriptions {
  readonly #byKey = new LongKeyMap<ConsumerSubscription>()
  readonly #byMember = new WeakMap<ConsumerMetadata, ConsumerSubscription>()
  /** For each topic and each expression, the number of subscriptions that name it. */
  readonly #names = new LongKeyMap<number>()
  readonly #sources = new Map<string, number>()
  readonly regexes = new Map<string, RegexSubscription>()
  #bytes = 0

  /** An estimate of the memory that the subscriptions take, apart from the members' own lists of names. */
  get bytes(): number {
    let bytes = this.#bytes
    for (const regex of this.regexes.values()) bytes += regex.bytes
    return bytes
  }

  /** Returns the subscription of a member. Members with equal subscriptions get the same object. */
  of(metadata: ConsumerMetadata): ConsumerSubscription {
    return this.#byMember.get(metadata)!
  }

  add(metadata: ConsumerMetadata): ConsumerSubscription {
    const names = new Set(metadata.subscribedTopicNames.toSorted())
    const regex = metadata.subscribedTopicRegex || null
    const key = JSON.stringify([regex, ...names])
    const subscription = this.#byKey.get(key) ?? { key, names, regex, members: 0 }
    this.#byMember.set(metadata, subscription)
    if (subscription.members++ > 0) return subscription
    this.#byKey.set(key, subscription)
    this.#bytes += estimateHeapBytes(subscription)
    for (const name of names) adjustCount(this.#names, name, 1)
    if (regex !== null && adjustCount(this.#sources, regex, 1) === 1)
      this.regexes.set(regex, new RegexSubscription(regex))
    return subscription
  }

  remove(metadata: ConsumerMetadata): ConsumerSubscription {
    const subscription = this.of(metadata)
    const { key, names, regex } = subscription
    if (--subscription.members > 0) return subscription
    this.#byKey.delete(key)
    this.#bytes -= estimateHeapBytes(subscription)
    for (const name of names) adjustCount(this.#names, name, -1)
    if (regex !== null && adjustCount(this.#sources, regex, -1) === 0) this.regexes.delete(regex)
    return subscription
  }

  has(topic: string): boolean {
    return this.#names.has(topic) || this.regexes.values().some(({ topics }) => topics.has(topic))
  }

  /** Returns whether one member subscribes to a topic. */
  includes(metadata: ConsumerMetadata, topic: string): boolean {
    const { names, regex } = this.of(metadata)
    return names.has(topic) || this.regexes.get(regex ?? '')?.topics.has(topic) === true
  }

  /** Returns the topics of one subscription, or of all. */
  topicsOf(subscription?: ConsumerSubscription): Set<string> {
    const topics = new Set((subscription?.names ?? this.#names).keys().filter(fitsTopicName))
    const sources = subscription ? [subscription.regex ?? ''] : this.regexes.keys()
    for (const source of sources) for (const name of this.regexes.get(source)?.topics ?? []) topics.add(name)
    return topics
  }

  /** Returns the topics that exist of some subscriptions. Those with the same topics share an array. */
  *layoutsOf(
    subscriptions: readonly ConsumerSubscription[],
    topics: TopicDirectory,
  ): SlicedWork<Map<ConsumerSubscription, TopicLayout[]>> {
    const layouts = new Map<string, TopicLayout | undefined>()
    const layoutOf = (name: string) =>
      (layouts.has(name) ? layouts : layouts.set(name, topics.findLayout(name))).get(name)
    const byNames = new LongKeyMap<TopicLayout[]>()
    const result = new Map<ConsumerSubscription, TopicLayout[]>()
    for (const subscription of new Set(subscriptions)) {
      const own = [...this.topicsOf(subscription)].sort().flatMap(name => layoutOf(name) ?? [])
      const key = own.map(({ name }) => name).join()
      if (!byNames.has(key)) byNames.set(key, own)
      result.set(subscription, byNames.get(key)!)
      yield
    }
    return result
  }
}
