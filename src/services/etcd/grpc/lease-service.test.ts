import { expect, test } from 'vitest'
import { ManualClock } from '../../../../test/support/fakes/manual-clock.ts'
import { MemoryStore } from '../../../../test/support/fakes/memory-store.ts'
import { MemoryAccounts } from '../../../../test/support/fakes/store-accounts.ts'
import { SeededRandom } from '../../../base/random.ts'
import { KvAuthorizer } from '../../../kv/access/kv-authorizer.ts'
import type { KvServingNode } from './kv-serving-node.ts'
import { leaseMethods } from './lease-service.ts'

test('the renewals of one stream share their round trips to the leader, and are answered in order', async () => {
  const { store, log, region } = await MemoryStore.open()
  const ids = Array.from({ length: 600 }, (_, i) => BigInt(i + 1))
  await Promise.all(ids.slice(1).map(lease => store.propose({ grant: { lease, ttl: 5 } })))
  let roundTrips = 0
  let roundTrip: Promise<void> | undefined
  log.callLeader = async question => {
    roundTrip ??= region.pause().then(() => {
      roundTrips++
      roundTrip = undefined
    })
    await roundTrip
    return region.answer(question)
  }
  const { LeaseKeepAlive } = leaseMethods(
    { store, term: 1 } as KvServingNode,
    new SeededRandom(1),
    new KvAuthorizer(new MemoryAccounts(new ManualClock())),
  )
  if (!LeaseKeepAlive || !('stream' in LeaseKeepAlive)) throw new Error('renewals need a stream')
  const answers: unknown[] = []
  await LeaseKeepAlive.stream({
    headers: () => undefined,
    requests: ReadableStream.from(ids.map(id => ({ id }))),
    send: async answer => void answers.push(answer),
    signal: new AbortController().signal,
  })
  expect(answers).toMatchObject(ids.map(id => ({ id, ttl: id === 1n ? 0 : 5 })))
  expect(roundTrips).toBe(3)
})
