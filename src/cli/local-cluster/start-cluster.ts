/**
 * `loggerhead start --nodes 3`: runs a cluster on this machine, with one process for each node, until a
 * signal stops it. The log has the lines of all nodes, and one line when the whole cluster is ready.
 */

import { startOwnCommand } from '../../base/node/child-program.ts'
import { nodeWorld } from '../../base/node/node-world.ts'
import { prettyLine } from '../../base/pino-logger.ts'
import type { Config } from '../../broker/settings/load.ts'
import { allPorts } from '../../services/catalogue.ts'
import { type ConfigOptions, configFrom, withSettings } from '../config-options.ts'
import { keepCertificates, logTrust, tlsSettings, trustOption } from '../local-tls.ts'
import {
  type LogOptions,
  logNotices,
  openLog,
  type ReadyPlaces,
  readyFields,
  readyText,
  type StartLog,
} from '../start-log.ts'
import { StopSignals } from '../stop-signals.ts'
import type { Terminal } from '../terminal.ts'
import { openClusterFolder } from './cluster-folder.ts'
import { replaceTakenPorts } from './default-ports.ts'
import { freePorts } from './free-ports.ts'
import {
  choosePorts,
  clusterSettings,
  dependentSettings,
  nodeArguments,
  nodeFolders,
  parseNodes,
} from './node-settings.ts'
import { type NodePlaces, type NodeProcess, type NodeReports, Supervisor } from './supervisor.ts'

export async function startCluster(
  options: ConfigOptions & LogOptions & { nodes: string; tls?: boolean },
  terminal: Terminal,
): Promise<void> {
  const signals = new StopSignals()
  const nodes = parseNodes(options.nodes)
  const world = nodeWorld()
  const ports = await choosePorts(nodes, options.port, count => freePorts(world.network, count))
  const { host, port: _port, ...others } = options
  const first = withSettings(others, clusterSettings(1, ports, host), '--nodes')
  const plain = await configFrom(first)
  const tls = options.tls ? tlsSettings(plain, true) : {}
  const config = await configFrom(withSettings(first, tls, '--tls'))
  const clusterId = config.value('loggerhead.cluster.id')
  const identity = await openClusterFolder(world, config.logDirs[0]!, nodes, clusterId, config.logDirs)
  const log = await openLog(options, config)
  const { logger } = log
  if (options.tls) await keepCertificates(config, world.clock, logger)
  logNotices(config, logger)
  const env = config.value('loggerhead.cluster.secret') ? {} : { LOGGERHEAD_CLUSTER_SECRET: identity.secret }
  const nodeIds = Array.from({ length: nodes }, (_, index) => index + 1)
  const replaced = await replaceTakenPorts(nodeIds, { ...world, config, logger })
  const startNode = (nodeId: number, reports: NodeReports): NodeProcess => {
    const settings = {
      ...clusterSettings(nodeId, ports, options.host),
      ...dependentSettings(nodeId, config, identity),
      ...replaced,
      ...tls,
    }
    const args = ['start', '--supervised', '--json', ...nodeArguments(options, config, settings)]
    return startOwnCommand(args, env, {
      output: line => log.write(nodeLine(nodeId, line, log)),
      error: reports.complain,
      message: places => reports.ready(places as NodePlaces),
    })
  }
  const interrupted = signals.first(logger)
  const supervisor = new Supervisor({ nodeIds, startNode, clock: world.clock, logger })
  // A second signal ends this process at once, and the nodes with it.
  process.once('exit', () => supervisor.kill())
  void supervisor.ready.then(places => {
    logReady(places, config, log, terminal.command, options.tls ? trustOption(config) : '')
    if (options.tls) logTrust(places[0]!.listeners[0]!, config, log)
  })
  const refusal = await Promise.race([interrupted, supervisor.refused])
  await supervisor.stop()
  if (!refusal) return logger.info({ event: 'stopped' }, 'stopped')
  for (const line of refusal.lines) terminal.note(line.replace(/^loggerhead: /, ''))
  terminal.exit(refusal.exitCode)
}

/** Returns a log line of a node with the id of the node. */
function nodeLine(node: number, line: string, { isPretty }: StartLog): string {
  if (!line.startsWith('{')) return `node ${node}: ${line}\n`
  if (!isPretty) return `{"node":${node},${line.slice(1)}\n`
  const fields = JSON.parse(line) as Record<string, unknown>
  return prettyLine(JSON.stringify({ ...fields, text: `node ${node}: ${fields.text || fields.event}` }))
}

function logReady(
  nodes: readonly NodePlaces[],
  config: Config,
  { logger, isPretty }: StartLog,
  ownCommand: string,
  trust: string,
): void {
  const places: ReadyPlaces = {
    // `localhost` means two addresses with the same port. One of them is enough to find the node.
    listeners: nodes.map(({ listeners }) => listeners[0]!),
    http: nodes.flatMap(({ http }) => http[0] ?? []),
    ports: Object.fromEntries(
      allPorts().map(({ name }) => [name, nodes.flatMap(({ ports }) => ports[name]?.[0] ?? [])]),
    ),
    data: nodes.flatMap((_, index) => nodeFolders(index + 1, config)),
  }
  logger.info(
    { event: 'ready', ...(!isPretty && readyFields(places)) },
    readyText(places, config, ownCommand, trust),
  )
}
