import { expect, test } from 'vitest'
import { ManualClock } from '../../../../test/support/fakes/manual-clock.ts'
import { MemoryStore } from '../../../../test/support/fakes/memory-store.ts'
import { SeededRandom } from '../../../../test/support/fakes/seeded-random.ts'
import { MemoryAccounts } from '../../../../test/support/fakes/store-accounts.ts'
import { KvAuthorizer } from '../../../kv/access/kv-authorizer.ts'
import type { KvServingNode } from './kv-serving-node.ts'
import { leaseMethods } from './lease-service.ts'
import { rpcMethodOf } from './method.ts'

function keepAliveOf(store: KvServingNode['store']) {
  const { LeaseKeepAlive } = leaseMethods(
    { store, term: 1 } as KvServingNode,
    new SeededRandom(1),
    new KvAuthorizer(new MemoryAccounts(new ManualClock())),
  )
  if (!LeaseKeepAlive || !('stream' in LeaseKeepAlive)) throw new Error('renewals need a stream')
  return LeaseKeepAlive
}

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
  const answers: unknown[] = []
  await keepAliveOf(store).stream({
    headers: () => undefined,
    requests: ReadableStream.from(ids.map(id => ({ id }))),
    send: async answer => void answers.push(answer),
    signal: new AbortController().signal,
  })
  expect(answers).toMatchObject(ids.map(id => ({ id, ttl: id === 1n ? 0 : 5 })))
  expect(roundTrips).toBe(3)
})

test.each([0, 1])('a stream with %i renewals gets priority only once it has one', async length => {
  const { store } = await MemoryStore.open()
  const method = rpcMethodOf(keepAliveOf(store))
  if (!('stream' in method)) throw new Error('renewals need a stream')
  let hasPriority = false
  await method.stream({
    headers: () => undefined,
    requests: ReadableStream.from(Array.from({ length }, () => Buffer.of(8, 1))),
    send: async () => {},
    signal: new AbortController().signal,
    prioritize: () => (hasPriority = true),
  })
  expect(hasPriority).toBe(length > 0)
})
