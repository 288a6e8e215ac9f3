/**
 * `loggerhead start`: runs a broker until a signal stops it.
 *
 * SIGTERM and SIGINT stop the broker gracefully. A second signal, or a signal before the broker accepts
 * clients, ends the process immediately. The log goes to standard output, as plain lines on a terminal and
 * otherwise as JSON.
 */

import { type Command, Option } from 'commander'
import {
  type ConfigOptions,
  collectSetting,
  configFrom,
  withConfigOptions,
  withSettings,
} from '../config-options.ts'
import {
  type LogOptions,
  logNotices,
  openLog,
  type ReadyPlaces,
  readyFields,
  readyText,
} from '../start-log.ts'
import { StopSignals } from '../stop-signals.ts'
import type { Terminal } from '../terminal.ts'
import { untilStopped } from '../until-stopped.ts'

interface StartOptions extends ConfigOptions, LogOptions {
  nodes?: string
  tls?: boolean
  /** Whether `loggerhead start --nodes` has started this process, and wants to hear when it is ready. */
  supervised?: boolean
  /** Settings that this process has chosen, and not the user. */
  default: ConfigOptions['set']
}

/**
 * Returns the lines that Apache Kafka logs when it is ready, both with KRaft and with ZooKeeper. Programs
 * that start Kafka in a container wait for one of these lines.
 */
function kafkaState(nodeId: number): readonly string[] {
  return [
    'Transitioning from RECOVERY to RUNNING',
    `[KafkaRaftServer nodeId=${nodeId}] Kafka Server started (kafka.server.KafkaRaftServer)`,
    `[KafkaServer id=${nodeId}] started (kafka.server.KafkaServer)`,
  ]
}

const examples = `
Examples:
  loggerhead start
  loggerhead start --port 19092 --data /var/lib/loggerhead
  loggerhead start --nodes 3 --data cluster
  loggerhead start --tls
  loggerhead start --host 0.0.0.0 --set advertised.listeners=PLAINTEXT://kafka.example:9092
  KAFKA_LOG_RETENTION_HOURS=24 loggerhead start --config server.properties`

export function register(program: Command, terminal: Terminal): void {
  const command = program
    .command('start')
    .description('run a broker, or a cluster on this machine')
    .addHelpText('after', examples)
  withConfigOptions(command)
    .option('--nodes <count>', 'run a cluster of this many brokers: ports count up, folders are below --data')
    .option('--tls', "encrypt the connections of Kafka's clients, with a certificate from the data folder")
    .option('--pretty', 'log plain lines (the default on a terminal)')
    .option('--json', 'log JSON lines (the default elsewhere)')
    .addOption(new Option('--supervised').hideHelp())
    .addOption(new Option('--default <name=value>').hideHelp().default([]).argParser(collectSetting))
    .action(async (options: StartOptions) => {
      const { nodes } = options
      if (nodes === undefined) return start(options, terminal.command)
      const { startCluster } = await import('../local-cluster/start-cluster.ts')
      return startCluster({ ...options, nodes }, terminal)
    })
}

async function start(options: StartOptions, ownCommand: string): Promise<void> {
  const isSupervised = options.supervised === true
  const signals = new StopSignals({ isSupervised })
  const defaults = options.default.map(one => ({ ...one, flag: 'default of --nodes', isDefault: true }))
  const given = { ...options, set: [...options.set, ...defaults] }
  const localTls = options.tls ? await import('../local-tls.ts') : undefined
  const plain = await configFrom(given)
  const config = localTls
    ? await configFrom(withSettings(given, localTls.tlsSettings(plain), '--tls'))
    : plain
  const [log, { startServedBroker }, { nodeWorld }, { requireNoCluster }] = await Promise.all([
    openLog(options, config),
    import('../../server/served-broker.ts'),
    import('../../base/node/node-world.ts'),
    import('../local-cluster/cluster-folder.ts'),
  ])
  const { logger, isPretty } = log
  const world = nodeWorld()
  await requireNoCluster(world.disk, config.logDirs[0]!)
  // The process that supervises the nodes logs this once for all of them.
  if (!isSupervised) logNotices(config, logger)
  await localTls?.keepCertificates(config, world.clock, logger)
  const served = await startServedBroker({ config, logger, ...world })
  const { broker, http, ports } = served
  const places: ReadyPlaces = { listeners: broker.listeners, http, ports, data: config.logDirs }
  // On a terminal, the text says all of this.
  const fields = isPretty ? {} : { ...readyFields(places), state: kafkaState(config.nodeId) }
  // Scripts wait for this line before they stop the next node.
  void broker.readiness.whenReady.then(() => {
    if (isSupervised) tellSupervisor(places)
    else
      logger.info(
        { event: 'ready', ...fields },
        readyText(places, config, ownCommand, localTls?.trustOption(config)),
      )
    localTls?.logTrust(broker.listeners[0]!, config, log)
  })
  await untilStopped(served, signals, logger)
}

function tellSupervisor(places: ReadyPlaces): void {
  // The supervisor may have closed the channel to stop this node.
  if (process.connected) process.send?.(places)
}
