/**
 * Hands groups over to chosen brokers.
 *
 * Only the leader of a group can do that. So a broker that wants another leader asks the present one, and
 * sees the outcome when the new leader makes itself known. A request names the term, so a late one has no
 * effect on a later leader.
 */
import type { Clock } from '../../base/clock.ts'
import type { DecodedOf } from '../../protocol/schema.ts'
import type { LeaderClaim } from '../links/leader-table.ts'
import { encodePeerMessage, FrameKind, groupKey } from '../links/peer-frame.ts'
import { groupFields, namedGroup, TransferLeadership } from '../links/peer-messages.ts'
import type { Replica } from './replica.ts'

export interface LeadershipTransfersOptions {
  nodeId: number
  links: { readonly roundTripMs: number; send(nodeId: number, parts: readonly Buffer[]): boolean }
  clock: Clock
  find: (key: string) => Replica | undefined
}

/**
 * Time, plus two round trips and two synced writes, after which a leader serves again if its successor has
 * not taken over.
 */
const PATIENCE_MS = 500

export class LeadershipTransfers {
  readonly #options: LeadershipTransfersOptions

  constructor(options: LeadershipTransfersOptions) {
    this.#options = options
  }

  /** Asks the leaders of some groups to let `successor` lead them. */
  ask(claims: readonly LeaderClaim[], successor: number): void {
    for (const [leader, led] of Map.groupBy(claims, ({ nodeId }) => nodeId)) {
      const request = { successor, groups: led.map(({ group, term }) => groupFields(group, term)) }
      if (leader === this.#options.nodeId) this.receive(request)
      else
        this.#options.links.send(
          leader,
          encodePeerMessage(FrameKind.TRANSFER_LEADERSHIP, TransferLeadership, request),
        )
    }
  }

  /** Hands over the groups of a request that this broker still leads, if the successor is in sync. */
  receive({ successor, groups }: DecodedOf<typeof TransferLeadership>): void {
    const { clock, nodeId, find, links } = this.#options
    const leaving = new Map<Replica, number>()
    let syncMs = 0
    for (const group of groups) {
      const { term } = group
      const replica = find(groupKey(namedGroup(group)))
      if (!replica?.isServing || replica.term !== term) continue
      if (successor === nodeId || !replica.inSync.includes(successor)) continue
      leaving.set(replica, term)
      syncMs = Math.max(syncMs, replica.log.syncMs)
      replica.transferLeadership(successor)
    }
    if (leaving.size === 0) return
    const resume = () => {
      for (const [replica, term] of leaving)
        if (replica.isLeader && replica.term === term) replica.keepLeading()
    }
    clock.after(PATIENCE_MS + 2 * (links.roundTripMs + syncMs), resume, 'hand-over')
  }
}
