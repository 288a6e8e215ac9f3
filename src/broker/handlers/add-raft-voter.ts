/**
 * AddRaftVoter: lets a node that observes the metadata vote on it (KIP-853). The node has said itself where
 * it listens, so the listeners of the request are not used.
 */
import { KafkaError } from '../../protocol/errors.ts'
import { AddRaftVoter } from '../../protocol/messages/add-raft-voter.ts'
import { handler } from '../dispatch/handler.ts'
import { outcomeOf } from '../requests/wire-error.ts'
import { requireCluster } from './remove-raft-voter.ts'

export const addRaftVoter = handler(AddRaftVoter, {
  versions: [0, 1],
  isForController: true,
  notes:
    'The node must be running. Adding a node that the controller has already chosen as a voter changes ' +
    'nothing. Adding any other stops automatic voter selection (`loggerhead.metadata.voters`).',
  async handle({ clusterId, voterId, voterDirectoryId, timeoutMs }, { broker }) {
    return outcomeOf(broker, async () => {
      requireCluster(broker.cluster, clusterId)
      if (!broker.cluster.hasOthers && voterId === broker.cluster.nodeId)
        throw new KafkaError('DUPLICATE_VOTER')
      await broker.cluster.assignments.voterChanges.add(voterId, voterDirectoryId, timeoutMs)
    })
  },
})
