/**
 * Registers the metrics of subscriptions. A broker reports those that it delivers, and the counts move along.
 */
import type { MetricField, MetricLabels } from '../../../base/metrics.ts'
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
  const fieldMetric =
    (kind: 'gauge' | 'counter') => (name: string, field: MetricField<PushStatus>, help: string) =>
      metrics[kind](`loggerhead_events_push_${name}`, help, () => samples(status => status[field]))
  const [gauge, counter] = [fieldMetric('gauge'), fieldMetric('counter')]
  metrics.gauge(
    'loggerhead_events_push_state',
    '1 for the current state of a subscription: active, paused, circuit-open or blocked.',
    () => statuses.map(([subscription, { state }]) => ({ labels: { subscription, state }, value: 1 })),
  )
  gauge('backlog_records', 'backlog', 'Records waiting for their first delivery attempt.')
  gauge('retries', 'retries', 'Events waiting for a retry.')
  metrics.gauge(
    'loggerhead_events_push_oldest_event_age_seconds',
    'Age of the oldest unfinished event, or 0 if there is none.',
    () => samples(one => (one.oldestEventAgeMs ?? 0) / 1_000),
  )
  metrics.counter(
    'loggerhead_events_push_attempts_total',
    'Requests to a sink, by result: delivered or failed.',
    () => [
      ...samples(one => one.delivered, { result: 'delivered' }),
      ...samples(one => one.failedAttempts, { result: 'failed' }),
    ],
  )
  counter('dead_letters_total', 'deadLetters', 'Events written to the dead-letter topic.')
  counter(
    'dropped_events_total',
    'dropped',
    'Events that failed permanently and were dropped because there is no dead-letter topic.',
  )
  counter('lost_records_total', 'lost', 'Records that were deleted before a subscription had read them.')
  counter('filter_errors_total', 'filterErrors', 'Events for which a filter expression failed.')
}
