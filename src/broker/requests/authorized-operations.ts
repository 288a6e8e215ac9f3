/**
 * Lists the operations that a client is allowed to use, as bit fields for Metadata, DescribeCluster and
 * DescribeGroups. The code of an operation is the position of its bit.
 */
import { AclOperation, CLUSTER_NAME, ResourceType } from '../../security/acl.ts'
import { type AccessContext, operationsOn } from './access.ts'

/** The value that Kafka returns if the client did not request the authorized operations. */
export const OPERATIONS_OMITTED = -2147483648

const { READ, WRITE, CREATE, DELETE, ALTER, DESCRIBE } = AclOperation
const { CLUSTER_ACTION, DESCRIBE_CONFIGS, ALTER_CONFIGS, IDEMPOTENT_WRITE } = AclOperation

const ON_CLUSTER = fieldOf(
  ...[CREATE, ALTER, DESCRIBE, CLUSTER_ACTION],
  ...[DESCRIBE_CONFIGS, ALTER_CONFIGS, IDEMPOTENT_WRITE],
)
const ON_TOPICS = fieldOf(READ, WRITE, CREATE, DELETE, ALTER, DESCRIBE, DESCRIBE_CONFIGS, ALTER_CONFIGS)
const ON_GROUPS = fieldOf(READ, DELETE, DESCRIBE, DESCRIBE_CONFIGS, ALTER_CONFIGS)

/** Returns 0 if the client may not describe the cluster, even if it may do something else there. */
export function clusterOperations(asking: AccessContext): number {
  const allowed = operationsOn(asking, ResourceType.CLUSTER, CLUSTER_NAME)
  return allowed & (1 << DESCRIBE) ? allowed & ON_CLUSTER : 0
}

export function topicOperations(asking: AccessContext, topic: string): number {
  return operationsOn(asking, ResourceType.TOPIC, topic) & ON_TOPICS
}

export function groupOperations(asking: AccessContext, groupId: string): number {
  return operationsOn(asking, ResourceType.GROUP, groupId) & ON_GROUPS
}

function fieldOf(...operations: readonly number[]): number {
  return operations.reduce((field, operation) => field | (1 << operation), 0)
}
