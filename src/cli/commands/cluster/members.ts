/** `loggerhead cluster members`: shows what one broker knows of all brokers through its links and gossip. */
import type { Command } from 'commander'
import { type ClusterMemberView, describeMembers } from '../../../client/cluster-members.ts'
import { type ClusterFlags, withClient, withClusterFlags } from '../../connect/cluster-flags.ts'
import { parseNonNegative } from '../../numbers.ts'
import { printResult } from '../../output/results.ts'
import { bytesText, pairLines, type TableCell, tableLines } from '../../output/table.ts'
import type { Terminal } from '../../terminal.ts'

interface MembersOptions extends ClusterFlags {
  seenBy?: string
}

export function registerMembers(cluster: Command, terminal: Terminal): void {
  withClusterFlags(
    cluster
      .command('members')
      .description("show broker liveness according to gossip, and each broker's load")
      .option('--seen-by <id>', 'query this broker (default: any broker)'),
  ).action(async (options: MembersOptions) => {
    const asked = options.seenBy === undefined ? undefined : parseNonNegative(options.seenBy, '--seen-by')
    const view = await withClient({ terminal, options }, client => describeMembers(client, asked))
    await printResult({ terminal, options }, view, () => [
      ...pairLines([['SEEN BY', view.seenBy]]),
      '',
      ...tableLines(['BROKER', 'STATUS', 'LINK', 'FREE DISK', 'TRAFFIC', 'BUSY'], view.members.map(rowOf)),
    ])
  })
}

function rowOf({ id, status, link, load }: ClusterMemberView): TableCell[] {
  return [
    id,
    status === 'alive' || status === null ? status : { alert: status },
    link === 'down' ? { alert: link } : link,
    load?.totalBytes
      ? `${bytesText(load.freeBytes)} (${percentText(load.freeBytes / load.totalBytes)})`
      : null,
    load && `${bytesText(load.bytesPerSecond)}/s`,
    load && percentText(load.busyShare),
  ]
}

function percentText(share: number): string {
  return `${Math.round(100 * share)} %`
}
