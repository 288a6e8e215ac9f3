/**
 * The coordinator of one partition of `__transaction_state`.
 *
 * Requests for one transactional id are served one after the other. Each of them decides on the present
 * state, appends the new one to the log, and is answered when that is durable. When a transaction is decided,
 * its markers are written in the background. Meanwhile requests that need the next transaction wait a little,
 * so that most clients do not have to ask again.
 *
 * Invariants:
 * - While markers are on their way, only the task that writes them changes the state.
 * - Of the ids without an open transaction and without a request, only the last ones are in memory.
 */

import { backoffMs } from '../../base/backoff.ts'
import { type Clock, pause, withTimeout } from '../../base/clock.ts'
import { LongKeyMap } from '../../base/collections/long-key-map.ts'
import { OwnerQuota, type QuotaOwner } from '../../base/owner-quota.ts'
import type { AgeOf } from '../../base/retention-clock.ts'
import { Semaphore } from '../../base/semaphore.ts'
import { KafkaError } from '../../protocol/errors.ts'
import { NO_PRODUCER_ID, type ProducerIdAndEpoch } from '../../protocol/record-batch.ts'
import type { TransactionEnd } from '../../protocol/record-control.ts'
import type { DeadlineEntry } from '../deadline-queue.ts'
import { ORDINARY_ID_LENGTH, type RecordWriter } from '../record-writer.ts'
import type { PartitionContext, PartitionCoordinator } from '../runtime.ts'
import {
  completeTransaction,
  type EndTxnInput,
  EPOCH_PER_TRANSACTION,
  findEnded,
  hasPartitions,
  isTransactionEnding,
  isTransactionOpen,
  needsIdToEnd,
  needsIdToRegister,
  type ProducerRegistration,
  prepareEnd,
  prepareFence,
  registerProducer,
  requireNewest,
  requireProducer,
  type TopicPartitions,
  type TransactionState,
  withAddedPartitions,
} from './transaction.ts'
import { transactionRecord } from './transaction-record.ts'
import type { TransactionStore } from './transaction-store.ts'

/** The parts of the cluster that a coordinator needs. */
export interface TransactionWorld {
  /** Returns a producer id that was never used. */
  takeProducerId(): Promise<number>
  /** Ends a transaction in its partitions. Resolves with the partitions in which this has not succeeded. */
  writeMarkers(end: TransactionEnd, partitions: TopicPartitions): Promise<TopicPartitions>
  /** Throws if the open transactions of this broker have no room for an owner's growth; see `openSize`. */
  requireRoom(owner: QuotaOwner, growth: number): void
}

/** The longest time for which a request waits until the last transaction has its markers. */
const SETTLE_MS = 2_000
/**
 * The number of ids that stay in memory although nothing happens to them. The log does not say whether a
 * client asks again because it did not get the answer, so only what is in memory does.
 */
const IDLE_IDS_MAX = 1_000
/** The bytes of all long ids in one partition. The engine's index keeps long keys in memory. */
const LONG_IDS_BYTES_MAX = 256 << 10
const CHARACTERS_PER_ID = 128
/**
 * Ids whose registration this coordinator does not remember share one owner, so they cannot take all room.
 */
const UNKNOWN_OWNER = ''
/** Time until markers are sent again to partitions that could not take them. */
const BACKOFF = { minMs: 20, maxMs: 1_000 }

export class TransactionPartition implements PartitionCoordinator {
  readonly store: TransactionStore
  readonly #context: PartitionContext
  readonly #writer: RecordWriter
  readonly #world: TransactionWorld
  readonly #entries = new LongKeyMap<Entry>()
  /** The entries that are not in use. The first one was not used for the longest time. */
  readonly #idle = new Set<Entry>()
  /** Size of the open transactions, which are all in memory; see `sizeOf`. */
  readonly openSize = new OwnerQuota()
  #idleWeight = 0
  /** The bytes of the long ids that the last `expire` has kept, and of those that were registered since. */
  #longIds = new OwnerQuota()
  #isDropped = false

  constructor(options: {
    context: PartitionContext
    store: TransactionStore
    writer: RecordWriter
    world: TransactionWorld
  }) {
    this.#context = options.context
    this.store = options.store
    this.#writer = options.writer
    this.#world = options.world
  }

  /**
   * Continues with the transactions that had not ended when the last coordinator stopped. Throws if another
   * broker leads the partition by now: the store may lack the last records, and the transactions in it may
   * have ended long ago.
   */
  async load(): Promise<void> {
    for (const id of this.store.openIds) {
      const entry = this.#entryOf(id)
      entry.state = await this.store.find(id)
      if (this.#context.isStale()) throw new KafkaError('NOT_COORDINATOR')
      this.openSize.add(entry.owner, sizeOf(id, entry.state))
      entry.isLoaded = true
      if (entry.state && isTransactionEnding(entry.state)) this.#finish(entry)
      else this.#awaitTimeout(entry)
    }
  }

  /**
   * Registers a client for a transactional id. Fences the last client, and aborts what it has not ended.
   * Returns the producer that the new client becomes.
   */
  register(id: string, registration: ProducerRegistration, owner?: QuotaOwner): Promise<ProducerIdAndEpoch> {
    return this.#inTurn(id, async (entry, since) => {
      await this.#settle(entry, since)
      requireNewest(entry.state, registration)
      if (!entry.state) this.#reserveId(id, owner)
      if (entry.state?.status === 'Ongoing') {
        await this.#decide(entry, prepareFence(entry.state, this.#now))
        await this.#settle(entry, this.#clock.mono())
      }
      const isIdNeeded = needsIdToRegister(entry.state, registration)
      const newId = isIdNeeded ? await this.#world.takeProducerId() : NO_PRODUCER_ID
      const next = registerProducer(entry.state, registration, newId, this.#now)
      if (next === entry.state) await this.#confirm()
      else await this.#save(entry, next)
      entry.owner = owner // no transaction is open, so the former owner holds nothing here
      return next
    })
  }

  /** Adds partitions to the transaction of a producer, and begins it if necessary. */
  addPartitions(
    id: string,
    producer: ProducerIdAndEpoch,
    added: TopicPartitions,
    version: number,
  ): Promise<void> {
    return this.#inTurn(id, async (entry, since) => {
      await this.#settle(entry, since)
      const { state } = entry
      requireProducer(state, producer)
      if (hasPartitions(state, added)) return this.#confirm()
      this.#world.requireRoom(entry.owner, state.status === 'Ongoing' ? 1 : weightOf(id))
      await this.#save(entry, withAddedPartitions(state, added, version, this.#now))
      if (state.status !== 'Ongoing') this.#awaitTimeout(entry)
    })
  }

  /** Returns the partitions of a producer's open transaction. */
  async partitionsOf(id: string, producer: ProducerIdAndEpoch): Promise<TopicPartitions> {
    const partitions = await this.#inTurn(id, async ({ state }) => {
      requireProducer(state, producer)
      if (isTransactionEnding(state)) throw new KafkaError('CONCURRENT_TRANSACTIONS')
      return state.partitions
    })
    await this.#confirm() // not in turn, so that many requests can share a question to the other brokers
    return partitions
  }

  /**
   * Commits or aborts a transaction. Resolves when this is decided. The markers follow. Returns the producer
   * that the client is in its next transaction.
   */
  end(id: string, ending: EndTxnInput): Promise<ProducerIdAndEpoch> {
    return this.#inTurn(id, async (entry, since) => {
      await this.#settle(entry, since)
      const ended = findEnded(entry.state, ending)
      if (ended) {
        await this.#confirm()
        return ended
      }
      const state = entry.state!
      const isIdNeeded = needsIdToEnd(state, ending.version)
      const newId = isIdNeeded ? await this.#world.takeProducerId() : NO_PRODUCER_ID
      const next = prepareEnd(state, ending, newId, this.#now)
      await this.#decide(entry, next)
      return completeTransaction(next, this.#now)
    })
  }

  /** Returns the state of a transactional id, or undefined if there is none. */
  async find(id: string): Promise<TransactionState | undefined> {
    return await this.store.find(id)
  }

  /** Returns the transactions that lack markers. The answer is not older than the call. */
  async findOpen(): Promise<TransactionState[]> {
    await this.#confirm()
    return [...this.#entries.values()].flatMap(({ state }) =>
      state && isTransactionOpen(state) ? state : [],
    )
  }

  /** Removes the transactional ids that no client has used for some time. */
  async expire(ageOf: AgeOf, expirationMs: number): Promise<void> {
    const isExpired = (state: TransactionState) =>
      !isTransactionOpen(state) && ageOf(state.updatedAt) >= expirationMs
    const kept = new OwnerQuota()
    for await (const stored of this.store.all()) {
      for (const { transactionalId, state } of stored)
        if (!isExpired(state)) kept.add(undefined, longBytesOf(transactionalId))
      for (const { transactionalId } of stored.filter(({ state }) => isExpired(state))) {
        await this.#inTurn(transactionalId, async entry => {
          if (entry.state && isExpired(entry.state)) await this.#save(entry, undefined)
        })
      }
    }
    if (kept.used !== this.#longIds.used) this.#longIds = kept
  }

  drop(): void {
    this.#isDropped = true
    this.#writer.close()
    this.store.state.end()
    for (const entry of this.#entries.values()) this.#context.deadlines.forget(entry)
    this.#entries.clear()
    this.#idle.clear()
  }

  /** Aborts a transaction that takes longer than its client has allowed. */
  async abortLate(entry: Entry): Promise<void> {
    const { logger } = this.#context
    entry.wakeAt = this.#clock.mono() + BACKOFF.maxMs
    await this.#inTurn(entry.id, async () => {
      if (entry.state?.status !== 'Ongoing' || entry.lateAt > this.#clock.mono()) return
      const { timeoutMs } = entry.state
      const fields = { transactionalId: entry.id, timeoutMs }
      logger.limited('transaction timeout', fields, 'aborting a transaction that exceeded its timeout')
      await this.#decide(entry, prepareFence(entry.state, this.#now))
    }).catch(() => {}) // the entry wakes again soon, or the next coordinator aborts it
  }

  get #clock(): Clock {
    return this.#context.clock
  }

  get #now(): number {
    return this.#clock.wall()
  }

  #reserveId(id: string, owner: QuotaOwner): void {
    const bytes = longBytesOf(id)
    if (!this.#longIds.allows(owner, bytes, LONG_IDS_BYTES_MAX))
      throw new KafkaError(
        'INVALID_REQUEST',
        `too many transactional ids are longer than ${ORDINARY_ID_LENGTH} characters`,
      )
    this.#longIds.add(owner, bytes)
  }

  #entryOf(id: string): Entry {
    const entry = this.#entries.getOrInsertComputed(id, () => new Entry(id, this))
    if (this.#idle.delete(entry)) this.#idleWeight -= weightOf(id)
    return entry
  }

  /**
   * Calls `serve` after all earlier requests for the same transactional id. `since` is when this one has
   * arrived, on the monotonic clock.
   */
  async #inTurn<T>(id: string, serve: (entry: Entry, since: number) => Promise<T>): Promise<T> {
    this.#requireUsable()
    if (!this.#writer.hasRoom)
      throw new KafkaError(
        'COORDINATOR_NOT_AVAILABLE',
        'too many records are waiting to be written to the log',
      )
    const since = this.#clock.mono()
    const entry = this.#entryOf(id)
    entry.requests++
    try {
      return await entry.turns.run(async () => {
        this.#requireUsable()
        if (!entry.isLoaded) entry.state = await this.store.find(id)
        entry.isLoaded = true
        return await serve(entry, since).catch(error => this.#refuse(error))
      })
    } finally {
      entry.requests--
      this.#release(entry)
    }
  }

  #requireUsable(): void {
    if (this.#isDropped) throw new KafkaError('NOT_COORDINATOR')
  }

  /**
   * Resolves when this broker has led the partition after the call. An answer without a new record must wait
   * for this: another coordinator may have begun or ended a transaction meanwhile.
   */
  async #confirm(): Promise<void> {
    await this.#context.log.confirm?.()
    this.#requireUsable() // this broker may have led again, after another one
  }

  /**
   * Rejects with the error. An error after which a client gives up must wait for `#confirm` as well: the
   * client may have registered with another coordinator meanwhile.
   */
  async #refuse(error: unknown): Promise<never> {
    if (error instanceof KafkaError && !error.isRetriable) await this.#confirm()
    throw error
  }

  #release(entry: Entry): void {
    const { state, requests } = entry
    const isInUse = requests > 0 || (state && isTransactionOpen(state))
    if (isInUse || this.#entries.get(entry.id) !== entry) return
    if (!this.#idle.has(entry)) this.#idleWeight += weightOf(entry.id)
    this.#idle.add(entry)
    while (this.#idleWeight > IDLE_IDS_MAX) {
      const [oldest] = this.#idle
      this.#idle.delete(oldest!)
      this.#idleWeight -= weightOf(oldest!.id)
      this.#entries.delete(oldest!.id)
      this.#context.deadlines.forget(oldest!)
    }
  }

  async #save(entry: Entry, next: TransactionState | undefined): Promise<void> {
    const growth = sizeOf(entry.id, next) - sizeOf(entry.id, entry.state)
    this.openSize.add(entry.owner, growth)
    try {
      await this.#writer.append([transactionRecord(entry.id, next ?? null)])
    } catch (error) {
      this.openSize.add(entry.owner, -growth)
      throw error
    }
    entry.state = next
  }

  async #decide(entry: Entry, next: TransactionState): Promise<void> {
    await this.#save(entry, next)
    entry.wakeAt = Number.POSITIVE_INFINITY
    this.#finish(entry)
  }

  /**
   * Resolves when no markers are on their way. Throws CONCURRENT_TRANSACTIONS if that takes too long. The
   * time counts from `since`, so that requests that wait for their turn do not wait one after the other.
   */
  async #settle({ finishing }: Entry, since: number): Promise<void> {
    if (!finishing) return
    const leftMs = Math.max(0, since + SETTLE_MS - this.#clock.mono())
    const lateError = () => new KafkaError('CONCURRENT_TRANSACTIONS')
    await withTimeout(this.#clock, leftMs, finishing, lateError, 'transaction markers')
  }

  #finish(entry: Entry): void {
    const finishing = this.#writeMarkers(entry).finally(() => {
      entry.finishing = undefined
      this.#release(entry)
    })
    finishing.catch(() => {}) // the coordinator was dropped, and the next one writes the markers
    entry.finishing = finishing
  }

  async #writeMarkers(entry: Entry): Promise<void> {
    const state = entry.state!
    const { producerId, producerEpoch } = state
    const end: TransactionEnd = {
      producerId,
      producerEpoch,
      isCommit: state.status === 'PrepareCommit',
      coordinatorEpoch: this.#context.log.term,
      hasNewEpoch: state.version >= EPOCH_PER_TRANSACTION,
    }
    let left = state.partitions
    for (let retries = 0; left.size > 0; retries++) {
      left = await this.#world
        .writeMarkers(end, left)
        .catch(error => this.#logMarkerFailure(entry, error, left))
      this.#requireUsable()
      if (left.size > 0) await pause(this.#clock, backoffMs(retries, BACKOFF), 'transaction markers')
      this.#requireUsable()
    }
    await this.#save(entry, completeTransaction(state, this.#now))
  }

  /** Logs an error that should not happen. The markers are written again, so that the transaction can end. */
  #logMarkerFailure({ id }: Entry, error: unknown, left: TopicPartitions): TopicPartitions {
    const fields = { transactionalId: id, err: error }
    this.#context.logger.limited(
      'transaction markers',
      fields,
      'could not write transaction markers; retrying',
    )
    return left
  }

  /** Makes sure that the transaction is aborted when it exceeds its timeout. */
  #awaitTimeout(entry: Entry): void {
    const { startedAt, timeoutMs } = entry.state!
    // The wall clock may have jumped since the transaction began.
    const passedMs = Math.min(Math.max(0, this.#now - startedAt), timeoutMs)
    entry.lateAt = this.#clock.mono() + timeoutMs - passedMs
    entry.wakeAt = entry.lateAt
    this.#context.deadlines.watch(entry)
  }
}

/**
 * Returns for how many ordinary ids an id counts. The limits count items, but they are there to bound memory.
 */
function weightOf(id: string): number {
  return 1 + Math.floor(id.length / CHARACTERS_PER_ID)
}

function longBytesOf(id: string): number {
  return id.length > ORDINARY_ID_LENGTH ? Buffer.byteLength(id) : 0
}

/** Returns the weight of an open transaction's id, and 1 more for each of its partitions. */
function sizeOf(id: string, state: TransactionState | undefined): number {
  if (!state || !isTransactionOpen(state)) return 0
  let size = weightOf(id)
  for (const indexes of state.partitions.values()) size += indexes.size
  return size
}

/** A transactional id with an open transaction, or with requests. */
class Entry implements DeadlineEntry {
  readonly id: string
  readonly #partition: TransactionPartition
  readonly turns = new Semaphore(1)
  state: TransactionState | undefined
  /** The user who has registered the id. */
  owner: QuotaOwner = UNKNOWN_OWNER
  isLoaded = false
  /** Number of requests that wait for their turn, or are being served. */
  requests = 0
  /** Resolves when the decided transaction has all its markers. */
  finishing: Promise<void> | undefined
  /** When the transaction exceeds its timeout, on the monotonic clock. */
  lateAt = Number.POSITIVE_INFINITY
  wakeAt = Number.POSITIVE_INFINITY

  constructor(id: string, partition: TransactionPartition) {
    this.id = id
    this.#partition = partition
  }

  wake(): void {
    void this.#partition.abortLate(this)
  }
}
