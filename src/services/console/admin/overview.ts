/**
 * Describes the cluster at a glance. Every user gets the brokers, the health of this one as `/health/ready`
 * shows it, and the sums over the topics that they may describe. The rest needs DESCRIBE on the cluster.
 */

import { withoutReasons } from '../../../base/health-check.ts'
import type { ViewOutput } from '../../../broker/introspection/introspection.ts'
import { onCluster } from '../../api/rights.ts'
import { route } from '../route.ts'
import { type TopicRates, visibleTopics } from './topic-stats.ts'

export const overviewRoutes = {
  'GET /overview': route({
    summary: 'Returns the brokers with their health and disk usage, and totals over all topics.',
    right: 'filtered',
    async serve(_, call) {
      const { unchecked, membership } = call.host
      const seesCluster = call.host.auth.allows(call.principal, onCluster())
      const [answers, { topics, total, loads }] = await Promise.all([
        unchecked.introspection.askAll('summary', undefined),
        visibleTopics(call),
      ])
      const own = answers.find(({ nodeId }) => nodeId === membership.nodeId)
      const sum = (count: 'partitions' | 'leaderless' | 'underReplicated') =>
        topics.reduce(
          (sum, topic) => sum + (topic.isInternal && count === 'partitions' ? 0 : topic[count]),
          0,
        )
      return {
        seesCluster,
        controllerId: own && !own.silence ? own.value.controllerId : -1,
        brokers: answers.map(answer => {
          if (answer.silence) return answer
          const { nodeId, value } = answer
          const shown = seesCluster ? whole(value, loads.byBroker.get(nodeId)) : open(value, answer === own)
          return { nodeId, ...shown, silence: undefined }
        }),
        topics: topics.filter(({ isInternal }) => !isInternal).length,
        partitions: sum('partitions'),
        leaderless: sum('leaderless'),
        underReplicated: sum('underReplicated'),
        load: total,
      }
    },
  }),
}

function whole({ listeners, checks, controllerId: _, ...held }: ViewOutput<'summary'>, rates?: TopicRates) {
  return {
    listeners,
    checks,
    details: { ...held, bytesIn: rates?.bytesIn ?? 0, bytesOut: rates?.bytesOut ?? 0 },
  }
}

/** Returns what Kafka's Metadata and this broker's own port tell everybody. */
function open({ listeners, checks }: ViewOutput<'summary'>, isOwn: boolean) {
  return { listeners: listeners.slice(0, 1), checks: isOwn ? withoutReasons(checks) : [], details: undefined }
}
