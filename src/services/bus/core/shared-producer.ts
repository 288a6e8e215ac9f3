/**
 * Writes records for all parts of the bus, with the rights and quotas of their users. The requests of one
 * user share a `Producer`, and so its batches, its syncs and its producer id.
 *
 * Invariants:
 * - An error fails only the records that it concerns, and no later ones.
 * - Each call checks the user's right, and sees the topic as this broker knows it at that moment.
 * - A call fails at once if its records do not fit into `loggerhead.events.requests.memory.bytes`. Waiting
 *   would free no memory.
 */
import { LRUCache } from 'lru-cache'
import type { KafkaClient } from '../../../client/kafka-client.ts'
import { partitionOfKey } from '../../../client/murmur2.ts'
import { type OutgoingRecord, Producer, sizeOfAll } from '../../../client/producer.ts'
import { KafkaError } from '../../../protocol/errors.ts'
import { AclOperation } from '../../../security/acl.ts'
import type { Principal } from '../../../security/authorizer.ts'
import { accessDeniedOf, onTopic } from '../../api/rights.ts'
import type { TopicImage } from '../../service.ts'
import { type Bus, type BusHost, reportLimit } from './context.ts'

/**
 * Where a record is stored, or a `KafkaError` or `ConnectionError`. After a timeout, it may still be stored.
 */
export type ProduceOutcome =
  { readonly partition: number; readonly offset: number } | { readonly error: unknown }

const BUFFER_SETTING = 'loggerhead.events.requests.memory.bytes'
const SESSIONS_MAX = 1_000
/** A producer forgets no topic, so it is replaced after this many. */
const TOPICS_MAX = 10_000

interface Producers {
  readonly client: KafkaClient
  /** Follows the leaders. */
  readonly producer: Producer
  /** Writes only to this broker, and never retries. */
  readonly local: Producer
}

/** The producers of one user. */
interface Session {
  readonly key: string
  readonly principal: Principal
  readonly opened: Promise<Producers>
  /** The size of the records that are not acknowledged yet. */
  bytes: number
  /** Whether it closes after its last acknowledgement. */
  isRetired: boolean
}

export class SharedProducer {
  readonly #host: BusHost
  readonly #sessions = new LRUCache<string, Session>({
    max: SESSIONS_MAX,
    dispose: session => {
      session.isRetired = true
      if (session.bytes === 0) close(session)
    },
  })
  #bytes = 0
  /** Chooses the partition of records without a key. It stays until a commit, so that they share a batch. */
  #sticky: number | undefined

  constructor({ host }: Bus) {
    this.#host = host
    const help = 'Bytes that the event bus has accepted but not yet committed.'
    host.metrics.gauge('loggerhead_events_buffered_bytes', help, () => this.#bytes)
  }

  /**
   * Stores records independently of each other, and resolves after their commit. Those of one partition keep
   * their order. Rejects only if nothing is stored: as `requireTopic` does, or because the buffer is full.
   */
  async send(
    principal: Principal,
    name: string,
    records: readonly OutgoingRecord[],
  ): Promise<ProduceOutcome[]> {
    const topic = await this.requireTopic(principal, name)
    const submit = (producer: Producer, record: OutgoingRecord): ProduceOutcome | Promise<ProduceOutcome> => {
      const partition = record.partition ?? this.partitionOf(topic, record.key)
      if (!topic.partitions[partition]) return { error: unknownPartition(topic, partition) }
      return producer.submit(name, partition, [record]).then(
        offset => ({ partition, offset }),
        error => ({ error }),
      )
    }
    return this.#use(principal, topic, sizeOfAll(records), ({ producer }) =>
      Promise.all(records.map(record => submit(producer, record))),
    )
  }

  /**
   * Stores records next to each other, all or none, and resolves with the first offset after their commit.
   * The topic must come from `requireTopic`.
   */
  append(principal: Principal, topic: TopicImage, partition: number, records: readonly OutgoingRecord[]) {
    return this.#use(principal, topic, sizeOfAll(records), ({ producer }) =>
      producer.submit(topic.name, partition, records),
    )
  }

  /** Like `append`, but fails unless this broker leads the partition in `term`. No later leader is asked. */
  appendAsLeader(
    principal: Principal,
    topic: TopicImage,
    partition: number,
    records: readonly OutgoingRecord[],
    term: number,
  ) {
    return this.#use(principal, topic, sizeOfAll(records), ({ local }) =>
      local.submit(topic.name, partition, records, term),
    )
  }

  /**
   * Returns a topic to which a user may write. As for a Kafka producer, an unknown topic is created if
   * `auto.create.topics.enable` and the user's rights allow it. With `isOwn`, its events then wait for
   * their subscribers. Rejects with a `KafkaError`.
   */
  async requireTopic(principal: Principal, name: string, { isOwn = false } = {}): Promise<TopicImage> {
    const host = this.#host
    const lack = accessDeniedOf(onTopic(name, AclOperation.WRITE), { host, principal })
    if (lack) throw new KafkaError('TOPIC_AUTHORIZATION_FAILED', lack.message)
    const known = host.unchecked.findTopic(name)
    if (known) return known
    const client = await host.topics.client(principal)
    const allowCreate = host.settings.value('auto.create.topics.enable')
    try {
      await client.requireTopic(name, { allowCreate, createsOwnTopics: isOwn })
    } finally {
      await client.close()
    }
    const created = host.unchecked.findTopic(name)
    if (!created) throw new KafkaError('UNKNOWN_TOPIC_OR_PARTITION')
    return created
  }

  /** Returns the partition that Kafka's Java client would choose for a key. */
  partitionOf({ partitions }: TopicImage, key: Buffer | null): number {
    if (key !== null) return partitionOfKey(key, partitions.length)
    this.#sticky ??= this.#host.random.below(1 << 30)
    return this.#sticky % partitions.length
  }

  reset(): void {
    this.#sessions.clear()
  }

  close(): void {
    for (const session of this.#sessions.values()) close(session)
  }

  async #use<T>(
    principal: Principal,
    topic: TopicImage,
    bytes: number,
    work: (producers: Producers) => Promise<T>,
    mayRenew = true,
  ): Promise<T> {
    const session = this.#sessionOf(principal, topic.name)
    this.#reserve(session, bytes)
    try {
      const producers = await this.#prepare(session, topic).catch(error => {
        this.#retire(session)
        // A client ends with its user's password, and the caller may have logged in with a new one.
        if (!mayRenew || (error as KafkaError).error !== 'SASL_AUTHENTICATION_FAILED') throw error
      })
      return await (producers ? work(producers) : this.#use(principal, topic, bytes, work, false))
    } finally {
      this.#sticky = undefined
      this.#bytes -= bytes
      session.bytes -= bytes
      if (session.isRetired && session.bytes === 0) close(session)
    }
  }

  /** Returns the producers when their client works, and knows the topic as this broker does. */
  async #prepare(session: Session, { name, topicId, partitions }: TopicImage): Promise<Producers> {
    const producers = await session.opened
    const { client } = producers
    const seen = client.view.topics.get(name)
    if (seen?.topicId !== topicId || seen.partitions.length < partitions.length) await client.refresh([name])
    if (client.view.topics.size > TOPICS_MAX) this.#retire(session)
    client.requireLogin()
    return producers
  }

  /**
   * ACLs may name addresses. So a user's addresses share a session only for topics that its own may write.
   */
  #sessionOf(principal: Principal, topic: string): Session {
    const { user, host: address } = principal
    const shared = this.#sessions.get(` ${user}`) ?? this.#open(` ${user}`, principal)
    if (shared.principal.host === address) return shared
    if (this.#host.auth.allows(shared.principal, onTopic(topic, AclOperation.WRITE))) return shared
    return this.#sessions.get(`${address} ${user}`) ?? this.#open(`${address} ${user}`, principal)
  }

  #open(key: string, principal: Principal): Session {
    const opened = this.#host.topics.client(principal).then(client => ({
      client,
      producer: new Producer(client),
      local: new Producer(client, { onlyAt: this.#host.membership.nodeId }),
    }))
    opened.catch(() => {}) // a full buffer may keep the caller from waiting for it
    const session = { key, principal, opened, bytes: 0, isRetired: false }
    this.#sessions.set(key, session)
    return session
  }

  #retire({ key, isRetired }: Session): void {
    if (!isRetired) this.#sessions.delete(key)
  }

  /** A user gets no more than stays free, so one who is throttled or stuck leaves room for the others. */
  #reserve(session: Session, bytes: number): void {
    if (session.bytes >= this.#host.settings.value(BUFFER_SETTING) - this.#bytes) {
      const problem = 'too many records are waiting to be committed'
      const reason = reportLimit(this.#host, BUFFER_SETTING, problem, 'try again later')
      throw new KafkaError('THROTTLING_QUOTA_EXCEEDED', reason)
    }
    this.#bytes += bytes
    session.bytes += bytes
  }
}

export function unknownPartition({ name, partitions }: TopicImage, partition: number): KafkaError {
  const reason = `topic ${name} has ${partitions.length} partitions, so partition ${partition} does not exist`
  return new KafkaError('UNKNOWN_TOPIC_OR_PARTITION', reason)
}

function close({ opened }: Session): void {
  opened.then(({ client }) => client.close()).catch(() => {})
}
