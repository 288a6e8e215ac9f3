/**
 * The events with which a group of any type reports a rebalance. They are part of a step's output, and
 * `history` makes a story of them:
 *
 *     began ─► step, arrived, step, … ─► ended
 *
 * The first step is the cause. Events are cheap: they refer to the group's data, and copy none of it.
 */
import type { ItemSet } from '../heartbeat/assignment.ts'

/** A member, with what it owns at one moment. */
export interface RebalanceParticipant {
  readonly memberId: string
  readonly instanceId: string | null
  readonly clientId: string
  readonly clientHost: string
  /** In a classic group, the bytes that the leader has sent. */
  readonly assignment: Buffer | ItemSet
}

type StepKind =
  | 'joined'
  | 'left'
  | 'session-expired'
  /** The member was removed, because it did not rejoin, or did not give up its partitions. */
  | 'rebalance-timeout'
  /** The member was removed, because it did not send SyncGroup. */
  | 'sync-timeout'
  | 'rejoined'
  /** Another process has taken the member's place. */
  | 'replaced'
  | 'subscription-changed'
  | 'metadata-changed'
  | 'topics-changed'
  | 'settings-changed'
  | 'partitions-initialized'
  | 'silence-changed'
  | 'assignment-too-large'

/** A change that starts a rebalance, or happens during one. */
export interface RebalanceStep {
  readonly kind: StepKind
  readonly member?: RebalanceParticipant | undefined
  /** The client's own words (KIP-800). */
  readonly reason?: string | null | undefined
  /** The timeout that the member has exceeded. */
  readonly timeoutMs?: number | undefined
}

export type RebalanceEvent =
  | { readonly type: 'began' | 'ended'; readonly members: readonly RebalanceParticipant[] }
  | ({ readonly type: 'step' } & RebalanceStep)
  /** The member has done what the others had to wait for. */
  | { readonly type: 'arrived'; readonly member: RebalanceParticipant }
