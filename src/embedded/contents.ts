/**
 * Reads and changes the topics, records and groups of an embedded broker or cluster, without a client. Faults
 * that the program has injected do not affect these operations.
 */
import type { NewRecord } from '../protocol/new-record.ts'
import type { SubscriptionOptions, SubscriptionStatus } from '../services/bus/contract.ts'
import { expireLocks, expireMember, findGroupView, type GroupView, viewGroups } from './groups.ts'
import { type KeyValues, LiveKeyValues } from './kv/key-values.ts'
import type { LiveNodes } from './live-nodes.ts'
import {
  appendRecords,
  asBuffers,
  asJson,
  asText,
  type ReadDecoder,
  type ReadEncoding,
  type ReadOptions,
  type RecordMetadata,
  readTopicRecords,
  type TopicRecord,
} from './records.ts'
import { findSubscription, retryNow, subscribe } from './subscriptions.ts'
import {
  createTopics,
  deleteTopic,
  findTopicView,
  type NewTopicOptions,
  newTopicOf,
  type TopicView,
  viewTopics,
} from './topics.ts'
import { type Waits, waitsOf } from './waits.ts'

/** Helpers for the topics, records, groups and keys of a broker or cluster. */
export interface Contents extends Waits {
  /** The key-value store, which is created on first use. */
  readonly kv: KeyValues

  /** Returns all topics, sorted by name. Internal topics are included only if `internal` is true. */
  topics(options?: { internal?: boolean }): TopicView[]
  /**
   * Returns a topic, including an internal one, or undefined if it does not exist.
   *
   * @example
   * ```ts
   * await broker.produce('orders', { value: 'tea' })
   * broker.topic('orders')?.partitions[0]?.endOffset // 1
   * ```
   */
  topic(name: string): TopicView | undefined
  /**
   * Creates a topic, and resolves once clients can use it. Throws a `KafkaError` if it cannot be created, for
   * example with `TOPIC_ALREADY_EXISTS`.
   *
   * @example
   * ```ts
   * await broker.createTopic('prices', { partitions: 3, config: { 'cleanup.policy': ['compact'] } })
   * ```
   */
  createTopic(name: string, options?: NewTopicOptions): Promise<TopicView>
  /**
   * Deletes a topic, its records and the offsets that groups have committed for it. Throws a `KafkaError`
   * with `UNKNOWN_TOPIC_OR_PARTITION` if it does not exist.
   */
  deleteTopic(name: string): Promise<void>

  /**
   * Returns the records that a `read_committed` consumer can currently read, sorted by partition and offset.
   * `as` selects how they are decoded: as `text` (the default), as a `buffer`, as `json`, or with their
   * `schema` from the registry. Throws a `KafkaError` if the topic does not exist, and a `SyntaxError` if a
   * value cannot be decoded.
   *
   * @example
   * ```ts
   * await broker.produce('orders', { value: { total: 5 } })
   * const [order] = await broker.records<{ total: number }>('orders', { as: 'json' })
   * order?.value.total // 5
   * ```
   */
  records(topic: string, options?: ReadOptions & { as?: 'text' }): Promise<TopicRecord[]>
  records(
    topic: string,
    options: ReadOptions & { as: 'buffer' },
  ): Promise<TopicRecord<Buffer | null, Buffer>[]>
  records<Value = unknown>(
    topic: string,
    options: ReadOptions & { as: 'json' },
  ): Promise<TopicRecord<Value>[]>
  records<Value = unknown, Key = string>(
    topic: string,
    options: ReadOptions & { as: 'schema' },
  ): Promise<TopicRecord<Value, string, Key>[]>
  /**
   * Appends one or more records, and returns the partition and offset of each. A missing topic is created
   * unless `auto.create.topics.enable` is false. Throws a `KafkaError` if the broker rejects the records.
   *
   * @example
   * ```ts
   * await broker.produce('orders', { key: 'o-1', value: { item: 'tea' }, headers: { source: 'shop' } })
   * // { partition: 0, offset: 0 }
   * await broker.produce('orders', [{ value: 'milk' }, { value: 'bread' }])
   * // [{ partition: 0, offset: 1 }, { partition: 0, offset: 2 }]
   * ```
   */
  produce(topic: string, record: NewRecord): Promise<RecordMetadata>
  produce(topic: string, records: readonly NewRecord[]): Promise<RecordMetadata[]>
  /**
   * Compacts a topic immediately, up to its last record, and resolves once consumers can see the result.
   * Tombstones are kept for `delete.retention.ms` after the first compaction. Compaction stops at the first
   * open transaction, and at the first batch younger than `min.compaction.lag.ms`. Throws a `KafkaError` if
   * the topic does not exist, is internal or tiered, or its `cleanup.policy` does not include `compact`.
   *
   * @example
   * ```ts
   * await broker.createTopic('prices', { config: { 'cleanup.policy': ['compact'] } })
   * await broker.produce('prices', [{ key: 'tea', value: '3' }, { key: 'tea', value: '4' }])
   * await broker.compact('prices')
   * await broker.records('prices') // [{ offset: 1, key: 'tea', value: '4', … }]
   * ```
   */
  compact(topic: string): Promise<void>
  /**
   * Immediately deletes the records that exceed `retention.ms` or `retention.bytes` in each partition, and
   * the finished jobs that exceed `loggerhead.finished.retention.ms`. Resolves once consumers can see the
   * result. A record's age is based on its timestamp. Throws a `KafkaError` if the topic does not exist, is
   * internal, or its `cleanup.policy` does not include `delete`.
   *
   * @example
   * ```ts
   * await broker.createTopic('clicks', { config: { 'retention.ms': 60_000 } })
   * await broker.produce('clicks', [{ value: 'old', timestamp: Date.now() - 61_000 }, { value: 'new' }])
   * await broker.applyRetention('clicks')
   * await broker.records('clicks') // [{ offset: 1, value: 'new', … }]
   * ```
   */
  applyRetention(topic: string): Promise<void>

  /** Returns all groups, sorted by ID. */
  groups(): Promise<GroupView[]>
  /**
   * Returns a group with its members, committed offsets and lag, or undefined if it does not exist.
   *
   * @example
   * ```ts
   * const billing = await broker.group('billing')
   * console.log(billing?.state, billing?.lag) // Stable 0
   * ```
   */
  group(id: string): Promise<GroupView | undefined>
  /**
   * Removes a member from its group as if its session had timed out, so that you can test a consumer crash
   * without waiting. Throws a `KafkaError` if the member does not exist.
   *
   * @example
   * ```ts
   * const { members } = await broker.waitForGroup('billing')
   * for (const { id } of members) await broker.expireMember('billing', id)
   * ```
   */
  expireMember(group: string, id: string): Promise<void>
  /**
   * Expires all of a share group's record locks, so that a test does not have to wait 30 seconds. Each
   * affected delivery counts as failed, and the record is redelivered unless it has reached the delivery
   * limit. Throws a `KafkaError` if the share group does not exist.
   *
   * @example
   * ```ts
   * await broker.expireLocks('mailer') // a job that hangs is delivered again
   * ```
   */
  expireLocks(group: string): Promise<void>

  /**
   * Creates a subscription that pushes events from topics to a URL, and returns its signing secret. This does
   * not require the `events` option. If the subscription already exists, its options are replaced and it gets
   * an additional secret.
   *
   * @example
   * ```ts
   * await broker.createTopic('orders')
   * const sink = 'http://localhost:3000/hook'
   * const { secret } = await broker.subscribe('billing', { topics: ['orders'], sink })
   * await broker.produce('orders', { value: { total: 5 } }) // the sink receives a POST
   * ```
   */
  subscribe(name: string, options: SubscriptionOptions): Promise<{ secret: string }>
  /**
   * Returns the state and counters of a subscription, or undefined if it does not exist.
   *
   * @example
   * ```ts
   * const billing = await broker.subscription('billing')
   * billing?.retries // 1, after the sink has responded with status 500
   * ```
   */
  subscription(name: string): Promise<SubscriptionStatus | undefined>
  /**
   * Makes a subscription's pending retries due immediately, so that a test does not have to wait for the
   * back-off. Does not wait for the attempts to finish. Throws if the subscription does not exist.
   *
   * @example
   * ```ts
   * await broker.retryNow('billing') // the failed event is delivered again
   * ```
   */
  retryNow(name: string): Promise<void>
}

/** The contents of the brokers that run now. */
export class LiveContents implements Contents {
  readonly kv: LiveKeyValues<string>
  readonly waitForRecords: Waits['waitForRecords']
  readonly waitForRecord: Waits['waitForRecord']
  readonly waitForGroup: Waits['waitForGroup']
  readonly waitForNoLag: Waits['waitForNoLag']
  protected readonly nodes: LiveNodes

  constructor(nodes: LiveNodes, kv = LiveKeyValues.of(nodes)) {
    this.nodes = nodes
    this.kv = kv
    const waits = waitsOf(this, nodes.clock)
    this.waitForRecords = waits.waitForRecords
    this.waitForRecord = waits.waitForRecord
    this.waitForGroup = waits.waitForGroup
    this.waitForNoLag = waits.waitForNoLag
  }

  topics({ internal = false }: { internal?: boolean } = {}): TopicView[] {
    return viewTopics(this.nodes, internal)
  }

  topic(name: string): TopicView | undefined {
    return findTopicView(this.nodes, name)
  }

  async createTopic(name: string, options: NewTopicOptions = {}): Promise<TopicView> {
    await createTopics(this.nodes, [newTopicOf(name, options)])
    return this.topic(name)!
  }

  deleteTopic(name: string): Promise<void> {
    return deleteTopic(this.nodes, name)
  }

  async records<Found>(topic: string, options: ReadOptions & { as?: ReadEncoding } = {}): Promise<Found[]> {
    const read = (decoder: ReadDecoder) =>
      readTopicRecords(this.nodes, topic, options, decoder) as Promise<Found[]>
    if (options.as === 'schema')
      return read((await import('./schema-records.ts')).asSchema(this.nodes, topic))
    if (options.as === 'buffer') return read(asBuffers)
    return read(options.as === 'json' ? asJson : asText)
  }

  produce(topic: string, record: NewRecord): Promise<RecordMetadata>
  produce(topic: string, records: readonly NewRecord[]): Promise<RecordMetadata[]>
  async produce(topic: string, records: NewRecord | readonly NewRecord[]): Promise<unknown> {
    const places = await appendRecords(this.nodes, topic, [records].flat())
    return Array.isArray(records) ? places : places[0]
  }

  async compact(topic: string): Promise<void> {
    return (await import('./cleanup.ts')).compactTopic(this.nodes, topic)
  }

  async applyRetention(topic: string): Promise<void> {
    return (await import('./cleanup.ts')).applyRetention(this.nodes, topic)
  }

  groups(): Promise<GroupView[]> {
    return viewGroups(this.nodes)
  }

  group(id: string): Promise<GroupView | undefined> {
    return findGroupView(this.nodes, id)
  }

  expireMember(group: string, id: string): Promise<void> {
    return expireMember(this.nodes, group, id)
  }

  expireLocks(group: string): Promise<void> {
    return expireLocks(this.nodes, group)
  }

  subscribe(name: string, options: SubscriptionOptions): Promise<{ secret: string }> {
    return subscribe(this.nodes, name, options)
  }

  subscription(name: string): Promise<SubscriptionStatus | undefined> {
    return findSubscription(this.nodes, name)
  }

  retryNow(name: string): Promise<void> {
    return retryNow(this.nodes, name)
  }
}
