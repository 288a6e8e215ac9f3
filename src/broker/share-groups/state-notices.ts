/**
 * Tells the leader of a partition that an operator has replaced or deleted the state of one of its queues.
 *
 * A notice can be lost, and no invariant depends on it: the old queue cannot write any more, and it looks at
 * its state whenever a session adds the partition. But a session that outlives its membership, such as that
 * of a frozen worker, would get nothing until the next record arrives (KAFKA-20910).
 */
import type { Cluster } from '../../cluster/cluster.ts'
import type { ShareStateCalls } from '../../coordinator/groups/share/share-states.ts'
import { FIRST_STATE_EPOCH, type ShareKey } from '../../coordinator/share-state/share-state.ts'
import { peerMethod } from '../../protocol/peer-method.ts'
import type { ShareQueues } from './share-queues.ts'
import type { ShareStateClient } from './share-state-client.ts'

const TIMEOUT_MS = 1_000
const verifyQueueMethod = peerMethod<string>('share-groups.verifyQueue', { idempotency: 'idempotent' })

/** Begins to take notices. Returns the calls for the group coordinator, which send them. */
export function withNotices(
  { leaders }: Cluster,
  states: ShareStateClient,
  queues: ShareQueues,
): ShareStateCalls {
  leaders.handle(verifyQueueMethod, async (partition, groupId) => {
    await queues.find(groupId, partition)?.verify()
  })
  const notify = ({ groupId, topicId, partition: index }: ShareKey) =>
    leaders.callOnce({ topicId, index }, verifyQueueMethod, groupId, TIMEOUT_MS).catch(() => {})
  return {
    async initialize(key, start) {
      await states.call('initialize', key, start)
      if (start.stateEpoch !== FIRST_STATE_EPOCH) await notify(key)
    },
    async delete(key) {
      await states.call('delete', key, {})
      await notify(key)
    },
  }
}
