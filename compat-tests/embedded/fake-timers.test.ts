/**
 * Tests the built package under the fake timers of vitest. jest-recipe.test.ts has those of other runners.
 */
import { afterEach, expect, test, vi } from 'vitest'

afterEach(() => void vi.useRealTimers())

test('a cluster that is first imported under fake timers keeps the real time, and sets no fake timer', async () => {
  const now = Date.now()
  vi.useFakeTimers({ now: 0 })
  const { createCluster } = await import('loggerhead')
  await using cluster = await createCluster({ topics: ['orders'] })
  await cluster.kill(1)
  await cluster.produce('orders', { value: 'tea' })
  expect((await cluster.records('orders'))[0]!.timestamp).toBeGreaterThanOrEqual(now)
  expect(vi.getTimerCount()).toBe(0)
})

test('a wait of a broker ends in real time when the timers are faked after its start', async () => {
  const { createBroker } = await import('loggerhead')
  await using broker = await createBroker({ topics: ['orders'] })
  vi.useFakeTimers()
  await broker.produce('orders', { value: 'tea' })
  await expect(broker.waitForRecords('orders', 2, { timeoutMs: 20 })).rejects.toThrow(/orders/)
})
