/** Tells the controller that this broker has moved a replica to another of its log directories. */
import type { Clock } from '../../base/clock.ts'
import { retryAtLeader } from '../../cluster/leader-router.ts'
import { errorCodeOf } from '../../protocol/error-code-of.ts'
import { ErrorCode, errorFromCode } from '../../protocol/errors.ts'
import { AssignReplicasToDirs } from '../../protocol/messages/assign-replicas-to-dirs.ts'
import type { DecodedResponseOf } from '../../protocol/schema.ts'
import type { AskController } from './topic-creation.ts'

const RETRIES = {
  subject: 'the metadata',
  idempotency: 'idempotent',
  /** Producers of the partition wait in the meantime. */
  searchMs: 10_000,
  backoff: { minMs: 100, maxMs: 100 },
} as const

/**
 * Resolves when this broker has replayed the assignment. Rejects with REQUEST_TIMED_OUT if it is unknown
 * whether the controller has recorded it.
 */
export async function reportAssignment(
  { clock, askController }: { clock: Clock; askController: AskController },
  replica: { readonly nodeId: number; readonly topicId: string; readonly partitionIndex: number },
  directoryId: string,
): Promise<void> {
  const { nodeId: brokerId, topicId, partitionIndex } = replica
  const topics = [{ topicId, partitions: [{ partitionIndex }] }]
  const request = { brokerId, brokerEpoch: -1, directories: [{ id: directoryId, topics }] }
  await retryAtLeader(clock, RETRIES, async () => {
    const code = await askController(AssignReplicasToDirs, 0, request).then(codeOf, errorCodeOf)
    if (code !== ErrorCode.NONE) throw errorFromCode(code)
  })
}

function codeOf({ errorCode, directories }: DecodedResponseOf<typeof AssignReplicasToDirs>): number {
  return errorCode || (directories[0]?.topics[0]?.partitions[0]?.errorCode ?? ErrorCode.UNKNOWN_SERVER_ERROR)
}
