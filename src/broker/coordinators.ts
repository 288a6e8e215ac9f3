/** Builds the coordinators of groups, transactions and share partitions, and lets each own its topic. */
import type { Random } from '../base/random.ts'
import { GroupCoordinator } from '../coordinator/group-coordinator.ts'
import { GROUP_TOPIC } from '../protocol/internal/topic-names.ts'
import { coordinatorSettingsOf } from '../settings/group-settings.ts'
import { offsetsTopic, shareStateTopic, transactionsTopic } from '../state-machines/broker-topics.ts'
import { ClusterTopics } from './groups/cluster-topics.ts'
import { CoordinatorOwners } from './groups/coordinator-owners.ts'
import { withEvent } from './groups/event-logger.ts'
import type { StateEngines } from './groups/state-engines.ts'
import type { RebalanceTimes } from './metrics/group-metrics.ts'
import { JobExpiry } from './share-groups/job-expiry.ts'
import { openShareGroups, type ShareGroupParts } from './share-groups/open-share-groups.ts'
import { openTransactions, type TransactionParts } from './transactions/open-transactions.ts'

/** Time to wait until the cluster has a controller. */
const ELECTION_MS = 3_000

export interface CoordinatorParts
  extends Omit<ShareGroupParts, 'confirmMetadata'>,
    Omit<TransactionParts, 'confirmMetadata' | 'groups'> {
  readonly random: Random
  readonly engines: StateEngines
  readonly rebalances: RebalanceTimes
}

export function openCoordinators(parts: CoordinatorParts) {
  const { config, clock, time, random, logger, cluster, engines, internalTopics } = parts
  const { metadata } = cluster
  const confirmMetadata = () => cluster.metadataReadIndex(ELECTION_MS)
  const shareGroups = openShareGroups({ ...parts, confirmMetadata })
  const groups = new GroupCoordinator({
    tasks: parts.tasks,
    // `__consumer_offsets` keeps the number of partitions with which it was created, even if the setting is
    // changed later.
    partitions: () =>
      metadata.findTopic(GROUP_TOPIC)?.partitions.length ?? config.value('offsets.topic.num.partitions'),
    clock,
    time,
    random,
    logger: withEvent(logger, 'groups'),
    topics: new ClusterTopics(metadata),
    shareCalls: shareGroups.groupCalls,
    settings: coordinatorSettingsOf({ ...parts, metadata }),
  })
  const { participants, transactions, hanging } = openTransactions(
    { ...parts, groups, confirmMetadata },
    withEvent(logger, 'transactions'),
  )
  const owners = new CoordinatorOwners({ internalTopics, engines, clock, logger })
  owners.add(offsetsTopic, groups.runtime)
  owners.add(transactionsTopic, transactions.runtime)
  owners.add(shareStateTopic, shareGroups.coordinator.runtime)
  cluster.onTopicDeleted.subscribe(topic => void groups.onTopicDeleted(topic))
  const jobExpiry = new JobExpiry({ ...parts, groups, states: shareGroups.states })
  const close = () => {
    for (const part of [jobExpiry, hanging, transactions, groups, shareGroups]) part.close()
  }
  return { groups, transactions, participants, shareGroups, jobExpiry, close }
}
