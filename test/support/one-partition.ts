/** Opens a partition whose only replica is on this node, and serves clients. */
import { Partition } from '../../src/cluster/partitions/partition.ts'
import { Replica } from '../../src/cluster/replica/replica.ts'
import type { OneLog } from './one-log.ts'
import { PLAIN_RULES } from './partition-rules.ts'

export async function serve({ directory, log, clock }: OneLog): Promise<Partition> {
  const partition = new Partition(
    { topic: 'events', topicId: '', index: 0 },
    Replica.alone(1, directory, log),
    PLAIN_RULES,
    clock,
  )
  await partition.lead()
  return partition
}
