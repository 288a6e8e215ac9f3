/** The node that serves the services of etcd's API. */
import type { ResponseHeader } from '../../../kv/messages.ts'
import type { KvStore } from '../../../kv/server/kv-store.ts'
import type { EncodableMessage } from '../../../protocol/protobuf/protobuf-message.ts'
import type { UncheckedAccess } from '../../service.ts'

/** A broker of the cluster, as clients of etcd see it. */
export interface KvMember {
  readonly id: number
  readonly name: string
  readonly isLearner?: boolean
  /** Where the other brokers reach it. */
  readonly peerUrls: readonly string[]
  /** Where it serves the store. A URL without a host means the address to which the client has connected. */
  readonly clientUrls: readonly string[]
}

/** Tells when the broker has caught up with the others after its start. */
export interface NodeReadiness {
  /** The reason why the broker is not ready. Undefined once it is. */
  readonly reason: string | undefined
  readonly whenReady: Promise<void>
}

export interface NodeIdentity {
  readonly clusterId: bigint
  /** Never 0. */
  readonly memberId: bigint
}

export interface KvServingNode extends NodeIdentity {
  readonly store: KvStore
  /** Term of the region's leader. */
  readonly term: number
  /** Id of the member that leads the region; 0 if there is none. */
  readonly leaderId: number
  /** Asks the leader to let another member lead the region. It does so only if that one is in sync. */
  readonly transferLeadership: (successor: number) => void
  readonly members: () => readonly KvMember[]
  /** Undefined if clients of etcd cannot change the members. */
  readonly changeMember?: UncheckedAccess['changeMember']
  readonly readiness: NodeReadiness
}

/** Returns the header of a response. Without a revision, it has the newest one. */
export function headerOf(
  { clusterId, memberId, term, store }: KvServingNode,
  revision = store.revision,
): EncodableMessage<typeof ResponseHeader> {
  return { clusterId, memberId, revision, raftTerm: term }
}
