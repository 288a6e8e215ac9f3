/**
 * AlterPartitionReassignments: begins to move partitions to other brokers, or cancels that. The answer comes
 * when the move is recorded, and ListPartitionReassignments shows its progress.
 */

import { PLANNER_CLIENT_ID } from '../../cluster/balance/plan.ts'
import { AlterPartitionReassignments } from '../../protocol/messages/alter-partition-reassignments.ts'
import { handler } from '../dispatch/handler.ts'
import { budgetOf } from '../requests/metered-request.ts'
import { NO_ERROR, wireErrorOf } from '../requests/wire-error.ts'

export const alterPartitionReassignments = handler(AlterPartitionReassignments, {
  versions: [0, 1],
  isForController: true,
  notes: `The balancer no longer moves the reassigned partitions, unless the client id is ${PLANNER_CLIENT_ID}.`,
  async handle({ topics, allowReplicationFactorChange }, context) {
    const { broker, clientId } = context
    const moves = topics.flatMap(({ name, partitions }) =>
      partitions.map(({ partitionIndex, replicas: nodes, isConfirmed: isFactorChosen }) => ({
        topic: name,
        partitionIndex,
        nodes,
        isFactorChosen,
      })),
    )
    const rules = {
      allowsOtherFactor: allowReplicationFactorChange,
      isByPerson: clientId !== PLANNER_CLIENT_ID,
    }
    const errors = await budgetOf(context).answerInParts(moves, part =>
      broker.cluster.assignments.reassign(part, rules),
    )
    let next = 0
    const responses = topics.map(({ name, partitions }) => ({
      name,
      partitions: partitions.map(({ partitionIndex }) => {
        const error = errors[next++]
        return { partitionIndex, ...(error ? wireErrorOf(error, broker) : NO_ERROR) }
      }),
    }))
    return { allowReplicationFactorChange, errorCode: 0, errorMessage: null, responses }
  },
})
