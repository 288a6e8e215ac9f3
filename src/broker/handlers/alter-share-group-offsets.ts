/**
 * AlterShareGroupOffsets: sets the start offsets of a share group without members, and forgets its delivery
 * counts. Creates the group if necessary. An offset may be beyond the end of the log.
 *
 * A restore adds the state above each start offset. That needs ALTER on the cluster, because no window bounds
 * it.
 */

import { isFinished, type StateBatches } from '../../coordinator/delivery/state-batches.ts'
import { serveAlterShareOffsets } from '../../coordinator/groups/share/share-requests.ts'
import type { ShareKey } from '../../coordinator/share-state/share-state.ts'
import { KafkaError } from '../../protocol/errors.ts'
import { AlterShareGroupOffsets } from '../../protocol/messages/alter-share-group-offsets.ts'
import { offsetsBetween } from '../../protocol/offset-gaps.ts'
import { ZERO_UUID } from '../../protocol/schema.ts'
import { AclOperation } from '../../security/acl.ts'
import { ownerOf } from '../../security/authorizer.ts'
import type { BrokerContext } from '../dispatch/broker-context.ts'
import { handler } from '../dispatch/handler.ts'
import { requireClusterRight } from '../requests/access.ts'
import { NO_ERROR, wireErrorOf } from '../requests/wire-error.ts'

const noSuchPartition = (topic: string, index: number) =>
  new KafkaError('UNKNOWN_TOPIC_OR_PARTITION', `Partition ${index} of topic ${topic} does not exist.`)

export const alterShareGroupOffsets = handler(AlterShareGroupOffsets, {
  versions: [0, 0],
  async handle({ groupId, topics }, context) {
    const { broker, session } = context
    const { metadata } = broker.cluster
    const asked = topics.map(({ topicName, partitions }) => {
      const topic = metadata.findTopic(topicName)
      const topicId = topic?.topicId ?? ZERO_UUID
      const starts = partitions.map(({ partitionIndex: partition, ...state }) => {
        return { topicName, topicId, partition, ...state, exists: !!topic?.partitions[partition] }
      })
      return { topicName, topicId, starts }
    })
    try {
      const known = asked.flatMap(({ starts }) => starts.filter(({ exists }) => exists))
      const restored = known.filter(({ stateBatches }) => stateBatches.length > 0)
      if (restored.length > 0) requireClusterRight(context, AclOperation.ALTER)
      const errors = await broker.groups.shareOffsets(
        groupId,
        partition => serveAlterShareOffsets(partition, groupId, known),
        ownerOf(session.user),
      )
      for (const start of restored.filter(one => !errors.has(one)))
        await writeState({ ...start, groupId }, start, broker).catch(error => errors.set(start, error))
      const responses = asked.map(({ topicName, topicId, starts }) => {
        const partitions = starts.map(start => {
          const error = start.exists ? errors.get(start) : noSuchPartition(topicName, start.partition)
          return { partitionIndex: start.partition, ...(error ? wireErrorOf(error, broker) : NO_ERROR) }
        })
        return { topicName, topicId, partitions }
      })
      return { ...NO_ERROR, responses }
    } catch (error) {
      return { ...wireErrorOf(error, broker), responses: [] }
    }
  },
})

function writeState(
  { groupId, topicId, partition }: ShareKey,
  { startOffset, stateBatches }: Omit<StateBatches, 'deliveryCompleteCount'>,
  { shareGroups }: BrokerContext,
) {
  const finished = stateBatches
    .filter(isFinished)
    .reduce((sum, one) => sum + offsetsBetween(one.firstOffset, one.lastOffset + 1), 0)
  const state = { startOffset, stateBatches, deliveryCompleteCount: Math.min(finished, 2 ** 31 - 1) }
  const unchecked = { stateEpoch: -1, leaderEpoch: -1, createTimestamp: -1 }
  return shareGroups.states.call('write', { groupId, topicId, partition }, { ...state, ...unchecked })
}
