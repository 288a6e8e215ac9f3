/**
 * `loggerhead restore BACKUP`: restores a broker or a cluster from backups, or copies one topic from them
 * into a running cluster. The code for each is in `restore/`.
 */
import type { Command } from 'commander'
import { withFolderOptions } from '../config-options.ts'
import { UsageError } from '../failure.ts'
import type { Terminal } from '../terminal.ts'
import type { FolderRestoreOptions } from './restore/folders.ts'

const examples = `
A backup is a folder of loggerhead backup, or a copy or snapshot of a data folder. Of a
folder with several backups, the newest good one is used. The command checks the backup,
never changes it, and never overwrites data. After an interruption, run it again.

To restore a cluster, stop all brokers and move their data folders aside. Run this command
with the same backup on each host, and start the brokers. The one whose backup it is gets
the data, and the others copy from it.

Examples:
  loggerhead restore /backups/monday --data /var/lib/loggerhead
  loggerhead restore /backups --config server.properties --dry-run   check the newest backup, and show the plan
  loggerhead restore /backups/monday --data cluster --nodes 3        for start --nodes 3 --data cluster`

export function register(program: Command, terminal: Terminal): void {
  const command = program
    .command('restore')
    .description('restore a broker, a cluster or one topic from a backup')
    .argument('<backup...>', 'a backup; one of each broker if no broker has all partitions')
    .option('--dry-run', 'check the backup and show the plan, but change nothing')
    .option('--partial', 'restore what there is, although the backup lacks records or is damaged')
    .addHelpText('after', examples)
  withFolderOptions(command)
    .option('--nodes <count>', 'restore the folders of start --nodes')
    .option('--workers <count>', 'restore the folders of start --workers')
    .option('--json', 'print JSON')
    .action(async (paths: string[], options: FolderRestoreOptions) => {
      if (options.nodes !== undefined && options.workers !== undefined)
        throw new UsageError('--nodes and --workers exclude each other: use the one that start has')
      const { restoreBrokers } = await import('./restore/folders.ts')
      return restoreBrokers({ terminal, options }, paths)
    })
}
