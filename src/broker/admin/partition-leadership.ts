/** Tells clients which broker leads a partition. */
import type { Cluster } from '../../cluster/cluster.ts'
import type { TopicImage } from '../../cluster/metadata/metadata-image.ts'
import { ErrorCode } from '../../protocol/errors.ts'

/**
 * Returns the fields of a response that describe a partition's leader and the state of its replicas.
 *
 * - A partition without a leader gets LEADER_NOT_AVAILABLE. Clients then try again later.
 * - A partition of a single broker still has a leader if its log is damaged or missing, but its replica is
 *   offline. Clients that read from this partition or write to it get KAFKA_STORAGE_ERROR and try again.
 */
export function leadershipOf(cluster: Cluster, topic: TopicImage, index: number) {
  const { leaderId, leaderEpoch, inSync, offline } = cluster.leadershipForClients(topic, index)
  const errorCode = leaderId === -1 ? ErrorCode.LEADER_NOT_AVAILABLE : ErrorCode.NONE
  return { errorCode, leaderId, leaderEpoch, isrNodes: inSync, offlineReplicas: offline }
}
