/**
 * `loggerhead backup DIR`: copies the data of a broker, even while the broker runs.
 * `loggerhead restore` is its counterpart.
 */
import type { Command } from 'commander'
import { withFolderOptions } from '../config-options.ts'
import { asRootOption } from '../leave-root.ts'
import type { Terminal } from '../terminal.ts'
import type { BackupCommandOptions } from './backup/run-backup.ts'

const examples = `
Run this command on the broker's machine, as the broker's user.
The backup is a consistent snapshot of all topics, groups, transactions and keys, taken after
the command starts, and is verified at the end. For tiered topics, it contains only local data.

Examples:
  loggerhead backup /backups/monday                               back up ./data
  loggerhead backup /backups/monday --data /var/lib/loggerhead
  loggerhead backup /backups/monday --config server.properties    all log.dirs in this file
  loggerhead backup /backups/monday --data cluster/1              a broker of start --nodes 3 --data cluster
  loggerhead backup /backups --keep 7                             for a timer: /backups/broker-1/TIME
  loggerhead backup /backups --keep 7 --every 24h                 for a container without cron

To restore a backup, use loggerhead restore.`

export function register(program: Command, terminal: Terminal): void {
  const command = program
    .command('backup')
    .description("back up a broker's data while it is running")
    .argument('<dir>', 'a new or empty directory; with --keep, the parent directory of all backups')
    .option('--keep <count>', 'create a timestamped backup, and keep only this many good backups')
    .option(
      '--every <duration>',
      'with --keep: keep running, and create a backup at this interval, such as 24h',
    )
    .addOption(asRootOption())
    .addHelpText('after', examples)
  withFolderOptions(command)
    .option('--json', 'print JSON')
    .action(async (dir: string, options: BackupCommandOptions) => {
      const { runBackup } = await import('./backup/run-backup.ts')
      return runBackup({ terminal, options }, dir)
    })
}
