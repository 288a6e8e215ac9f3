/**
 * Provides vitest `test` functions that pass a broker or a cluster to each test. Import them from
 * `loggerhead/vitest`.
 *
 * By default, all tests of a file share one broker. The broker starts before the first test that uses it, and
 * is reset before each of these tests, because a reset is much faster than a start. Tests that run at the
 * same time (`test.concurrent`) cannot share a broker: they need the option `per: 'test'`. The same is true
 * for a cluster.
 */
import { type TestAPI, test as vitest } from 'vitest'
import type { BrokerOptions } from './embedded/broker-options.ts'
import type { ClusterOptions } from './embedded/cluster-options.ts'
import type { EmbeddedBroker } from './embedded/embedded-broker.ts'
import type { EmbeddedCluster } from './embedded/embedded-cluster.ts'
import { createBroker, createCluster } from './index.ts'

interface Sharing {
  /**
   * With `file` (the default), all tests in a file share one broker or cluster, which is reset before each
   * test. With `test`, each test gets its own.
   */
  per?: 'file' | 'test'
  /**
   * Keeps clients working across the reset before each test, like `reset({ keepClients: true })`. This also
   * lets `test.beforeAll` and file-scoped fixtures use the broker or cluster.
   */
  keepClients?: boolean
}

/** Options for `brokerTest`: those of `createBroker`, plus how tests share the broker. */
export interface BrokerTestOptions extends BrokerOptions, Sharing {}

/** Options for `clusterTest`: those of `createCluster`, plus how tests share the cluster. */
export interface ClusterTestOptions extends ClusterOptions, Sharing {}

/** The fixtures passed to a test that uses a broker. */
export interface BrokerFixture {
  broker: EmbeddedBroker
}

/** The fixtures passed to a test that uses a cluster. */
export interface ClusterFixture {
  cluster: EmbeddedCluster
}

/**
 * Returns a Vitest `test` function whose `broker` fixture is started with these options.
 *
 * @example
 * ```ts
 * import { brokerTest } from 'loggerhead/vitest'
 * import { expect } from 'vitest'
 *
 * const test = brokerTest({ topics: [{ name: 'orders', partitions: 2 }] })
 *
 * test('starts with the configured topics', ({ broker }) => {
 *   expect(broker.topic('orders')?.partitions).toHaveLength(2)
 * })
 * ```
 */
export function brokerTest(options: BrokerTestOptions = {}): TestAPI<BrokerFixture> {
  const { per, keepClients, ...wanted } = options
  return testWith('broker', () => createBroker(wanted), per, keepClients)
}

/**
 * Returns a Vitest `test` function whose `cluster` fixture is started with these options. Before each test,
 * killed brokers are restarted and cut connections are restored.
 *
 * @example
 * ```ts
 * import { clusterTest } from 'loggerhead/vitest'
 * import { expect } from 'vitest'
 *
 * const test = clusterTest({ topics: ['orders'] })
 *
 * test('keeps a record when its leader dies', async ({ cluster }) => {
 *   await cluster.produce('orders', [{ value: 'tea' }])
 *   await cluster.kill(cluster.leaderOf('orders', 0)!)
 *   expect(await cluster.records('orders')).toMatchObject([{ value: 'tea' }])
 * })
 * ```
 */
export function clusterTest(options: ClusterTestOptions = {}): TestAPI<ClusterFixture> {
  const { per, keepClients, ...wanted } = options
  return testWith('cluster', () => createCluster(wanted), per, keepClients)
}

/** Returns a `test` function with a broker or a cluster as the fixture `name`. */
function testWith<Name extends 'broker' | 'cluster', Started extends EmbeddedBroker | EmbeddedCluster>(
  name: Name,
  start: () => Promise<Started>,
  per: Sharing['per'] = 'file',
  keepClients = false,
): TestAPI<Record<Name, Started>> {
  type Fixture = (context: { started: Started }, use: (value: Started) => Promise<void>) => Promise<void>
  // biome-ignore lint/correctness/noEmptyPattern: vitest requires an object pattern here
  const starting: Fixture = async ({}, use) => {
    const started = await start()
    await use(started)
    await started.close()
  }
  const resetting: Fixture = async ({ started }, use) => {
    if (per === 'file') await started.reset({ keepClients })
    await use(started)
  }
  const shareGroups: Fixture = ({ started }, use) => use(started)
  // A test may use a running application without naming the broker, so its reset is automatic.
  const fixtures = keepClients
    ? { [name]: [shareGroups, { scope: per }], reset: [resetting, { auto: true }] }
    : { [name]: resetting }
  const extended = vitest.extend({ started: [starting, { scope: per }], ...fixtures } as never)
  return extended as unknown as TestAPI<Record<Name, Started>>
}

/**
 * A Vitest `test` function with one broker per test file, which is reset before each test. The broker uses
 * the default settings and keeps its data in memory.
 *
 * @example
 * ```ts
 * import { test } from 'loggerhead/vitest'
 * import { expect } from 'vitest'
 *
 * test('starts with an empty broker', ({ broker }) => {
 *   expect(broker.topics()).toEqual([])
 * })
 * ```
 */
export const test: TestAPI<BrokerFixture> = brokerTest()
