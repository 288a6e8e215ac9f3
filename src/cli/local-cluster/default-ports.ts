/**
 * Finds default ports that another program, such as a single broker, uses already. The cluster then starts
 * without them. A port that the user has chosen is never replaced.
 */
import type { Logger } from '../../base/logger.ts'
import type { Network } from '../../base/network.ts'
import type { Config } from '../../broker/settings/load.ts'
import { parseEndpoint } from '../../broker/settings/store-listeners.ts'
import { areFree } from './free-ports.ts'
import { httpPortOf, type NodeSettings } from './node-settings.ts'

const HTTP_PORT = 'loggerhead.http.port'
const STORE = 'loggerhead.kv.listeners'

interface Parts {
  readonly config: Config
  readonly network: Network
  readonly logger: Logger
}

/**
 * Returns the settings that replace default ports which are in use. Health and metrics get any free ports,
 * because the log names them. Clients would not find the key-value store there, so it is not served.
 */
export async function replaceTakenPorts(nodeIds: readonly number[], parts: Parts): Promise<NodeSettings> {
  const { config, network, logger } = parts
  const httpPorts = config.isChosen(HTTP_PORT) ? [] : nodeIds.map(nodeId => httpPortOf(nodeId, config))
  const settings: NodeSettings = (await areFree(network, httpPorts)) ? {} : { [HTTP_PORT]: 0 }
  const first = config.isChosen(STORE) ? [] : config.value(STORE).map(text => parseEndpoint(text).port)
  const ports = first.flatMap(port => nodeIds.map(nodeId => port + nodeId - 1))
  if (await areFree(network, ports)) return settings
  const remedy = `stop the program that uses it, or choose other ports with --set ${STORE}=http://localhost:12379`
  const text = `the key-value store is not served: one of the ports ${ports.join(', ')} is in use: ${remedy}`
  logger.warn({ event: 'kv-port-taken', port: ports[0] }, text)
  return { ...settings, [STORE]: '' }
}
