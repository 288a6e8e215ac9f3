/**
 * UnregisterController: ends the service of a node as a controller (KIP-1312).
 *
 * Kafka keeps a registration for each controller besides its vote. Here the vote is all that there is, so the
 * request removes it as RemoveRaftVoter does. Kafka's tool sends both requests, one after the other. So a
 * controller that has already lost its vote is no error.
 */
import { hasRole, NodeRole } from '../../cluster/metadata/metadata-records.ts'
import { KafkaError } from '../../protocol/errors.ts'
import { UnregisterController } from '../../protocol/messages/unregister-controller.ts'
import { handler } from '../dispatch/handler.ts'
import { outcomeOf } from '../requests/wire-error.ts'

export const unregisterController = handler(UnregisterController, {
  versions: [0, 0],
  isForController: true,
  notes:
    'Removes the node from the voters, like RemoveRaftVoter. Use UnregisterBroker to remove its ' +
    'registration.',
  async handle({ controllerId: id }, { broker }) {
    const { controllerId, metadata, metadataReplicas, assignments } = broker.cluster
    return outcomeOf(broker, async () => {
      if (id === controllerId)
        throw new KafkaError('INVALID_REQUEST', 'Controller cannot unregister itself while it is active.')
      if (metadataReplicas.some(({ nodeId, isVoter }) => nodeId === id && isVoter))
        return assignments.voterChanges.remove(id)
      const node = metadata.findBroker(id)
      if (!node || !hasRole(node, NodeRole.CONTROLLER))
        throw new KafkaError(
          'CONTROLLER_ID_NOT_REGISTERED',
          `Controller ID ${id} is not currently registered.`,
        )
    })
  },
})
