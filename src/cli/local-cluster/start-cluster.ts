/**
 * `loggerhead start --nodes 3` and `--workers 8`: runs several brokers on this machine, with one process for
 * each, until a signal or `loggerhead stop` stops them. `topology` has the differences between the two
 * options. This process locks the cluster's folder, and each node its subfolder.
 *
 * The log has the lines of all nodes, and one line when the whole cluster is ready.
 */

import { prettyLine } from '../../base/json-logger.ts'
import { LockMonitor } from '../../base/lock-monitor.ts'
import type { Logger } from '../../base/logger.ts'
import { startOwnCommand } from '../../base/node/child-program.ts'
import { NodeClock } from '../../base/node/node-clock.ts'
import { nodeWorld } from '../../base/node/node-world.ts'
import { Subscribers } from '../../base/subscribers.ts'
import type { World } from '../../base/world.ts'
import type { KeyStoreIdentity } from '../../security/key-store/key-store.ts'
import { allPorts } from '../../services/catalogue.ts'
import { consoleUrlOf, servedHttpPort } from '../../services/endpoints.ts'
import { Outages } from '../../services/outages.ts'
import type { Config } from '../../settings/load.ts'
import { NO_CHALLENGE_PORT } from '../../settings/security/certificate-settings.ts'
import { usesSource } from '../../settings/security/certificate-sources.ts'
import { type ConfigOptions, configFrom, hasClusterSecret, withSettings } from '../config-options.ts'
import { cliFailureOf } from '../failure.ts'
import { type RootOptions, startAsBrokerUser } from '../leave-root.ts'
import { requireUnused } from '../lifecycle/folder-status.ts'
import { writeHealthFile } from '../lifecycle/health-file.ts'
import { Lifecycle } from '../lifecycle/lifecycle.ts'
import { loadStartupApply } from '../lifecycle/startup-declaration.ts'
import {
  type LogOptions,
  logNotices,
  openLog,
  type ReadyAddresses,
  readyFields,
  readyText,
  type StartLog,
} from '../start-log.ts'
import type { CommandRun, Terminal } from '../terminal.ts'
import { openClusterFolder, requireNoSingleBroker } from './cluster-folder.ts'
import { replaceTakenPorts } from './default-ports.ts'
import { nodeArguments, nodeFolders, parseNodes } from './node-settings.ts'
import { answerNode, type OutageMessage } from './outage-channel.ts'
import {
  type NodeAddresses,
  type NodeProcess,
  type NodeReports,
  type NodeStartFailure,
  Supervisor,
} from './supervisor.ts'
import { type ClusterTopology, nodesTopology, workersTopology } from './topology.ts'
import { WorkerChannel, type WorkerMessage } from './worker-channel.ts'
import { parseWorkers } from './worker-settings.ts'

interface ClusterOptions extends ConfigOptions, LogOptions, RootOptions {
  nodes?: string
  workers?: string
  tls?: boolean
  /** The log file of `--detach`. */
  detached?: string
  healthFile?: string
  isDemo?: boolean
}

/** A cluster that has become ready. */
export interface RunningCluster {
  readonly world: World
  readonly logger: Logger
  readonly consoleUrl: string | undefined
  /** Aborted before the nodes are stopped. */
  readonly signal: AbortSignal
  /** Returns the addresses of the nodes that run now. */
  places(): readonly NodeAddresses[]
}

/** `onReady` may use the cluster. If it rejects, the cluster stops, and the command fails with its error. */
export async function startCluster(
  options: ClusterOptions,
  terminal: Terminal,
  onReady?: (cluster: RunningCluster) => Promise<void>,
): Promise<void> {
  const { workers } = options
  const nodes = workers === undefined ? parseNodes(options.nodes!) : parseWorkers(workers)
  const lifecycle = new Lifecycle({ nodes, log: options.detached })
  const world = nodeWorld()
  const topology = await (workers === undefined ? nodesTopology : workersTopology)(nodes, options, world)
  const nodeIds = numbersOf(nodes).map(number => topology.firstId + number - 1)
  const outages: Outages = new Outages(world.clock, () =>
    nodeIds.map(nodeId => supervisor.controlled(nodeId)),
  )
  const { config, log, startNode, ...ofWorkers } = await prepare(
    { terminal, options },
    topology,
    world,
    outages,
  )
  const { logger, held } = log
  const { disk, clock } = world
  const folder = disk.absolute(config.logDirs[0]!)
  const lock = await disk.lock(folder, `loggerhead, cluster of ${nodes} ${topology.kind}`)
  const port =
    workers === undefined
      ? undefined
      : await (await import('./workers-port.ts')).openWorkersPort(world, config, logger, ofWorkers)
  lifecycle.serve(world, folder)
  if (options.healthFile) await writeHealthFile(disk, options.healthFile, config)
  // Without its folder, `loggerhead stop` could not find this process, which would start nodes for ever.
  const lost = Promise.withResolvers<NodeStartFailure>()
  const watch = new LockMonitor(clock, lock, ({ message }) =>
    lost.resolve({ lines: [`${folder} can no longer be used, because ${message}`], exitCode: 1 }),
  )
  const interrupted = lifecycle.stopRequested(logger).finally(() => held.release())
  // If all nodes have ended, only the timers for their next start keep this process alive.
  const restarts = new NodeClock({ keepsAlive: true })
  const supervisor = new Supervisor({ nodeIds, startNode, clock: restarts, logger })
  // A second signal ends this process at once. The nodes end first, so that their folder can be removed.
  process.prependOnceListener('exit', () => supervisor.kill())
  const stopping = new AbortController()
  void supervisor.ready.then(async ofNodes => {
    held.release()
    const places = { ...placesOf(ofNodes, config), ...(port && { http: port.addresses }) }
    await announce(places, { options, config, log, lifecycle }, terminal)
    const consoleUrl = places.http[0] && consoleUrlOf(places.http[0], config)
    const running = { world, logger, consoleUrl, signal: stopping.signal, places: () => supervisor.places }
    await onReady?.(running).catch(error => lost.resolve(cliFailureOf(error)))
  })
  const refusal = await Promise.race([interrupted, supervisor.refused, lost.promise])
  stopping.abort()
  outages.clear()
  await supervisor.stop()
  await port?.close()
  watch.stop()
  if (!refusal) logger.info({ event: 'stopped' }, 'stopped')
  await lock.release()
  if (!refusal) return
  // The other nodes have only logged what follows from the reason.
  if (refusal.lines.length > 0) held.drop()
  for (const line of refusal.lines) terminal.note(line.replace(/^loggerhead: /, ''))
  terminal.exit(refusal.exitCode)
}

async function announce(
  places: ReadyAddresses,
  start: { options: ClusterOptions; config: Config; log: StartLog; lifecycle: Lifecycle },
  { command }: Terminal,
): Promise<void> {
  const { options, config, log, lifecycle } = start
  const localTls = options.tls ? await import('../local-tls.ts') : undefined
  const text = readyText(places, config, command, localTls?.localCertificatesOf(config))
  return lifecycle.ready({ ...places, text }, log.logger, () => {
    log.logger.info({ event: 'ready', ...(!log.isPretty && readyFields(places)) }, text)
    localTls?.logTrust(places.listeners[0]!, config, log)
  })
}

/** Checks the settings, the folder and the ports, and returns a function that starts a node. */
async function prepare(
  run: CommandRun<ClusterOptions>,
  topology: ClusterTopology,
  world: World,
  outages: Outages,
) {
  const { options } = run
  const { kind, count, firstId, isWhole } = topology
  const { host: _host, port: _port, ...others } = options
  const needsSecret = isWhole && !(await hasClusterSecret(others))
  // The checks need to know that the nodes will have a secret, which is made with the folder.
  const promised = needsSecret && { 'loggerhead.cluster.secret': 'not made yet' }
  const first = withSettings(others, { ...topology.clusterSettings(1), ...promised }, `--${kind}`)
  const plain = await configFrom(first)
  const localTls = options.tls ? await import('../local-tls.ts') : undefined
  const tls = localTls?.localTlsSettings(plain, isWhole) ?? {}
  const config = await configFrom(withSettings(first, tls, '--tls'))
  const folder = config.logDirs[0]!
  // These checks come before the folder is made. Otherwise a start that fails would leave the folder of a
  // cluster.
  await loadStartupApply(config)
  await startAsBrokerUser(run, config.logDirs)
  await requireUnused(world.disk, world.disk.absolute(folder))
  await requireNoSingleBroker(world.disk, folder, kind)
  await topology.requireFreePorts(config)
  const clusterId = config.value('loggerhead.cluster.id')
  const identity = await openClusterFolder(world, folder, topology, clusterId, config.logDirs)
  const log = await openLog(options, config)
  const { logger } = log
  await localTls?.keepCertificates(config, world.clock, logger)
  // Workers on a single host are one broker to their user, so warnings about small clusters do not apply.
  logNotices(topology.userConfig ?? config, logger, { hasLocalNodes: isWhole })
  const env = needsSecret ? { LOGGERHEAD_CLUSTER_SECRET: identity.secret } : {}
  const replaced = await replaceTakenPorts(numbersOf(count), { ...world, config, logger })
  const channels = new Map<number, WorkerChannel>()
  const onIdentity = new Subscribers<[KeyStoreIdentity]>()
  const startNode = (nodeId: number, reports: NodeReports): NodeProcess => {
    const number = nodeId - firstId + 1
    const settings = {
      ...topology.clusterSettings(number),
      ...topology.dependentSettings(number, config, identity),
      ...replaced,
      ...tls,
      ...(number > 1 && usesSource(config, 'acme') && NO_CHALLENGE_PORT),
      // The supervisor has this port; see `workers-port`.
      ...(kind === 'workers' && { 'loggerhead.http.enable': 'false' }),
    }
    const args = ['start', '--supervised', '--json', ...nodeArguments(options, config, settings)]
    if (kind === 'nodes' && config.value('loggerhead.dev')) args.push('--outages')
    if (kind === 'workers') args.push(`--shared-http-port=${servedHttpPort(config)}`)
    if (options.isDemo) args.push('--demo-node')
    const channel = new WorkerChannel(question => program.send(question), world.clock)
    const program = startOwnCommand(args, env, {
      output: line => log.write(nodeLine(nodeId, line, log)),
      error: reports.complain,
      message(received) {
        const message = received as NodeAddresses | WorkerMessage | OutageMessage
        if (!('type' in message)) reports.ready(message)
        else if (message.type === 'outages') void answerNode(outages, message).then(program.send)
        else if (message.type === 'identity') onIdentity.notify(message.identity)
        else channel.receive(message)
      },
    })
    channels.set(nodeId, channel)
    void program.ended.then(() => channel.close())
    return program
  }
  return { config, log, startNode, channels, onIdentity }
}

function numbersOf(count: number): number[] {
  return Array.from({ length: count }, (_, index) => index + 1)
}

/** Returns a log line of a node with the id of the node. */
function nodeLine(node: number, line: string, { isPretty }: StartLog): string {
  if (!line.startsWith('{')) return `node ${node}: ${line}\n`
  if (!isPretty) return `{"node":${node},${line.slice(1)}\n`
  const fields = JSON.parse(line) as Record<string, unknown>
  return prettyLine(JSON.stringify({ ...fields, text: `node ${node}: ${fields.text || fields.event}` }))
}

function placesOf(nodes: readonly NodeAddresses[], config: Config): ReadyAddresses {
  return {
    // `localhost` means two addresses with the same port. One of them is enough to find the node.
    listeners: nodes.map(({ listeners }) => listeners[0]!),
    http: nodes.flatMap(({ http }) => http[0] ?? []),
    ports: Object.fromEntries(
      allPorts().map(({ name }) => [name, nodes.flatMap(({ ports }) => ports[name]?.[0] ?? [])]),
    ),
    data: nodes.flatMap((_, index) => nodeFolders(index + 1, config)),
  }
}
