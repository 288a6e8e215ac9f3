/** `loggerhead cluster quorum`: shows how far each node has followed the metadata of the cluster. */
import type { Command } from 'commander'
import { describeQuorum } from '../../../client/cluster-nodes.ts'
import { type ClusterRun, clusterAction } from '../../connect/cluster-flags.ts'
import { printResult } from '../../output/results.ts'
import { pairLines, tableLines } from '../../output/table.ts'
import type { Terminal } from '../../terminal.ts'

export function registerQuorum(cluster: Command, terminal: Terminal): void {
  clusterAction(
    terminal,
    cluster
      .command('quorum')
      .description('show the metadata quorum: its voters and their replication progress'),
    showQuorum,
  )
}

async function showQuorum(run: ClusterRun): Promise<void> {
  const quorum = await run.client.retry(() => describeQuorum(run.client))
  await printResult(run, quorum, () => [
    ...pairLines([
      ['CONTROLLER', quorum.leader],
      ['EPOCH', quorum.leaderEpoch],
      ['HIGH WATERMARK', quorum.highWatermark],
    ]),
    '',
    ...tableLines(
      ['NODE', 'ROLE', 'END OFFSET', 'LAG', 'LAG (MS)'],
      quorum.nodes.map(({ id, role, endOffset, lagMs }) => {
        const lag = endOffset === null ? null : Math.max(0, quorum.highWatermark - endOffset)
        return [id, role, endOffset, lag, lagMs]
      }),
    ),
  ])
}
