/** Registers the metrics of logins. */
import type { Metrics } from '../../base/metrics.ts'
import type { BrokerAuthenticator } from '../connections/broker-authenticator.ts'

export function registerLoginMetrics(metrics: Metrics, { counters }: BrokerAuthenticator): void {
  metrics.counter(
    'loggerhead_logins_total',
    'Logins of clients, by outcome. An expired one took longer than loggerhead.login.ms.',
    () => Object.entries(counters).map(([outcome, value]) => ({ labels: { outcome }, value })),
  )
}
