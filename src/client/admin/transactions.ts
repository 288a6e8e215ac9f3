/** Asks transaction coordinators about their transactional ids, and lets them end a transaction (KIP-664). */
import { ErrorCode, KafkaError } from '../../protocol/errors.ts'
import { DescribeTransactions } from '../../protocol/messages/describe-transactions.ts'
import { InitProducerId } from '../../protocol/messages/init-producer-id.ts'
import { ListTransactions } from '../../protocol/messages/list-transactions.ts'
import { AclOperation, AclPermission, PatternType, ResourceType } from '../../security/acl.ts'
import { errorOf, requireSuccess } from '../error-response.ts'
import type { KafkaClient } from '../kafka-client.ts'
import { sortPartitions, type TopicPartition } from '../topic-partition.ts'
import { findAcls } from './acls.ts'

export interface ListedTransaction {
  readonly transactionalId: string
  /** Kafka's name for the state, such as `Ongoing` or `CompleteCommit`. */
  readonly state: string
  readonly producerId: number
  readonly coordinator: number
}

export interface DescribedTransaction extends ListedTransaction {
  readonly producerEpoch: number
  readonly timeoutMs: number
  /** When the latest transaction began, in milliseconds since 1970. Null if there has been none. */
  readonly startTimestamp: number | null
  /** The partitions in which the transaction has not ended yet. */
  readonly partitions: readonly TopicPartition[]
}

/** Selects transactional ids. A missing or empty list selects all. */
export interface TransactionFilter {
  readonly states?: readonly string[]
  readonly producerIds?: readonly number[]
}

/** Returns the transactional ids that the user may describe, from all running brokers, sorted by id. */
export async function listTransactions(
  client: KafkaClient,
  filter: TransactionFilter = {},
): Promise<ListedTransaction[]> {
  const found = await client.askEachBroker(nodeId => listTransactionsOn(client, nodeId, filter))
  return found.flat().sort((a, b) => (a.transactionalId < b.transactionalId ? -1 : 1))
}

/** A name, or the end of one, that no ACL mentions. */
const UNUSED_NAME = '.loggerhead-permission-check'

/**
 * Rejects if `listTransactions` may hide an id from this user. Ids to which the same ACLs apply are treated
 * alike, so it tries one id for each ACL, and one without an ACL.
 */
export async function requireAllTransactionsVisible(client: KafkaClient): Promise<void> {
  const refusal = (right: string) => `other users' transactions would seem to hang without ${right}`
  const filter = {
    resourceType: ResourceType.TRANSACTIONAL_ID,
    resourceName: null,
    patternType: PatternType.ANY,
    principal: null,
    host: null,
    operation: AclOperation.ANY,
    permission: AclPermission.ANY,
  }
  const acls = await findAcls(client, [filter]).catch(error => {
    if (error.error === 'SECURITY_DISABLED') return []
    if (error.error !== 'CLUSTER_AUTHORIZATION_FAILED') throw error
    throw new KafkaError(error.error, refusal('DESCRIBE on the cluster and on all transactional ids'))
  })
  const names = acls.map(({ resourceName, patternType }) =>
    patternType === PatternType.PREFIXED ? resourceName + UNUSED_NAME : resourceName,
  )
  // Every broker checks the permission, even for the ids that it does not coordinate.
  const { transactionStates } = await client.ask(DescribeTransactions, {
    transactionalIds: [...new Set([UNUSED_NAME, ...names])],
  })
  const denied = 'TRANSACTIONAL_ID_AUTHORIZATION_FAILED'
  if (transactionStates.some(({ errorCode }) => errorCode === ErrorCode[denied]))
    throw new KafkaError(denied, refusal('DESCRIBE on all transactional ids'))
}

/** Asks one broker once for the transactional ids that it coordinates. */
export async function listTransactionsOn(
  client: KafkaClient,
  coordinator: number,
  { states = [], producerIds = [] }: TransactionFilter,
): Promise<ListedTransaction[]> {
  const connection = await client.toBroker(coordinator)
  const request = { stateFilters: states, producerIdFilters: producerIds }
  const answer = await connection.request(ListTransactions, request)
  requireSuccess(answer.errorCode)
  return answer.transactionStates.map(({ transactionalId, transactionState: state, producerId }) => {
    return { transactionalId, state, producerId, coordinator }
  })
}

/** Describes a transactional id. Throws TRANSACTIONAL_ID_NOT_FOUND if its coordinator does not know it. */
export async function describeTransaction(
  client: KafkaClient,
  transactionalId: string,
): Promise<DescribedTransaction> {
  const answer = await client.askCoordinator(
    { transactionalId },
    DescribeTransactions,
    { transactionalIds: [transactionalId] },
    ({ transactionStates }) => errorOf(transactionStates[0]?.errorCode ?? 0),
  )
  const found = answer.transactionStates[0]!
  return {
    transactionalId,
    state: found.transactionState,
    producerId: found.producerId,
    coordinator: await client.findCoordinator({ transactionalId }),
    producerEpoch: found.producerEpoch,
    timeoutMs: found.transactionTimeoutMs,
    startTimestamp: found.transactionStartTimeMs < 0 ? null : found.transactionStartTimeMs,
    partitions: sortPartitions(
      found.topics.flatMap(({ topic, partitions }) => partitions.map(partition => ({ topic, partition }))),
    ),
  }
}

/**
 * Takes over a transactional id, as a new producer would. The coordinator aborts the open transaction in all
 * its partitions, and refuses further requests of the old producer.
 */
export async function fenceProducer(
  client: KafkaClient,
  { transactionalId, timeoutMs: transactionTimeoutMs }: DescribedTransaction,
): Promise<void> {
  await client.askCoordinator(
    { transactionalId },
    InitProducerId,
    { transactionalId, transactionTimeoutMs },
    ({ errorCode }) => errorOf(errorCode),
  )
}
