/**
 * Stores incremental fetch sessions (KIP-227). In a session, a client sends the list of its partitions once,
 * and after that only changes to the list. The broker returns only the partitions that have changed.
 *
 * The number of sessions is limited (`max.incremental.fetch.session.cache.slots`), and so is the memory that
 * all sessions use together. If there is no room for a new session, the least recently used session is
 * closed, but only if it has been idle for two minutes. If it has not, the client gets no session, and must
 * send its full list of partitions with each request.
 */
import type { Clock } from '../../base/clock.ts'
import type { Random } from '../../base/random.ts'
import { KafkaError } from '../../protocol/errors.ts'
import type { Fetch, FetchPartition } from '../../protocol/messages/fetch.ts'
import type { RequestOf } from '../../protocol/schema.ts'
import { requestTopicKeyOf } from '../requests/repeated-partitions.ts'

type Request = RequestOf<typeof Fetch>

/**
 * The largest amount of memory, in bytes, that all sessions together may use. `weightOf` estimates how much
 * they use.
 */
const BYTES_MAX = 16 << 20
/** The estimated memory in bytes for one partition of a session, without the name of its topic. */
const PARTITION_BYTES = 325
const TOPIC_BYTES = 200
const EVICTABLE_AFTER_MS = 120_000
const FINAL_EPOCH = -1
const INITIAL_EPOCH = 0

/** A partition of a session, with the values that the client received last. */
export interface FetchSessionPartition {
  readonly topic: string
  readonly topicId: string
  readonly index: number
  request: FetchPartition
  highWatermark: number
  logStartOffset: number
  /**
   * Whether the last response reported an error for this partition. If so, the next response includes the
   * partition even if nothing else has changed.
   */
  hadError: boolean
  /** Whether the last response had records of it. The next fetch then reads the other partitions first. */
  hadRecords: boolean
}

/** The partitions to read for one fetch request. */
export interface FetchPlan {
  /** The id of the session, or 0 if the client is served without one. */
  sessionId: number
  partitions: readonly FetchSessionPartition[]
  /** Whether the response leaves out partitions that have not changed. */
  isIncremental: boolean
}

interface Session {
  id: number
  epoch: number
  partitions: SessionPartitions
  usedAt: number
}

/** Stores the fetch sessions of all clients. */
export class FetchSessions {
  readonly #slots: number
  readonly #clock: Clock
  readonly #random: Random
  /** The sessions by id. The least recently used session is first. */
  readonly #sessions = new Map<number, Session>()
  /** The number of times that there was no room for a new session. */
  timesFull = 0
  #bytes = 0

  constructor(slots: number, clock: Clock, random: Random) {
    this.#slots = slots
    this.#clock = clock
    this.#random = random
  }

  get count(): number {
    return this.#sessions.size
  }

  /**
   * Returns the partitions to read for a request, and updates the request's session. Throws
   * FETCH_SESSION_ID_NOT_FOUND or INVALID_FETCH_SESSION_EPOCH if the session cannot be used. The client then
   * starts a new one.
   */
  plan(request: Request): FetchPlan {
    const { sessionId, sessionEpoch } = request
    if (sessionEpoch === INITIAL_EPOCH || sessionEpoch === FINAL_EPOCH) {
      if (sessionId !== 0) this.close(sessionId)
      const partitions = new SessionPartitions()
      partitions.update(request.topics, [])
      const session = sessionEpoch === INITIAL_EPOCH ? this.#open(partitions) : undefined
      return { sessionId: session?.id ?? 0, partitions: partitions.ordered, isIncremental: false }
    }
    const session = this.#sessions.get(sessionId)
    if (!session) throw new KafkaError('FETCH_SESSION_ID_NOT_FOUND')
    if (session.epoch !== sessionEpoch) throw new KafkaError('INVALID_FETCH_SESSION_EPOCH')
    session.epoch = session.epoch === 0x7fffffff ? 1 : session.epoch + 1
    session.usedAt = this.#clock.mono()
    this.#sessions.delete(sessionId)
    this.#sessions.set(sessionId, session)
    const { partitions } = session
    this.#bytes -= partitions.bytes
    partitions.update(request.topics, request.forgottenTopicsData)
    this.#bytes += partitions.bytes
    if (this.#bytes > BYTES_MAX) {
      this.close(sessionId)
      throw new KafkaError('FETCH_SESSION_ID_NOT_FOUND')
    }
    return { sessionId, partitions: partitions.ordered, isIncremental: true }
  }

  /** Returns the number of partitions in a session, or 0 if there is no such session. */
  sizeOf(sessionId: number): number {
    return this.#sessions.get(sessionId)?.partitions.ordered.length ?? 0
  }

  close(sessionId: number): void {
    const session = this.#sessions.get(sessionId)
    if (!session) return
    this.#bytes -= session.partitions.bytes
    this.#sessions.delete(sessionId)
  }

  #open(partitions: SessionPartitions): Session | undefined {
    if (this.#slots === 0 || partitions.ordered.length === 0) return undefined
    const now = this.#clock.mono()
    const { bytes } = partitions
    const isFull = () => this.#sessions.size >= this.#slots || this.#bytes + bytes > BYTES_MAX
    if (isFull()) this.timesFull++
    while (isFull()) {
      const [oldest] = this.#sessions.values()
      if (!oldest || now - oldest.usedAt < EVICTABLE_AFTER_MS) return undefined
      this.close(oldest.id)
    }
    let id = 0
    while (id === 0 || this.#sessions.has(id)) id = this.#random.u32() & 0x7fffffff
    const session = { id, epoch: 1, partitions, usedAt: now }
    this.#sessions.set(id, session)
    this.#bytes += bytes
    return session
  }
}

/** The partitions of one session. Hot path: a request for known partitions changes no map. */
class SessionPartitions {
  /** In the order in which they are read. An update replaces the array, because a fetch may still use it. */
  ordered: readonly FetchSessionPartition[] = []
  /** The estimated memory in bytes. */
  bytes = 0
  readonly #byTopic = new Map<string, Map<number, FetchSessionPartition>>()

  update(topics: Request['topics'], forgotten: Request['forgottenTopicsData']): void {
    const ordered = this.ordered.filter(({ hadRecords }) => !hadRecords)
    for (const partition of this.ordered) {
      if (partition.hadRecords) ordered.push(partition)
      partition.hadRecords = false
    }
    for (const topic of topics) {
      for (const request of topic.partitions) {
        const known = this.#find(topic, request.partition)
        if (known) known.request = request
        else ordered.push(this.#add(topic, request))
      }
    }
    for (const topic of forgotten) for (const index of topic.partitions) this.#remove(topic, index)
    this.ordered = forgotten.length > 0 ? ordered.filter(kept => this.#find(kept, kept.index)) : ordered
  }

  #find({ topic, topicId }: FetchTopicName, index: number): FetchSessionPartition | undefined {
    return this.#byTopic.get(requestTopicKeyOf(topic, topicId))?.get(index)
  }

  #add({ topic, topicId }: FetchTopicName, request: FetchPartition): FetchSessionPartition {
    const partition = {
      topic,
      topicId,
      index: request.partition,
      request,
      highWatermark: -1,
      logStartOffset: -1,
      hadError: false,
      hadRecords: false,
    }
    const key = requestTopicKeyOf(topic, topicId)
    const partitions = this.#byTopic.get(key) ?? new Map()
    if (partitions.size === 0) this.#byTopic.set(key, partitions)
    this.bytes += weightOf(key, partitions.size)
    partitions.set(partition.index, partition)
    return partition
  }

  #remove({ topic, topicId }: FetchTopicName, index: number): void {
    const key = requestTopicKeyOf(topic, topicId)
    const partitions = this.#byTopic.get(key)
    if (!partitions?.delete(index)) return
    this.bytes -= weightOf(key, partitions.size)
    if (partitions.size === 0) this.#byTopic.delete(key)
  }
}

function weightOf(topicKey: string, siblings: number): number {
  return PARTITION_BYTES + topicKey.length + (siblings === 0 ? TOPIC_BYTES : 0)
}

type FetchTopicName = Pick<FetchSessionPartition, 'topic' | 'topicId'>
