/**
 * The table of all views. A broker loads it when it is first asked.
 *
 * Brokers of different versions ask each other. So a released view may gain optional fields, and any other
 * change needs a new name.
 */
import { certificates } from './certificates.ts'
import { clients } from './clients.ts'
import { balancer, layout, member } from './cluster.ts'
import { addFault, faultChoices, faults, removeFaults } from './faults.ts'
import { groupList, groupOffsets } from './group-lists.ts'
import { lagHistory, trafficHistory } from './history.ts'
import type { IntrospectionView } from './introspection-view.ts'
import { problems } from './problems.ts'
import { rebalancedGroups, rebalances } from './rebalances.ts'
import { recordCopy, replicaNodes } from './record-copy.ts'
import { partitionReaders } from './record-readers.ts'
import { decision, refusals } from './refusals.ts'
import { partition, partitions, raft, replicas } from './replicas.ts'
import { engines, segments } from './storage.ts'
import { summary } from './summary.ts'
import { batchTime, partitionRanges, topicList, topicLoads } from './topic-lists.ts'
import { watchers } from './watchers.ts'

export const VIEWS = {
  addFault,
  faultChoices,
  faults,
  removeFaults,
  /** Shows that the broker answers. */
  ping: () => null,
  summary,
  problems,
  topicList,
  topicLoads,
  partitionRanges,
  batchTime,
  groupList,
  groupOffsets,
  trafficHistory,
  lagHistory,
  rebalances,
  rebalancedGroups,
  recordCopy,
  replicaNodes,
  partitionReaders,
  partition,
  partitions,
  replicas,
  raft,
  segments,
  engines,
  watchers,
  balancer,
  certificates,
  clients,
  decision,
  layout,
  member,
  refusals,
} satisfies Record<string, IntrospectionView>
