/**
 * Writes the events of one bucket to one topic, as the user who has set its notifications. Each transaction
 * also commits the sequence of its last event, as an offset of a group. That group and the transactional id
 * are `__bucket.NAME:TOPIC`.
 *
 * Invariant: `open` fences every earlier producer with this id before it reads the position. So no event is
 * committed twice, also if a former leader still runs. After an error, the producer must be closed.
 */
import { fetchStableMetadata } from '../../../client/group-offsets.ts'
import type { KafkaClient } from '../../../client/kafka-client.ts'
import { TransactionalProducer } from '../../../client/records/transactional-producer.ts'
import { requireNamedTopic } from '../../../client/share/share-start.ts'
import type { ServiceHost } from '../../service.ts'
import { type listEvents, matches } from '../state/events.ts'
import type { BucketLog } from '../state/machine.ts'
import type { Notifications } from '../state/model.ts'

type Page = Awaited<ReturnType<typeof listEvents>>

/** The longest time for which the transaction of a lost leader holds up consumers. */
const TIMEOUT_MS = 30_000
/** Number of records after which a transaction takes no further event. */
const RECORDS_MAX = 1_000

export class EventProducer {
  readonly #host: ServiceHost<never>
  readonly #bucket: BucketLog
  readonly #topic: string
  readonly #id: string
  readonly #client: KafkaClient
  #producer: TransactionalProducer | undefined
  /** The sequence of the last event that is committed. */
  #position = 0
  /** Starts at one, so that a partition which refuses records leaves few aborted ones in the others. */
  #recordsMax = 1

  constructor(host: ServiceHost<never>, bucket: BucketLog, topic: string, client: KafkaClient) {
    this.#host = host
    this.#bucket = bucket
    this.#topic = topic
    this.#id = `${bucket.topic}:${topic}`
    this.#client = client
  }

  async open(): Promise<void> {
    const { topic, id } = this.#bucket
    await this.#client.requireTopic(topic, { allowCreate: false })
    const options = { transactionalId: this.#id, timeoutMs: TIMEOUT_MS, batchBytes: 64 << 10 }
    this.#producer = await TransactionalProducer.open(this.#client, options)
    const positionOf = (group: string) => fetchStableMetadata(this.#client, group, { topic, partition: 0 })
    // Earlier versions kept one position for all topics.
    const stored = (await positionOf(this.#id)) || (await positionOf(topic))
    // The position of an earlier bucket with the same name does not count.
    const [, bucketId, position] = /^(\S+) (\d{1,16})$/.exec(stored ?? '') ?? []
    this.#position = bucketId === id ? Number(position) : 0
  }

  /** Commits some events of a page that was read after `open`. Returns the sequence of the last one. */
  async deliver({ events, owner }: Page, { rules }: Notifications): Promise<number> {
    const { topic, id, name } = this.#bucket
    const producer = this.#producer!
    const used = rules.filter(rule => rule.topic === this.#topic)
    await requireNamedTopic(this.#client, this.#topic, false)
    let [position, count] = [this.#position, 0]
    for (const event of events) {
      if (event.sequence <= position || count >= this.#recordsMax) continue
      for (const { id: ruleId } of used.filter(rule => matches(rule, event))) {
        const value = Buffer.from(JSON.stringify({ Records: [recordOf(event, ruleId, name, owner)] }))
        const key = Buffer.from(`${name}/${event.key}`)
        // With the time of a late event, retention could delete it before anybody has read it.
        await producer.send(this.#topic, { key, value, headers: [], timestamp: this.#host.clock.wall() })
        count++
      }
      position = event.sequence
      await this.#host.backgroundWork.pause()
    }
    if (position === this.#position) return position
    await producer.flush()
    // With the offset −1, Kafka's tools show no lag for the group.
    await producer.sendOffset(this.#id, { topic, partition: 0, offset: -1 }, `${id} ${position}`)
    await producer.commit()
    this.#position = position
    this.#recordsMax = Math.min(RECORDS_MAX, this.#recordsMax * 4)
    return position
  }

  /** Takes back the records of a transaction that has failed, because consumers wait for its end. */
  async abort(): Promise<void> {
    await this.#producer?.abort().catch(() => {})
  }

  close(): Promise<void> {
    return this.#client.close()
  }
}

/** Returns an event in Amazon's format. */
function recordOf(event: Page['events'][number], configurationId: string, name: string, owner?: string) {
  const { cause, size, eTag, versionId } = event
  const key = encodeURIComponent(event.key).replaceAll('%20', '+').replaceAll('%2F', '/')
  const sequencer = event.sequence.toString(16).toUpperCase().padStart(16, '0')
  return {
    eventVersion: '2.1',
    eventSource: 'aws:s3',
    awsRegion: 'us-east-1',
    eventTime: new Date(event.atMs).toISOString(),
    eventName: event.name,
    userIdentity: { principalId: cause.user ?? 's3.amazonaws.com' },
    requestParameters: { sourceIPAddress: cause.host ?? 's3.amazonaws.com' },
    responseElements: { 'x-amz-request-id': cause.requestId ?? '', 'x-amz-id-2': '' },
    s3: {
      s3SchemaVersion: '1.0',
      configurationId,
      bucket: { name, ownerIdentity: { principalId: owner ?? '' }, arn: `arn:aws:s3:::${name}` },
      object: { key, size, eTag, versionId, sequencer },
    },
  }
}
