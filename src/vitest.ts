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
  const { per = 'file', ...wanted } = options
  return vitest.extend<BrokerFixture & { started: EmbeddedBroker }>({
    started: [
      // biome-ignore lint/correctness/noEmptyPattern: vitest requires an object pattern here
      async ({}, use) => {
        const broker = await createBroker(wanted)
        await use(broker)
        await broker.close()
      },
      { scope: per },
    ],
    broker: async ({ started }, use) => {
      if (per === 'file') await started.reset()
      await use(started)
    },
  })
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
  const { per = 'file', ...wanted } = options
  return vitest.extend<ClusterFixture & { started: EmbeddedCluster }>({
    started: [
      // biome-ignore lint/correctness/noEmptyPattern: vitest requires an object pattern here
      async ({}, use) => {
        const cluster = await createCluster(wanted)
        await use(cluster)
        await cluster.close()
      },
      { scope: per },
    ],
    cluster: async ({ started }, use) => {
      if (per === 'file') await started.reset()
      await use(started)
    },
  })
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
