/** Registers the metrics of access rules: how many there are, and how often they refused something. */
import type { Metrics } from '../../base/metrics.ts'
import type { Cluster } from '../../cluster/cluster.ts'
import { ACLS_MAX } from '../../cluster/controller/acl-alteration.ts'
import { type Authorizer, NO_DENIALS } from '../../security/authorizer.ts'

interface AccessParts {
  readonly authorizer: Authorizer | undefined
  readonly cluster: Cluster
}

export function registerAccessMetrics(metrics: Metrics, { authorizer, cluster }: AccessParts): void {
  metrics.counter(
    'loggerhead_access_denied_total',
    'How often access rules refused what a client wanted to do, by type of resource.',
    () =>
      Array.from(authorizer?.refusals ?? NO_DENIALS, ([resource, value]) => ({
        labels: { resource },
        value,
      })),
  )
  metrics.gauge('loggerhead_access_rules', 'Access rules of the cluster.', () => cluster.metadata.acls.count)
  metrics.gauge('loggerhead_access_rules_max', 'Maximum number of access rules.', () => ACLS_MAX)
}
