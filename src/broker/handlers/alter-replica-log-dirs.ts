/**
 * AlterReplicaLogDirs: starts to move partitions to other log directories.
 *
 * The response does not wait until the partitions have moved. DescribeLogDirs shows the progress. If a
 * request names the directory that a partition is in, an unfinished move of this partition is cancelled.
 */

import { KafkaError } from '../../protocol/errors.ts'
import { AlterReplicaLogDirs } from '../../protocol/messages/alter-replica-log-dirs.ts'
import { AclOperation } from '../../security/acl.ts'
import type { HandlerContext } from '../dispatch/broker-context.ts'
import { handler } from '../dispatch/handler.ts'
import { requireClusterRight } from '../requests/access.ts'
import { budgetOf } from '../requests/metered-request.ts'
import { mergeRepeatedPartitions } from '../requests/repeated-partitions.ts'
import { wireErrorOf } from '../requests/wire-error.ts'

export const alterReplicaLogDirs = handler(AlterReplicaLogDirs, {
  versions: [1, 2],
  notes:
    'Moves one partition at a time, as fast as the disks allow. A shutdown or crash cancels the move, ' +
    'and the partition stays in its original directory.',
  async handle({ dirs }, context) {
    const wanted = dirs.flatMap(({ path, topics }) =>
      topics.map(({ name, partitions }) => ({
        name,
        partitions: partitions.map(index => ({ index, path })),
      })),
    )
    const budget = budgetOf(context)
    const results = await budget.startEach(mergeRepeatedPartitions(wanted), async ({ name, partitions }) => ({
      topicName: name,
      partitions: await budget.startEach(partitions, ({ index, path }) => ({
        partitionIndex: index,
        errorCode: move(name, index, path, context),
      })),
    }))
    return { results }
  },
})

function move(topic: string, index: number, path: string, context: HandlerContext): number {
  const { broker } = context
  try {
    requireClusterRight(context, AclOperation.ALTER)
    const directory = broker.directories.find(({ root }) => root === path)
    if (!directory) throw new KafkaError('LOG_DIR_NOT_FOUND', `${path} is not in log.dirs`)
    if (broker.cluster.isCordoned(directory)) {
      throw new KafkaError('INVALID_REPLICA_ASSIGNMENT', `${path} is cordoned (cordoned.log.dirs)`)
    }
    const partition = broker.cluster.partitions.require(topic, index)
    const refusal = partition.log.root === path ? undefined : broker.space.refusalOf(path)
    if (refusal) throw new KafkaError('KAFKA_STORAGE_ERROR', refusal)
    broker.cluster.moves.begin(partition, directory)
    return 0
  } catch (error) {
    return wireErrorOf(error, broker).errorCode
  }
}
