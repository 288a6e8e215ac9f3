/** Names what is wrong with the replicas of a partition, for the tables of `loggerhead topic`. */
import type { KnownPartition } from '../client/cluster-view.ts'
import { isUnderReplicated } from './cluster-health.ts'
import { partitionsText, type TableCell } from './output/table.ts'

const NO_LEADER = 'no leader'
const UNDER_REPLICATED = 'under-replicated'

/** Returns undefined if the partition is well. `minInSync` is the topic's min.insync.replicas, if known. */
export function partitionAlert(partition: KnownPartition, minInSync = 1): string | undefined {
  const { leader, replicas, inSync } = partition
  if (leader < 0) return NO_LEADER
  if (inSync.length < Math.min(minInSync, replicas.length)) return 'below min.insync.replicas'
  return isUnderReplicated(partition) ? UNDER_REPLICATED : undefined
}

/** Returns a cell such as `2 partitions under-replicated`, or undefined if all partitions are well. */
export function topicAlert(partitions: readonly KnownPartition[]): TableCell {
  const troubles = partitions.map(partition => partitionAlert(partition))
  const texts = [NO_LEADER, UNDER_REPLICATED].flatMap(trouble => {
    const count = troubles.filter(one => one === trouble).length
    if (count === 0) return []
    return trouble === NO_LEADER
      ? `${partitionsText(count)} without a leader`
      : `${partitionsText(count)} under-replicated`
  })
  return texts.length === 0 ? undefined : { alert: texts.join(', ') }
}

/**
 * Adds a column with troubles to a table, unless there are none. The tables of a healthy cluster so stay as
 * narrow as they are.
 */
export function withAlerts(
  headings: readonly string[],
  rows: readonly (readonly TableCell[])[],
  troubles: readonly TableCell[],
): [string[], TableCell[][]] {
  if (troubles.every(trouble => trouble === undefined)) return [[...headings], rows.map(row => [...row])]
  return [[...headings, 'PROBLEM'], rows.map((row, at) => [...row, troubles[at]])]
}
