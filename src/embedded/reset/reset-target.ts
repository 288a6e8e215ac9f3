/** Defines what the steps of a reset work on. */
import type { BrokerDeclaration } from '../../apply/broker-declaration.ts'
import type { LiveNodes } from '../live-nodes.ts'
import type { PlacedTopic } from '../topics.ts'
import type { ResetGaps } from './reset-gaps.ts'

/** A broker or a cluster, as the steps of a reset see it. */
export interface ResetTarget {
  readonly nodes: LiveNodes
  /** The topics of the options, which exist after each reset. */
  readonly topics: readonly PlacedTopic[]
  /** The option `apply`. */
  readonly declared: BrokerDeclaration | undefined
  /** The buckets that exist again after a reset. */
  readonly buckets: readonly string[]
  readonly gaps: ResetGaps
  /** Removes all faults. In a cluster, also repairs cuts, and starts the brokers that do not run. */
  repair(): Promise<void> | void
}
