/** Registers the metrics of access rules: how many there are, and how often they refused something. */

import { type Metrics, samplesBy } from '../../base/metrics.ts'
import { ACLS_MAX } from '../../cluster/controller/acl-alteration.ts'
import { NO_DENIALS } from '../../security/authorizer.ts'
import type { BrokerContext } from '../dispatch/broker-context.ts'

export function registerAccessMetrics(metrics: Metrics, { authorizer, cluster }: BrokerContext): void {
  metrics.counter('loggerhead_access_denied_total', 'Operations denied by ACLs, by resource type.', () =>
    samplesBy('resource', authorizer?.refusals ?? NO_DENIALS),
  )
  metrics.gauge(
    'loggerhead_access_rules',
    'Number of ACLs in the cluster.',
    () => cluster.metadata.acls.count,
  )
  metrics.gauge('loggerhead_access_rules_max', 'Maximum number of ACLs.', () => ACLS_MAX)
}
