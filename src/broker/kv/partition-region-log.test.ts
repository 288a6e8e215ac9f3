import { expect, test } from 'vitest'
import { ManualClock } from '../../../test/support/manual-clock.ts'
import type { Cluster } from '../../cluster/cluster.ts'
import type { Partition } from '../../cluster/partitions/partition.ts'
import { PartitionRegionLog } from './partition-region-log.ts'

const QUESTION = 3

test('an answer does not count if the leader was elected again meanwhile', async () => {
  const replica = { isServing: true, term: 1, confirm: async () => {} }
  let changesTerm = false
  const log = new PartitionRegionLog({
    cluster: {} as Cluster,
    partition: { topicId: 'topic', replica } as unknown as Partition,
    clock: new ManualClock(),
    answer: async question => {
      if (changesTerm) replica.term++
      return question
    },
  })
  expect(await log.serve(QUESTION, Buffer.from('lease'))).toEqual(Buffer.from('lease'))
  changesTerm = true
  await expect(log.serve(QUESTION, Buffer.from('lease'))).rejects.toMatchObject({ error: 'NOT_COORDINATOR' })
})
