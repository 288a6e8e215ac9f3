import { describe, expect, test } from 'vitest'
import { FakeConnection } from '../../../test/support/fakes/fake-connection.ts'
import { ManualClock } from '../../../test/support/fakes/manual-clock.ts'
import { silentLogger } from '../../base/logger.ts'
import { LimitHits } from '../../settings/limit-hits.ts'
import { loadConfig } from '../../settings/load.ts'
import { ConnectionLimiter } from './connection-limiter.ts'
import { DescriptorBudget } from './descriptor-budget.ts'

const connection = new FakeConnection('127.0.0.1')

const limiterWith = (gibibytes: number) =>
  new ConnectionLimiter({
    settings: loadConfig(),
    clock: new ManualClock(),
    logger: silentLogger,
    limitHits: new LimitHits(),
    descriptors: new DescriptorBudget({ max: undefined, reserve: 0, filesMax: 0, unopenedFiles: () => 0 }),
    tlsMemoryBytes: () => gibibytes * 2 ** 30,
  })

function fillListeners(limiter: ConnectionLimiter, listener = 'PLAINTEXT'): number {
  let count = 0
  while (
    limiter.admitClient(
      connection,
      listener,
      () => false,
      () => {},
    )
  )
    count++
  return count
}

function fillPort(limiter: ConnectionLimiter, port: string): number {
  const admit = limiter.admitTo(port)
  let count = 0
  while (admit(connection)) count++
  return count
}

test('a listener has its own limit, within that for all listeners', () => {
  const limiter = limiterWith(8)
  limiter.follow(loadConfig({ overrides: { 'max.connections': 5, 'listener.name.out.max.connections': 2 } }))
  expect([fillListeners(limiter, 'OUT'), fillListeners(limiter, 'IN')]).toEqual([2, 3])
})

test('clients wait for the rate of their own listener', () => {
  const limiter = limiterWith(8)
  limiter.follow(loadConfig({ overrides: { 'listener.name.out.max.connection.creation.rate': 1 } }))
  const admit = (listener: string) =>
    limiter.admitClient(
      new FakeConnection('10.0.0.1'),
      listener,
      () => false,
      () => {},
    )
  const admitted = expect.any(Function)
  expect(['OUT', 'OUT', 'IN'].map(admit)).toEqual([admitted, { wait: expect.any(Function) }, admitted])
})

describe('with TLS', () => {
  test('the default number of connections depends on the memory', () => {
    expect([0.25, 1, 8].map(gibibytes => fillListeners(limiterWith(gibibytes)))).toEqual([300, 1_967, 10_000])
  })

  test("a service leaves memory for other services and for Kafka's clients", () => {
    const limiter = limiterWith(1)
    expect([fillPort(limiter, 'events'), fillPort(limiter, 'kv'), fillListeners(limiter)]).toEqual([
      1_062, 106, 799,
    ])
  })

  test('an operator can allow more while the broker runs', () => {
    const limiter = limiterWith(1)
    limiter.follow(loadConfig({ overrides: { 'max.connections': 5_000 } }))
    expect(fillListeners(limiter)).toBe(5_000)
  })
})
