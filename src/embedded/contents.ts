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

/** The topics, records, groups and keys of a broker or a cluster. */
export interface Contents extends Waits {
  /** The key-value store. It is created when it is used for the first time. */
  readonly kv: KeyValues

  /**
   * Returns all topics, sorted by name. If `internal` is true, topics that the broker itself writes are
   * included.
   */
  topics(options?: { internal?: boolean }): TopicView[]
  /** Returns one topic, which may be internal, or undefined if it does not exist. */
  topic(name: string): TopicView | undefined
  /**
   * Creates a topic, and resolves when clients can use it. Throws a `KafkaError` if it cannot be created.
   *
   * @example
   * ```ts
   * await broker.createTopic('prices', { partitions: 3, config: { 'cleanup.policy': ['compact'] } })
   * ```
   */
  createTopic(name: string, options?: NewTopicOptions): Promise<TopicView>
  /** Deletes a topic with its records and the offsets that groups have committed for it. */
  deleteTopic(name: string): Promise<void>

  /**
   * Returns the records that a consumer with `read_committed` can read now. `as` selects text (the default),
   * buffers, values parsed from JSON, or values that are decoded with their schemas from the registry.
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
   * Appends one record or several, and returns the partition and offset of each. Creates a missing topic,
   * unless `auto.create.topics.enable` is off. Throws a `KafkaError` if the broker refuses the records.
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
   * Compacts a topic now, up to its last record, and resolves when consumers see the result. A tombstone
   * stays for `delete.retention.ms` after the first compaction. Compaction ends at the first open
   * transaction, and at the first batch that is younger than `min.compaction.lag.ms`. Throws a `KafkaError`
   * if the topic does not exist, is internal or tiered, or lacks `compact` in its `cleanup.policy`.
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
   * Deletes the oldest records of each partition now, as far as `retention.ms` or `retention.bytes` allows,
   * and resolves when consumers see the result. The age of a record is that of its timestamp. Throws a
   * `KafkaError` if the topic does not exist, is internal, or lacks `delete` in its `cleanup.policy`.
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

  /** Returns all groups, sorted by id. */
  groups(): Promise<GroupView[]>
  /** Returns one group with its members, committed offsets and lag, or undefined if it does not exist. */
  group(id: string): Promise<GroupView | undefined>
  /**
   * Removes a member from its group as if its session had timed out, so that a test of a crash need not wait
   * for that. Throws a `KafkaError` if there is no such member.
   *
   * @example
   * ```ts
   * const { members } = await broker.waitForGroup('billing')
   * for (const { id } of members) await broker.expireMember('billing', id)
   * ```
   */
  expireMember(group: string, id: string): Promise<void>
  /**
   * Ends all locks of a share group as if their time was over, so that a test need not wait 30 seconds. Each
   * of these deliveries has failed: the record comes again, unless it has reached the delivery limit. Throws
   * a `KafkaError` if there is no such share group.
   *
   * @example
   * ```ts
   * await broker.expireLocks('mailer') // a job that hangs is delivered again
   * ```
   */
  expireLocks(group: string): Promise<void>

  /**
   * Lets the broker push the events of topics to a URL, and returns the secret of its signatures. This needs
   * no open port. If the subscription exists, it gets these options and a further secret.
   *
   * @example
   * ```ts
   * await broker.createTopic('orders')
   * const sink = 'http://localhost:3000/hook'
   * const { secret } = await broker.subscribe('billing', { topics: ['orders'], sink })
   * await broker.produce('orders', { value: { total: 5 } }) // the sink gets a POST
   * ```
   */
  subscribe(name: string, options: SubscriptionOptions): Promise<{ secret: string }>
  /**
   * Returns the state and the counters of a subscription, or undefined if it does not exist.
   *
   * @example
   * ```ts
   * const billing = await broker.subscription('billing')
   * billing?.retries // 1, after the sink has responded with status 500
   * ```
   */
  subscription(name: string): Promise<SubscriptionStatus | undefined>
  /**
   * Makes the retries that wait in a subscription due now, so that a test need not wait for the back-off. It
   * does not wait for their attempts. Throws if there is no such subscription.
   *
   * @example
   * ```ts
   * await broker.retryNow('billing') // the sink gets the failed event again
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
