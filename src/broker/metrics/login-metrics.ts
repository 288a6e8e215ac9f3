/** Registers the metrics of logins. */
import type { Metrics } from '../../base/metrics.ts'
import type { Logins } from '../connections/logins.ts'

export function registerLoginMetrics(metrics: Metrics, { counters }: Logins): void {
  metrics.counter(
    'loggerhead_logins_total',
    'Logins of clients, by outcome. An expired one took longer than loggerhead.login.ms.',
    () => Object.entries(counters).map(([outcome, value]) => ({ labels: { outcome }, value })),
  )
}
