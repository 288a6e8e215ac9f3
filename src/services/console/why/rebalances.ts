/**
 * The routes that tell why groups have rebalanced. A rebalance is remembered by the broker that coordinated
 * the group at the time, so they ask all brokers.
 */
import * as v from 'valibot'
import type { BrokerResult } from '../../../broker/introspection/introspection.ts'
import { onGroup, onTopic } from '../../api/rights.ts'
import { kafkaString, LISTING } from '../listing.ts'
import { splitBrokerResults } from '../operations/broker-results.ts'
import { route } from '../route.ts'

const ROWS_MAX = 50

export const rebalanceRoutes = {
  'GET /rebalances': route({
    summary: 'Lists the groups that rebalanced most recently, each with the cause.',
    input: v.strictObject({ filter: LISTING.filter }),
    right: 'filtered',
    async serve({ filter }, { host, principal }) {
      const { values, ...memory } = gather(
        await host.unchecked.introspection.askAll('rebalancedGroups', { principal, filter }),
      )
      const byGroup = Map.groupBy(
        values.flatMap(({ groups }) => groups).sort(newestFirst),
        ({ group }) => group,
      )
      const groups = Array.from(byGroup.values(), rows => {
        return {
          ...rows[0]!,
          count: Math.min(
            ROWS_MAX,
            rows.reduce((sum, { count }) => sum + count, 0),
          ),
        }
      })
      const hasMore = groups.length > ROWS_MAX || values.some(({ hasMore }) => hasMore)
      return { ...memory, groups: groups.slice(0, ROWS_MAX), hasMore }
    },
  }),

  'GET /group/rebalances': route({
    summary: "Returns a group's recent rebalances, with their causes, delays and moved partitions.",
    input: v.strictObject({ group: kafkaString }),
    right: ({ group }) => [onGroup(group)],
    async serve({ group }, { host, principal }) {
      const { values, ...memory } = gather(await host.unchecked.introspection.askAll('rebalances', { group }))
      const rebalances = values
        .flatMap(one => one.rebalances)
        .sort(newestFirst)
        .slice(0, ROWS_MAX)
      const isVisible = ({ topic }: { topic: string }) => host.auth.allows(principal, onTopic(topic))
      // Kafka shows the topics of a classic group to all who may describe the group. Tasks name no topics.
      for (const { groupType, partitions } of rebalances)
        if (groupType === 'consumer' || groupType === 'share')
          for (const flow of partitions?.flows ?? []) flow.samples = flow.samples.filter(isVisible)
      return { ...memory, rebalances }
    },
  }),
}

/** Returns the values of the brokers, the time from which they all remember, and those that are silent. */
function gather<Value extends { since: number }>(answers: readonly BrokerResult<Value>[]) {
  const { values: answered, silent } = splitBrokerResults(answers)
  const values = answered.map(({ value }) => value)
  return { values, silent, since: Math.max(0, ...values.map(({ since }) => since)) }
}

function newestFirst(a: { beganAt: number }, b: { beganAt: number }): number {
  return b.beganAt - a.beganAt
}
