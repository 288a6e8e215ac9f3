/** `loggerhead cluster upgrade`: raises the feature level, after all brokers have a newer version. */
import type { Command } from 'commander'
import { raiseFeature, readFeature } from '../../../client/admin/features.ts'
import { LEVEL_FEATURE, levelNotes } from '../../../cluster/metadata/feature-level.ts'
import { isConfirmed } from '../../confirm.ts'
import { type ClusterFlags, type ClusterRun, clusterAction } from '../../connect/cluster-flags.ts'
import { printResult } from '../../output/results.ts'
import type { Terminal } from '../../terminal.ts'

interface UpgradeOptions extends ClusterFlags {
  yes?: boolean
  dry?: boolean
}

export function registerUpgrade(cluster: Command, terminal: Terminal): void {
  clusterAction(
    terminal,
    cluster
      .command('upgrade')
      .description('enable the features of a new Loggerhead version once all brokers run it')
      .option('--yes', 'skip the confirmation prompt')
      .option('--dry', 'show what would change without changing it'),
    upgrade,
  )
}

async function upgrade(run: ClusterRun<UpgradeOptions>): Promise<void> {
  const { client, options } = run
  const { level, newest } = await readFeature(client, LEVEL_FEATURE)
  const print = (present: number, lines: string[]) =>
    printResult(run, { level: present, newest }, () => lines)
  if (level >= newest) return print(level, [`The cluster is at feature level ${level}, which is the latest.`])
  await raiseFeature(client, LEVEL_FEATURE, newest, { validateOnly: true })
  const notes = [`The cluster is at feature level ${level}. All brokers support level ${newest}:`]
  for (let next = level + 1; next <= newest; next++)
    notes.push(`  ${next}  ${levelNotes[next] ?? 'unknown to this version of the command'}`)
  notes.push('This cannot be undone: older versions of Loggerhead will no longer start in this cluster.')
  if (options.dry) return print(level, notes)
  if (!(await isConfirmed(run, notes, `Raise the level to ${newest}?`))) return
  await raiseFeature(client, LEVEL_FEATURE, newest)
  await print(newest, [`The cluster is now at feature level ${newest}.`])
}
