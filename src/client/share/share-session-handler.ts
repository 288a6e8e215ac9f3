/**
 * A share session with one leader: it fetches records, acknowledges them, and renews their locks (KIP-932,
 * KIP-1206, KIP-1222).
 *
 * Invariants:
 *
 * - A session has its own connection, and ends with it. The broker then releases the session's records, so
 *   all of them are lost. Any error of a whole request ends the session too. The consumer opens a new one.
 * - One request is under way at a time, because each has the next epoch.
 * - A lock is counted from the time at which its request was sent. So a session that renews locks by itself
 *   drops one before the broker does.
 */
import type { Clock, Timer } from '../../base/clock.ts'
import { KafkaError } from '../../protocol/errors.ts'
import { ShareAcknowledge } from '../../protocol/messages/share-acknowledge.ts'
import { ShareFetch } from '../../protocol/messages/share-fetch.ts'
import type { DecodedResponseOf } from '../../protocol/schema.ts'
import type { BrokerConnection } from '../broker-connection.ts'
import type { BrokerNode } from '../cluster-view.ts'
import { errorOf, requireSuccess, topicErrorOf } from '../error-response.ts'
import type { FetchDecodeLimits } from '../fetched-records.ts'
import type { KafkaClient } from '../kafka-client.ts'
import type { Acquired, AcquiredReader } from './acquired-records.ts'
import {
  type AssignedSharePartition,
  type DeliveryEvents,
  HeldRecords,
  type ShareDelivery,
} from './held-records.ts'

/** Bounds for the memory of one response. */
export interface FetchLimits {
  readonly fetchBytes?: number
  /** The size of the records that are kept decoded. Further ones are deferred. */
  readonly decodedBytes?: number
  /** The number of a record's headers that are decoded, counted from its last one. */
  readonly headersMax?: number
}

/** A record that was given up because its last delivery has ended without an acknowledgement. */
export interface AbandonedRecord {
  readonly source: AssignedSharePartition
  readonly offset: number
  readonly deliveryCount: number
}

/** What Loggerhead tells its own clients in a fetch, and Apache Kafka does not. */
export interface LeaderNotices {
  /** Called with the number of deliveries after which the leader gives a record up. It may be Infinity. */
  limited?(deliveryLimit: number): void
  /** Called in one member of the group, unless the leader changes first. */
  abandoned?(record: AbandonedRecord): void
}

export interface ShareSessionOptions extends DeliveryEvents, LeaderNotices, FetchLimits {
  readonly group: string
  readonly memberId: string
  readonly renewsLocks?: boolean
  /** Called when the session can send its next request, or has something to send. */
  wake(): void
  /** Called when a partition has failed, or the whole session. `assign` brings the partition back. */
  failed(error: Error): void
}

const CLOSE_EPOCH = -1
const EPOCH_MAX = 0x7fffffff
/** The acquire mode in which the broker locks at most `maxRecords`, and not whole batches. */
const RECORD_LIMIT = 1
const FETCH_BYTES = 1 << 20
/** The bounds for the wait of a fetch while records are being processed. */
const WORKING_WAIT_MS = { min: 2, max: 100 }
/** How often the locks are checked in one lock duration. */
const CHECKS_IN_LOCK = 8
/** The errors by which a broker says that it has no locks of the partition any more. */
const unloaded = new Set([
  'NOT_LEADER_OR_FOLLOWER',
  'FENCED_LEADER_EPOCH',
  'FENCED_STATE_EPOCH',
  'UNKNOWN_TOPIC_OR_PARTITION',
  'UNKNOWN_TOPIC_ID',
])

interface Slot {
  readonly held: HeldRecords
  /** Whether records shall be fetched from the partition. */
  isWanted: boolean
  /** Whether the broker has the partition in its session. */
  isListed: boolean
}

export class ShareSessionHandler {
  /** Whether the last fetch has brought records, so that the leader probably has more. */
  hasBacklog = false
  /** Whether the leader had a record that must run alone. */
  hasSuspect = false
  /** Whether the leader wants this member to become free for such a record. */
  mustDrain = false
  /** The time of the last fetch that asked for records. */
  fetchedMs = Number.NEGATIVE_INFINITY
  readonly #clock: Clock
  readonly #timeoutMs: number
  readonly #limits: FetchDecodeLimits
  readonly #options: ShareSessionOptions
  readonly #slots = new Map<string, Slot>()
  /** The assigned partitions that could not be read, and have delivered nothing since. */
  readonly #failedKeys = new Set<string>()
  /** Whether a fetch has asked for records since the session began, or last lost a partition. */
  #hasFetched = false
  #connection: BrokerConnection | undefined
  #state: 'busy' | 'ready' | 'ended' = 'busy'
  #lastReader: AcquiredReader | undefined
  #epoch = 0
  #lockMs = 0
  #acquiredMs = 0
  #lockTimer: Timer | undefined

  constructor(client: KafkaClient, leader: BrokerNode, options: ShareSessionOptions) {
    this.#clock = client.clock
    this.#timeoutMs = client.timeoutMs
    this.#limits = { headersMax: options.headersMax, decompressor: client.decompressor }
    this.#options = options
    void this.#turn(async () => {
      this.#connection = await client.openConnection(leader)
      if (this.isEnded) return this.#connection.close()
      this.#connection.onClose = reason => this.#fail(reason)
      if (this.#connection.versionFor(ShareFetch) >= 2) return
      throw new KafkaError(
        'UNSUPPORTED_VERSION',
        `broker ${leader.nodeId} cannot renew locks: use Kafka 4.2 or later`,
      )
    })
  }

  get isReady(): boolean {
    return this.#state === 'ready'
  }

  get isEnded(): boolean {
    return this.#state === 'ended'
  }

  /** Whether the session is open, and the broker knows all partitions that it shall fetch. */
  get isEstablished(): boolean {
    return this.#epoch > 0 && !this.#some(({ isWanted, isListed }) => isWanted && !isListed)
  }

  /** A response without an error proves little: a leader stops reading partitions when it has enough. */
  get isHealthy(): boolean {
    return this.#hasFetched && this.#failedKeys.size === 0
  }

  get holdsRecords(): boolean {
    return this.#some(({ held }) => !held.isEmpty)
  }

  /** With `decodedBytes`, no other reader remembers a batch. */
  get lastReader(): AcquiredReader | undefined {
    return this.#lastReader
  }

  /** Whether the next request may ask for records. */
  get canFetch(): boolean {
    return this.isEstablished && this.#some(({ isWanted }) => isWanted) && !this.#mustAcknowledge
  }

  /** A fetch cannot renew, and would add a partition that it acknowledges to the session. */
  get #mustAcknowledge(): boolean {
    return this.#some(({ held, isWanted }) => held.isUrgent || (held.hasUnsent && !isWanted))
  }

  /** Sets the partitions to fetch. Records of other partitions can still be acknowledged. */
  assign(partitions: readonly AssignedSharePartition[]): void {
    for (const slot of this.#slots.values()) slot.isWanted = false
    for (const source of partitions) {
      const key = keyOf(source.topicId, source.partition)
      const slot = this.#slots.get(key) ?? this.#newSlot(source)
      slot.isWanted = true
      this.#slots.set(key, slot)
    }
    for (const key of this.#failedKeys) if (!this.#slots.get(key)?.isWanted) this.#failedKeys.delete(key)
  }

  /**
   * Sends the acknowledgements, and asks for records. Never rejects: after a failure there are no records.
   * The session must be ready. `isAlone` says that the member has no work that this leader cannot see.
   */
  async fetch(maxRecords: number, waitMs: number, isAlone: boolean): Promise<ShareDelivery[]> {
    const deliveries: ShareDelivery[] = []
    this.fetchedMs = this.#clock.mono()
    await this.#turn(() => this.#fetch(maxRecords, this.#shortened(waitMs), isAlone, deliveries))
    return this.isEnded ? [] : deliveries
  }

  /**
   * Sends what is due without asking for records: acknowledgements, new partitions, or the end of a session
   * that has nothing left to do. The session must be ready.
   */
  maintain(): void {
    if (this.#some(({ held }) => held.hasUnsent)) void this.#turn(() => this.#acknowledge(this.#epoch))
    else if (!this.#some(({ held, isWanted }) => isWanted || !held.isEmpty))
      void this.#turn(() => this.#close())
    else if (!this.isEstablished) void this.#turn(() => this.#fetch(0, 0, true, []))
  }

  /** Ends the session at once. All its records are lost. */
  end(reason: Error): void {
    if (this.isEnded) return
    this.#state = 'ended'
    this.#lockTimer?.cancel()
    this.#connection?.close()
    for (const { held } of this.#slots.values()) held.loseAll(reason)
    this.#options.wake()
  }

  #newSlot(source: AssignedSharePartition): Slot {
    return {
      held: new HeldRecords(source, this.#options, this.#options.wake, this.#limits),
      isWanted: true,
      isListed: false,
    }
  }

  #fail(error: Error): void {
    if (this.isEnded) return
    this.end(error)
    this.#options.failed(error)
  }

  async #turn(work: () => Promise<void>): Promise<void> {
    this.#state = 'busy'
    try {
      await work()
    } catch (error) {
      this.#fail(error as Error)
    }
    if (!this.isEnded) this.#state = 'ready'
    this.#options.wake()
  }

  /**
   * An acknowledgement cannot overtake a waiting fetch. So while records are being processed, a fetch waits
   * only for a part of the time that the newest of them has taken so far.
   */
  #shortened(waitMs: number): number {
    const { min, max } = WORKING_WAIT_MS
    const partMs = Math.min(Math.max((this.#clock.mono() - this.#acquiredMs) / 4, min), max)
    const limitMs = this.#some(({ held }) => held.isWorking) ? partMs : waitMs
    return Math.floor(Math.min(waitMs, limitMs, this.#lockMs / 4))
  }

  async #fetch(
    maxRecords: number,
    maxWaitMs: number,
    isAlone: boolean,
    deliveries: ShareDelivery[],
  ): Promise<void> {
    const slots = [...this.#slots.values()]
    const named = slots.filter(({ held, isWanted, isListed }) => isWanted && (!isListed || held.hasUnsent))
    const forgotten = slots.filter(({ isWanted, isListed }) => isListed && !isWanted)
    const sentMs = this.#clock.mono()
    const request = {
      ...this.#head(this.#epoch),
      maxWaitMs,
      minBytes: 1,
      maxBytes: this.#options.fetchBytes ?? FETCH_BYTES,
      maxRecords,
      batchSize: maxRecords,
      shareAcquireMode: RECORD_LIMIT,
      fetchesElsewhere: !isAlone,
      topics: byTopicId(named, acknowledgementsOf),
      forgottenTopicsData: byTopicId(forgotten, ({ source }) => source.partition),
    }
    const answer = await this.#connection!.request(ShareFetch, request, {
      timeoutMs: this.#timeoutMs + maxWaitMs,
    })
    // Decoding may take several turns. It comes first, so that the session's state changes in a single one.
    const decoded = await this.#decode(answer)
    if (!this.#advance(answer)) return
    for (const slot of named) slot.isListed = true
    for (const slot of forgotten) slot.isListed = false
    this.#hasFetched ||= maxRecords > 0
    this.hasBacklog = false
    this.hasSuspect = answer.hasSuspect
    this.mustDrain = answer.mustDrain
    this.#notify(answer)
    for (const { topicId, partitions } of answer.responses)
      for (const part of partitions)
        this.#receive(topicId, part, decoded.get(part) ?? [], sentMs + this.#lockMs, deliveries)
    requireAnswered(named)
    for (const [key, { held, isWanted, isListed }] of this.#slots)
      if (!isWanted && !isListed && held.isEmpty) this.#slots.delete(key)
    if (deliveries.length === 0) return
    this.#acquiredMs = this.#clock.mono()
    this.#watchLocks()
  }

  #notify({ deliveryLimit, abandonedRecords }: DecodedResponseOf<typeof ShareFetch>): void {
    if (deliveryLimit !== 0) this.#options.limited?.(deliveryLimit < 0 ? Infinity : deliveryLimit)
    for (const { topicId, partitionIndex, offset, deliveryCount } of abandonedRecords) {
      const source = this.#slots.get(keyOf(topicId, partitionIndex))?.held.source
      if (source) this.#options.abandoned?.({ source, offset, deliveryCount })
    }
  }

  async #decode({
    responses,
  }: DecodedResponseOf<typeof ShareFetch>): Promise<Map<FetchedPartition, Acquired[]>> {
    const { decodedBytes } = this.#options
    const allowance = decodedBytes === undefined ? undefined : { bytes: decodedBytes }
    const decoded = new Map<FetchedPartition, Acquired[]>()
    for (const { topicId, partitions } of responses) {
      for (const part of partitions) {
        const reader =
          part.acquiredRecords.length > 0 && this.#slots.get(keyOf(topicId, part.partitionIndex))?.held.reader
        if (!reader) continue
        // Otherwise the remembered batches would grow with the number of partitions.
        if (allowance && reader !== this.#lastReader) this.#lastReader?.forget()
        this.#lastReader = reader
        decoded.set(part, await reader.read(part.records ?? Buffer.alloc(0), part.acquiredRecords, allowance))
      }
    }
    return decoded
  }

  #receive(
    topicId: string,
    part: FetchedPartition,
    decoded: readonly Acquired[],
    untilMs: number,
    deliveries: ShareDelivery[],
  ): void {
    const key = keyOf(topicId, part.partitionIndex)
    const slot = this.#slots.get(key)
    if (!slot) return
    const { held } = slot
    const { topic, partition } = held.source
    held.answered(errorOf(part.acknowledgeErrorCode, part.acknowledgeErrorMessage), untilMs)
    this.hasBacklog ||= part.acquiredRecords.length > 0
    const error =
      topicErrorOf(topic, part.errorCode, part.errorMessage) ?? held.acquire(decoded, untilMs, deliveries)
    if (part.acquiredRecords.length > 0) this.#failedKeys.delete(key)
    if (!error) return
    // A leader that is back shows so in its next response, also for a partition without records.
    if (unloaded.has(error.error)) this.#hasFetched = false
    else this.#failedKeys.add(key)
    // The broker would answer each further fetch at once, with the same error.
    slot.isWanted = false
    if (unloaded.has(error.error)) held.loseAll(error)
    this.#options.failed(new KafkaError(error.error, `${topic}-${partition}: ${error.message}`))
  }

  async #acknowledge(epoch: number): Promise<void> {
    const named = [...this.#slots.values()].filter(({ held }) => held.hasUnsent)
    const topics = byTopicId(named, acknowledgementsOf).flatMap(({ topicId, partitions }) => {
      const filled = partitions.filter(({ acknowledgementBatches }) => acknowledgementBatches.length > 0)
      return filled.length > 0 ? [{ topicId, partitions: filled }] : []
    })
    if (topics.length === 0 && epoch !== CLOSE_EPOCH) return
    const isRenewAck = named.some(({ held }) => held.isRenewing)
    const sentMs = this.#clock.mono()
    const answer = await this.#connection!.request(ShareAcknowledge, {
      ...this.#head(epoch),
      isRenewAck,
      topics,
    })
    if (!this.#advance(answer)) return
    for (const { topicId, partitions } of answer.responses) {
      for (const { partitionIndex, errorCode, errorMessage } of partitions) {
        const held = this.#slots.get(keyOf(topicId, partitionIndex))?.held
        held?.answered(errorOf(errorCode, errorMessage), sentMs + this.#lockMs)
      }
    }
    requireAnswered(named)
  }

  async #close(): Promise<void> {
    if (this.#epoch > 0) await this.#acknowledge(CLOSE_EPOCH)
    this.end(new Error('the session was closed'))
  }

  #head(shareSessionEpoch: number) {
    return { groupId: this.#options.group, memberId: this.#options.memberId, shareSessionEpoch }
  }

  /** Moves to the next epoch. Returns false if the session has ended while the response was on its way. */
  #advance(answer: { errorCode: number; errorMessage: string | null; acquisitionLockTimeoutMs: number }) {
    requireSuccess(answer.errorCode, answer.errorMessage)
    this.#epoch = (this.#epoch % EPOCH_MAX) + 1
    const lockMs = answer.acquisitionLockTimeoutMs
    if (lockMs > 0 && lockMs !== this.#lockMs && !this.isEnded) {
      this.#lockMs = lockMs
      this.#lockTimer?.cancel()
      this.#lockTimer = undefined
      this.#watchLocks()
    }
    return !this.isEnded
  }

  /** Renews each lock when half of its time is left. One timer serves all records of the session. */
  #watchLocks(): void {
    if (this.#lockTimer || this.isEnded || !this.holdsRecords) return
    const stepMs = this.#lockMs / CHECKS_IN_LOCK
    const check = () => {
      this.#lockTimer = undefined
      const { renewsLocks = true } = this.#options
      const loseMs = this.#clock.mono() + (renewsLocks ? stepMs : 0)
      const renewMs = loseMs + (renewsLocks ? this.#lockMs / 2 : 0)
      for (const { held } of this.#slots.values()) held.checkLocks(loseMs, renewMs)
      this.#watchLocks()
      this.#options.wake()
    }
    this.#lockTimer = this.#clock.after(stepMs, check, 'share-locks')
  }

  #some(test: (slot: Slot) => boolean): boolean {
    for (const slot of this.#slots.values()) if (test(slot)) return true
    return false
  }
}

type FetchedPartition = DecodedResponseOf<typeof ShareFetch>['responses'][number]['partitions'][number]

function keyOf(topicId: string, partition: number): string {
  return `${topicId} ${partition}`
}

function requireAnswered(slots: readonly Slot[]): void {
  if (slots.some(({ held }) => held.awaitsAnswer))
    throw new KafkaError(
      'UNKNOWN_SERVER_ERROR',
      'the response does not include a partition that was acknowledged',
    )
}

function acknowledgementsOf(held: HeldRecords) {
  return { partitionIndex: held.source.partition, acknowledgementBatches: held.takeBatches() }
}

function byTopicId<T>(slots: readonly Slot[], entryOf: (held: HeldRecords) => T) {
  const topics = Map.groupBy(slots, ({ held }) => held.source.topicId)
  return Array.from(topics, ([topicId, some]) => ({
    topicId,
    partitions: some.map(({ held }) => entryOf(held)),
  }))
}
