/** Registers the metrics of the queues that this broker leads. Their lag is in `exporter-metrics`. */
import type { Metrics } from '../../base/metrics.ts'
import type { ShareGroupRuntime } from '../share-groups/open-share-groups.ts'
import type { ShareQueue, ShareQueueGroup } from '../share-groups/share-queue.ts'
import type { ShareQueues } from '../share-groups/share-queues.ts'

const ACKNOWLEDGE_TYPES = ['accept', 'release', 'reject', 'renew'] as const

export function registerShareMetrics(metrics: Metrics, { sessions, queues }: ShareGroupRuntime): void {
  metrics.gauge(
    'loggerhead_share_sessions',
    'Members of share groups that fetch from this broker.',
    () => sessions.size,
  )
  metrics.gauge(
    'loggerhead_share_partitions',
    'Partitions that share groups are reading, counted once per group.',
    () => queues.size,
  )
  metrics.gauge(
    'loggerhead_share_records',
    'Records that share groups have received but not finished.',
    () => queues.unfinished,
  )
  registerCounters(metrics, queues)
  const gauge = (name: string, help: string, read: (queue: ShareQueue) => number) =>
    metrics.gauge(name, help, () =>
      Array.from(countsOf(queues), ([consumergroup]) => ({
        labels: { consumergroup },
        value:
          queues.groups
            .get(consumergroup)
            ?.queues.values()
            .reduce((sum, one) => sum + read(one), 0) ?? 0,
      })),
    )
  gauge(
    'loggerhead_share_group_locked_records',
    'Records currently locked by the members of a share group.',
    ({ core }) => core?.ranges.sizes.acquired ?? 0,
  )
  gauge(
    'loggerhead_share_group_unwritten_dead_letters',
    'Records that a share group retains because their dead letters cannot be written.',
    queue => queue.unwrittenLetters,
  )
}

function registerCounters(metrics: Metrics, queues: ShareQueues): void {
  const counter = (name: string, help: string, field: keyof ShareQueueGroup['counts']) =>
    metrics.counter(name, help, () =>
      Array.from(countsOf(queues), ([consumergroup, counts]) => ({
        labels: { consumergroup },
        value: counts[field],
      })),
    )
  counter(
    'loggerhead_share_group_deliveries_total',
    'Records delivered to a share group, including redeliveries.',
    'delivered',
  )
  metrics.counter(
    'loggerhead_share_group_acknowledgements_total',
    'Records that the members of a share group have accepted, released, rejected or renewed.',
    () =>
      countsOf(queues).flatMap(([consumergroup, counts]) =>
        ACKNOWLEDGE_TYPES.map(type => ({ labels: { consumergroup, type }, value: counts[type] })),
      ),
  )
  counter(
    'loggerhead_share_group_expired_locks_total',
    'Records whose lock expired before they were acknowledged.',
    'expired',
  )
  counter(
    'loggerhead_share_group_exhausted_records_total',
    'Records that failed on their last allowed delivery attempt.',
    'exhausted',
  )
  counter(
    'loggerhead_share_group_skipped_records_total',
    'Offsets that were deleted before a share group had finished them.',
    'deleted',
  )
  counter(
    'loggerhead_share_group_dead_letters_total',
    'Dead letters that were written for a share group.',
    'deadLetters',
  )
}

/** Yields the counters by group. Those that are at work come first, in case some must be left out. */
function* countsOf({ groups, idleCounts }: ShareQueues): Generator<[string, ShareQueueGroup['counts']]> {
  for (const { id, counts } of groups.values()) yield [id, counts]
  yield* idleCounts
}
