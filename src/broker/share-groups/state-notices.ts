/**
 * Tells the leader of a partition that an operator has replaced or deleted the state of one of its queues.
 *
 * A notice can be lost, and no invariant depends on it: the old queue cannot write any more, and it looks at
 * its state whenever a session adds the partition. But a session that outlives its membership, such as that
 * of a frozen worker, would get nothing until the next record arrives (KAFKA-20910).
 */
import type { Cluster } from '../../cluster/cluster.ts'
import { PeerMethod } from '../../cluster/links/peer-methods.ts'
import type { ShareStateCalls } from '../../coordinator/groups/share/share-states.ts'
import { FIRST_STATE_EPOCH, type ShareKey } from '../../coordinator/share-state/share-state.ts'
import { decode, encode } from '../../protocol/codec.ts'
import { ShareSnapshotKey } from '../../protocol/internal/share-state-records.ts'
import type { ShareQueues } from './share-queues.ts'
import type { ShareStateClient } from './share-state-client.ts'

const TIMEOUT_MS = 1_000
const NOTHING = Buffer.alloc(0)

/** Begins to take notices. Returns the calls for the group coordinator, which send them. */
export function withNotices(
  cluster: Cluster,
  states: ShareStateClient,
  queues: ShareQueues,
): ShareStateCalls {
  const { peers, partitions, metadata } = cluster
  peers.handle(PeerMethod.VERIFY_QUEUE, async ({ body }) => {
    const { groupId, topicId, partition: index } = decode(ShareSnapshotKey, 0, body)
    const partition = partitions.findById(topicId, index)
    if (partition) await queues.find(groupId, partition)?.verify()
    return NOTHING
  })
  const notify = async (key: ShareKey) => {
    const topic = metadata.findTopicById(key.topicId)
    const leaderId = topic ? cluster.leadershipOf(topic, key.partition).leaderId : -1
    const body = encode(ShareSnapshotKey, 0, key)
    if (leaderId >= 0) await peers.call(leaderId, PeerMethod.VERIFY_QUEUE, body, TIMEOUT_MS).catch(() => {})
  }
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
