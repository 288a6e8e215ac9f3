/**
 * Keeps track of who leads which group, as the leaders themselves say.
 *
 * Each broker tells all others which groups it leads, in which term, and which replicas are in sync. It sends
 * the whole list when a connection begins, and changes afterwards. So every broker can name the leader of a
 * partition that it does not have.
 *
 * If two brokers claim the same group, the one with the newer term leads: the other has not heard of it yet.
 */
import { Subscribers } from '../../base/subscribers.ts'
import type { DecodedOf } from '../../protocol/schema.ts'
import type { LogIdentity } from '../../storage/journal/journal-entry.ts'
import { encodeMessage, FrameKind, groupKey } from './peer-frame.ts'
import { groupFields, Leaders as LeadersMessage, namedGroup } from './peer-messages.ts'

export interface Claim {
  readonly group: LogIdentity
  readonly nodeId: number
  readonly term: number
  /** Ids of the brokers whose replicas are in sync. Never empty. */
  readonly inSync: readonly number[]
}

export class Leaders {
  readonly #claims = new Map<string, Claim>()
  /** Called when the leader of a group has changed. */
  readonly onChange = new Subscribers<[key: string]>()

  find(group: LogIdentity): Claim | undefined {
    return this.#claims.get(groupKey(group))
  }

  /** Returns whether the group with this key has a leader. */
  has(key: string): boolean {
    return this.#claims.has(key)
  }

  /** Returns all groups that a broker leads. */
  ledBy(nodeId: number): Claim[] {
    return [...this.#claims.values()].filter(claim => claim.nodeId === nodeId)
  }

  /** Takes in what a broker says of a group. An empty `inSync` means that it no longer leads the group. */
  claim(claim: Claim): void {
    const key = groupKey(claim.group)
    const known = this.#claims.get(key)
    if (claim.inSync.length === 0) {
      if (known?.nodeId !== claim.nodeId || known.term > claim.term) return
      this.#claims.delete(key)
    } else {
      if (known && known.term > claim.term) return
      this.#claims.set(key, claim)
    }
    if (known?.nodeId !== claim.nodeId || claim.inSync.length === 0) this.onChange.notify(key)
  }

  /** Forgets what a broker leads, because it cannot be reached, or because its whole list follows. */
  forget(nodeId: number): void {
    for (const [key, claim] of this.#claims) {
      if (claim.nodeId !== nodeId) continue
      this.#claims.delete(key)
      this.onChange.notify(key)
    }
  }

  /** Takes in a list that another broker has sent, and returns its claims. */
  receive(nodeId: number, { isComplete, groups }: DecodedOf<typeof LeadersMessage>): Claim[] {
    if (isComplete) this.forget(nodeId)
    const claims = groups.map(one => {
      const { term, inSync } = one
      return { group: namedGroup(one), nodeId, term, inSync }
    })
    for (const claim of claims) this.claim(claim)
    return claims
  }
}

/** Encodes claims of this broker for the others. */
export function encodeClaims(claims: Iterable<Omit<Claim, 'nodeId'>>, isComplete: boolean): Buffer[] {
  const groups = Array.from(claims, ({ group, term, inSync }) => ({ ...groupFields(group, term), inSync }))
  return encodeMessage(FrameKind.LEADERS, LeadersMessage, { isComplete, groups })
}
