/**
 * Aborts hanging transactions: those that are open in a partition, although no coordinator knows them
 * (KIP-664). Consumers with isolation level read_committed would wait for them forever. They remain when the
 * log of a coordinator goes back or begins again, and when a partition loses its marker.
 *
 * A partition knows only the producer id, so its leader asks all coordinators:
 *
 *     note the open transactions ─► ask every coordinator ─► abort what none knows, unless it has changed
 *
 * This never hits a live transaction. A coordinator knows of a partition before the first batch is appended
 * there (`transaction-gate`), and until the marker is committed. So a live transaction that was open before
 * the question is known, or it has got its marker since, and has changed.
 *
 * A search costs one look at each partition. It sends nothing unless a transaction is open.
 */
import type { BackgroundTask, BackgroundTasks } from '../../base/background-tasks.ts'
import { withTimeout } from '../../base/clock.ts'
import type { Partition } from '../../cluster/partitions/partition.ts'
import type { TransactionCoordinator } from '../../coordinator/transaction-coordinator.ts'
import { KafkaError } from '../../protocol/errors.ts'
import { TRANSACTION_TOPIC } from '../../protocol/internal/topic-names.ts'
import { peerMethod, schemaCodec } from '../../protocol/peer-method.ts'
import { arrayOf, type Decoded, int32, int64, string } from '../../protocol/schema.ts'
import type { ProducerEntry } from '../../storage/log/producers/producer-snapshot.ts'
import type { TransactionParticipants, TransactionParticipantsOptions } from './transaction-participants.ts'

const INTERVAL_MS = 5_000
const TIMEOUT_MS = 5_000
/** Number of transactions in one question, and so in one turn of the event loop. */
const QUESTION_SIZE = 2_000

const questionFields = {
  /** Partitions of `__transaction_state`. */
  coordinators: arrayOf(int32),
  transactions: arrayOf({ producerId: int64, topic: string, partition: int32 }),
}
type Question = Decoded<typeof questionFields>

/** Returns the indexes of the transactions that one of the coordinators will end. */
const findOpenMethod = peerMethod<Question, number[]>('transactions.findOpen', {
  input: schemaCodec(questionFields),
  idempotency: 'read-only',
})

/** A transaction as it was before the question. */
interface OpenTransaction {
  readonly partition: Partition
  readonly leaderEpoch: number
  readonly producer: ProducerEntry
}

export interface HangingTransactionsOptions extends Omit<TransactionParticipantsOptions, 'groups'> {
  readonly tasks: BackgroundTasks
  readonly transactions: TransactionCoordinator
  readonly participants: TransactionParticipants
}

export class HangingTransactions {
  readonly #options: HangingTransactionsOptions
  readonly #task: BackgroundTask

  constructor(options: HangingTransactionsOptions) {
    this.#options = options
    options.cluster.peers.handle(findOpenMethod, question => this.#findKnown(question))
    const onFailure = (error: unknown) => this.#recordFailure(error)
    this.#task = options.tasks.start('hanging-transactions', { everyMs: INTERVAL_MS, onFailure }, () =>
      this.#search(),
    )
  }

  close(): void {
    this.#task.stop()
  }

  async #search(): Promise<void> {
    const { cluster, participants } = this.#options
    const all = openTransactionsIn(cluster.partitions)
    while (!this.#task.isStopped) {
      const open = takeFrom(all, QUESTION_SIZE)
      if (open.length === 0) return
      const known = await this.#inTime(this.#askCoordinators(open))
      const aborts = open
        .filter((_, index) => !known.has(index) && !this.#task.isStopped)
        .map(({ partition, producer, leaderEpoch }) =>
          participants.abortHanging(partition, producer, leaderEpoch),
        )
        .map(abort => this.#inTime(abort).catch(this.#task.reportFailure))
      await Promise.all(aborts)
    }
  }

  /** Returns the indexes of the transactions that a coordinator knows. Rejects unless all have answered. */
  async #askCoordinators(open: readonly OpenTransaction[]): Promise<ReadonlySet<number>> {
    const { cluster, confirmMetadata } = this.#options
    await confirmMetadata() // otherwise there may be coordinators of which this broker has not heard
    const topic = cluster.metadata.findTopic(TRANSACTION_TOPIC)
    if (!topic) return new Set()
    const transactions = open.map(({ partition: { topic, index }, producer: { producerId } }) => {
      return { producerId, topic, partition: index }
    })
    const byLeader = Map.groupBy(
      topic.partitions.keys(),
      index => cluster.leadershipOf(topic, index).leaderId,
    )
    if (byLeader.has(-1)) throw new KafkaError('COORDINATOR_NOT_AVAILABLE')
    const answers = Array.from(byLeader, ([id, coordinators]) =>
      cluster.peers.call(id, findOpenMethod, { coordinators, transactions }, { timeoutMs: TIMEOUT_MS }),
    )
    return new Set((await Promise.all(answers)).flat())
  }

  async #findKnown({ coordinators, transactions }: Question): Promise<number[]> {
    const ids = new Set(transactions.map(({ producerId }) => producerId))
    const states = await this.#options.transactions.findOpen(coordinators)
    const asked = states.filter(({ producerId }) => ids.has(producerId))
    const byProducer = Map.groupBy(asked, ({ producerId }) => producerId)
    return transactions.flatMap(({ producerId, topic, partition }, index) =>
      byProducer.get(producerId)?.some(({ partitions }) => partitions.get(topic)?.has(partition))
        ? index
        : [],
    )
  }

  #inTime<T>(work: Promise<T>): Promise<T> {
    const lateError = () => new KafkaError('REQUEST_TIMED_OUT')
    return withTimeout(this.#options.clock, TIMEOUT_MS, work, lateError, 'hanging transactions')
  }

  /** Logs a defect. Errors of the protocol are normal while leaders change, and the next search follows. */
  #recordFailure(error: unknown): void {
    if (error instanceof KafkaError) return
    this.#options.logger.limited(
      'hanging search',
      { err: error },
      'the search for hanging transactions failed',
    )
  }
}

function* openTransactionsIn(partitions: Iterable<Partition>): Generator<OpenTransaction, undefined> {
  for (const partition of partitions) {
    const { replica, log, leaderEpoch } = partition
    if (!replica.isServing) continue
    for (const producer of log.producers.inTransaction()) yield { partition, leaderEpoch, producer }
  }
}

/** Returns the next items. Unlike `Iterator.take`, it leaves the iterator open. */
function takeFrom<T>(items: Iterator<T>, countMax: number): T[] {
  const taken: T[] = []
  for (let next = items.next(); !next.done; next = items.next())
    if (taken.push(next.value) === countMax) break
  return taken
}
