/** Starts brokers on which a service, such as the schema registry, listens on a free port. */
import { type BrokerOptions, type BrokerProcess, startBroker } from './broker.ts'
import { startCluster } from './kraft-cluster.ts'
import { freePort } from './process.ts'

export interface Served {
  readonly brokers: readonly BrokerProcess[]
  /** The address of the service on each broker, without a path. */
  readonly urls: readonly string[]
  remove(): Promise<void>
}

/**
 * Returns a function that starts one broker, or three, with a URL in `setting`. Only a single one gets
 * further `listeners`.
 */
export function starterOf(setting: string) {
  return async (
    nodes: 1 | 3,
    options: Pick<BrokerOptions, 'settings' | 'listeners'> = {},
  ): Promise<Served> => {
    const ports = await Promise.all(Array.from({ length: nodes }, () => freePort()))
    const urls = ports.map(port => `http://127.0.0.1:${port}`)
    const settingsOf = (nodeId: number) => ({ [setting]: urls[nodeId - 1]!, ...options.settings })
    const brokers =
      nodes === 1
        ? [await startBroker('loggerhead', { ...options, settings: settingsOf(1) })]
        : (await startCluster('loggerhead', settingsOf)).nodes
    return { brokers, urls, remove: async () => void (await Promise.all(brokers.map(one => one.remove()))) }
  }
}
