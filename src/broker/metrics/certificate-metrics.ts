/** Registers the metrics of certificates. A time that is not known has no series. */
import type { Metrics } from '../../base/metrics.ts'
import type { CertificateValidity } from '../../certificates/listener-tls.ts'
import type { BrokerContext } from '../dispatch/broker-context.ts'

export function registerCertificateMetrics(
  metrics: Metrics,
  certificates: BrokerContext['certificates'],
): void {
  const managed = () => certificates.renewer?.status() ?? []
  const timeOf = (labels: Record<string, string>, ms?: number) => (ms ? { labels, value: ms / 1_000 } : [])
  metrics.gauge(
    'loggerhead_tls_certificate_end_seconds',
    'Expiry time of the certificate of a listener or port, as a Unix timestamp, labelled with its source.',
    () =>
      certificates.all.flatMap(({ listener, status, endsAt }) =>
        timeOf({ listener, source: status.source }, endsAt),
      ),
  )
  const ofFiles = (readMs: (validity: CertificateValidity) => number) => () =>
    certificates.all.flatMap(({ listener, validities }) =>
      validities.map(one => ({
        labels: { listener, store: one.store, subject: one.subject },
        value: readMs(one) / 1_000,
      })),
    )
  metrics.gauge(
    'loggerhead_tls_file_expiry_timestamp_seconds',
    'Expiry time of a certificate in the key store or trust store of a listener or port, as a Unix ' +
      'timestamp.',
    ofFiles(({ endsAt }) => endsAt),
  )
  metrics.gauge(
    'loggerhead_tls_file_lifetime_seconds',
    'Length of the validity period of a certificate in a key store or trust store.',
    ofFiles(({ startsAt, endsAt }) => endsAt - startsAt),
  )
  metrics.gauge(
    'loggerhead_tls_certificate_renewal_timestamp_seconds',
    'Scheduled renewal time of an automatic certificate, as a Unix timestamp, by source.',
    () => managed().flatMap(({ source, renewAt }) => timeOf({ source }, renewAt)),
  )
  metrics.gauge(
    'loggerhead_tls_certificate_problem',
    '1 if an automatic certificate is missing, overdue for renewal, or lacks a required name.',
    () =>
      managed().flatMap(({ source, chain, isOverdue: overdue, leftOut }) =>
        Object.entries({ missing: !chain, overdue, incomplete: Object.keys(leftOut).length > 0 }).map(
          ([problem, has]) => ({ labels: { source, problem }, value: Number(has) }),
        ),
      ),
  )
  metrics.counter(
    'loggerhead_acme_failed_orders_total',
    'Failed ACME certificate orders over the lifetime of the cluster. All brokers report the same number.',
    () => certificates.renewer?.acme?.record.failures ?? 0,
  )
}
