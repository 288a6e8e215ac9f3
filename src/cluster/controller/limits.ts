/**
 * Limits the topics of a cluster, and the partitions of each broker. Pure.
 *
 * Only new topics and partitions are refused. A move or a repair may take a broker above its limit, because
 * refusing it could cost data.
 */
import { LimitError } from '../../protocol/errors.ts'
import type { Metadata } from '../metadata/metadata.ts'

/** The usual number of replicas. A cluster of this size has all topics on each broker. */
const BROKERS_PER_SHARE = 3

/** Returns how many topics a cluster may have, if `loggerhead.topics.max` has this value. */
export function topicsMaxOf(setting: number, { brokers }: Metadata): number {
  return Math.floor(setting * Math.max(1, brokers.size / BROKERS_PER_SHARE))
}

/** Returns the number of partitions that count towards `loggerhead.partitions.max` of a broker. */
export function partitionsOn(nodeId: number, { counts, brokers }: Metadata): number {
  // If `node.id` has changed, the replicas still have the old one. Their directory shows where they are.
  const directories = brokers.get(nodeId)?.presentDirectories ?? []
  let count = counts.byBroker.get(nodeId) ?? 0
  for (const other of counts.byBroker.keys())
    if (other !== nodeId) for (const id of directories) count += counts.byDirectoryOf(other).get(id) ?? 0
  return count
}

/** Throws if the cluster may not have another topic. */
export function requireRoomForTopic(setting: number, metadata: Metadata): void {
  const max = topicsMaxOf(setting, metadata)
  if (metadata.topicCount < max) return
  const rule = max === setting ? '' : ` is ${setting} for every three brokers`
  const text = `there are ${max} topics already, which is the limit (loggerhead.topics.max${rule})`
  throw new LimitError('loggerhead.topics.max', 'POLICY_VIOLATION', text)
}

/** Throws if a topic may not have this many partitions. Every broker handles a topic in one turn. */
export function requireSmallTopic(count: number, max: number): void {
  if (count <= max) return
  const text = `a topic has at most ${max} partitions (loggerhead.partitions.max)`
  throw new LimitError('loggerhead.partitions.max', 'POLICY_VIOLATION', text)
}

/** Throws if new partitions with these brokers would give one of them more than `max`. */
export function requireRoomForReplicas(
  assignments: readonly (readonly number[])[],
  max: number,
  metadata: Metadata,
): void {
  for (const [nodeId, { length }] of Map.groupBy(assignments.flat(), nodeId => nodeId)) {
    const present = partitionsOn(nodeId, metadata)
    if (present + length <= max) continue
    const text = `a broker holds at most ${max} partitions (loggerhead.partitions.max), and broker ${nodeId} would get ${length} on top of its ${present}`
    throw new LimitError('loggerhead.partitions.max', 'POLICY_VIOLATION', text)
  }
}
