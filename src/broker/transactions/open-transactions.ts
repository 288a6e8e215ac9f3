/** Builds the parts of a broker that serve transactions, and connects them with its cluster. */

import type { BackgroundTasks } from '../../base/background-tasks.ts'
import type { RetentionClock } from '../../base/retention-clock.ts'
import type { Cluster } from '../../cluster/cluster.ts'
import { requireSuccess } from '../../cluster/inter-broker-client.ts'
import type { CoordinatorLogger } from '../../coordinator/coordinator-logger.ts'
import type { GroupCoordinator } from '../../coordinator/group-coordinator.ts'
import { TransactionCoordinator } from '../../coordinator/transaction-coordinator.ts'
import { TRANSACTION_TOPIC } from '../../protocol/internal/topic-names.ts'
import { InitProducerId } from '../../protocol/messages/init-producer-id.ts'
import type { SettingsAgreement } from '../../settings/agreement.ts'
import type { AskController } from '../admin/topic-creation.ts'
import type { BrokerCore } from '../requests/request-context.ts'
import { HangingTransactions } from './hanging-transactions.ts'
import { TransactionParticipants } from './transaction-participants.ts'

export interface TransactionParts extends Pick<BrokerCore, 'config' | 'clock' | 'limitHits' | 'cluster'> {
  readonly agreement: SettingsAgreement
  readonly tasks: BackgroundTasks
  readonly time: RetentionClock
  readonly groups: GroupCoordinator
  readonly askController: AskController
  /** Resolves when this broker knows all topics that exist. */
  readonly confirmMetadata: () => Promise<void>
}

/** Returns the parts. The caller must close `transactions` and `hanging`. */
export function openTransactions(parts: TransactionParts, logger: CoordinatorLogger) {
  const { config, clock, limitHits, time, cluster, groups, askController, confirmMetadata } = parts
  const { metadata } = cluster
  const participants = new TransactionParticipants({ cluster, clock, groups, logger, confirmMetadata })
  const transactions = new TransactionCoordinator({
    tasks: parts.tasks,
    partitions: () =>
      metadata.findTopic(TRANSACTION_TOPIC)?.partitions.length ??
      config.value('transaction.state.log.num.partitions'),
    clock,
    time,
    logger,
    world: {
      takeProducerId: () => takeProducerId(cluster, askController),
      writeMarkers: (end, partitions) => participants.writeMarkers(end, partitions),
    },
    groupPartition: groupId => groups.coordinatorPartition(groupId),
    settings: {
      timeoutMsMax: config.value('transaction.max.timeout.ms'),
      expirationMs: () => parts.agreement.largest('transactional.id.expiration.ms'),
      expirationCheckMs: config.value('transaction.remove.expired.transaction.cleanup.interval.ms'),
      partitionsMax: config.value('loggerhead.transaction.partitions.max'),
      onLimit: () => limitHits.record('loggerhead.transaction.partitions.max'),
    },
  })
  participants.coordinator = transactions
  const hanging = new HangingTransactions({
    tasks: parts.tasks,
    cluster,
    clock,
    logger,
    transactions,
    participants,
    confirmMetadata,
  })
  return { participants, transactions, hanging }
}

/** Returns a producer id that was never used. Only the controller hands them out. */
async function takeProducerId(cluster: Cluster, askController: AskController): Promise<number> {
  if (cluster.isController) return cluster.admin.takeProducerId()
  const request = { transactionalId: null, transactionTimeoutMs: 0 }
  return requireSuccess(await askController(InitProducerId, 5, request)).producerId
}
