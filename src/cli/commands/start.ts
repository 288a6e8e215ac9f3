/**
 * `loggerhead start`: runs a broker until a signal or `loggerhead stop` stops it; `lifecycle/stop-signals`
 * has the rules. The log goes to standard output, as plain lines on a terminal and otherwise as JSON.
 */
import { type Command, Option } from 'commander'
import { hasCode, LockedError, removeIfExists } from '../../base/disk.ts'
import { UnsyncedDisk } from '../../base/disks/unsynced-disk.ts'
import { skipsSyncsLocally } from '../../settings/load.ts'
import { areAllLocal } from '../../settings/quorum.ts'
import { firstUsersPathOf } from '../../settings/secret-files.ts'
import {
  type ConfigOptions,
  collectSetting,
  configFrom,
  configFromSources,
  sourcesOf,
  withConfigOptions,
  withSettings,
} from '../config-options.ts'
import { UsageError } from '../failure.ts'
import { asRootOption, type RootOptions, startAsBrokerUser } from '../leave-root.ts'
import { writeHealthFile } from '../lifecycle/health-file.ts'
import { Lifecycle } from '../lifecycle/lifecycle.ts'
import { requireNoHiddenFolder } from '../lifecycle/overridden-folders.ts'
import { loadStartupApply } from '../lifecycle/startup-declaration.ts'
import { untilStopped } from '../lifecycle/until-stopped.ts'
import { answerSupervisor } from '../local-cluster/worker-channel.ts'
import {
  type LogOptions,
  logNotices,
  openLog,
  type ReadyAddresses,
  readyFields,
  readyText,
} from '../start-log.ts'
import type { Terminal } from '../terminal.ts'

interface StartOptions extends ConfigOptions, LogOptions, RootOptions {
  nodes?: string
  workers?: string
  apply?: string
  kafkaVersion?: string
  tls?: boolean
  detach?: boolean
  logFile?: string
  timeout?: string
  /**
   * The log file, if `loggerhead start --detach` has started this process and wants to hear when it is ready.
   */
  detached?: string
  /** Where the container image expects the address of the health check. */
  healthFile?: string
  /** Whether `--nodes` or `--workers` has started this process, and wants to hear when it is ready. */
  supervised?: boolean
  /** Whether the supervisor lets the console kill and freeze its nodes. */
  outages?: boolean
  /** The HTTP port of the supervisor of `--workers`. */
  sharedHttpPort?: number
  demoNode?: boolean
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
  loggerhead start --workers 8 --config server.properties
  loggerhead start --detach && npm test; loggerhead stop
  loggerhead start --tls
  loggerhead start --enable s3 --disable kv,schemas
  loggerhead start --apply cluster.yaml
  loggerhead start --dev --kafka-version 3.6
  loggerhead start --host 0.0.0.0 --set advertised.listeners=PLAINTEXT://kafka.example:9092
  KAFKA_LOG_RETENTION_HOURS=24 loggerhead start --config server.properties`

export function register(program: Command, terminal: Terminal): void {
  const command = program
    .command('start')
    .description('run a broker, or a cluster on this machine')
    .addHelpText('after', examples)
  withConfigOptions(command)
    .option(
      '--nodes <count>',
      'run a cluster of this many brokers, on consecutive ports and in subdirectories of --data',
    )
    .option(
      '--workers <count>',
      'use this many cores by running one broker per core, with consecutive ids and ports',
    )
    .option('--apply <file>', 'create any missing topics, schemas, users and ACLs declared in this file')
    .option('--kafka-version <release>', 'expose only the APIs of this Apache Kafka version, such as 3.6')
    .option('--tls', 'enable TLS for Kafka clients, with a certificate kept in the data directory')
    .option('--detach', 'run in the background, and return when clients can connect')
    .option(
      '--log-file <file>',
      'with --detach: the log file (default: loggerhead.log in the data directory)',
    )
    .option('--timeout <seconds>', 'with --detach: how long to wait (default: 60)')
    .addOption(asRootOption())
    .option('--pretty', 'log plain text (the default on a terminal)')
    .option('--json', 'log JSON lines (the default otherwise)')
    .addOption(new Option('--detached <log>').hideHelp())
    .addOption(new Option('--health-file <path>').hideHelp())
    .addOption(new Option('--supervised').hideHelp())
    .addOption(new Option('--outages').hideHelp())
    .addOption(new Option('--shared-http-port <port>').hideHelp().argParser(Number))
    .addOption(new Option('--demo-node').hideHelp())
    .addOption(new Option('--default <name=value>').hideHelp().default([]).argParser(collectSetting))
    .action(async ({ apply, kafkaVersion, ...given }: StartOptions) => {
      let options = given
      if (apply !== undefined) options = withSettings(options, { 'loggerhead.apply.file': apply }, '--apply')
      if (kafkaVersion !== undefined)
        options = withSettings(options, { 'loggerhead.kafka.version': kafkaVersion }, '--kafka-version')
      const { nodes, workers, detach, detached, logFile, timeout } = options
      if (nodes !== undefined && workers !== undefined)
        throw new UsageError(
          '--nodes (a cluster for testing) and --workers (one broker per core) cannot be combined: choose ' +
            'one',
        )
      if (!detach && (logFile ?? timeout) !== undefined)
        throw new UsageError(`${logFile === undefined ? '--timeout' : '--log-file'} requires --detach`)
      if (detach && detached === undefined)
        return (await import('../lifecycle/detach.ts')).startDetached(options, terminal)
      if ((nodes ?? workers) === undefined) return start(options, terminal)
      const { startCluster } = await import('../local-cluster/start-cluster.ts')
      return startCluster(options, terminal)
    })
}

async function start(options: StartOptions, terminal: Terminal): Promise<void> {
  const isSupervised = options.supervised === true
  const lifecycle = new Lifecycle({ isSupervised, log: options.detached })
  const defaults = options.default.map(one => ({ ...one, flag: 'default of --nodes', isDefault: true }))
  const given = { ...options, set: [...options.set, ...defaults] }
  const localTls = options.tls ? await import('../local-tls.ts') : undefined
  const sources = await sourcesOf(given)
  const plain = await configFromSources(sources)
  const config = localTls
    ? await configFrom(withSettings(given, localTls.localTlsSettings(plain), '--tls'))
    : plain
  const apply = await loadStartupApply(config)
  const [log, { startServedBroker }, { nodeWorld }, { requireNoCluster }] = await Promise.all([
    openLog(options, config),
    import('../../server/served-broker.ts'),
    import('../../base/node/node-world.ts'),
    import('../local-cluster/cluster-folder.ts'),
  ])
  const { logger, isPretty, held } = log
  const world = nodeWorld({ ownsProcess: true })
  const folder = config.logDirs[0]!
  if (!isSupervised) await startAsBrokerUser({ terminal, options }, config.logDirs)
  await requireNoCluster(world.disk, folder)
  await requireNoHiddenFolder(world.disk, config, sources)
  if (options.healthFile) await writeHealthFile(world.disk, options.healthFile, config)
  // The process that supervises the nodes logs this once for all of them, and holds their lines back itself.
  if (isSupervised) held.release()
  else logNotices(config, logger)
  await localTls?.keepCertificates(config, world.clock, logger)
  const isLocal = isSupervised && (!config.quorum || areAllLocal(config.quorum))
  const disk = isLocal && skipsSyncsLocally(config) ? new UnsyncedDisk(world.disk) : world.disk
  const onLocked = () => lifecycle.serve(world, folder)
  const outages = options.outages
    ? (await import('../local-cluster/outage-channel.ts')).outagesOfSupervisor()
    : undefined
  const ofApply = apply && { declared: apply.declared, health: () => apply.health() }
  const own = { disk, outages, onLocked, sharedHttpPort: options.sharedHttpPort, isDemo: options.demoNode }
  const served = await startServedBroker({ config, logger, ...world, ...own, ...ofApply })
    .catch(error => {
      if (hasCode(error, 'EADDRINUSE') || error instanceof LockedError) held.drop()
      throw error
    })
    .finally(() => held.release())
  const { broker, http, ports } = served
  // The cluster now stores these passwords with a salt.
  if (
    config.origin('loggerhead.users') === firstUsersPathOf(config) &&
    broker.context.cluster.metadata.credentials.hasBeenUsed
  )
    await removeIfExists(disk, firstUsersPathOf(config))
  if (isSupervised) answerSupervisor(served.monitor, broker.context.certificates)
  const places: ReadyAddresses = { listeners: broker.listeners, http, ports, data: config.logDirs }
  // On a terminal, the text says all of this.
  const fields = isPretty ? {} : { ...readyFields(places), state: kafkaState(config.nodeId) }
  const text = readyText(places, config, terminal.command, localTls?.localCertificatesOf(config))
  const refused = Promise.withResolvers<undefined>()
  let refusal: unknown
  // Scripts wait for this line before they stop the next node.
  void Promise.all([
    broker.readiness.whenReady,
    apply?.run({ context: broker.context, use: served.use }),
  ]).then(
    () =>
      lifecycle.ready({ ...places, text }, logger, () => {
        if (!isSupervised) logger.info({ event: 'ready', ...fields }, text)
        localTls?.logTrust(broker.listeners[0]!, config, log)
      }),
    error => {
      refusal = error
      refused.resolve(undefined)
    },
  )
  const close = () => {
    apply?.close()
    return served.close()
  }
  await untilStopped({ ...served, close }, lifecycle, logger, refused.promise)
  if (refusal) throw refusal
}
