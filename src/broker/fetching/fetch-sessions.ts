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

/**
 * The largest amount of memory, in bytes, that all sessions together may use. `weightOf` estimates how much
 * they use.
 */
const BYTES_MAX = 16 << 20
/** The estimated memory in bytes for one partition of a session, without the partition's key. */
const PARTITION_BYTES = 300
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
}

/** The partitions to read for one fetch request. */
export interface FetchPlan {
  /** The id of the session, or 0 if the client is served without one. */
  sessionId: number
  partitions: FetchSessionPartition[]
  /** Whether the response leaves out partitions that have not changed. */
  isIncremental: boolean
  /**
   * Moves a partition to the end of the list after it returned records, so that the next fetch reads the
   * other partitions first.
   */
  rotate(partition: FetchSessionPartition): void
}

interface Session {
  id: number
  epoch: number
  partitions: Map<string, FetchSessionPartition>
  /** The estimated memory of the session's partitions in bytes. */
  bytes: number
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
  plan(request: RequestOf<typeof Fetch>): FetchPlan {
    const { sessionId, sessionEpoch } = request
    if (sessionEpoch === INITIAL_EPOCH || sessionEpoch === FINAL_EPOCH) {
      if (sessionId !== 0) this.close(sessionId)
      const partitions = partitionsOf(request)
      const session = sessionEpoch === INITIAL_EPOCH ? this.#open(partitions) : undefined
      return planOf(session?.id ?? 0, session?.partitions ?? partitions, false)
    }
    const session = this.#sessions.get(sessionId)
    if (!session) throw new KafkaError('FETCH_SESSION_ID_NOT_FOUND')
    if (session.epoch !== sessionEpoch) throw new KafkaError('INVALID_FETCH_SESSION_EPOCH')
    session.epoch = session.epoch === 0x7fffffff ? 1 : session.epoch + 1
    session.usedAt = this.#clock.mono()
    this.#sessions.delete(sessionId)
    this.#sessions.set(sessionId, session)
    for (const [key, partition] of partitionsOf(request)) {
      const known = session.partitions.get(key)
      if (known) known.request = partition.request
      else {
        session.partitions.set(key, partition)
        this.#weigh(session, weightOf(key))
      }
    }
    for (const topic of request.forgottenTopicsData) {
      for (const index of topic.partitions) {
        const key = keyOf(topic, index)
        if (session.partitions.delete(key)) this.#weigh(session, -weightOf(key))
      }
    }
    if (this.#bytes > BYTES_MAX) {
      this.close(sessionId)
      throw new KafkaError('FETCH_SESSION_ID_NOT_FOUND')
    }
    return planOf(sessionId, session.partitions, true)
  }

  /** Returns the number of partitions in a session, or 0 if there is no such session. */
  sizeOf(sessionId: number): number {
    return this.#sessions.get(sessionId)?.partitions.size ?? 0
  }

  close(sessionId: number): void {
    const session = this.#sessions.get(sessionId)
    if (!session) return
    this.#bytes -= session.bytes
    this.#sessions.delete(sessionId)
  }

  #open(partitions: Map<string, FetchSessionPartition>): Session | undefined {
    if (this.#slots === 0 || partitions.size === 0) return undefined
    const now = this.#clock.mono()
    let bytes = 0
    for (const key of partitions.keys()) bytes += weightOf(key)
    const isFull = () => this.#sessions.size >= this.#slots || this.#bytes + bytes > BYTES_MAX
    if (isFull()) this.timesFull++
    while (isFull()) {
      const [oldest] = this.#sessions.values()
      if (!oldest || now - oldest.usedAt < EVICTABLE_AFTER_MS) return undefined
      this.close(oldest.id)
    }
    let id = 0
    while (id === 0 || this.#sessions.has(id)) id = this.#random.u32() & 0x7fffffff
    const session = { id, epoch: 1, partitions, bytes, usedAt: now }
    this.#sessions.set(id, session)
    this.#bytes += bytes
    return session
  }

  #weigh(session: Session, bytes: number): void {
    session.bytes += bytes
    this.#bytes += bytes
  }
}

function weightOf(key: string): number {
  return PARTITION_BYTES + key.length
}

function planOf(
  sessionId: number,
  partitions: Map<string, FetchSessionPartition>,
  isIncremental: boolean,
): FetchPlan {
  return {
    sessionId,
    partitions: [...partitions.values()],
    isIncremental,
    rotate(partition) {
      const key = keyOf(partition, partition.index)
      if (!partitions.delete(key)) return
      partitions.set(key, partition)
    },
  }
}

function partitionsOf(request: RequestOf<typeof Fetch>): Map<string, FetchSessionPartition> {
  const partitions = new Map<string, FetchSessionPartition>()
  for (const { topic, topicId, partitions: requested } of request.topics) {
    for (const one of requested) {
      partitions.set(keyOf({ topic, topicId }, one.partition), {
        topic,
        topicId,
        index: one.partition,
        request: one,
        highWatermark: -1,
        logStartOffset: -1,
        hadError: false,
      })
    }
  }
  return partitions
}

/**
 * Returns the key of a partition in its session. Depending on its version, a request identifies a topic by
 * name or by id. The key contains both fields, one of which is empty.
 */
function keyOf({ topic, topicId }: { topic: string; topicId: string }, index: number): string {
  return `${topicId} ${topic} ${index}`
}
