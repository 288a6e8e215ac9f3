/**
 * Registers the metrics of subscriptions. A broker reports those that it delivers, and the counts move along.
 */
import type { MetricLabels } from '../../../base/metrics.ts'
import type { Bus } from '../core/context.ts'
import { WorkerSupervisors } from '../state/worker-supervisor.ts'
import type { PushStatus } from './schemas.ts'
import { subscriptionKind } from './subscription-worker.ts'

export function registerPushMetrics(bus: Bus): void {
  const { metrics } = bus.host
  const owners = bus.part(WorkerSupervisors)
  let statuses: [name: string, status: PushStatus][] = []
  metrics.beforeReading(() => {
    statuses = owners
      .workersOf(subscriptionKind)
      .flatMap(({ name, runner }) => (runner ? [[name, runner.status()] as const] : []))
  })
  const samples = (read: (status: PushStatus) => number, labels: MetricLabels = {}) =>
    statuses.map(([subscription, status]) => ({ labels: { subscription, ...labels }, value: read(status) }))
  const each = (read: (status: PushStatus) => number) => () => samples(read)
  metrics.gauge(
    'loggerhead_events_push_state',
    '1 for the state of a subscription: active, paused, circuit-open or blocked.',
    () => statuses.map(([subscription, { state }]) => ({ labels: { subscription, state }, value: 1 })),
  )
  metrics.gauge(
    'loggerhead_events_push_backlog_records',
    'Records that wait for their first attempt.',
    each(one => one.backlog),
  )
  metrics.gauge(
    'loggerhead_events_push_retries',
    'Events that wait for another attempt.',
    each(one => one.retries),
  )
  metrics.gauge(
    'loggerhead_events_push_oldest_event_age_seconds',
    'Age of the oldest event that is not finished, or 0.',
    each(one => (one.oldestEventAgeMs ?? 0) / 1_000),
  )
  metrics.counter(
    'loggerhead_events_push_attempts_total',
    'Requests to a sink, by result: delivered or failed.',
    () => [
      ...samples(one => one.delivered, { result: 'delivered' }),
      ...samples(one => one.failedAttempts, { result: 'failed' }),
    ],
  )
  metrics.counter(
    'loggerhead_events_push_dead_letters_total',
    'Events that were written to the dead letters.',
    each(one => one.deadLetters),
  )
  metrics.counter(
    'loggerhead_events_push_dropped_events_total',
    'Events that have failed for good without a topic for dead letters.',
    each(one => one.dropped),
  )
  metrics.counter(
    'loggerhead_events_push_lost_records_total',
    'Records that were deleted before a subscription had read them.',
    each(one => one.lost),
  )
  metrics.counter(
    'loggerhead_events_push_filter_errors_total',
    'Events for which an expression of a filter has failed.',
    each(one => one.filterErrors),
  )
}
