/** `loggerhead group list`: lists the groups of all brokers. */
import { listGroups } from '../../../client/groups.ts'
import type { KafkaClient } from '../../../client/kafka-client.ts'
import type { ClusterFlags } from '../../connect/cluster-flags.ts'
import { printList } from '../../output/results.ts'
import { tableLines } from '../../output/table.ts'
import type { Terminal } from '../../terminal.ts'

export async function printGroupList(
  client: KafkaClient,
  terminal: Terminal,
  options: ClusterFlags,
): Promise<void> {
  const groups = await listGroups(client)
  await printList(terminal, options, groups, 'there are no such groups', () =>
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
