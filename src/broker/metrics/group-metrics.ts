/** Registers the metrics of all groups together. `exporter-metrics` has those of each single group. */
import { Histogram, type MetricSample, type Metrics } from '../../base/metrics.ts'
import type { GroupCoordinator } from '../../coordinator/group-coordinator.ts'
import type { GroupType } from '../../coordinator/groups/group.ts'

/** A rebalance can take as long as the slowest member may: five minutes by default. */
const REBALANCE_BOUNDS = [0.01, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 30, 60, 300]

/** The durations of rebalances in seconds, for each type of group. */
export class RebalanceTimes {
  readonly byType: Readonly<Record<GroupType, Histogram>> = {
    classic: new Histogram(REBALANCE_BOUNDS),
    consumer: new Histogram(REBALANCE_BOUNDS),
    share: new Histogram(REBALANCE_BOUNDS),
    streams: new Histogram(REBALANCE_BOUNDS),
  }

  record(type: GroupType, durationMs: number): void {
    this.byType[type].observe(durationMs / 1_000)
  }
}

export function registerGroupMetrics(
  metrics: Metrics,
  { groups, rebalances }: { groups: GroupCoordinator; rebalances: RebalanceTimes },
): void {
  metrics.gauge('loggerhead_groups_by_state', 'Number of groups, by type and state.', () =>
    countGroups(groups),
  )
  metrics.histogram(
    'loggerhead_group_rebalance_seconds',
    'Rebalance duration: the time from a change in a group until it is stable again.',
    () => Object.entries(rebalances.byType).map(([type, histogram]) => ({ labels: { type }, histogram })),
  )
}

function countGroups(groups: GroupCoordinator): Iterable<MetricSample> {
  const samples = new Map<string, MetricSample>()
  for (const partition of groups.runtime.coordinators())
    for (const { group } of partition.groups()) {
      const { type, state } = group
      const key = `${type} ${state}`
      const sample = samples.get(key)
      if (sample) sample.value++
      else samples.set(key, { labels: { type, state }, value: 1 })
    }
  return samples.values()
}
