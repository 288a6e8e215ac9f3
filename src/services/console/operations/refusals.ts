/**
 * Tells why the access rules have refused something, and what they would decide.
 *
 * Invariant: only a caller with DESCRIBE on the cluster learns of a rule or of another user, as in Kafka.
 * Others learn what they could find out by trying: that they were refused, and whether they would be now.
 */
import * as v from 'valibot'
import { AclOperation, CLUSTER_NAME, ResourceType } from '../../../security/acl.ts'
import type { AccessDecision } from '../../../security/denial-log.ts'
import { apiError } from '../../api/failure.ts'
import { onCluster } from '../../api/rights.ts'
import { kafkaString } from '../listing.ts'
import { route } from '../route.ts'
import { queryLocalBroker, splitBrokerResults } from './broker-results.ts'
import { aclNamesSchema, namedAclOf, nameIn } from './named-acl.ts'

const ROWS_MAX = 100

export const refusalRoutes = {
  'GET /refusals': route({
    summary:
      'Lists recently denied requests on all brokers. Without DESCRIBE on the cluster, lists only the ' +
      "caller's.",
    input: v.strictObject({ filter: v.optional(kafkaString, '') }),
    right: 'filtered',
    async serve({ filter }, call) {
      const seesAll = call.host.auth.allows(call.principal, onCluster())
      const question = { reader: call.principal, seesAll, filter }
      const { values, silent } = splitBrokerResults(
        await call.host.unchecked.introspection.askAll('refusals', question),
      )
      const logs = values.flatMap(({ nodeId, value }) => (value ? [{ nodeId, ...value }] : []))
      const rows = logs
        .flatMap(({ nodeId, rows }) => rows.map(row => ({ nodeId, ...row })))
        .sort((a, b) => b.at - a.at)
        .slice(0, ROWS_MAX)
        .map(({ isNamed: _, operation, resourceType, verdict, ...row }) => ({
          ...row,
          operation: nameIn(AclOperation, operation),
          resourceType: nameIn(ResourceType, resourceType),
          verdict: verdict && named(verdict),
        }))
      // Null says that no broker checks rules.
      const since = logs.length === 0 ? null : Math.max(...logs.map(({ since }) => since))
      return { rows, seesAll, since, silent }
    },
  }),
  'GET /decision': route({
    summary: "Checks whether a user has a permission. The user and host default to the caller's.",
    input: v.strictObject({
      user: v.optional(kafkaString),
      host: v.optional(v.pipe(v.string(), v.ip('must be an IP address'))),
      operation: aclNamesSchema(AclOperation),
      resourceType: aclNamesSchema(ResourceType),
      name: v.optional(kafkaString, CLUSTER_NAME),
    }),
    right: 'filtered',
    async serve(input, call) {
      const { principal, host } = call
      const seesAll = host.auth.allows(principal, onCluster())
      const user = input.user ?? principal.user
      if (!seesAll && (user !== principal.user || input.host !== undefined)) {
        const text = `user ${principal.user} needs DESCRIBE on the cluster to check another user or address`
        throw apiError(403, 'CLUSTER_AUTHORIZATION_FAILED', text)
      }
      const address = input.host ?? principal.host.replace(/^\//, '')
      const { isAllowed, verdict } = await queryLocalBroker(host, 'decision', {
        user,
        host: address,
        operation: AclOperation[input.operation],
        resourceType: ResourceType[input.resourceType],
        name: input.name,
      })
      return { user, host: address, isAllowed, verdict: seesAll ? named(verdict) : null }
    },
  }),
}

function named({ reason, rule }: AccessDecision) {
  return { reason, rule: rule && namedAclOf(rule) }
}
