/** The names of a cluster, which log directories store and brokers compare. */

export interface ClusterIdentity {
  /** The name that clients see. Two clusters with the same settings have the same one. */
  clusterId: string
  /** A random name. Undefined until the node has joined a cluster that has one. */
  clusterUuid?: string | undefined
}

/** Returns the names of a cluster for a message. */
export function formatClusterIdentity({ clusterId, clusterUuid }: ClusterIdentity): string {
  return `cluster ${clusterId} (${clusterUuid === undefined ? 'no UUID' : `UUID ${clusterUuid}`})`
}
