/** Names the replicas of a group. */
import type { ReplicaId } from '../raft/voters.ts'

const ZERO = '0'.charCodeAt(0)

/**
 * Returns the name of a replica in its group. If a broker leaves the group and joins again, it gets another
 * name, so that messages from its earlier stay are not believed.
 */
export function replicaIdOf({ nodeId, joinedVersion }: { nodeId: number; joinedVersion: number }): ReplicaId {
  return `${nodeId}.${joinedVersion}`
}

/** Returns the id of the broker that has the replica. Hot path: `parseInt` would call into V8's runtime. */
export function nodeOf(id: ReplicaId): number {
  let nodeId = 0
  for (let at = 0; at < id.length && id[at] !== '.'; at++) nodeId = nodeId * 10 + id.charCodeAt(at) - ZERO
  return nodeId
}

/** Returns the version of the voters in which the replica joined. */
export function joinedVersionOf(id: ReplicaId): number {
  return Number(id.slice(id.indexOf('.') + 1))
}

/**
 * Returns the name under which a broker votes on the metadata. It has the id of the log's directory, or the
 * `voterId` of this directory if it has lost an earlier log.
 */
export function metadataReplicaId(nodeId: number, directoryId: string): ReplicaId {
  return `${nodeId}.${directoryId}`
}

/** Returns the id of the log directory in the name of a replica of the metadata log. */
export function directoryOf(id: ReplicaId): string {
  return id.slice(id.indexOf('.') + 1)
}
