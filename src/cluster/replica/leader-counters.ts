/**
 * Counts elections, and changes of the replicas in sync, for metrics.
 *
 * A new leader hears from its followers one after another. That is no change, so nothing is counted until all
 * replicas that can be reached are in sync for the first time.
 */
import type { LeaderClaim } from '../links/leader-table.ts'
import type { Replica } from './replica.ts'
import { nodeOf } from './replica-id.ts'

export class LeaderCounters {
  /** How often replicas of this broker have become leaders. */
  elections = 0
  /** How often a leader of this broker had more replicas in sync than before, and how often fewer. */
  expansions = 0
  shrinks = 0
  readonly #isAlive: (nodeId: number) => boolean
  /** Leaders that have not heard from all their followers yet. */
  readonly #new = new WeakSet<Replica>()

  constructor(isAlive: (nodeId: number) => boolean) {
    this.#isAlive = isAlive
  }

  /** Takes in what a leader says now, and what was known of its group before. */
  record(replica: Replica, { nodeId, term, inSync }: LeaderClaim, known: LeaderClaim | undefined): void {
    if (inSync.length === 0) return
    if (known?.nodeId !== nodeId || known.term !== term) {
      this.elections++
      this.#new.add(replica)
    } else if (!this.#new.has(replica)) {
      if (inSync.length > known.inSync.length) this.expansions++
      else if (inSync.length < known.inSync.length) this.shrinks++
    }
    const isMissing = (id: number) => !inSync.includes(id) && this.#isAlive(id)
    if (!replica.voters.members.map(nodeOf).some(isMissing)) this.#new.delete(replica)
  }
}
