/**
 * Acquires records for a ShareFetch request, and waits for them if there are none.
 *
 * For each partition, it reads the log first. Then it chooses the records, asks the quota and locks them in
 * one synchronous step, because other fetches may have run meanwhile. The response has the whole batches of
 * the acquired offsets, uncopied and unopened.
 *
 * Waiting fetches form a line in each queue. New records wake only the first one, so that an append costs
 * the same with 200 idle workers as with one.
 *
 * Invariants:
 * - A fetch whose session is over acquires nothing.
 * - A member that holds a suspect (`SharePartition`) holds no other record. Busy members get the records
 *   after it, except for one that is being drained (`MemberDrain`).
 */

import { isPromise } from '../../base/built-ins.ts'
import type { Partition } from '../../cluster/partitions/partition.ts'
import type { PartitionSlice } from '../../cluster/partitions/remote-reader.ts'
import type { AcquireResult } from '../../coordinator/delivery/share-partition.ts'
import { KafkaError } from '../../protocol/errors.ts'
import type { ShareFetch } from '../../protocol/messages/share-fetch.ts'
import type { RequestOf } from '../../protocol/schema.ts'
import { readIsolated } from '../fetching/read-committed.ts'
import { batchBuffersOf, batchesOf } from '../fetching/slice-batches.ts'
import { memoryOf } from '../requests/request-context.ts'
import { wireErrorOf } from '../requests/wire-error.ts'
import {
  requireLedPartition,
  requireMemberRight,
  SharePartitionResult,
  type TopicIdPartition,
} from './acknowledge.ts'
import type { ShareContext } from './share-context.ts'
import type { ShareQueue } from './share-queue.ts'
import { type ShareSession, type ShareSessionPartition, sessionPartitionKey } from './share-sessions.ts'

/** The acquire mode in which `maxRecords` is exact (KIP-1206). */
export const RECORD_LIMIT = 1
const FIRST_READ_BYTES = 256 << 10
const READ_BYTES_MIN = 4 << 10
/** A read is this much larger than the size of the last records suggests. */
const READ_MARGIN = 1.1
/** The time after which a fetch looks again, if its member holds a suspect or could get one. */
const SUSPECT_POLL_MS = 50

export class ShareAcquisition {
  /** The partitions that the response must name, by `sessionPartitionKey`. */
  readonly results = new Map<string, SharePartitionResult>()
  throttleTimeMs = 0
  /** The fields of the response with these names. */
  hasSuspect = false
  mustDrain = false
  readonly #request: RequestOf<typeof ShareFetch>
  readonly #session: ShareSession
  readonly #context: ShareContext
  readonly #arrivedAt: number
  #recordsLeft: number
  #bytesLeft: number
  #hasRecords = false
  /**
   * The number of results with an error that does not end the wait, because the client would ask again at
   * once.
   */
  #lastingErrors = 0
  /** Whether the response could not grow, and must be sent at once. */
  #isFull = false
  /** Whether the member gets nothing until it has finished the records that it holds. */
  #isHeldBack = false
  #takesSuspect = false

  constructor(request: RequestOf<typeof ShareFetch>, session: ShareSession, context: ShareContext) {
    const { clock, config, throttle } = context.broker
    this.#request = request
    this.#session = session
    this.#context = context
    this.#arrivedAt = clock.mono()
    // Any other `maxBytes` gets at least one batch. For 0, Kafka returns nothing, unlike in a Fetch.
    this.#recordsLeft = request.maxBytes > 0 ? request.maxRecords : 0
    this.#bytesLeft = Math.min(
      request.maxBytes,
      config.value('fetch.max.bytes'),
      throttle.steadyBytesMax(context),
    )
  }

  async run(): Promise<void> {
    const { clock, foregroundWork } = this.#context.broker
    const { resources } = memoryOf(this.#context)
    const { partitions } = this.#session
    const { maxWaitMs, minBytes } = this.#request
    const maxRecords = this.#recordsLeft
    const waitMsMax = minBytes > 0 && maxRecords > 0 ? maxWaitMs : 0
    try {
      for (;;) {
        requireMemberRight(this.#session.groupId, this.#context)
        await this.#visitAll()
        const remainingMs = resources.pollWaitMs(
          !!this.#context.budget,
          clock.mono() - this.#arrivedAt,
          waitMsMax,
        )
        if (this.results.size > this.#lastingErrors || this.#isFull || this.mustDrain || this.#isOver) break
        // The offsets that were read had no records, or a queue has got some meanwhile.
        const hasMore =
          maxRecords > 0 &&
          !this.#isHeldBack &&
          (this.#takesSuspect || partitions.values().some(({ queue }) => queue?.hasRecords))
        if (remainingMs <= (hasMore ? -SKIP_MS : 0)) break
        await (hasMore ? foregroundWork.pause() : this.#wait(remainingMs))
      }
    } finally {
      for (const { queue } of partitions.values()) queue?.offer()
    }
  }

  /** Completes `results`. A write of the same request saves a round trip, so call this after it. */
  async finish(): Promise<void> {
    await this.#confirm()
    this.#addNews()
  }

  /** Takes records from each partition that has some, until the response is full. */
  async #visitAll(): Promise<void> {
    const partitions = [...this.#session.partitions.values()]
    const opening = []
    for (const one of partitions) {
      const promise = this.#hasResult(one) ? undefined : this.#guard(one, () => this.#open(one))
      if (!promise) continue
      opening.push(promise)
      await this.#context.broker.foregroundWork.pause()
    }
    if (opening.length > 0) await Promise.all(opening)
    for (const one of this.#choose(partitions)) {
      if (this.#isFull || this.#recordsLeft <= 0 || this.#isOver) return
      if (!this.#canTake(one.queue) || this.#hasResult(one)) continue
      const taking = this.#guard(one, () => this.#take(one, one.queue!))
      if (taking) await taking
    }
  }

  /** Returns the partitions from which the member may get records now. */
  #choose(partitions: ShareSessionPartition[]): ShareSessionPartition[] {
    const session = this.#session
    const { fetchesElsewhere } = this.#request
    const { memberId, suspectTurn, holdsSuspect } = session
    const now = this.#context.broker.clock.mono()
    if (fetchesElsewhere) session.markOtherWork()
    if (!holdsSuspect) suspectTurn.endIfLong(now)
    const othersFirst = now < suspectTurn.nextAt && partitions.some(({ queue }) => queue?.hasRecords)
    const oldest = othersFirst ? undefined : this.#findOldestSuspect(partitions)
    const queue = oldest?.queue
    if (!queue) partitions.find(one => one.queue)?.queue?.group.drain.release(memberId)
    const isDrained = !!queue?.group.drain.claim(
      memberId,
      Math.max(queue.suspectsSince, suspectTurn.nextAt),
      now,
    )
    this.hasSuspect = oldest !== undefined && !session.holdsRecords
    this.mustDrain = isDrained && fetchesElsewhere
    this.#takesSuspect = this.hasSuspect && !fetchesElsewhere
    this.#isHeldBack = !this.#takesSuspect && (isDrained || holdsSuspect)
    if (this.#isHeldBack) return []
    return this.#takesSuspect ? [oldest!] : partitions
  }

  #findOldestSuspect(partitions: ShareSessionPartition[]): ShareSessionPartition | undefined {
    return partitions
      .filter(one => one.queue?.hasSuspect && !this.#hasResult(one))
      .sort((a, b) => a.queue!.suspectsSince - b.queue!.suspectsSince)[0]
  }

  #canTake(queue: ShareQueue | undefined): boolean {
    return (this.#takesSuspect ? queue?.hasSuspect : queue?.hasRecords) ?? false
  }

  #positionIn({ core }: ShareQueue): number {
    return (this.#takesSuspect ? core?.nextSuspect : core?.nextOffset) ?? 0
  }

  #hasResult({ topicId, index }: TopicIdPartition): boolean {
    return this.results.size > 0 && this.results.has(sessionPartitionKey(topicId, index))
  }

  /** Turns the error of a step for one partition into its result. */
  #guard(one: ShareSessionPartition, step: () => Promise<void> | undefined): Promise<void> | undefined {
    const fail = (error: unknown) => this.#fail(one, error)
    try {
      return step()?.catch(fail)
    } catch (error) {
      return void fail(error)
    }
  }

  #fail(place: TopicIdPartition, error: unknown): void {
    Object.assign(this.#newResult(place), wireErrorOf(error, this.#context.broker))
  }

  #newResult({ topicId, index }: TopicIdPartition): SharePartitionResult {
    const result = new SharePartitionResult(topicId, index)
    this.results.set(sessionPartitionKey(topicId, index), result)
    return result
  }

  /** Gives a partition of the session a queue. Returns a promise if it had none. */
  #open(one: ShareSessionPartition): Promise<void> | undefined {
    const partition = requireLedPartition(one, this.#context)
    if (one.queue && !one.queue.error) return undefined
    return this.#load(one, partition).catch(error => {
      this.#fail(one, error)
      this.#lastingErrors++
    })
  }

  async #load(one: ShareSessionPartition, partition: Partition): Promise<void> {
    const { queues } = this.#context.broker.shareGroups
    const { groupId, partitions, owner } = this.#session
    if (partitions.get(sessionPartitionKey(one.topicId, one.index)) !== one) return // nobody would release the queue
    const queue = queues.find(groupId, partition) ?? queues.load(groupId, partition, owner)
    queue.retain()
    one.queue = queue
    await queue.verify()
    if (queue.error?.error === 'INVALID_RECORD_STATE')
      await this.#open(one) // its state was replaced
    else if (queue.error) throw queue.error
  }

  #take(one: ShareSessionPartition, queue: ShareQueue): Promise<void> | undefined {
    const { partition } = queue
    const { responses } = memoryOf(this.#context)
    const offset = this.#nextOffsetOf(queue)
    if (offset === undefined || this.#mustFreeMemory) return undefined
    if (!partition.isInMemory(offset) || responses.isExhausted)
      return queue.reads.run(() => this.#read(one, queue))
    return this.#read(one, queue)
  }

  /** Fetches that waited for response memory while they hold some could wait for each other. */
  get #mustFreeMemory(): boolean {
    return this.#hasRecords && memoryOf(this.#context).responses.isExhausted
  }

  /** Returns the offset at which to read, if the queue still has records. */
  #nextOffsetOf(queue: ShareQueue): number | undefined {
    if (!this.#canTake(queue)) return undefined
    const offset = this.#positionIn(queue)
    const afterGap = this.#context.broker.gaps?.skip(queue.partition, offset) ?? 0
    if (offset < afterGap) queue.change(core => core.discard(offset, afterGap - 1, () => false))
    queue.skipDeleted()
    return this.#canTake(queue) ? this.#positionIn(queue) : undefined
  }

  async #read(one: ShareSessionPartition, queue: ShareQueue): Promise<void> {
    if (this.#mustFreeMemory) return
    const { partition, settings, bytesPerRecord } = queue
    const { responses } = memoryOf(this.#context)
    const estimate = bytesPerRecord * Math.min(this.#recordsLeft, settings.window) * READ_MARGIN
    const wanted = Math.min(
      this.#bytesLeft,
      estimate > 0 ? Math.max(READ_BYTES_MIN, Math.ceil(estimate)) : FIRST_READ_BYTES,
    )
    const reserving = responses.reserve(
      Math.max(0, wanted),
      () => partition.isInMemory(this.#positionIn(queue)),
      this.#context.session,
    )
    const room = isPromise(reserving) ? await reserving : reserving
    let slice: PartitionSlice | undefined
    let keptBytes = 0
    try {
      if (this.#isOver) return
      const offset = this.#nextOffsetOf(queue)
      if (offset === undefined) return
      const reading = readIsolated(partition, offset, room.bytes, settings.isolationLevel, !this.#hasRecords)
      slice = isPromise(reading) ? await reading : reading
      if (slice.pending) queue.awaitBucket(offset, slice.pending.retry)
      if (slice.pending?.error) throw slice.pending.error
      if (this.#canTake(queue) && !slice.pending && !this.#isOver && this.#lock(one, queue, offset, slice))
        keptBytes = slice.bytes
    } catch (error) {
      // Retention has deleted the records meanwhile. The next read begins after them.
      if (!(error instanceof KafkaError && error.error === 'OFFSET_OUT_OF_RANGE')) throw error
    } finally {
      room.settle(keptBytes)
      if (keptBytes === 0) for (const ref of slice?.refs ?? []) ref.release()
    }
  }

  /** Whether nobody would get the records. The session may outlive the client of this request. */
  get #isOver(): boolean {
    const { isClosed, isDisconnected = false } = this.#context.session
    return this.#session.isOver || isClosed || isDisconnected
  }

  /** Returns whether the response refers to the slice. */
  #lock(place: TopicIdPartition, queue: ShareQueue, offset: number, slice: PartitionSlice): boolean {
    const { broker, holder } = this.#context
    const demand = {
      records: this.#recordsLeft,
      isExact: this.#request.shareAcquireMode === RECORD_LIMIT,
      hasOthers: this.#hasRecords,
      takesSuspect: this.#takesSuspect,
    }
    const read = { from: offset, to: slice.nextOffset, batches: batchesOf(slice) }
    const selection = queue.change(core => core.select(read, demand))
    const { batches, size } = selection
    if (size === 0) return false
    const records = batchBuffersOf(batches)
    const bytes = records.reduce((sum, { length }) => sum + length, 0)
    this.throttleTimeMs = broker.throttle.fetched(this.#context, bytes)
    this.#isFull = this.throttleTimeMs > 0 || selection.isIsolated
    if (this.throttleTimeMs > 0) return false
    this.#handOut(queue, selection)
    queue.bytesPerRecord = bytes / batches.reduce((sum, { first, last }) => sum + last - first + 1, 0)
    queue.partition.traffic.fetchRequests++
    queue.partition.traffic.bytesOut += bytes
    const result = this.#newResult(place)
    result.records = records
    result.acquiredRecords = selection.acquired
    this.#hasRecords = true
    this.#recordsLeft -= size
    this.#bytesLeft -= bytes
    holder.held = [...(holder.held ?? []), ...slice.refs]
    holder.heldBytes += slice.bytes
    return true
  }

  /** Locks records for the member, and tracks whether its last deliveries run alone. */
  #handOut(queue: ShareQueue, selection: AcquireResult<unknown>): void {
    const session = this.#session
    const hasLast =
      !this.#takesSuspect && selection.acquired.some(one => queue.core!.isLastDelivery(one.deliveryCount))
    const hasNeighbours =
      hasLast && (selection.size > 1 || this.#request.fetchesElsewhere || session.holdsRecords)
    session.markOtherWork() // for the records that it holds already
    queue.change((core, now) => core.lock(selection, session.memberId, now))
    if (hasNeighbours) queue.core?.markNeighbours(session.memberId)
    else if (hasLast) session.lastDeliveryQueue = queue
    session.suspectQueue = this.#takesSuspect ? queue : undefined
    session.suspectTurn.recordLock(this.#takesSuspect, this.#context.broker.clock.mono())
  }

  /** Resolves when it is the turn of this fetch in a queue, when its session is over, or after `ms`. */
  #wait(ms: number): Promise<void> {
    const { clock } = this.#context.broker
    const session = this.#session
    const queues = Array.from(session.partitions.values(), ({ queue }) => queue)
    const polls = this.#isHeldBack || queues.some(queue => queue && queue.suspectsSince < Infinity)
    return new Promise(resolve => {
      const wake = () => {
        timer.cancel()
        if (session.wake === wake) session.wake = undefined
        for (const queue of queues) queue?.unwait(wake)
        resolve()
      }
      const timer = clock.after(polls ? Math.min(ms, SUSPECT_POLL_MS) : ms, wake, 'share-fetch-wait')
      session.wake?.()
      session.wake = wake
      // A fetch that is held back stays out of the lines, and passes on the turn that may have woken it.
      for (const queue of queues) {
        if (this.#isHeldBack) queue?.offer()
        else queue?.wait(wake)
      }
    })
  }

  /** Leaves out the records of partitions that this broker no longer leads. */
  async #confirm(): Promise<void> {
    const confirming = []
    for (const [key, result] of this.results) {
      const queue = result.records.length > 0 ? this.#session.partitions.get(key)?.queue : undefined
      const promise = queue?.confirmSince(this.#arrivedAt)
      if (promise) confirming.push(promise.catch(error => this.#fail(result, error)))
    }
    if (confirming.length > 0) await Promise.all(confirming)
  }

  /** Adds the partitions that have news without records. Those with records come last in the next fetch. */
  #addNews(): void {
    const { partitions } = this.#session
    for (const [key, one] of [...partitions]) {
      // A member asks for no records to learn that the partition has a start offset. Other fetches just wait.
      if (this.#request.maxRecords === 0 && !one.queue?.core && !this.results.has(key))
        this.#fail(one, new KafkaError('OFFSET_NOT_AVAILABLE', 'The share coordinator is not available.'))
      const result = this.results.get(key)
      if (!result && one.isNews) this.#newResult(one)
      one.isNews = !!result?.errorCode
      if (result?.records.length && partitions.delete(key)) partitions.set(key, one)
    }
  }
}

/** A fetch whose time is up still skips markers and aborted records for this long, in milliseconds. */
const SKIP_MS = 100
