import { expect, test } from 'vitest'
import { ManualClock } from '../../../test/support/fakes/manual-clock.ts'
import { openOneLog } from '../../../test/support/fixtures/one-log.ts'
import { serve } from '../../../test/support/fixtures/one-partition.ts'
import { PartitionReplicatedLog } from '../../state-machines/partition-replicated-log.ts'
import { PartitionCoordinatorLog } from './partition-coordinator-log.ts'

test('a coordinator writes only in its own term, even if this broker leads again in a later one', async () => {
  const partition = await serve(await openOneLog())
  const records = [{ key: Buffer.from('k'), value: Buffer.from('v'), timestamp: 0 }]
  const log = new PartitionReplicatedLog({
    partition,
    clock: new ManualClock(),
    leaders: { callOnce: () => expect.unreachable() },
  })
  const old = new PartitionCoordinatorLog(log)
  expect(await old.append(records)).toBe(0)
  const { term } = old
  partition.replica.resign()
  await partition.lead()
  expect([old.term, partition.leaderEpoch]).toEqual([term, term + 1])
  const end = { producerId: 7, producerEpoch: 0, isCommit: true, coordinatorEpoch: 0, hasNewEpoch: false }
  await expect(old.append(records)).rejects.toThrow('the leader has changed')
  await expect(old.appendEnd(end)).rejects.toThrow('the leader has changed')
  const next = new PartitionCoordinatorLog(log)
  expect([await next.append(records), await next.appendEnd(end)]).toEqual([1, 2])
})
