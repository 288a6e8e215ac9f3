/** UnregisterBroker: forgets a broker that will not return to the cluster. */
import { UnregisterBroker } from '../../protocol/messages/unregister-broker.ts'
import { handler } from '../dispatch/handler.ts'
import { outcomeOf } from '../requests/wire-error.ts'

export const unregisterBroker = handler(UnregisterBroker, {
  versions: [0, 0],
  isForController: true,
  notes: 'The broker must be stopped or drained, and its partitions must have moved to other brokers.',
  async handle({ brokerId }, { broker }) {
    const outcome = await outcomeOf(broker, () => broker.cluster.assignments.unregister(brokerId))
    // Kafka's message for success is empty, and not null.
    return outcome.errorCode === 0 ? { ...outcome, errorMessage: '' } : outcome
  },
})
