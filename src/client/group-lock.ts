/**
 * Lets one process at a time do some work, on any Kafka cluster. The lock is a consumer group without topics,
 * and its leader holds it: a coordinator changes the leader only when that one leaves, or its session
 * expires.
 *
 * It is a lease. A holder that is frozen for a whole session learns late that it has lost the lock.
 */
import { GroupMembership, SHORT_SESSION } from './group-membership.ts'
import type { KafkaClient } from './kafka-client.ts'

export interface GroupLock {
  /** Throws if the lock is lost. */
  requireHeld(): void
  /** Never rejects. */
  release(): Promise<void>
}

/** Resolves when the caller holds the lock. Calls `waiting` once if another process has it. */
export async function acquireGroupLock(
  shared: KafkaClient,
  group: string,
  waiting: () => void,
): Promise<GroupLock> {
  // A request to join occupies its connection until the rebalance ends.
  const client = shared.clone()
  let rebalancing = () => {}
  const options = { group, topics: [], ...SHORT_SESSION, rebalancing: () => rebalancing() }
  const membership = new GroupMembership(client, options)
  const release = async () => {
    rebalancing = () => {}
    await client.close()
    await membership.leave(shared).catch(() => {}) // then the session expires
  }
  try {
    await membership.join()
    if (!membership.isLeader) waiting()
    while (!membership.isLeader) {
      await new Promise<void>(resolve => (rebalancing = resolve))
      await membership.join()
    }
  } catch (error) {
    await release()
    throw error
  }
  const holder = membership.committer.memberId
  let failure: unknown
  rebalancing = () => void membership.join().catch(error => (failure = error))
  return {
    requireHeld() {
      if (failure) throw failure
      if (membership.committer.memberId !== holder || !membership.isLeader)
        throw new Error(`the lock ${group} has expired, and another process may hold it`)
    },
    release,
  }
}
