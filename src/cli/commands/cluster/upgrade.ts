/** `loggerhead cluster upgrade`: raises the feature level, after all brokers have a newer version. */
import type { Command } from 'commander'
import { raiseFeature, readFeature } from '../../../client/admin/features.ts'
import type { KafkaClient } from '../../../client/kafka-client.ts'
import { LEVEL_FEATURE, levelNotes } from '../../../cluster/metadata/feature-level.ts'
import { isConfirmed } from '../../confirm.ts'
import { type ClusterFlags, withClient, withClusterFlags } from '../../connect/cluster-flags.ts'
import { printResult } from '../../output/results.ts'
import type { Terminal } from '../../terminal.ts'

interface UpgradeOptions extends ClusterFlags {
  yes?: boolean
  dry?: boolean
}

export function registerUpgrade(cluster: Command, terminal: Terminal): void {
  withClusterFlags(
    cluster
      .command('upgrade')
      .description('use what a newer version of Loggerhead brings, after all brokers have that version')
      .option('--yes', 'do not ask')
      .option('--dry', 'show what would change without changing it'),
  ).action((options: UpgradeOptions) =>
    withClient(options, terminal, client => upgrade(client, terminal, options)),
  )
}

async function upgrade(client: KafkaClient, terminal: Terminal, options: UpgradeOptions): Promise<void> {
  const { level, newest } = await readFeature(client, LEVEL_FEATURE)
  const print = (present: number, lines: string[]) =>
    printResult(terminal, options, { level: present, newest }, () => lines)
  if (level >= newest) return print(level, [`The cluster has feature level ${level}, which is the newest.`])
  await raiseFeature(client, LEVEL_FEATURE, newest, { validateOnly: true })
  const notes = [`The cluster has feature level ${level}. All brokers support level ${newest}:`]
  for (let next = level + 1; next <= newest; next++)
    notes.push(`  ${next}  ${levelNotes[next] ?? 'unknown to this version of the command'}`)
  notes.push('There is no way back: older versions of Loggerhead cannot start in this cluster after that.')
  if (options.dry) return print(level, notes)
  if (!(await isConfirmed(terminal, options, notes, `Raise the level to ${newest}?`))) return
  await raiseFeature(client, LEVEL_FEATURE, newest)
  await print(newest, [`The cluster has feature level ${newest} now.`])
}
