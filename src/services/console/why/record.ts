/**
 * The routes that tell the way of one record. Its batch needs READ on the topic, as a fetch does. The log
 * directories need DESCRIBE on the cluster, as in DescribeLogDirs. Groups and transactional ids are shown to
 * those who may describe them.
 */
import * as v from 'valibot'
import { listTransactions } from '../../../client/admin/transactions.ts'
import { AclOperation } from '../../../security/acl.ts'
import { apiError } from '../../api/failure.ts'
import { nonNegativeInteger, partitionNumber } from '../../api/input.ts'
import { onCluster, onTopic } from '../../api/rights.ts'
import { kafkaString } from '../listing.ts'
import { queryLocalBroker, splitBrokerResults } from '../operations/broker-results.ts'
import { noSuchPartition } from '../replicas/partition.ts'
import { route } from '../route.ts'

const READERS_MAX = 50
/** A broker looks at each of its groups, and there may be thousands. */
const READERS_TIMEOUT_MS = 3_000

export const recordTraceRoutes = {
  'GET /record/way': route({
    summary: 'Returns the batch and transaction of a record, and where each replica stores it.',
    input: v.strictObject({
      topic: kafkaString,
      topicId: v.optional(kafkaString),
      partition: partitionNumber,
      offset: nonNegativeInteger,
    }),
    right: ({ topic }) => [onTopic(topic, AclOperation.READ)],
    async serve({ topicId, ...address }, { host, principal }) {
      const { topic, partition } = address
      // A dead letter can outlive the topic that it points to.
      const presentId = host.unchecked.findTopic(topic)?.topicId
      if (topicId && presentId && topicId !== presentId) return { absence: 'recreated' as const }
      const nodeIds = await queryLocalBroker(host, 'replicaNodes', address)
      if (nodeIds === null) throw noSuchPartition(address)
      const answers = await Promise.all(
        nodeIds.map(nodeId => host.unchecked.introspection.ask(nodeId, 'recordCopy', address)),
      )
      const copies = answers.flatMap(one =>
        one.silence || !one.value ? [] : [{ nodeId: one.nodeId, ...one.value }],
      )
      if (copies.length === 0)
        throw apiError(
          503,
          'REPLICA_NOT_AVAILABLE',
          `no broker with a replica of ${topic}-${partition} is responding`,
        )
      // Without a leader, the replica that knows of most commits is the best witness.
      const [best] = copies.toSorted((a, b) => b.committedEnd - a.committedEnd || +b.isLeader - +a.isLeader)
      const { batch, transaction, startOffset, localStart, endOffset, committedEnd, stableEnd } = best!
      // After a change of the leader, a replica may have another record at this offset for a moment.
      const holders = copies.filter(copy => batch && copy.batch?.leaderEpoch === batch.leaderEpoch)
      const showsPaths = host.auth.allows(principal, onCluster())
      const replicas = answers.map(answer => {
        const { nodeId } = answer
        const file = holders.find(copy => copy.nodeId === nodeId)?.file
        return {
          nodeId,
          isLeader: copies.some(copy => copy.nodeId === nodeId && copy.isLeader),
          // The message of a failed disk may have a path.
          silence:
            answer.silence &&
            (answer.silence === 'failed' && !showsPaths ? 'Its log cannot be read.' : answer.message),
          file: file && { ...file, directory: showsPaths ? file.directory : undefined },
        }
      })
      const { offset } = address
      if (offset >= startOffset && offset < localStart) return { absence: 'remote' as const }
      const absence = offset < startOffset ? 'deleted' : offset >= endOffset ? 'unwritten' : 'compacted'
      if (!batch) return { absence: absence as 'deleted' | 'unwritten' | 'compacted' }
      const traced = holders.find(({ trace }) => trace)
      return {
        batch,
        transaction,
        isCommitted: offset < committedEnd,
        /** The first offset of an open transaction, if that hides the record from `read_committed`. */
        heldBackAt: offset >= stableEnd && stableEnd < committedEnd ? stableEnd : undefined,
        replicas,
        trace: traced && { leader: traced.nodeId, ...traced.trace! },
      }
    },
  }),

  'GET /record/readers': route({
    summary: 'Lists the groups that read a partition, with their offsets.',
    input: v.strictObject({ topic: kafkaString, partition: partitionNumber }),
    right: ({ topic }) => [onTopic(topic)],
    async serve(input, { host, principal }) {
      const answers = await host.unchecked.introspection.askAll(
        'partitionReaders',
        { ...input, principal },
        READERS_TIMEOUT_MS,
      )
      const { values, silent } = splitBrokerResults(answers)
      // While a group moves, two brokers may have it.
      const byGroup = new Map(values.flatMap(({ value }) => value.readers).map(one => [one.group, one]))
      const readers = [...byGroup.values()].sort((a, b) => (a.group < b.group ? -1 : 1))
      return {
        readers: readers.slice(0, READERS_MAX),
        hasMore: readers.length > READERS_MAX || values.some(({ value }) => value.hasMore),
        silent,
      }
    },
  }),

  'GET /record/producer': route({
    summary: 'Returns the transactional ID that currently owns a producer ID.',
    input: v.strictObject({ producerId: nonNegativeInteger }),
    right: 'delegated',
    async serve({ producerId }, call) {
      const [found] = await listTransactions(await call.client(), { producerIds: [producerId] })
      return { transactionalId: found?.transactionalId }
    },
  }),
}
