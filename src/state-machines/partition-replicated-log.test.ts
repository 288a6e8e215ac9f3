import { expect, test } from 'vitest'
import { ManualClock } from '../../test/support/fakes/manual-clock.ts'
import type { Partition } from '../cluster/partitions/partition.ts'
import { PartitionReplicatedLog } from './partition-replicated-log.ts'

/** Returns a log that leads, and a function that delivers the call of another broker to it. */
function openLeader() {
  const replica = { isServing: true, term: 1, confirm: async () => {} }
  const partition = { replica, appendOwn: () => expect.unreachable() } as unknown as Partition
  const log = new PartitionReplicatedLog({
    partition,
    clock: new ManualClock(),
    leaders: { callOnce: () => expect.unreachable() },
    serve: async request => {
      if (String(request) === 'slow') replica.term++
      return request
    },
  })
  const handlers = new Map<string, (partition: Partition, input: never) => unknown>()
  PartitionReplicatedLog.serve(
    { handle: ({ name }, handler) => handlers.set(name, handler) },
    async () => log,
  )
  const call = (name: string, text: string) =>
    handlers.get(`replicated-log.${name}`)!(partition, Buffer.from(text) as never)
  return { replica, call }
}

test('a response does not count if the leader was elected again meanwhile', async () => {
  const { call } = openLeader()
  expect(await call('query', 'lease')).toEqual(Buffer.from('lease'))
  await expect(call('query', 'slow')).rejects.toMatchObject({ error: 'NOT_COORDINATOR' })
})

test('an append is refused if the leader was elected again while its log was opening', async () => {
  const { replica, call } = openLeader()
  const appending = call('append', 'batch')
  replica.term++
  await expect(appending).rejects.toMatchObject({ outcome: 'not-applied' })
})
