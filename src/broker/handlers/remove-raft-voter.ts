/** RemoveRaftVoter: takes the vote on the metadata from a node, which goes on as an observer (KIP-853). */
import type { Cluster } from '../../cluster/cluster.ts'
import { KafkaError } from '../../protocol/errors.ts'
import { RemoveRaftVoter } from '../../protocol/messages/remove-raft-voter.ts'
import { handler } from '../dispatch/handler.ts'
import { outcomeOf } from '../requests/wire-error.ts'

export const removeRaftVoter = handler(RemoveRaftVoter, {
  versions: [0, 0],
  isForController: true,
  notes: 'Removing a running voter stops automatic voter selection (`loggerhead.metadata.voters`).',
  async handle({ clusterId, voterId, voterDirectoryId }, { broker }) {
    return outcomeOf(broker, async () => {
      requireCluster(broker.cluster, clusterId)
      await broker.cluster.assignments.voterChanges.remove(voterId, voterDirectoryId)
    })
  },
})

/** Throws an error if the client means another cluster. */
export function requireCluster({ clusterId }: Cluster, wanted: string | null): void {
  if (wanted !== null && wanted !== clusterId)
    throw new KafkaError('INCONSISTENT_CLUSTER_ID', `this is cluster ${clusterId}`)
}
