/**
 * Counts the partitions of the whole cluster that have no leader, or not their preferred one. Metrics and
 * health checks use the result.
 */
import type { Leaders } from '../links/leaders.ts'
import type { Metadata } from '../metadata/metadata.ts'

export interface LeaderCounts {
  /** Number of partitions without a leader. */
  readonly leaderless: number
  /** Number of partitions that another broker leads than that of their first replica. */
  readonly displaced: number
}

/** Looks at every partition, which takes a few milliseconds if there are ten thousand. */
export function countLeaders(metadata: Metadata, leaders: Leaders): LeaderCounts {
  let leaderless = 0
  let displaced = 0
  for (const { topicId: id, partitions } of metadata.topics) {
    const topicId = Buffer.from(id, 'base64url')
    for (const [partition, { incarnation, voters }] of partitions.entries()) {
      const leader = leaders.find({ topicId, partition, incarnation })
      if (!leader) leaderless++
      else if (leader.nodeId !== voters[0]?.nodeId) displaced++
    }
  }
  return { leaderless, displaced }
}
