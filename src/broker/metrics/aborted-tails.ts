/**
 * Reports the aborted transactions at the end of each partition. A consumer with isolation level
 * read_committed gets nothing from them, so it may never commit past them. Its lag then looks like that of a
 * stuck consumer.
 *
 * Invariant: a scrape never waits for the disk. An index that is not in memory counts from a later scrape on.
 */
import { isPromise } from '../../base/built-ins.ts'
import type { Metrics } from '../../base/metrics.ts'
import type { Partition } from '../../cluster/partitions/partition.ts'
import { findAborted } from '../../storage/log/aborted-index.ts'
import { partitionSamples } from './exporter-metrics.ts'

/** Bounds the work for one partition. So many aborts in a row deserve an alert. */
const TRANSACTIONS_MAX = 100

export function registerAbortedTails(metrics: Metrics, partitions: Iterable<Partition>): void {
  metrics.gauge(
    'loggerhead_partition_aborted_tail_offsets',
    'Offsets at the end of a partition that are covered by aborted transactions. Absent if there are ' +
      'none.',
    () => {
      const led = [...partitions].filter(({ log, replica }) => !log.aborted.isEmpty && replica.isServing)
      return partitionSamples(led, abortedTailOf).filter(({ value }) => value > 0)
    },
  )
}

function abortedTailOf({ log, lastStableOffset: end }: Partition): number {
  // Each scrape would try again to rebuild an index from the damaged segment.
  if (!log.damagedSegments.isEmpty) return 0
  let start = end
  for (let count = 0; count < TRANSACTIONS_MAX && start > log.startOffset; count++) {
    const aborted = findAborted(log, start - 1, start)
    if (isPromise(aborted)) {
      aborted.catch(() => {}) // the log has reported its damage
      break
    }
    if (aborted.length === 0) break
    start = aborted.reduce((first, { firstOffset }) => Math.min(first, firstOffset), start)
  }
  return end - Math.max(start, log.startOffset)
}
