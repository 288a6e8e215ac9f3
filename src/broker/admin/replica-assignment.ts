/** Tells the controller that this broker has moved a replica to another of its log directories. */
import { type Clock, pause } from '../../base/clock.ts'
import { errorCodeOf } from '../../protocol/error-code-of.ts'
import { ErrorCode, errorName, KafkaError } from '../../protocol/errors.ts'
import { AssignReplicasToDirs } from '../../protocol/messages/assign-replicas-to-dirs.ts'
import type { DecodedResponseOf } from '../../protocol/schema.ts'
import type { AskController } from './topic-creation.ts'

/** Errors after which the request is repeated. It has the same effect if it was carried out already. */
const UNCERTAIN = new Set<number>([ErrorCode.NOT_CONTROLLER, ErrorCode.REQUEST_TIMED_OUT])
/** Producers of the partition wait in the meantime. */
const PATIENCE_MS = 10_000
const RETRY_MS = 100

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
  const deadline = clock.mono() + PATIENCE_MS
  for (;;) {
    const code = await askController(AssignReplicasToDirs, 0, request).then(codeOf, errorCodeOf)
    if (code === ErrorCode.NONE) return
    if (!UNCERTAIN.has(code)) throw new KafkaError(errorName(code) ?? 'UNKNOWN_SERVER_ERROR')
    if (clock.mono() >= deadline) throw new KafkaError('REQUEST_TIMED_OUT', 'the controller does not answer')
    await pause(clock, RETRY_MS, 'report-assignment')
  }
}

function codeOf(answer: Readonly<Record<string, unknown>>): number {
  const { errorCode, directories } = answer as DecodedResponseOf<typeof AssignReplicasToDirs>
  return errorCode || (directories[0]?.topics[0]?.partitions[0]?.errorCode ?? ErrorCode.UNKNOWN_SERVER_ERROR)
}
