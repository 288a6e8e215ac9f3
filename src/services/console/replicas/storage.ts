/** The routes of the page "Storage". Each shows one broker, because replicas differ in their files. */
import * as v from 'valibot'
import { AclOperation } from '../../../security/acl.ts'
import { nonNegativeInteger } from '../../api/input.ts'
import { onCluster } from '../../api/rights.ts'
import { route } from '../route.ts'
import { onLog, PARTITION, requirePartition } from './partition.ts'

export const storageRoutes = {
  'GET /segments': route({
    summary: 'Lists the segments of a replica, and what retention and compaction will do next.',
    input: v.strictObject({
      ...PARTITION,
      broker: v.optional(v.pipe(nonNegativeInteger, v.description('Default: the leader.'))),
    }),
    // The answer has the settings for retention.
    right: ({ topic }) => [onLog(topic), onLog(topic, AclOperation.DESCRIBE_CONFIGS)],
    async serve({ broker, ...name }, { host, principal }) {
      const { leaderId, voters, learners } = await requirePartition(host, name)
      const brokers = [...voters, ...learners].sort((a, b) => a - b)
      const { nodeId: own } = host.membership
      const nodeId =
        [broker, leaderId, own].find(id => id !== undefined && brokers.includes(id)) ?? brokers[0]!
      const log = await host.unchecked.introspection.ask(nodeId, 'segments', name)
      const tier = log.silence ? null : log.value?.tier
      // The text may have the address of the store.
      if (tier?.problem && !host.auth.allows(principal, onCluster())) tier.problem = 'Uploads have stopped.'
      return { ...name, brokers, leaderId, log }
    },
  }),

  'GET /engines': route({
    summary: 'Describes the open storage engines of a broker.',
    input: v.strictObject({
      broker: v.optional(v.pipe(nonNegativeInteger, v.description('Default: this broker.'))),
    }),
    right: () => [onCluster()],
    async serve({ broker }, { host: { unchecked, membership } }) {
      const brokers = membership.members().map(({ nodeId }) => nodeId)
      return {
        brokers,
        engines: await unchecked.introspection.ask(broker ?? membership.nodeId, 'engines', undefined),
      }
    },
  }),
}
