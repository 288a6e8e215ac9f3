/** Starts brokers whose schema registry listens on a free port. */
import { type BrokerOptions, type BrokerProcess, startBroker } from '../support/broker.ts'
import { startCluster } from '../support/cluster.ts'
import { freePort } from '../support/process.ts'

export interface Registry {
  readonly brokers: readonly BrokerProcess[]
  /** The address of the registry on each broker. */
  readonly urls: readonly string[]
  remove(): Promise<void>
}

/** Starts one broker, or three. Only a single one gets further `listeners`. */
export async function startRegistry(
  nodes: 1 | 3,
  options: Pick<BrokerOptions, 'settings' | 'listeners'> = {},
): Promise<Registry> {
  const ports = await Promise.all(Array.from({ length: nodes }, () => freePort()))
  const urls = ports.map(port => `http://127.0.0.1:${port}`)
  const settingsOf = (nodeId: number) => ({
    'loggerhead.schemas.listeners': urls[nodeId - 1]!,
    ...options.settings,
  })
  const brokers =
    nodes === 1
      ? [await startBroker('loggerhead', { ...options, settings: settingsOf(1) })]
      : (await startCluster('loggerhead', settingsOf)).nodes
  return { brokers, urls, remove: async () => void (await Promise.all(brokers.map(one => one.remove()))) }
}
