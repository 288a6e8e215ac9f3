/**
 * Lets one process at a time do some work, on any Kafka cluster. The lock is a consumer group without topics,
 * and its leader holds it: a coordinator changes the leader only when that one leaves, or its session
 * expires.
 *
 * It is a lease. A holder that is frozen for a whole session loses it, so it must ask before each step.
 */
import { KafkaError } from '../protocol/errors.ts'
import { GroupMembership, SHORT_SESSION } from './group-membership.ts'
import { commitOffsets, type PartitionOffset } from './group-offsets.ts'
import { findGroup } from './groups.ts'
import type { KafkaClient } from './kafka-client.ts'

const REBALANCING = ['REBALANCE_IN_PROGRESS', 'ILLEGAL_GENERATION']

export interface GroupLock {
  /** Asks the coordinator, and rejects if the lock is lost. */
  requireHeld(): Promise<void>
  /** Commits offsets to the lock's group. Rejects if the lock is lost. */
  commit(offsets: readonly PartitionOffset[]): Promise<void>
  /** Never rejects. */
  release(): Promise<void>
}

/** Resolves when the caller holds the lock. Calls `waiting`, which may throw, if another one has it. */
export async function acquireGroupLock(
  shared: KafkaClient,
  group: string,
  waiting: () => void,
): Promise<GroupLock> {
  // A request to join occupies its connection until the rebalance ends.
  const client = shared.clone()
  let rebalancing = () => {}
  const sharing = { protocolType: 'loggerhead-lock', partitionCount: 0 }
  const options = { group, topics: [], sharing, ...SHORT_SESSION, rebalancing: () => rebalancing() }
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
  rebalancing = () => void membership.join().catch(() => {}) // then the session expires
  return {
    async requireHeld() {
      const { members = [] } = (await findGroup(shared, group)) ?? {}
      if (!members.some(({ memberId }) => memberId === holder))
        throw new KafkaError('UNKNOWN_MEMBER_ID', `the lock ${group} has expired, so this run has stopped`)
    },
    async commit(offsets) {
      for (const pauses = shared.pauses(); ;) {
        try {
          return await commitOffsets(shared, group, offsets, { ...membership.committer, memberId: holder })
        } catch (error) {
          // Each process that asks for the lock begins a new generation.
          const isRebalancing = error instanceof KafkaError && REBALANCING.includes(error.error)
          if (!isRebalancing || !(await pauses.next())) throw error
        }
      }
    },
    release,
  }
}
