/**
 * The topic of a mirror. Each transaction has records, and the checkpoint that they reach:
 *
 *     record       key, value or tombstone, and the headers of a CloudEvent
 *     checkpoint   JSON in the metadata of an offset of the group `mirror.NAME`
 *
 * Invariants:
 * - `open` fences the earlier owner before it reads the checkpoint. So nobody commits a revision twice.
 * - A key stays in its partition when the topic gets more, because compaction works within one partition.
 */
import { isUtf8 } from 'node:buffer'
import * as v from 'valibot'
import { describeConfigs } from '../../../client/admin/configs.ts'
import { fetchStableMetadata } from '../../../client/group-offsets.ts'
import type { KafkaClient } from '../../../client/kafka-client.ts'
import { partitionOfKey } from '../../../client/murmur2.ts'
import { readBounds } from '../../../client/offsets.ts'
import { PartitionFetcher } from '../../../client/partition-fetcher.ts'
import { TransactionalProducer } from '../../../client/records/transactional-producer.ts'
import { requireNamedTopic } from '../../../client/share/share-start.ts'
import type { KeyValue } from '../../../kv/messages.ts'
import { KafkaError } from '../../../protocol/errors.ts'
import { fingerprint } from '../../../security/hashes.ts'
import { type MirrorDefinition, mirrorGroupOf } from './definition.ts'

const BATCH_BYTES = 256 << 10
const BUFFER_BYTES = 2 << 20
/** A longer key is no `subject`: a sink may get that in a header. */
const SUBJECT_BYTES_MAX = 1_024

const Checkpoint = v.object({
  /** The id of the mirror. */
  mirror: v.string(),
  topicId: v.string(),
  partitions: v.pipe(v.number(), v.safeInteger(), v.minValue(1)),
  revision: v.pipe(v.number(), v.safeInteger(), v.minValue(1)),
  /** The store's timeline, to which the revision belongs. Earlier builds did not write it. */
  timeline: v.optional(v.string()),
})
type Checkpoint = v.InferOutput<typeof Checkpoint>

export class MirrorTarget {
  readonly #client: KafkaClient
  readonly #mirror: MirrorDefinition
  readonly #producer: TransactionalProducer
  #checkpoint: Checkpoint
  /** The largest change that was written, for the message if the topic refuses it. */
  #largest = { revision: 0, bytes: 0 }

  static async open(client: KafkaClient, mirror: MirrorDefinition, timeoutMs: number): Promise<MirrorTarget> {
    const transactionalId = mirrorGroupOf(mirror.name)
    await requireNamedTopic(client, mirror.topic, false)
    const { topicId, partitions } = client.view.topics.get(mirror.topic)!
    const bytesMax = Number((await settingOf(client, mirror.topic, 'max.message.bytes')) ?? Infinity)
    const sizes = { batchBytes: Math.min(BATCH_BYTES, bytesMax / 2), bufferBytes: BUFFER_BYTES }
    const producer = await TransactionalProducer.open(client, { transactionalId, timeoutMs, ...sizes })
    const stored = await readCheckpoint(client, mirror)
    const isValid = stored?.mirror === mirror.id && stored.topicId === topicId
    const empty = { mirror: mirror.id, topicId, partitions: partitions.length, revision: 0 }
    return new MirrorTarget(client, mirror, producer, isValid ? stored : empty)
  }

  private constructor(
    client: KafkaClient,
    mirror: MirrorDefinition,
    producer: TransactionalProducer,
    checkpoint: Checkpoint,
  ) {
    this.#client = client
    this.#mirror = mirror
    this.#producer = producer
    this.#checkpoint = checkpoint
  }

  /** The revision that the committed records show. 0 if it is unknown. */
  get revision(): number {
    return this.#checkpoint.revision
  }

  get timeline(): string | undefined {
    return this.#checkpoint.timeline
  }

  partitionOf(key: Buffer): number {
    return partitionOfKey(key, this.#checkpoint.partitions)
  }

  put({ key, value, modRevision, createRevision }: KeyValue): Promise<void> {
    const bytes = key.length + value.length
    if (bytes > this.#largest.bytes) this.#largest = { revision: modRevision, bytes }
    const attributes = { type: 'loggerhead.kv.put', revision: modRevision, createrevision: createRevision }
    return this.#write(key, value, attributes, this.partitionOf(key))
  }

  delete(key: Buffer, revision: number, partition = this.partitionOf(key)): Promise<void> {
    return this.#write(key, null, { type: 'loggerhead.kv.delete', revision }, partition)
  }

  /** Commits the records since the last commit. They must have all changes up to a revision. */
  async commit(revision: number, timeline: string): Promise<void> {
    const { name, topic } = this.#mirror
    const checkpoint = { ...this.#checkpoint, revision, timeline }
    await this.#producer.flush().catch(error => this.#explain(error))
    // With the offset −1, Kafka's tools show no lag for a group that reads nothing.
    const at = { topic, partition: 0, offset: -1 }
    await this.#producer.sendOffset(mirrorGroupOf(name), at, JSON.stringify(checkpoint))
    this.#requireSameTopic()
    await this.#producer.commit()
    this.#checkpoint = checkpoint
  }

  /** Takes back the records since the last commit. Readers of committed records wait until then. */
  abort(): Promise<void> {
    return this.#producer.abort()
  }

  /** Throws if the topic was deleted. A mirror without changes would not notice that. */
  async verify(): Promise<void> {
    await this.#client.refresh([this.#mirror.topic])
    this.#requireSameTopic()
  }

  /** Returns a reader of the committed records that the topic has now. */
  async read(): Promise<PartitionFetcher> {
    const { topic } = this.#mirror
    const all = this.#client.view.topics.get(topic)!.partitions.map((_, partition) => ({ topic, partition }))
    // The last stable offset may be before committed records, if another producer has an open transaction.
    const bounds = await readBounds(this.#client, all)
    // Keys that return later would get no tombstone.
    if (bounds.some(({ isHeld }) => isHeld))
      throw new KafkaError(
        'OFFSET_NOT_AVAILABLE',
        `${topic} may have newer records in the bucket; see loggerhead remote adopt`,
      )
    const positions = bounds.map(one => ({ ...one, offset: one.start, endOffset: one.end }))
    return new PartitionFetcher(this.#client, positions, {
      isolation: 'read-committed',
      maxBytes: BATCH_BYTES,
      headersMax: 0,
    })
  }

  #write(key: Buffer, value: Buffer | null, own: { type: string; revision: number }, partition: number) {
    const { name, topic } = this.#mirror
    const isText = key.length <= SUBJECT_BYTES_MAX && isUtf8(key) && !/\p{Cc}/u.test(String(key))
    const attributes = {
      specversion: '1.0',
      id: `${own.revision}-${fingerprint('sha256', key).slice(0, 16)}`,
      source: `/mirrors/${name}`,
      ...own,
      ...(isText && { subject: key }),
    }
    const headers = Object.entries(attributes).map(([key, value]) => ({
      key: `ce_${key}`,
      value: `${value}`,
    }))
    const record = { key, value, headers, partition, timestamp: this.#client.clock.wall() }
    return this.#producer.send(topic, record).catch(error => this.#explain(error))
  }

  #requireSameTopic(): void {
    const { topic } = this.#mirror
    if (this.#client.view.topicIdOf(topic) !== this.#checkpoint.topicId)
      throw new KafkaError('UNKNOWN_TOPIC_ID', `the topic ${topic} was deleted`)
  }

  #explain(error: unknown): never {
    if (!(error instanceof KafkaError) || error.error !== 'MESSAGE_TOO_LARGE') throw error
    const { revision, bytes } = this.#largest
    const problem = `revision ${revision} has a key and a value of ${bytes} bytes`
    throw new KafkaError(
      error.error,
      `${problem}: raise max.message.bytes of the topic ${this.#mirror.topic}`,
    )
  }
}

/** Returns a setting of a topic, or undefined if the user may not read it. */
export async function settingOf(client: KafkaClient, topic: string, name: string) {
  try {
    const [setting] = await describeConfigs(client, { type: 'topic', name: topic }, [name])
    return setting?.value ?? undefined
  } catch (error) {
    if (error instanceof KafkaError && error.error === 'TOPIC_AUTHORIZATION_FAILED') return undefined
    throw error
  }
}

/** Returns the last checkpoint, unless it has expired or somebody has overwritten it. */
async function readCheckpoint(client: KafkaClient, { name, topic }: MirrorDefinition) {
  const metadata = await fetchStableMetadata(client, mirrorGroupOf(name), { topic, partition: 0 })
  const parsed = v.safeParse(v.pipe(v.string(), v.parseJson(), Checkpoint), metadata)
  return parsed.success ? parsed.output : undefined
}
