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
   * With `file` (the default), all tests of a file share one broker or cluster, which is reset before each
   * test. With `test`, each test gets its own.
   */
  per?: 'file' | 'test'
  /**
   * Whether clients survive the reset before each test, as with `reset({ keepClients: true })`. Then
   * `test.beforeAll` and fixtures with the scope `file` can use the broker or cluster, too.
   */
  keepClients?: boolean
}

/** The options of `createBroker`, and whether tests share a broker. */
export interface BrokerTestOptions extends BrokerOptions, Sharing {}

/** The options of `createCluster`, and whether tests share a cluster. */
export interface ClusterTestOptions extends ClusterOptions, Sharing {}

/** The fixtures that test functions receive. */
export interface BrokerFixture {
  broker: EmbeddedBroker
}

/** The fixtures that test functions with a cluster receive. */
export interface ClusterFixture {
  cluster: EmbeddedCluster
}

/**
 * Returns a vitest `test` function that starts its brokers with these options.
 *
 * @example
 * ```ts
 * import { brokerTest } from 'loggerhead/vitest'
 * import { expect } from 'vitest'
 *
 * const test = brokerTest({ topics: [{ name: 'orders', partitions: 2 }] })
 *
 * test('has the topics of its options', ({ broker }) => {
 *   expect(broker.topic('orders')?.partitions).toHaveLength(2)
 * })
 * ```
 */
export function brokerTest(options: BrokerTestOptions = {}): TestAPI<BrokerFixture> {
  const { per, keepClients, ...wanted } = options
  return testWith('broker', () => createBroker(wanted), per, keepClients)
}

/**
 * Returns a vitest `test` function that starts its clusters with these options. Before each test, the brokers
 * that a test has killed are started again, and the connections that it has cut are repaired.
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
 * A vitest `test` function with one broker for each test file. The broker has the default settings, and keeps
 * its data in memory.
 *
 * @example
 * ```ts
 * import { test } from 'loggerhead/vitest'
 * import { expect } from 'vitest'
 *
 * test('begins with an empty broker', ({ broker }) => {
 *   expect(broker.topics()).toEqual([])
 * })
 * ```
 */
export const test: TestAPI<BrokerFixture> = brokerTest()
