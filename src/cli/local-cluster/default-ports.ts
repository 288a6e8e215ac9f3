/**
 * Finds default ports that another program, such as a single broker, uses already. The cluster then starts
 * without them. A port that the user has chosen is never replaced.
 */
import type { Logger } from '../../base/logger.ts'
import type { Network } from '../../base/network.ts'
import { allPorts } from '../../services/catalogue.ts'
import { localPortOf, type Port, portOf } from '../../services/port.ts'
import type { Config } from '../../settings/load.ts'
import { areFree } from './free-ports.ts'
import { httpPortOf, type NodeSettings } from './node-settings.ts'

const HTTP_PORT = 'loggerhead.http.port'

interface Parts {
  readonly config: Config
  readonly network: Network
  readonly logger: Logger
}

/**
 * Returns the settings that replace default ports which are in use. Health and metrics get any free ports,
 * because the log names them. Clients would not find a service there, so it is not served.
 */
export async function replaceTakenPorts(nodeIds: readonly number[], parts: Parts): Promise<NodeSettings> {
  const { config, network } = parts
  const isDefault = config.value('loggerhead.http.enable') && !config.isChosen(HTTP_PORT)
  const httpPorts = isDefault ? nodeIds.map(nodeId => httpPortOf(nodeId, config)) : []
  const settings: NodeSettings = (await areFree(network, httpPorts)) ? {} : { [HTTP_PORT]: 0 }
  const closed: Record<string, string> = {}
  for (const port of allPorts())
    if (await isTaken(portOf(port, config), nodeIds, parts)) closed[port.setting] = ''
  return { ...settings, ...closed }
}

/** Returns whether one of the default ports of a service is in use, and warns of it. */
async function isTaken(port: Port, nodeIds: readonly number[], parts: Parts): Promise<boolean> {
  const { config, network, logger } = parts
  const { name, title, setting, endpoints } = port
  if (config.isChosen(setting)) return false
  const ports = endpoints.flatMap(first => nodeIds.map(nodeId => localPortOf(first.port, nodeId, port)))
  if (await areFree(network, ports)) return false
  const remedy = `stop the program that uses it, or choose other ports with --set ${setting}=http://localhost:${ports[0]! + 10_000}`
  const text = `${title} is disabled: one of the ports ${ports.join(', ')} is already in use: ${remedy}`
  logger.warn({ event: `${name}-port-taken`, port: ports[0] }, text)
  return true
}
