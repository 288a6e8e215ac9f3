import { expect, test } from 'vitest'
import { post } from '../../../../test/support/clients/store-calls.ts'
import { ManualClock } from '../../../../test/support/fakes/manual-clock.ts'
import { StoreBroker } from '../../../../test/support/fixtures/store-broker.ts'
import type { KvServingNode } from './kv-serving-node.ts'
import { maintenanceMethods } from './maintenance-service.ts'
import type { EtcdMethod } from './method.ts'

test('only one client at a time makes the broker read the whole store for a hash, and none that has gone', async () => {
  let reading = 0
  const read = async () => {
    expect(++reading).toBe(1)
    await Promise.resolve()
    reading--
    return { hash: 7, newest: 3 }
  }
  const store = { read, compactedRevision: 0, revision: 3 }
  const node = { store, clusterId: 1n, memberId: 1n, term: 1 } as unknown as KvServingNode
  const { HashKV, Hash } = maintenanceMethods(node, new ManualClock())
  const ask = (method: EtcdMethod | undefined, hasGone = false) =>
    (method as Extract<EtcdMethod, { unary: unknown }>).unary({ revision: 0n }, () => undefined, {
      hasGone,
      timeoutMs: undefined,
    })
  const answers = await Promise.all([ask(HashKV), ask(HashKV), ask(Hash)])
  expect(answers).toMatchObject([{ hash: 7 }, { hash: 7 }, { hash: 7 }])
  await expect(ask(Hash, true)).rejects.toThrow('timed out')
})

test('a store has a hash also without keys, and another one with a key', async () => {
  const store = await StoreBroker.start()
  const hash = async () => (await post(store.port, 'maintenance/hash')).hash ?? 0
  const empty = await hash()
  await store.put('a')
  expect(new Set([0, empty, await hash()]).size).toBe(3)
})
