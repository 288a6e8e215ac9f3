/**
 * AssignReplicasToDirs: records in the metadata that replicas of a broker are in other log directories.
 *
 * Only the brokers of a cluster send this request, when they have moved a partition (KIP-858). ApiVersions
 * does not list it.
 */

import { ErrorCode } from '../../protocol/errors.ts'
import { AssignReplicasToDirs } from '../../protocol/messages/assign-replicas-to-dirs.ts'
import type { HandlerContext } from '../dispatch/broker-context.ts'
import { handler } from '../dispatch/handler.ts'
import { wireErrorOf } from '../requests/wire-error.ts'

export const assignReplicasToDirs = handler(AssignReplicasToDirs, {
  versions: [0, 0],
  isAdvertised: () => false,
  notes: 'Used only between brokers, so ApiVersions does not list it.',
  isForController: true,
  async handle({ brokerId, directories }, context) {
    if (!context.session.isInternal)
      return { errorCode: ErrorCode.CLUSTER_AUTHORIZATION_FAILED, directories: [] }
    const answers = directories.map(async ({ id, topics }) => ({
      id,
      topics: await Promise.all(
        topics.map(async ({ topicId, partitions }) => ({
          topicId,
          partitions: await Promise.all(
            partitions.map(async ({ partitionIndex }) => {
              const errorCode = await assign(brokerId, { topicId, partitionIndex }, id, context)
              return { partitionIndex, errorCode }
            }),
          ),
        })),
      ),
    }))
    return { errorCode: ErrorCode.NONE, directories: await Promise.all(answers) }
  },
})

async function assign(
  nodeId: number,
  replica: { readonly topicId: string; readonly partitionIndex: number },
  directoryId: string,
  { broker }: HandlerContext,
): Promise<number> {
  try {
    await broker.cluster.admin.assignReplica({ ...replica, nodeId }, directoryId)
    return ErrorCode.NONE
  } catch (error) {
    return wireErrorOf(error, broker).errorCode
  }
}
