/** `loggerhead group list`: lists the groups of all brokers. */
import { listGroups } from '../../../client/groups.ts'
import type { ClusterRun } from '../../connect/cluster-flags.ts'
import { printList } from '../../output/results.ts'
import { tableLines } from '../../output/table.ts'

export async function printGroupList(run: ClusterRun): Promise<void> {
  const groups = await listGroups(run.client)
  await printList(run, groups, 'no matching groups', () =>
    tableLines(
      ['GROUP', 'STATE', 'TYPE', 'PROTOCOL', 'COORDINATOR'],
      groups.map(({ group, state, type, protocolType, coordinator }) => [
        group,
        state,
        type,
        protocolType,
        coordinator,
      ]),
    ),
  )
}
