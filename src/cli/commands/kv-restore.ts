/**
 * `loggerhead kv restore FILE`: fills the key-value store with a snapshot of etcd.
 *
 * The snapshot goes through the log of the store like every other write. So a running broker or cluster takes
 * it over the network. For a stopped broker, the command runs the broker in its own process.
 */
import { Command } from 'commander'
import { CorruptionError, type File } from '../../base/disk.ts'
import type { World } from '../../base/world.ts'
import type { RestoredAccess, SavedAccess } from '../../kv/access/saved-access.ts'
import type { SnapshotReader } from '../../kv/backup/snapshot-reader.ts'
import { KvError } from '../../kv/errors.ts'
import type { NewKvCommand } from '../../kv/machine/command.ts'
import { allSettings } from '../../services/catalogue.ts'
import { switchedServicesOf, switchOf } from '../../settings/service-switches.ts'
import { type ConfigOptions, configFrom, withFolderOptions, withSettings } from '../config-options.ts'
import { type ClusterFlags, withClusterFlags } from '../connect/cluster-flags.ts'
import { KV_STORE, withUrlOption } from '../connect/services.ts'
import { InputError, UsageError } from '../failure.ts'
import { procedures } from '../kv/etcd-client.ts'
import { optionsOf } from '../kv/etcdctl-command.ts'
import { isUnimplemented, reasonOf } from '../kv/kv-failure.ts'
import { KvSession } from '../kv/kv-session.ts'
import { asRootOption, leaveRoot, type RootOptions } from '../leave-root.ts'
import { ProgressLine } from '../output/progress.ts'
import { printResult } from '../output/results.ts'
import { keysText } from '../output/table.ts'
import type { CommandRun, Terminal } from '../terminal.ts'

interface RestoreOptions extends ConfigOptions, ClusterFlags, RootOptions {
  keepRevision?: boolean
  replace?: boolean
  skipHashCheck?: boolean
}

/** The store that is filled. */
interface RestoreTarget {
  propose(command: NewKvCommand): Promise<unknown>
  protect(access: SavedAccess): Promise<RestoredAccess>
}

interface RestoreOutcome {
  readonly revision: number
  readonly leases: number
  /** Undefined if the keys of the snapshot were not protected. */
  readonly access: RestoredAccess | undefined
}

const examples = `
FILE is a snapshot saved by etcdctl from etcd or Loggerhead. Keys, values, their revisions
and leases are preserved. By default, the snapshot is restored into a running broker or cluster.
With --data, --config or --set, it is restored into the data directory of a stopped broker.

If the keys required authentication, they still do: users and roles are restored too, unless the store
already has its own. etcd's passwords cannot be imported, so create the user root first.

Clients may have seen revisions newer than the snapshot, so the store's revision is bumped
and its history is marked as compacted. If nothing was written after the snapshot,
use --keep-revision to preserve both.

Examples:
  etcdctl snapshot save etcd.db
  loggerhead kv restore etcd.db --endpoints localhost:2379
  loggerhead kv restore etcd.db --data /var/lib/loggerhead`

/** Adds the command to those of `loggerhead kv`. */
export function addRestoreCommand(kv: Command, terminal: Terminal): void {
  // `kv.command` would add the options of etcdctl's commands, and their exit codes.
  const command = new Command('restore')
    .copyInheritedSettings(kv)
    .description('restore the store from an etcd snapshot')
    .argument('<file>', 'the snapshot file')
    .addHelpText('after', examples)
  withFolderOptions(withClusterFlags(withUrlOption(command, KV_STORE)))
    .option('--replace', 'delete the existing keys')
    .option('--keep-revision', "continue from the snapshot's revision, and keep its history")
    .option('--skip-hash-check', "accept a file without a checksum, such as etcd's own member/snap/db")
    .addOption(asRootOption())
    .action((file: string) => restore({ terminal, options: optionsOf<RestoreOptions>(command) }, file))
  kv.addCommand(command)
}

async function restore(run: CommandRun<RestoreOptions>, path: string): Promise<void> {
  const { options } = run
  const isForFolder = options.data !== undefined || options.config.length + options.set.length > 0
  if (isForFolder && (options.endpoints ?? options.brokers ?? options.profile) !== undefined)
    throw new UsageError(
      '--brokers, --profile and --endpoints are for a running broker, and --data, --config and --set for a stopped one',
    )
  const { nodeWorld } = await import('../../base/node/node-world.ts')
  const world = nodeWorld()
  const file = await world.disk.open(path, { mode: 'read' })
  try {
    const snapshot = await openSnapshot(file, options)
    if (!snapshot.recordsAccess)
      run.terminal.note(
        `${path} does not record whether its keys were protected, and has no users or roles: if they were, run loggerhead kv auth enable before clients connect`,
      )
    const fillFrom = isForFolder ? fillFolder : fillRunning
    await fillFrom(run, world, snapshot)
  } finally {
    await file.close()
  }
}

/** Sends the snapshot to a broker, which may be one of a cluster. */
async function fillRunning(
  run: CommandRun<RestoreOptions>,
  { clock }: World,
  snapshot: SnapshotReader,
): Promise<void> {
  const session = new KvSession(run.terminal, run.options)
  try {
    const client = await session.connect()
    const propose = async ({ restore, grant }: NewKvCommand) => {
      if (restore) await client.call(procedures.restore, restore, { timeoutMs: COMMAND_MS })
      else if (grant) await client.call(procedures.grantLease, { id: grant.lease!, ttl: grant.ttl! })
    }
    const protect = async (saved: SavedAccess) => {
      const access = await client.call(procedures.restoreAccess, saved, { timeoutMs: ACCESS_MS })
      if (access.token) client.useToken(access.token)
      return access
    }
    const outcome = await fill(run, { propose, protect }, snapshot, clock)
    const { count } = await client.call(procedures.range, EVERY_KEY, { timeoutMs: COMMAND_MS })
    await report(run, count, outcome)
  } catch (error) {
    if (isUnimplemented(error))
      throw new InputError(
        'only Loggerhead can be restored while it is running: for etcd, use etcdutl snapshot restore',
      )
    throw Error.isError(error) && error.name.startsWith('Rpc') ? new InputError(reasonOf(error)) : error
  } finally {
    session.close()
  }
}

/** Runs the broker of a folder, without clients, and fills its store. */
async function fillFolder(
  run: CommandRun<RestoreOptions>,
  world: World,
  snapshot: SnapshotReader,
): Promise<void> {
  const { terminal, options } = run
  if ((await configFrom(options)).quorum) throw new InputError(`kv restore: the settings ${OF_CLUSTER}`)
  const config = await configFrom(withoutClients(options))
  const { findLocalCluster } = await import('../local-cluster/cluster-folder.ts')
  const [folder] = config.logDirs
  const { createLogger } = await import('../../base/json-logger.ts')
  const { startServedBroker } = await import('../../server/served-broker.ts')
  await leaveRoot(run, config.logDirs)
  if (await findLocalCluster(world.disk, folder!)) throw new InputError(`${folder}: the data ${OF_CLUSTER}`)
  const logger = createLogger({ level: 'error', pretty: true, write: line => terminal.note(line.trimEnd()) })
  const served = await startServedBroker({ config, logger, ...world })
  try {
    const store = await served.broker.context.store.open()
    const propose = (command: NewKvCommand) => store.region.propose(command)
    const { restoreAccess } = await import('../../kv/access/saved-access.ts')
    const { accounts } = (await served.broker.context.store.node()).authorizer
    const protect = (saved: SavedAccess) =>
      restoreAccess(saved, accounts, world.random).catch(error => {
        throw error instanceof KvError ? new InputError(error.message) : error
      })
    const outcome = await fill(run, { propose, protect }, snapshot, world.clock)
    const { count = 0 } = await store.range(EVERY_KEY)
    const start = `start --data ${config.logDirs.join(',')}`
    await report(run, count, outcome, `serve them: ${terminal.command} ${start}`)
  } finally {
    await served.close()
  }
}

const OF_CLUSTER =
  'must belong to a single broker, not a cluster: start the cluster, and specify its brokers with ' +
  '--endpoints'
const ALL = Buffer.of(0)
const EVERY_KEY = { key: ALL, rangeEnd: ALL, countOnly: true }
/** Time in milliseconds for a part of a snapshot. */
const COMMAND_MS = 30_000
/** Each user, role and permission takes a write of its own. */
const ACCESS_MS = 600_000

async function openSnapshot(file: File, { skipHashCheck }: RestoreOptions): Promise<SnapshotReader> {
  const { SnapshotReader, verifyChecksum } = await import('../../kv/backup/snapshot-reader.ts')
  try {
    if (!skipHashCheck && !(await verifyChecksum(file)))
      throw new InputError(
        `${file.path} has no checksum: save it with etcdctl snapshot save, or add --skip-hash-check if it is a copy of etcd's own file`,
      )
    return await SnapshotReader.open(file)
  } catch (error) {
    if (error instanceof CorruptionError) throw new InputError(error.message)
    if (error instanceof KvError) throw new InputError(`${file.path} cannot be restored: ${error.message}`)
    throw error
  }
}

/** The broker listens only on a port that nobody knows, and that requires a login. */
function withoutClients(options: ConfigOptions): ConfigOptions {
  const off = Object.fromEntries(switchedServicesOf(allSettings()).map(name => [switchOf(name), 'false']))
  const listener = {
    listeners: 'RESTORE://127.0.0.1:0',
    'advertised.listeners': 'RESTORE://127.0.0.1:0',
    'listener.security.protocol.map': 'RESTORE:SASL_PLAINTEXT',
    'inter.broker.listener.name': 'RESTORE',
    'sasl.enabled.mechanisms': 'SCRAM-SHA-512',
  }
  return withSettings(options, { ...off, ...listener }, '--set')
}

async function fill(
  run: CommandRun<RestoreOptions>,
  target: RestoreTarget,
  snapshot: SnapshotReader,
  clock: World['clock'],
): Promise<RestoreOutcome> {
  const { replace = false, keepRevision } = run.options
  const progress = new ProgressLine(run.terminal, clock)
  const { restoreSnapshot } = await import('../../kv/backup/restore-snapshot.ts')
  let restored = 0
  let access: RestoredAccess | undefined
  try {
    const revision = await restoreSnapshot(snapshot, {
      propose: target.propose,
      protect: async saved => {
        access = await target.protect(saved)
      },
      replaces: replace,
      bumpsBy: keepRevision ? undefined : clock,
      onProgress: revision => {
        restored = revision
        progress.show(() => ({
          name: 'restoring revision',
          done: revision,
          total: snapshot.revision,
          amountText: String,
        }))
      },
    })
    return { revision, leases: snapshot.leases.length, access }
  } catch (error) {
    if (!Error.isError(error) || error.message !== new KvError('NOT_EMPTY').message) throw error
    throw new InputError(
      restored === 0
        ? 'the key-value store is not empty: restore into another one, or add --replace'
        : 'another client has written to the store: stop its clients, and restore again with --replace',
    )
  } finally {
    progress.end()
  }
}

async function report(
  run: CommandRun<RestoreOptions>,
  keys: number,
  { revision, leases, access }: RestoreOutcome,
  ...advice: readonly string[]
): Promise<void> {
  const users = access && { usersRestored: access.isRestored, usersWithoutPassword: access.lockedUsers }
  await printResult(run, { revision, keys, leases, ...users }, () => [
    `${keysText(keys)} and ${leases === 1 ? '1 lease' : `${leases} leases`} at revision ${revision}`,
    ...(access ? accessLines(access) : []),
    ...advice,
  ])
}

function accessLines({ isRestored, lockedUsers }: RestoredAccess): string[] {
  const lines = [
    `clients must authenticate; ${isRestored ? 'users and roles were restored' : 'the store keeps its own users and roles'}`,
  ]
  if (lockedUsers.length > 0)
    lines.push(`set a password for ${lockedUsers.join(', ')}: loggerhead kv user passwd NAME --user root`)
  return lines
}
