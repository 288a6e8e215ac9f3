/**
 * Knows the partners of this broker: the other voters of its groups, the learners of the groups that it
 * leads, and the leaders of those in which it learns.
 *
 * Only partners need each other's heartbeats, claims and positions at once. A broker has few of them, in a
 * cluster of any size. The controller is the exception, because all brokers follow the metadata.
 *
 * Invariant: a broker becomes a partner as soon as a replica begins, leads or finds a leader. Other changes
 * show after the next `recount`.
 */
import type { Replica } from './replica.ts'
import { nodeOf } from './replica-id.ts'

export class ReplicationPartners {
  readonly #ids = new Set<number>()

  has(nodeId: number): boolean {
    return this.#ids.has(nodeId)
  }

  /** Adds the partners that a replica has now. */
  track({ id, voters, leaderId, isLeader }: Replica): void {
    if (leaderId !== -1) this.#ids.add(leaderId)
    if (voters.members.includes(id)) for (const voter of voters.members) this.#ids.add(nodeOf(voter))
    if (isLeader) for (const learner of voters.learners) this.#ids.add(nodeOf(learner))
  }

  /** Drops the brokers that are partners no longer. */
  recount(replicas: Iterable<Replica>): void {
    this.#ids.clear()
    for (const replica of replicas) this.track(replica)
  }
}
