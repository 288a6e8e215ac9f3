/** Registers the metrics that clients have pushed, and metrics about the pushes themselves. */
import { type Metrics, samplesBy } from '../../base/metrics.ts'
import { type ClientTelemetry, INSTANCES_MAX } from '../telemetry/client-telemetry.ts'

export function registerTelemetryMetrics(metrics: Metrics, telemetry: ClientTelemetry): void {
  const { series, counters } = telemetry
  metrics.gauge(
    'loggerhead_telemetry_clients',
    'Client instances that participate in telemetry.',
    () => telemetry.clientCount,
  )
  metrics.gauge(
    'loggerhead_telemetry_clients_max',
    'Maximum number of client instances tracked for telemetry.',
    () => INSTANCES_MAX,
  )
  metrics.gauge('loggerhead_telemetry_series', 'Series pushed by clients.', () => series.count)
  metrics.gauge(
    'loggerhead_telemetry_series_max',
    'The setting loggerhead.telemetry.series.max.',
    () => series.max,
  )
  metrics.counter(
    'loggerhead_telemetry_series_left_out_total',
    'Pushed series that were dropped because the limit was reached.',
    () => series.leftOutCount,
  )
  metrics.counter('loggerhead_telemetry_pushes_total', 'Pushes by clients, by result.', () =>
    samplesBy('result', Object.entries(counters)),
  )
  metrics.beforeReading(() => telemetry.forgetSilent())
  metrics.families(() => series.families())
}
