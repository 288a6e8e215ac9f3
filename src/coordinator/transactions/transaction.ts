/**
 * The state of one transactional id, and the rules by which it changes (KIP-98, KIP-360 and KIP-890). Pure.
 *
 *     Empty ─ add ─► Ongoing ─┬─ commit ─► PrepareCommit ─ markers ─► CompleteCommit ─ add ─► Ongoing …
 *                             └─ abort ──► PrepareAbort ── markers ─► CompleteAbort ── add ─► Ongoing …
 *
 * A transaction is decided as soon as a Prepare state is durable. Then every partition gets a marker, and the
 * state becomes Complete. The next transaction begins only after that.
 *
 * There are two versions of the protocol. With version 2, the epoch grows with every transaction, so that a
 * late batch or marker cannot be mistaken for one of the next transaction. With older clients, the epoch
 * stays the same until the client starts again.
 *
 * Invariants:
 * - Clients never get an epoch above `EPOCH_MAX`. After it, they get another producer id. Only markers can
 *   have the epoch after it.
 * - A state does not change. Each function returns a new one.
 */
import { KafkaError } from '../../protocol/errors.ts'
import { NO_PRODUCER_EPOCH, NO_PRODUCER_ID, type ProducerIdAndEpoch } from '../../protocol/record-batch.ts'

/** The names of the states. Their positions are the numbers in the log. */
export const TRANSACTION_STATUSES = [
  'Empty',
  'Ongoing',
  'PrepareCommit',
  'PrepareAbort',
  'CompleteCommit',
  'CompleteAbort',
  'Dead',
  'PrepareEpochFence',
] as const
export type TransactionStatus = (typeof TRANSACTION_STATUSES)[number]

/** Partitions by topic. */
export type TopicPartitions = ReadonlyMap<string, ReadonlySet<number>>

/** The version of the protocol in which the epoch grows with every transaction. */
export const EPOCH_PER_TRANSACTION = 2

export interface TransactionState extends ProducerIdAndEpoch {
  readonly status: TransactionStatus
  /** The epoch before the last one that the client has asked for. It shows that a request was sent again. */
  readonly lastProducerEpoch: number
  /** The producer id before the present one, if its epochs were used up. */
  readonly previousProducerId: number
  /**
   * The producer id after the transaction that is being ended, if the epochs of the present one are used up.
   */
  readonly nextProducerId: number
  readonly timeoutMs: number
  /** The partitions in which the transaction has written, or will write. */
  readonly partitions: TopicPartitions
  /** When the transaction began, in milliseconds since 1970; −1 if none did. */
  readonly startedAt: number
  /** When the state was last changed, in milliseconds since 1970. */
  readonly updatedAt: number
  /** The version of the protocol that the client uses. */
  readonly version: number
}

const EPOCH_MAX = 32_766
const NO_PARTITIONS: TopicPartitions = new Map()

/** A client that registers itself for a transactional id. */
export interface ProducerRegistration {
  readonly timeoutMs: number
  /** The producer that the client was before. Undefined if it has just started. */
  readonly present: ProducerIdAndEpoch | undefined
}

/** Returns whether a new client needs another producer id than the last one. */
export function needsIdToRegister(
  state: TransactionState | undefined,
  { present }: ProducerRegistration,
): boolean {
  if (!state) return true
  return state.producerEpoch >= EPOCH_MAX && !isRepeated(state, present)
}

/** Throws if another client has registered itself since this one did. */
export function requireNewest(state: TransactionState | undefined, { present }: ProducerRegistration): void {
  if (!state || !present || isPredecessor(state, present)) return
  if (present.producerId === state.producerId && present.producerEpoch === state.producerEpoch) return
  throw fenced(state, present)
}

/**
 * Registers a client, which fences all earlier ones of the same transactional id. No transaction may be open.
 * `newId` is the next producer id, if one is needed. Returns the given state if the request was only sent
 * again.
 */
export function registerProducer(
  state: TransactionState | undefined,
  registration: ProducerRegistration,
  newId: number,
  now: number,
): TransactionState {
  requireNewest(state, registration)
  const { timeoutMs, present } = registration
  if (state && isRepeated(state, present)) return state
  const isNewId = newId !== NO_PRODUCER_ID
  return {
    producerId: isNewId ? newId : state!.producerId,
    producerEpoch: isNewId ? 0 : state!.producerEpoch + 1,
    status: 'Empty',
    lastProducerEpoch: present && state ? present.producerEpoch : NO_PRODUCER_EPOCH,
    previousProducerId: isNewId && state ? state.producerId : (state?.previousProducerId ?? NO_PRODUCER_ID),
    nextProducerId: NO_PRODUCER_ID,
    timeoutMs,
    partitions: NO_PARTITIONS,
    startedAt: -1,
    updatedAt: now,
    version: state?.version ?? 0,
  }
}

/**
 * Returns whether the client can have the present epoch. Either it has got it in an answer that it did not
 * receive, or nobody has got it, because its transaction took too long.
 */
function isRepeated(state: TransactionState, present: ProducerIdAndEpoch | undefined): boolean {
  return isPredecessor(state, present) && state.producerEpoch <= EPOCH_MAX
}

/**
 * Returns whether the client had the epoch before the present one. Before the first epoch of a producer id,
 * that is the last one of the previous id.
 */
function isPredecessor(state: TransactionState, present: ProducerIdAndEpoch | undefined): boolean {
  if (!present || present.producerEpoch !== state.lastProducerEpoch) return false
  return present.producerId === (state.producerEpoch === 0 ? state.previousProducerId : state.producerId)
}

/** Throws unless the producer is the one that may use the transactional id. */
export function requireProducer(
  state: TransactionState | undefined,
  producer: ProducerIdAndEpoch,
): asserts state is TransactionState {
  if (state?.producerId !== producer.producerId) throw new KafkaError('INVALID_PRODUCER_ID_MAPPING')
  if (state.producerEpoch !== producer.producerEpoch) throw fenced(state, producer)
}

function fenced({ producerEpoch }: TransactionState, producer: ProducerIdAndEpoch): KafkaError {
  const { producerId, producerEpoch: own } = producer
  return new KafkaError('PRODUCER_FENCED', `producer ${producerId} has epoch ${producerEpoch}, not ${own}`)
}

export function hasPartitions(state: TransactionState, partitions: TopicPartitions): boolean {
  if (state.status !== 'Ongoing') return false
  return [...partitions].every(([topic, indexes]) =>
    indexes.isSubsetOf(state.partitions.get(topic) ?? new Set()),
  )
}

/** Adds partitions to the transaction, and begins it if necessary. */
export function withAddedPartitions(
  state: TransactionState,
  added: TopicPartitions,
  version: number,
  now: number,
): TransactionState {
  const isOpen = state.status === 'Ongoing'
  const partitions = new Map(isOpen ? state.partitions : NO_PARTITIONS)
  for (const [topic, indexes] of added)
    partitions.set(topic, indexes.union(partitions.get(topic) ?? new Set()))
  return {
    ...state,
    status: 'Ongoing',
    partitions,
    startedAt: isOpen ? state.startedAt : now,
    updatedAt: now,
    version: Math.max(version, isOpen ? state.version : 0),
  }
}

/** Returns whether the state after the transaction needs another producer id. */
export function needsIdToEnd({ producerEpoch }: TransactionState, version: number): boolean {
  return version >= EPOCH_PER_TRANSACTION && producerEpoch >= EPOCH_MAX
}

/** How a client wants to end its transaction. */
export interface EndTxnInput extends ProducerIdAndEpoch {
  readonly isCommit: boolean
  readonly version: number
}

/**
 * Returns the producer that a client becomes if the transaction has ended as it wants, because the request
 * was sent again. Returns undefined if there is a transaction to end. Throws if the client may not end it, or
 * if it has ended otherwise. No markers may be on their way.
 */
export function findEnded(
  state: TransactionState | undefined,
  ending: EndTxnInput,
): ProducerIdAndEpoch | undefined {
  const hasNewEpoch = ending.version >= EPOCH_PER_TRANSACTION
  const isOver = state?.status === 'CompleteCommit' || state?.status === 'CompleteAbort'
  const isDone = isOver && (hasNewEpoch ? isSuccessor(state, ending) : isSame(state, ending))
  if (!isDone) {
    requireProducer(state, ending)
    // A client with version 2 may abort although it has written nothing. It gets its next epoch that way.
    if (state.status === 'Ongoing' || (hasNewEpoch && !ending.isCommit)) return undefined
  } else if (ending.isCommit === (state.status === 'CompleteCommit')) return state
  throw new KafkaError('INVALID_TXN_STATE', `the transaction cannot be ended in state ${state.status}`)
}

function isSame(state: TransactionState, { producerId, producerEpoch }: ProducerIdAndEpoch): boolean {
  return producerId === state.producerId && producerEpoch === state.producerEpoch
}

/** Returns whether the state has the producer that follows after a transaction of the given one. */
function isSuccessor(state: TransactionState, { producerId, producerEpoch }: ProducerIdAndEpoch): boolean {
  if (producerEpoch === EPOCH_MAX && producerId === state.previousProducerId) return state.producerEpoch === 0
  const hasNext = producerId === state.producerId && producerEpoch + 1 === state.producerEpoch
  return hasNext && state.producerEpoch <= EPOCH_MAX
}

/** Decides a transaction. `newId` is the next producer id, if one is needed. */
export function prepareEnd(
  state: TransactionState,
  { isCommit, version }: Pick<EndTxnInput, 'isCommit' | 'version'>,
  newId: number,
  now: number,
): TransactionState {
  const isOpen = state.status === 'Ongoing'
  const hasNewEpoch = version >= EPOCH_PER_TRANSACTION
  return {
    ...state,
    status: isCommit ? 'PrepareCommit' : 'PrepareAbort',
    producerEpoch: hasNewEpoch ? state.producerEpoch + 1 : state.producerEpoch,
    lastProducerEpoch: hasNewEpoch ? state.producerEpoch : state.lastProducerEpoch,
    nextProducerId: newId,
    partitions: isOpen ? state.partitions : NO_PARTITIONS,
    startedAt: isOpen ? state.startedAt : now,
    updatedAt: now,
    version,
  }
}

/**
 * Decides to abort a transaction without its client: because it takes too long, or because another client has
 * registered itself. The new epoch fences the client. A client that was only too slow can get this epoch, and
 * continue: it learns that the transaction was aborted, and aborts it too.
 */
export function prepareFence(state: TransactionState, now: number): TransactionState {
  return {
    ...state,
    status: 'PrepareAbort',
    producerEpoch: state.producerEpoch + 1,
    lastProducerEpoch: state.producerEpoch,
    nextProducerId: NO_PRODUCER_ID,
    updatedAt: now,
  }
}

/**
 * Fences every epoch of the producer id, and aborts what is not decided. A decided transaction keeps the
 * epoch of its markers, and `newId` replaces the producer id when they are written.
 */
export function retireProducerId(state: TransactionState, newId: number): TransactionState {
  if (isTransactionEnding(state)) return { ...state, nextProducerId: newId }
  const status = state.status === 'Ongoing' ? 'PrepareAbort' : state.status
  return { ...state, status, producerEpoch: EPOCH_MAX + 1, lastProducerEpoch: NO_PRODUCER_EPOCH }
}

/** Returns the state after all partitions have their marker. */
export function completeTransaction(state: TransactionState, now: number): TransactionState {
  const { nextProducerId, producerId } = state
  const next = nextProducerId === NO_PRODUCER_ID ? {} : { producerId: nextProducerId, producerEpoch: 0 }
  return {
    ...state,
    ...next,
    status: state.status === 'PrepareCommit' ? 'CompleteCommit' : 'CompleteAbort',
    previousProducerId: nextProducerId === NO_PRODUCER_ID ? state.previousProducerId : producerId,
    nextProducerId: NO_PRODUCER_ID,
    partitions: NO_PARTITIONS,
    updatedAt: now,
  }
}

/** Returns whether a transaction has begun and does not have all its markers yet. */
export function isTransactionOpen(state: TransactionState): boolean {
  return state.status === 'Ongoing' || isTransactionEnding(state)
}

/** Returns whether the markers of a decided transaction are on their way. */
export function isTransactionEnding({ status }: TransactionState): boolean {
  return status === 'PrepareCommit' || status === 'PrepareAbort'
}
