/** The key-value store of a broker, as services see it. `local-kv-node` implements it. */
import type { Histogram } from '../../base/metrics.ts'
import type { Subscribers } from '../../base/subscribers.ts'
import type { KvAuthorizer } from '../access/kv-authorizer.ts'
import type { HistoryHolds } from '../replica/history-holds.ts'
import type { KvActivity } from '../server/kv-activity.ts'
import type { KvStore } from '../server/kv-store.ts'

export interface KvNode {
  /** Knows the users and their roles. `KvStore` itself checks no rights. */
  readonly authorizer: KvAuthorizer
  /** Whether any client of the cluster has used the store, so that its topic exists. */
  readonly isUsed: boolean
  /** Delays automatic compaction, while this broker leads the store. */
  readonly holds: Pick<HistoryHolds, 'hold'>
  readonly activity: KvActivity
  /** The replica that was opened last. Undefined before the first. */
  readonly replica: KvReplica | undefined
  /** Notified of each replica that is opened. After a failure or a repair, there is a new one. */
  readonly onOpen: Pick<Subscribers<[KvReplica]>, 'subscribe'>
  /** Returns the replica. Opens it, and creates the topic of the store, if necessary. */
  open(): Promise<KvReplica>
}

/** This broker's replica of the store, while it is open. */
export interface KvReplica {
  readonly store: KvStore
  readonly term: number
  /** Id of the broker that leads the store; −1 if none is known. */
  readonly leaderId: number
  /** Times of the synced writes to the journal that has the log of the store. */
  readonly journalSyncSeconds: Histogram | undefined
  /** Asks the leader to let another broker lead. It does so only if that one is in sync. */
  transferLeadership(nodeId: number): void
}
