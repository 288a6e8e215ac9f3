/**
 * `loggerhead restore BACKUP`: restores a broker or a cluster from backups, or copies one topic from them
 * into a running cluster. The code for each is in `restore/`.
 */
import type { Command } from 'commander'
import { withFolderOptions } from '../config-options.ts'
import { type ClusterFlags, withClient, withClusterFlags } from '../connect/cluster-flags.ts'
import { expiredOption } from '../expired-option.ts'
import { UsageError } from '../failure.ts'
import { asRootOption } from '../leave-root.ts'
import { collectRepeated } from '../repeated.ts'
import type { Terminal } from '../terminal.ts'
import type { FolderRestoreOptions } from './restore/folders.ts'
import type { TopicRestoreOptions } from './restore/topic.ts'

type RestoreOptions = FolderRestoreOptions &
  ClusterFlags &
  Omit<TopicRestoreOptions, 'topic'> & { topic?: string }

const COMMON_FLAGS = ['--dry-run', '--partial', '--expired', '--as-root', '--json']
const FOLDER_FLAGS = ['--config', '--set', '--data', '--nodes', '--workers']

const examples = `
A backup is a directory created by loggerhead backup, or a copy or snapshot of a data directory.
If a directory contains several backups, the newest good one is used. The command verifies the
backup, never modifies it, and never overwrites data. After an interruption, run it again.

To restore a cluster, stop all brokers and move their data directories aside. Run this command
with the same backup on each host, and start the brokers. The broker that was backed up gets
the data, and the others replicate from it.

Examples:
  loggerhead restore /backups/monday --data /var/lib/loggerhead
  loggerhead restore /backups --data /tmp/empty --dry-run            verify the newest backup and show the plan
  loggerhead restore /backups/monday --data cluster --nodes 3        for start --nodes 3 --data cluster
  loggerhead restore /backups/monday --topic orders --as orders-monday`

export function register(program: Command, terminal: Terminal): void {
  const command = program
    .command('restore')
    .description('restore a broker, a cluster or one topic from a backup')
    .argument('<backup...>', 'a backup; one per broker if no single broker has all partitions')
    .option('--dry-run', 'verify the backup and show the plan without changing anything')
    .option('--partial', 'restore what is available, even if the backup is incomplete or corrupt')
    .addOption(expiredOption())
    .addOption(asRootOption())
    .addHelpText('after', examples)
  withFolderOptions(command)
    .option('--nodes <count>', 'restore the directory layout of start --nodes')
    .option('--workers <count>', 'restore the directory layout of start --workers')
    .optionsGroup('Restore one topic into a running cluster:')
    .option('--topic <name>', 'copy the committed records of this topic')
    .option('--as <name>', 'restore the topic under this name')
    .option(
      '--topic-config <name=value>',
      'a setting for the new topic; may be repeated',
      collectRepeated,
      [],
    )
  withClusterFlags(command).action(async (paths: string[], options: RestoreOptions) => {
    const { topic } = options
    requireOneMode(command, topic !== undefined)
    const run = { terminal, options }
    if (topic === undefined) return (await import('./restore/folders.ts')).restoreBrokers(run, paths)
    const { restoreTopic } = await import('./restore/topic.ts')
    return withClient(run, client =>
      restoreTopic({ client, terminal, options: { ...options, topic } }, paths),
    )
  })
}

/** Refuses the options of the other kind of restore. Ignoring them would restore to the wrong place. */
function requireOneMode(command: Command, isTopic: boolean): void {
  const given = command.options.filter(one => command.getOptionValueSource(one.attributeName()) === 'cli')
  const flags = given.map(one => one.long!).filter(flag => !COMMON_FLAGS.includes(flag))
  const wrong = flags.find(flag => FOLDER_FLAGS.includes(flag) === isTopic)
  if (wrong)
    throw new UsageError(
      isTopic
        ? `${wrong} is for stopped brokers, but --topic restores into the running cluster at --brokers`
        : `${wrong} requires --topic: a whole cluster is restored into the data directories of its ` +
            'stopped brokers',
    )
  if (flags.includes('--nodes') && flags.includes('--workers'))
    throw new UsageError('--nodes and --workers cannot be combined: use the one that you pass to start')
}
