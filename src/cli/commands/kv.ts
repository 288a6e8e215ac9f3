/** `loggerhead kv …`: the commands of etcdctl, for the key-value store. */
import type { Command } from 'commander'
import { EtcdctlCommand } from '../kv/etcdctl-command.ts'
import type { Terminal } from '../terminal.ts'
import { addAuthCommands } from './kv/auth.ts'
import { addClusterCommands } from './kv/cluster.ts'
import { addCompactionCommand } from './kv/compaction.ts'
import { addKeyCommands } from './kv/keys.ts'
import { addLeaseCommands } from './kv/lease.ts'
import { addLockCommands } from './kv/locks.ts'
import { addMirrorCommands } from './kv/mirror.ts'
import { addRegionCommands } from './kv/region.ts'
import { addRoleCommands } from './kv/roles.ts'
import { addSnapshotCommands } from './kv/snapshot.ts'
import { addTransactionCommand } from './kv/txn.ts'
import { addUserCommands } from './kv/users.ts'
import { addVersionCommand } from './kv/version.ts'
import { addWatchCommand } from './kv/watch.ts'
import { addCheckCommand } from './kv-check.ts'
import { addRestoreCommand } from './kv-restore.ts'

const examples = `
These commands have the same arguments, options, output and exit codes as etcdctl, and also work with etcd.
They discover the store through --brokers or a profile. To connect to it directly, use --endpoints or
etcdctl's environment variables, such as ETCDCTL_ENDPOINTS. The default is 127.0.0.1:2379.

Examples:
  loggerhead start
  loggerhead kv put greeting hello
  loggerhead kv get greeting
  loggerhead kv get --prefix config/ --keys-only
  loggerhead kv del --prefix config/`

export function register(program: Command, terminal: Terminal): void {
  // Otherwise the program would remove the separator -- before the subcommand sees it.
  program.enablePositionalOptions()
  const kv = new EtcdctlCommand('kv').copyInheritedSettings(program) as EtcdctlCommand
  kv.description('read, write and watch keys with etcdctl-compatible commands').addHelpText('after', examples)
  program.addCommand(kv)
  addKeyCommands(kv, terminal)
  addTransactionCommand(kv, terminal)
  addWatchCommand(kv, terminal)
  addLeaseCommands(kv, terminal)
  addCompactionCommand(kv, terminal)
  addLockCommands(kv, terminal)
  addClusterCommands(kv, terminal)
  addSnapshotCommands(kv, terminal)
  addRegionCommands(kv, terminal)
  addAuthCommands(kv, terminal)
  addUserCommands(kv, terminal)
  addRoleCommands(kv, terminal)
  addVersionCommand(kv, program, terminal)
  addMirrorCommands(kv, terminal)
  addRestoreCommand(kv, terminal)
  addCheckCommand(kv, terminal)
}
