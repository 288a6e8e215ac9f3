/**
 * Starts one broker for all test files of a run. Name `loggerhead/global-setup` as the `globalSetup` of
 * vitest or jest. The tests find the broker in the environment, and get its helpers from `connectBroker`.
 */
import { threadWorld } from './base/node/threads/blocking-channel.ts'
import type { BrokerOptions } from './embedded/broker-options.ts'
import type { ClusterOptions } from './embedded/cluster-options.ts'
import type { EmbeddedBroker } from './embedded/embedded-broker.ts'
import type { EmbeddedCluster } from './embedded/embedded-cluster.ts'
import { RemoteBrokers } from './embedded/remote/remote-brokers.ts'

/** A function that a test runner calls before all tests. It resolves to the teardown function. */
export type GlobalSetup = () => Promise<() => Promise<void>>

/**
 * Returns a global setup that starts a broker with these options, or a cluster if they include `nodes`. The
 * variables in `broker.env` are exported to the tests.
 *
 * The module's default export is `globalSetup()`. Jest does not need a `globalTeardown`, because the broker
 * does not keep the process alive and stops when it exits.
 *
 * @example
 * ```ts
 * import { globalSetup } from 'loggerhead/global-setup'
 *
 * export default globalSetup({ topics: ['orders'] })
 * ```
 */
export function globalSetup(options: BrokerOptions | ClusterOptions = {}): GlobalSetup {
  let running: EmbeddedBroker | EmbeddedCluster | undefined
  return async () => {
    // jest's watch mode calls the setup before each run, and never the teardown.
    await running?.close()
    const type = 'nodes' in options && options.nodes !== undefined ? 'cluster' : 'broker'
    const brokers = new RemoteBrokers(threadWorld())
    const started = await brokers.start(type, { ...options, control: true }, { keepsAlive: false })
    running = started
    Object.assign(process.env, started.env)
    return () => started.close()
  }
}

/** The global setup for a broker with the default options. */
const defaultSetup: GlobalSetup = globalSetup()
export default defaultSetup
