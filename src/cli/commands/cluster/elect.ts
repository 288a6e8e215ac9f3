/** `loggerhead cluster elect`: lets preferred leaders take over, or elects leaders that may lack records. */

import type { Command } from 'commander'
import { electLeaders } from '../../../client/admin/elections.ts'
import { sortPartitions } from '../../../client/topic-partition.ts'
import { ElectionType } from '../../../protocol/messages/elect-leaders.ts'
import { isConfirmed } from '../../confirm.ts'
import { type ClusterFlags, type ClusterRun, clusterAction } from '../../connect/cluster-flags.ts'
import { printPartitionOutcomes } from '../../output/outcomes.ts'
import { printResult } from '../../output/results.ts'
import { namesText, partitionName, partitionsText } from '../../output/table.ts'
import type { Terminal } from '../../terminal.ts'
import { type PartitionsOption, requirePartitions, withPartitionsOption } from '../../topic-names.ts'

interface ElectOptions extends ClusterFlags, PartitionsOption {
  unclean?: boolean
  yes?: boolean
}

const examples = `
The preferred leader of a partition is the first broker in its replica list.

Examples:
  loggerhead cluster elect                         after a broker has restarted
  loggerhead cluster elect orders -p 0 --unclean   elect a leader, even if records are lost`

export function registerElect(cluster: Command, terminal: Terminal): void {
  const command = cluster
    .command('elect')
    .description('move leadership to the preferred leaders of partitions')
    .argument('[topics...]', 'only these topics')
    .option('--unclean', 'for leaderless partitions: elect a replica that may be missing records')
    .option('--yes', 'skip the confirmation prompt for an unclean election')
    .addHelpText('after', examples)
  clusterAction(terminal, withPartitionsOption(command), elect)
}

async function elect(run: ClusterRun<ElectOptions>, topics: readonly string[]): Promise<void> {
  const { client, options } = run
  const { unclean } = options
  const chosen = await requirePartitions(client, topics, options)
  const due = chosen.filter(({ leader, replicas }) => (unclean ? leader < 0 : leader !== replicas[0]))
  if (due.length === 0)
    return printResult(run, [], () => [
      unclean ? 'These partitions all have a leader.' : 'These partitions all have their preferred leader.',
    ])
  const notes = [
    `Without a leader: ${namesText(due.map(partitionName))}`,
    'Records that the new leader does not have will be lost, even if they were acknowledged.',
  ]
  const question = `Elect leaders for ${partitionsText(due.length)}?`
  if (unclean && !(await isConfirmed(run, notes, question))) return
  const results = await electLeaders(client, unclean ? ElectionType.UNCLEAN : ElectionType.PREFERRED, due)
  // The cluster may have held the election by itself in the meantime.
  const outcomes = results.map(one =>
    one.error?.error === 'ELECTION_NOT_NEEDED' ? { ...one, error: undefined } : one,
  )
  await printPartitionOutcomes(run, sortPartitions(outcomes))
}
