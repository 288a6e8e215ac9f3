/**
 * `loggerhead etcd`: runs a node that serves only the key-value store, with the flags and variables of the
 * program `etcd`. So scripts and test suites that start `etcd` can start Loggerhead.
 */

import { type Command, Option } from 'commander'
import { openLogOutput } from '../../base/node/log-output.ts'
import { NodeDisk } from '../../base/node/node-disk.ts'
import { allSettings, closedPorts } from '../../services/catalogue.ts'
import { loadConfig } from '../../settings/load.ts'
import { areAllLocal } from '../../settings/quorum.ts'
import { NotSingleError, requireIdentity } from '../../storage/directory/data-folder.ts'
import { flags, readFlags, SUPPORTED_FLAGS } from '../etcd/flags.ts'
import { monitorRemoval } from '../etcd/removal.ts'
import { folderOf, translateEtcdFlags } from '../etcd/settings.ts'
import { tlsSettingsOf, unusedFilesOf } from '../etcd/tls-settings.ts'
import { upgradeCluster } from '../etcd/upgrade.ts'
import { UsageError } from '../failure.ts'
import { asRootOption, type RootOptions, startAsBrokerUser } from '../leave-root.ts'
import { Lifecycle } from '../lifecycle/lifecycle.ts'
import { untilStopped } from '../lifecycle/until-stopped.ts'
import { printResult } from '../output/results.ts'
import type { CommandRun, Terminal } from '../terminal.ts'

const [DEFAULT_TOKEN] = SUPPORTED_FLAGS['initial-cluster-token']

const JSON_LOG = Object.entries({ 'log-format': 'json', 'log-outputs': 'stdout' })

const examples = `
Every flag can also be set as an environment variable, such as ETCD_DATA_DIR. Other etcd flags are accepted
if they have no effect here, and rejected if they require an unsupported feature.

Examples:
  loggerhead etcd
  loggerhead etcd --data-dir /var/lib/etcd --listen-client-urls http://localhost:12379
  loggerhead etcd --name a --listen-peer-urls http://10.0.0.1:2380 --initial-cluster \\
    a=http://10.0.0.1:2380,b=http://10.0.0.2:2380,c=http://10.0.0.3:2380`

export function register(program: Command, terminal: Terminal): void {
  // Otherwise `--version` would be an option of `loggerhead`.
  program.enablePositionalOptions()
  const command = program
    .command('etcd')
    .description("run a node that serves only the key-value store, using etcd's flags")
    .option('--version', 'print the etcd version whose API is served')
    .addOption(
      new Option('--json', 'log JSON lines to standard output').conflicts(['logFormat', 'logOutputs']),
    )
    .addOption(asRootOption())
    .addHelpText('after', examples)
  const names = new Map<string, string>()
  for (const { name, isSwitch, description = '' } of flags) {
    const option = new Option(`--${name} ${isSwitch ? '[true]' : '<value>'}`, description)
    names.set(option.attributeName(), name)
    command.addOption(option.hideHelp(description === ''))
  }
  command.action(async (options: Record<string, string | boolean>) => {
    if (options.version) return printVersion({ terminal, options })
    const given = Object.entries(options).flatMap(([attribute, value]) => {
      const name = names.get(attribute)
      return name === undefined ? [] : [[name, String(value)] as const]
    })
    const run = { terminal, options: { asRoot: options.asRoot === true } }
    await start(run, new Map([...given, ...(options.json ? JSON_LOG : [])]))
  })
}

/** Prints the version in the form in which scripts look for it. */
async function printVersion(run: CommandRun): Promise<void> {
  const { ETCD_VERSION } = await import('../../services/etcd/grpc/maintenance-service.ts')
  await printResult(run, { version: ETCD_VERSION }, () => [
    `etcd Version: ${ETCD_VERSION}`,
    'Served by Loggerhead',
  ])
}

async function start(run: CommandRun<RootOptions>, given: ReadonlyMap<string, string>): Promise<void> {
  const read = readFlags(given, run.terminal.env)
  const { texts } = read
  const ignored = [...read.ignored, ...unusedFilesOf(read)]
  // This command serves nothing but what etcd does.
  const closed = Object.keys(closedPorts()).map(name => ({ name, text: '', flag: 'loggerhead etcd' }))
  const disk = new NodeDisk()
  // A folder that cannot be read is reported by the start.
  const stored = await requireIdentity(disk, folderOf(read)).catch(() => undefined)
  const config = loadConfig({
    table: allSettings(),
    flags: [...closed, ...translateEtcdFlags(read, stored?.nodeId), ...(await tlsSettingsOf(read, disk))],
  })
  const lifecycle = new Lifecycle()
  const [{ createLogger }, { MemoryNetwork }, { nodeWorld }, { startServedBroker }] = await Promise.all([
    import('../../base/json-logger.ts'),
    import('../../base/memory/memory-network.ts'),
    import('../../base/node/node-world.ts'),
    import('../../server/served-broker.ts'),
  ])
  await startAsBrokerUser(run, config.logDirs)
  const pretty = texts['log-format'] === 'console'
  const level = config.value('loggerhead.log.level')
  const logger = createLogger({ level, pretty, write: logOutput(texts['log-outputs']) })
  if (ignored.length > 0)
    logger.warn({ event: 'ignored-flags', flags: ignored }, `ignored flags: ${ignored.join(', ')}`)
  if (config.quorum && !areAllLocal(config.quorum) && texts['initial-cluster-token'] === DEFAULT_TOKEN) {
    const text = 'anyone who can reach --listen-peer-urls can join: set --initial-cluster-token to a secret'
    logger.warn({ event: 'open-cluster' }, text)
  }
  for (const notice of config.notices) logger[notice.level]({ event: 'config' }, notice.text)
  const world = nodeWorld({ ownsProcess: true })
  // Clients of Kafka would connect to this network, but nothing else is in it.
  const network = new MemoryNetwork(world).host('etcd')
  const onLocked = () => lifecycle.serve(world, config.logDirs[0]!)
  const served = await startServedBroker({
    config,
    logger,
    ...world,
    network,
    peerNetwork: world.network,
    onLocked,
  }).catch(error => {
    if (!(error instanceof NotSingleError)) throw error
    const remedy = 'Unlike etcd, it requires --initial-cluster and --initial-cluster-token on every start'
    throw new UsageError(`${folderOf(read)} belongs to a cluster member. ${remedy}`)
  })
  const places = { clients: served.ports.kv, metrics: served.http, data: config.logDirs }
  let endUpgrade = () => {}
  void served.broker.readiness.whenReady.then(() => {
    const { cluster } = served.broker.context
    endUpgrade = upgradeCluster({
      cluster,
      clock: world.clock,
      logger,
      isWanted: texts['upgrade-cluster'] === 'true',
    })
    // Scripts wait for these words of etcd.
    const text = 'ready to serve client requests'
    return lifecycle.ready({ text, http: served.http }, logger, () =>
      logger.info({ event: 'ready', ...places }, text),
    )
  })
  const removal = monitorRemoval(served.broker.context.cluster, world.clock, logger)
  await untilStopped(served, lifecycle, logger, removal.isOver).finally(() => {
    endUpgrade()
    removal.close()
  })
}

/** Returns where the log goes. Like etcd, this command logs to standard error unless it is told otherwise. */
function logOutput(names: string): (line: string) => void {
  const streams = new Set(
    names.split(',').map(name => {
      if (name === 'stdout') return process.stdout
      // systemd sends the standard error of a service to its journal.
      if (['default', 'stderr', 'systemd/journal'].includes(name)) return process.stderr
      throw new UsageError(
        `--log-outputs ${name}: must be stderr or stdout, which can be redirected to a file`,
      )
    }),
  )
  const outputs = Array.from(streams, openLogOutput)
  return line => {
    // `etcdctl member add` prints no token, so a new member often lacks it. Its operator knows only the flag.
    const text = line.replaceAll('loggerhead.cluster.secret', '--initial-cluster-token')
    for (const write of outputs) write(text)
  }
}
