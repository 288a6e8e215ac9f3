/**
 * The transaction coordinator as request handlers see it. Each API has one method, which takes the decoded
 * request and returns the response.
 *
 * This class checks requests, finds the partition that a transactional id belongs to, and builds errors in
 * the form that each API and version requires. The transactions themselves are in `transactions/`.
 */

import type { BackgroundTask, BackgroundTasks } from '../base/background-tasks.ts'
import type { Clock } from '../base/clock.ts'
import { LinearPattern, PatternError } from '../base/linear-pattern.ts'
import { isFairShare, type QuotaOwner } from '../base/owner-quota.ts'
import type { RetentionClock } from '../base/retention-clock.ts'
import { ErrorCode, KafkaError } from '../protocol/errors.ts'
import { GROUP_TOPIC } from '../protocol/internal/topic-names.ts'
import type { AddOffsetsToTxn } from '../protocol/messages/add-offsets-to-txn.ts'
import type {
  AddPartitionsToTxn,
  AddPartitionsToTxnTopic,
} from '../protocol/messages/add-partitions-to-txn.ts'
import type { DescribeTransactions } from '../protocol/messages/describe-transactions.ts'
import type { EndTxn } from '../protocol/messages/end-txn.ts'
import type { InitProducerId } from '../protocol/messages/init-producer-id.ts'
import type { ListTransactions } from '../protocol/messages/list-transactions.ts'
import { NO_PRODUCER_ID, type ProducerIdAndEpoch } from '../protocol/record-batch.ts'
import { RequestBudget } from '../protocol/request-budget.ts'
import type { RequestOf, ResponseOf } from '../protocol/schema.ts'
import type { CoordinatorLogger } from './coordinator-logger.ts'
import { coordinatorPartition } from './group-coordinator.ts'
import { appendErrorCode, CoordinatorRuntime } from './runtime.ts'
import { openTransactionPartition } from './transactions/open-partition.ts'
import {
  EPOCH_PER_TRANSACTION,
  type TopicPartitions,
  TRANSACTION_STATUSES,
  type TransactionState,
} from './transactions/transaction.ts'
import type { TransactionPartition, TransactionWorld } from './transactions/transaction-partition.ts'
import { type StoredTransaction, TransactionStore } from './transactions/transaction-store.ts'

export interface TransactionSettings {
  /** `transaction.max.timeout.ms` */
  readonly timeoutMsMax: number
  /** `transactional.id.expiration.ms` */
  readonly expirationMs: () => number
  /** `transaction.remove.expired.transaction.cleanup.interval.ms` */
  readonly expirationCheckMs: number
  /** `loggerhead.transaction.partitions.max` */
  readonly partitionsMax: number
  /** Called when a request is refused because of `partitionsMax`. */
  readonly onLimit: () => void
}

export interface TransactionCoordinatorOptions {
  /** Returns the number of partitions of `__transaction_state`, even before the topic exists. */
  readonly partitions: () => number
  /** Returns the partition of `__consumer_offsets` in which a group has its offsets. */
  readonly groupPartition: (groupId: string) => number
  readonly clock: Clock
  readonly tasks: BackgroundTasks
  /** Clock for the expiry of transactional ids. */
  readonly time: RetentionClock
  readonly logger: CoordinatorLogger
  readonly world: Omit<TransactionWorld, 'requireRoom'>
  readonly settings: TransactionSettings
}

type Added = RequestOf<typeof AddPartitionsToTxn>['transactions'][number]
type TopicResult = NonNullable<ResponseOf<typeof AddPartitionsToTxn>['resultsByTopicV3AndBelow']>[number]

/** Coordinates the transactions of all partitions of `__transaction_state` that this node leads. */
export class TransactionCoordinator {
  readonly #options: TransactionCoordinatorOptions
  readonly runtime: CoordinatorRuntime<TransactionPartition>
  readonly #expiry: BackgroundTask

  constructor(options: TransactionCoordinatorOptions) {
    this.#options = options
    const { clock, tasks, logger } = options
    const world = { ...options.world, requireRoom: this.#requireRoom.bind(this) }
    this.runtime = new CoordinatorRuntime({
      kind: 'transactions',
      tasks,
      clock,
      logger,
      openStore: TransactionStore.open,
      open: context => openTransactionPartition(context, world),
    })
    const everyMs = options.settings.expirationCheckMs
    const onFailure = (err: unknown) =>
      logger.limited('expiry', { err }, 'unused transactional ids could not be removed')
    this.#expiry = tasks.start('transactional-id-expiry', { everyMs, onFailure }, () => this.#expire())
  }

  close(): void {
    this.#expiry.stop()
    this.runtime.close()
  }

  coordinatorPartition(transactionalId: string): number {
    return coordinatorPartition(transactionalId, this.#options.partitions())
  }

  async initProducerId(
    request: RequestOf<typeof InitProducerId>,
    { version, owner }: { version: number; owner?: QuotaOwner },
  ): Promise<ResponseOf<typeof InitProducerId>> {
    const { transactionalId, transactionTimeoutMs: timeoutMs, producerId, producerEpoch } = request
    try {
      if (!transactionalId) throw new KafkaError('INVALID_REQUEST', 'the transactional id is empty')
      if (timeoutMs <= 0 || timeoutMs > this.#options.settings.timeoutMsMax)
        throw new KafkaError('INVALID_TRANSACTION_TIMEOUT')
      const present = producerId === NO_PRODUCER_ID ? undefined : { producerId, producerEpoch }
      const producer = await this.#require(transactionalId).register(
        transactionalId,
        { timeoutMs, present },
        owner,
      )
      return { errorCode: ErrorCode.NONE, ...idOf(producer) }
    } catch (error) {
      return { errorCode: errorCodeFor(error, version >= 4), producerEpoch: -1 }
    }
  }

  /**
   * Adds partitions to transactions. Up to version 3, a client asks for its own transaction. Later versions
   * are for brokers: they ask for a producer that writes to a partition (KIP-890).
   */
  async addPartitions(
    request: RequestOf<typeof AddPartitionsToTxn>,
    { version }: { version: number },
    budget = new RequestBudget(),
  ): Promise<ResponseOf<typeof AddPartitionsToTxn>> {
    if (version < 4) {
      const added = {
        transactionalId: request.v3AndBelowTransactionalId,
        producerId: request.v3AndBelowProducerId,
        producerEpoch: request.v3AndBelowProducerEpoch,
        topics: request.v3AndBelowTopics,
        verifyOnly: false,
      }
      return { resultsByTopicV3AndBelow: await this.#addTopics(added, 0, version >= 2) }
    }
    const results = budget.startEach(request.transactions, async added => ({
      transactionalId: added.transactionalId,
      topicResults: await this.#addTopics(added, EPOCH_PER_TRANSACTION, true),
    }))
    return { errorCode: ErrorCode.NONE, resultsByTransaction: await results }
  }

  async #addTopics(added: Added, protocol: number, knowsFenced: boolean): Promise<TopicResult[]> {
    const { transactionalId: id, verifyOnly, topics } = added
    try {
      if (id === '') throw new KafkaError('INVALID_REQUEST', 'the transactional id is empty')
      const partition = this.#require(id)
      if (!verifyOnly) {
        await partition.addPartitions(id, added, partitionsIn(topics), protocol)
        return resultsOf(topics, () => ErrorCode.NONE)
      }
      const present = await partition.partitionsOf(id, added)
      const { NONE, TRANSACTION_ABORTABLE } = ErrorCode
      return resultsOf(topics, (topic, index) =>
        present.get(topic)?.has(index) ? NONE : TRANSACTION_ABORTABLE,
      )
    } catch (error) {
      const errorCode = errorCodeFor(error, knowsFenced)
      return resultsOf(topics, () => errorCode)
    }
  }

  /** Adds the partition of `__consumer_offsets` in which a group has its offsets. */
  async addOffsets(
    { transactionalId: id, producerId, producerEpoch, groupId }: RequestOf<typeof AddOffsetsToTxn>,
    { version }: { version: number },
  ): Promise<ResponseOf<typeof AddOffsetsToTxn>> {
    try {
      if (id === '') throw new KafkaError('INVALID_REQUEST', 'the transactional id is empty')
      const added = new Map([[GROUP_TOPIC, new Set([this.#options.groupPartition(groupId)])]])
      await this.#require(id).addPartitions(id, { producerId, producerEpoch }, added, 0)
      return { errorCode: ErrorCode.NONE }
    } catch (error) {
      return { errorCode: errorCodeFor(error, version >= 2) }
    }
  }

  async end(
    { transactionalId: id, committed: isCommit, ...producer }: RequestOf<typeof EndTxn>,
    { version }: { version: number },
  ): Promise<ResponseOf<typeof EndTxn>> {
    try {
      if (id === '') throw new KafkaError('INVALID_REQUEST', 'the transactional id is empty')
      const protocol = version >= 5 ? EPOCH_PER_TRANSACTION : 0
      const next = await this.#require(id).end(id, { ...producer, isCommit, version: protocol })
      return { errorCode: ErrorCode.NONE, ...idOf(next) }
    } catch (error) {
      return { errorCode: errorCodeFor(error, version >= 2) }
    }
  }

  /**
   * Returns the open transactions in some partitions of `__transaction_state`. Rejects unless this node
   * coordinates all of them.
   */
  async findOpen(indexes: readonly number[]): Promise<TransactionState[]> {
    const partitions = indexes.map(index => this.runtime.require(index))
    return (await Promise.all(partitions.map(partition => partition.findOpen()))).flat()
  }

  /** Describes transactions. `isVisible` tells which transactional ids the client may see. */
  async describe(
    { transactionalIds }: RequestOf<typeof DescribeTransactions>,
    isVisible: (transactionalId: string) => boolean,
    budget = new RequestBudget(),
  ): Promise<ResponseOf<typeof DescribeTransactions>> {
    return {
      transactionStates: await budget.answerEach(transactionalIds, id => this.#describe(id, isVisible(id))),
    }
  }

  async #describe(transactionalId: string, isVisible: boolean) {
    try {
      if (!isVisible) throw new KafkaError('TRANSACTIONAL_ID_AUTHORIZATION_FAILED')
      if (transactionalId === '') throw new KafkaError('INVALID_REQUEST')
      const state = await this.#require(transactionalId).find(transactionalId)
      if (!state || state.status === 'Dead') throw new KafkaError('TRANSACTIONAL_ID_NOT_FOUND')
      return {
        errorCode: ErrorCode.NONE,
        transactionalId,
        transactionState: state.status,
        transactionTimeoutMs: state.timeoutMs,
        transactionStartTimeMs: state.startedAt,
        ...idOf(state),
        topics: Array.from(state.partitions, ([topic, indexes]) => ({ topic, partitions: [...indexes] })),
      }
    } catch (error) {
      const nothing = { transactionState: '', transactionTimeoutMs: 0, transactionStartTimeMs: 0, topics: [] }
      return {
        errorCode: appendErrorCode(error),
        transactionalId,
        ...nothing,
        producerId: 0,
        producerEpoch: 0,
      }
    }
  }

  /** Lists the transactions of this node. `isVisible` tells which transactional ids the client may see. */
  async list(
    request: RequestOf<typeof ListTransactions>,
    isVisible: (transactionalId: string) => boolean,
    budget = new RequestBudget(),
  ): Promise<ResponseOf<typeof ListTransactions>> {
    const known = new Set<string>(TRANSACTION_STATUSES)
    const unknownStateFilters = request.stateFilters.filter(state => !known.has(state))
    const nothing = { unknownStateFilters, transactionStates: [] }
    if (this.runtime.isLoading) return { ...nothing, errorCode: ErrorCode.COORDINATOR_LOAD_IN_PROGRESS }
    let isWanted: (one: StoredTransaction) => boolean
    try {
      isWanted = this.#filterOf(request)
    } catch (error) {
      if (!(error instanceof PatternError)) throw error
      return { ...nothing, errorCode: ErrorCode.INVALID_REGULAR_EXPRESSION }
    }
    const transactionStates = []
    for (const { store } of [...this.runtime.coordinators()])
      for await (const page of store.all())
        for (const stored of page) {
          const { transactionalId, state } = stored
          if (isVisible(transactionalId) && isWanted(stored))
            transactionStates.push(
              budget.charge({
                transactionalId,
                producerId: state.producerId,
                transactionState: state.status,
              }),
            )
          await budget.pause()
        }
    return { errorCode: ErrorCode.NONE, unknownStateFilters, transactionStates }
  }

  #filterOf(request: RequestOf<typeof ListTransactions>): (one: StoredTransaction) => boolean {
    const { stateFilters, producerIdFilters, durationFilter, transactionalIdPattern } = request
    const [states, producers] = [new Set(stateFilters), new Set(producerIdFilters)]
    const pattern = transactionalIdPattern ? new LinearPattern(transactionalIdPattern) : undefined
    const now = this.#options.clock.wall()
    return ({ transactionalId, state: { status, producerId, startedAt } }) =>
      status !== 'Dead' &&
      (states.size === 0 || states.has(status)) &&
      (producers.size === 0 || producers.has(producerId)) &&
      (durationFilter < 0 || now - startedAt > durationFilter) &&
      (pattern?.matches(transactionalId) ?? true)
  }

  /** Throws an error after which clients try again, until other transactions have ended. */
  #requireRoom(owner: QuotaOwner, growth: number): void {
    const { partitionsMax, onLimit } = this.#options.settings
    let used = growth
    let held = growth
    for (const { openSize } of this.runtime.coordinators()) {
      used += openSize.used
      held += openSize.heldBy(owner)
    }
    if (isFairShare(held, partitionsMax - used)) return
    onLimit()
    throw new KafkaError('COORDINATOR_NOT_AVAILABLE', 'the open transactions have too many partitions')
  }

  #require(transactionalId: string): TransactionPartition {
    return this.runtime.require(this.coordinatorPartition(transactionalId))
  }

  async #expire(): Promise<void> {
    const { time, settings } = this.#options
    time.read()
    for (const partition of [...this.runtime.coordinators()]) {
      await partition.expire(time.ageOf, settings.expirationMs()).catch(this.#expiry.reportFailure)
    }
  }
}

function idOf({ producerId, producerEpoch }: ProducerIdAndEpoch): ProducerIdAndEpoch {
  return { producerId, producerEpoch }
}

/** Returns the partitions by topic. A request may name a topic more than once. */
function partitionsIn(topics: readonly AddPartitionsToTxnTopic[]): TopicPartitions {
  const found = new Map<string, Set<number>>()
  for (const { name, partitions } of topics) {
    const indexes = found.get(name) ?? new Set()
    for (const index of partitions) indexes.add(index)
    found.set(name, indexes)
  }
  return found
}

function resultsOf(
  topics: readonly AddPartitionsToTxnTopic[],
  errorCodeOf: (topic: string, partitionIndex: number) => number,
): TopicResult[] {
  return topics.map(({ name, partitions }) => ({
    name,
    resultsByPartition: partitions.map(partitionIndex => {
      return { partitionIndex, partitionErrorCode: errorCodeOf(name, partitionIndex) }
    }),
  }))
}

/** Converts an error for the client. Older clients know PRODUCER_FENCED only by its former name. */
function errorCodeFor(error: unknown, knowsFenced: boolean): number {
  const code = appendErrorCode(error)
  return code === ErrorCode.PRODUCER_FENCED && !knowsFenced ? ErrorCode.INVALID_PRODUCER_EPOCH : code
}
