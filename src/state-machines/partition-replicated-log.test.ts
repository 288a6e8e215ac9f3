import { expect, test } from 'vitest'
import { ManualClock } from '../../test/support/fakes/manual-clock.ts'
import type { Partition } from '../cluster/partitions/partition.ts'
import { PartitionReplicatedLog } from './partition-replicated-log.ts'

test('a response does not count if the leader was elected again meanwhile', async () => {
  const replica = { isServing: true, term: 1, confirm: async () => {} }
  let changesTerm = false
  const log = new PartitionReplicatedLog({
    partition: { replica } as unknown as Partition,
    clock: new ManualClock(),
    askLeader: () => expect.unreachable(),
    serve: async request => {
      if (changesTerm) replica.term++
      return request
    },
  })
  const call = Buffer.from('\x03lease')
  expect(await log.serve(call, 1)).toEqual(Buffer.from('lease'))
  changesTerm = true
  await expect(log.serve(call, 1)).rejects.toMatchObject({ error: 'NOT_COORDINATOR' })
})
