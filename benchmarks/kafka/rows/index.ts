/** All rows, in the order in which they run. The rows of a group share their warm brokers. */
import { perfTests } from './clients.ts'
import { group, transactions } from './features.ts'
import { cached, catchUp, firstRead } from './fetch.ts'
import { curve, latency } from './latency.ts'
import { matrixRows } from './matrix.ts'
import { batches, bulk, memory, partitionRows, small, wide } from './produce.ts'
import { queueRows } from './queues.ts'
import { largeGroup, rebalance, twoConsumers } from './rebalances.ts'
import type { Row } from './row.ts'
import { idle, ready, recovery, reopen } from './start.ts'
import { failover, takeover, threeNodeRows } from './three-nodes.ts'
import { encrypted, logins } from './tls.ts'

export const groups: Readonly<Record<string, readonly Row[]>> = {
  start: [idle, ready],
  three: [...threeNodeRows, ...matrixRows.threeNodes],
  one: [
    ...[small, curve, wide, batches, latency, bulk, cached, firstRead, memory],
    ...[catchUp, perfTests, transactions, ...matrixRows.oneNode],
    // 10,000 partitions come last, so that nobody has to delete them one by one.
    ...partitionRows,
  ],
  restarts: [failover, recovery, reopen],
  rebalances: [rebalance, twoConsumers, largeGroup],
  queues: queueRows,
  // The logins come last, because they lower the priority of this process.
  more: [encrypted, ...matrixRows.secure, group, takeover, logins],
}

export const rows = Object.values(groups).flat()

/** Returns the rows of each group that the names of rows, sets and groups select. */
export function selectRows(names: readonly string[]): Row[][] {
  return Object.entries(groups).map(([group, members]) =>
    members.filter(({ id, sets = [], isOnRequest }) =>
      names.some(name => name === id || sets.includes(name) || (name === group && !isOnRequest)),
    ),
  )
}
