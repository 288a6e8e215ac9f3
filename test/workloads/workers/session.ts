/**
 * One share session of a worker, in single requests. Unlike `ShareConsumer`, it knows when each request was
 * sent, and it misbehaves: it keeps records beyond their locks, acknowledges them all the same, and drops its
 * connection while a request is under way.
 */
import { pause } from '../../../src/base/clock.ts'
import type { BrokerConnection } from '../../../src/client/broker-connection.ts'
import { errorOf, requireSuccess } from '../../../src/client/error-response.ts'
import { AcquiredReader } from '../../../src/client/share/acquired-records.ts'
import type { AcknowledgeOutcome } from '../../../src/client/share/held-records.ts'
import { ErrorCode } from '../../../src/protocol/errors.ts'
import { Metadata } from '../../../src/protocol/messages/metadata.ts'
import { ShareAcknowledge } from '../../../src/protocol/messages/share-acknowledge.ts'
import { ShareFetch } from '../../../src/protocol/messages/share-fetch.ts'
import type { DecodedResponseOf } from '../../../src/protocol/schema.ts'
import type { WorkloadEnvironment } from '../environment.ts'
import type { Delivery, WorkerHistory } from './history.ts'

export const LOCK_MS = 1_000

/** The common parts of all workers. */
export interface Crew {
  readonly stage: WorkloadEnvironment
  readonly history: WorkerHistory
  readonly group: string
  readonly topic: string
  /** Whether the workers now behave well, so that the lag falls. */
  readonly isSettling: boolean
  /** Decides what becomes of the record at an offset, and after how many milliseconds. */
  planFor(offset: number): { outcome: AcknowledgeOutcome; workMs: number }
}

export interface SessionOptions {
  readonly worker: string
  readonly memberId: string
  readonly nodeId: number
  readonly topicId: string
  readonly partitions: readonly number[]
}

interface Held {
  readonly delivery: Delivery
  readonly outcome: AcknowledgeOutcome
  readonly dueAt: number
  readonly renews: boolean
  /** The broker's timer does not end the lock before this time. */
  lockedUntil: number
}

type Fetched = DecodedResponseOf<typeof ShareFetch>['responses'][number]['partitions'][number]

const TYPES = { accept: 1, release: 2, reject: 3, renew: 4 } as const
const CLOSE_EPOCH = -1
const SESSION_MS = 5_000
const PAUSE_MS = 120
const WAIT_MS = 300
/** After such a sleep, a worker may talk to a leader that was replaced. */
const SLEEP_MS = 3_000
const RECORDS_MAX = 6
/** Some workers give up on a request while the broker still works on it. */
const TIMEOUTS_MS = [WAIT_MS + 200, 10_000, 10_000]
/** With any other error for a fetched partition, the Java client throws. */
const FETCH_ERRORS: ReadonlySet<string> = new Set([
  'NOT_LEADER_OR_FOLLOWER',
  'FENCED_LEADER_EPOCH',
  'UNKNOWN_LEADER_EPOCH',
  'UNKNOWN_TOPIC_OR_PARTITION',
  'UNKNOWN_TOPIC_ID',
  'OFFSET_NOT_AVAILABLE',
  'KAFKA_STORAGE_ERROR',
])

export class Session {
  readonly #crew: Crew
  readonly #connection: BrokerConnection
  readonly #options: SessionOptions
  readonly #timeout: { timeoutMs: number }
  #held: Held[] = []
  #epoch = 0
  /** The leader epochs of the partitions that the broker has led when it was last asked. */
  #terms = new Map<number, number>()

  constructor(crew: Crew, connection: BrokerConnection, options: SessionOptions) {
    this.#crew = crew
    this.#connection = connection
    this.#options = options
    this.#timeout = { timeoutMs: TIMEOUTS_MS[crew.stage.random.below(TIMEOUTS_MS.length)]! }
  }

  /** Works for some time. Rejects if a request fails. The caller closes the connection. */
  async run(): Promise<void> {
    const { clock, random } = this.#crew.stage
    const end = clock.mono() + random.below(SESSION_MS)
    await this.#findTerms([])
    await this.#fetch(random.below(2) * RECORDS_MAX)
    while (clock.mono() < end && !this.#crew.isSettling) {
      await pause(clock, random.below(random.below(25) === 0 ? SLEEP_MS : PAUSE_MS))
      if (random.below(3) === 0) await this.#acknowledge(this.#epoch++)
      else await this.#fetch(1 + random.below(RECORDS_MAX))
    }
    while (this.#crew.isSettling && (await this.#fetch(10 * RECORDS_MAX)) > 0);
    if (this.#crew.isSettling || random.below(2) === 0) return await this.#acknowledge(CLOSE_EPOCH)
    clock.after(random.below(5), () => this.#connection.close(), 'drop')
    await this.#fetch(RECORDS_MAX)
  }

  /** Returns the number of new records. */
  async #fetch(maxRecords: number): Promise<number> {
    const { clock, random } = this.#crew.stage
    const sentAt = clock.mono()
    const due = this.#takeDue(sentAt)
    const request = {
      ...this.#requestOf(this.#epoch++, due, []),
      ...{ maxRecords, batchSize: maxRecords, shareAcquireMode: random.below(2) },
      ...{ maxWaitMs: random.below(WAIT_MS), minBytes: 1, maxBytes: 1 << 20, forgottenTopicsData: [] },
    }
    const response = await this.#connection.request(ShareFetch, request, this.#timeout)
    requireSuccess(response.errorCode, response.errorMessage)
    this.#noteAlive(sentAt, due)
    const parts = response.responses.flatMap(({ partitions }) => partitions)
    for (const part of parts) this.#onAnswer(part.partitionIndex, part.acknowledgeErrorCode, due)
    const deliveries = (await Promise.all(parts.map(part => this.#receive(part, sentAt, maxRecords)))).flat()
    if (deliveries.length > 0) await this.#findTerms(deliveries)
    for (const { errorCode, errorMessage } of parts) requireSuccess(errorCode, errorMessage)
    return deliveries.length
  }

  async #acknowledge(epoch: number): Promise<void> {
    const { clock } = this.#crew.stage
    const sentAt = clock.mono()
    const due = this.#takeDue(sentAt)
    const renewed = this.#held.filter(({ renews }) => renews && epoch !== CLOSE_EPOCH)
    const request = { ...this.#requestOf(epoch, due, renewed), isRenewAck: renewed.length > 0 }
    for (const topic of request.topics)
      topic.partitions = topic.partitions.filter(one => one.acknowledgementBatches.length > 0)
    const response = await this.#connection.request(ShareAcknowledge, request, this.#timeout)
    requireSuccess(response.errorCode, response.errorMessage)
    this.#noteAlive(sentAt, due)
    for (const { partitionIndex, errorCode } of response.responses.flatMap(({ partitions }) => partitions)) {
      this.#onAnswer(partitionIndex, errorCode, due)
      // A late renewal succeeds too, if somebody else has finished the record.
      for (const one of errorCode === ErrorCode.NONE ? renewed : [])
        if (one.delivery.partition === partitionIndex && clock.mono() < one.lockedUntil)
          one.lockedUntil = sentAt + LOCK_MS
    }
  }

  #takeDue(now: number): Held[] {
    const due = this.#held.filter(({ dueAt }) => dueAt <= now || this.#crew.isSettling)
    this.#held = this.#held.filter(one => !due.includes(one))
    for (const { delivery, outcome } of due) delivery.acknowledgement = { outcome, sentAt: now }
    return due
  }

  #requestOf(shareSessionEpoch: number, due: readonly Held[], renewed: readonly Held[]) {
    const { memberId, topicId, partitions } = this.#options
    const all = [...due, ...renewed].sort((a, b) => a.delivery.offset - b.delivery.offset)
    const batchOf = (one: Held) => ({
      firstOffset: one.delivery.offset,
      lastOffset: one.delivery.offset,
      acknowledgeTypes: [TYPES[due.includes(one) ? one.outcome : 'renew']],
    })
    const parts = partitions.map(partitionIndex => ({
      partitionIndex,
      acknowledgementBatches: all.filter(one => one.delivery.partition === partitionIndex).map(batchOf),
    }))
    return {
      groupId: this.#crew.group,
      memberId,
      shareSessionEpoch,
      topics: [{ topicId, partitions: parts }],
    }
  }

  /** A broker may close a session long before its client knows. Only a response proves that it had not. */
  #noteAlive(sentAt: number, due: readonly Held[]): void {
    for (const one of [...this.#held, ...due]) one.delivery.heldUntil = Math.min(sentAt, one.lockedUntil)
  }

  #onAnswer(partition: number, errorCode: number, due: readonly Held[]): void {
    for (const { delivery } of due) {
      if (delivery.partition !== partition) continue
      if (errorCode === ErrorCode.NONE) delivery.acknowledgement!.confirmedAt = this.#crew.stage.clock.mono()
      else delivery.acknowledgement!.isRefused = errorCode === ErrorCode.INVALID_RECORD_STATE
    }
  }

  async #receive(
    { partitionIndex: partition, ...part }: Fetched,
    sentAt: number,
    maxRecords: number,
  ): Promise<Delivery[]> {
    const { history, stage } = this.#crew
    const { worker } = this.#options
    const receivedAt = stage.clock.mono()
    const complain = (text: string) => history.errors.push(`${worker}, partition ${partition}: ${text}`)
    const error = errorOf(part.errorCode, part.errorMessage)
    // A fetch that asks for records may end without an error before the partition has a start offset.
    if (!error && (maxRecords === 0 || part.acquiredRecords.length > 0))
      history.openedAt[partition] ??= receivedAt
    if (error && !FETCH_ERRORS.has(error.error)) complain(`${error.error}: ${error.message}`)
    const deliveries: Delivery[] = []
    for (const found of await new AcquiredReader().read(
      part.records ?? Buffer.alloc(0),
      part.acquiredRecords,
    )) {
      if ('record' in found) {
        const { offset, value } = found.record
        const times = { sentAt, receivedAt, heldUntil: sentAt }
        deliveries.push({
          worker,
          partition,
          offset,
          value: String(value),
          count: found.deliveryCount,
          ...times,
        })
      } else if (found.unreadable === undefined)
        complain(`offset ${found.first} is locked, but has no record`)
      else complain(`offset ${found.first} cannot be read: ${found.unreadable}`)
    }
    for (const delivery of deliveries) this.#hold(delivery)
    return deliveries
  }

  #hold(delivery: Delivery): void {
    const { partition, offset, sentAt, receivedAt } = delivery
    const { outcome, workMs } = this.#crew.planFor(offset)
    const renews = this.#crew.stage.random.below(2) === 0
    this.#crew.history.deliveries.push(delivery)
    // An acknowledgement of an earlier delivery would count for this one.
    this.#held = this.#held.filter(
      one => one.delivery.partition !== partition || one.delivery.offset !== offset,
    )
    this.#held.push({ delivery, outcome, dueAt: receivedAt + workMs, renews, lockedUntil: sentAt + LOCK_MS })
  }

  /** ShareFetch names no term. The worker knows it if the broker has the same before and after. */
  async #findTerms(deliveries: readonly Delivery[]): Promise<void> {
    const request = { topics: [{ name: this.#crew.topic }], allowAutoTopicCreation: false }
    const { topics } = await this.#connection.request(Metadata, request, this.#timeout)
    const led = topics[0]!.partitions.filter(({ leaderId }) => leaderId === this.#options.nodeId)
    const terms = new Map(led.map(one => [one.partitionIndex, one.leaderEpoch]))
    for (const delivery of deliveries) {
      const term = terms.get(delivery.partition)
      if (term !== undefined && term === this.#terms.get(delivery.partition)) delivery.term = term
    }
    this.#terms = terms
  }
}
