/**
 * AlterShareGroupOffsets: sets the start offsets of a share group without members, and forgets its delivery
 * counts. Creates the group if necessary. An offset may be beyond the end of the log.
 */

import { FeatureLevel } from '../../cluster/metadata/feature-level.ts'
import { alterShareOffsets } from '../../coordinator/groups/share/share-requests.ts'
import { KafkaError } from '../../protocol/errors.ts'
import { AlterShareGroupOffsets } from '../../protocol/messages/alter-share-group-offsets.ts'
import { ZERO_UUID } from '../../protocol/schema.ts'
import { ownerOf } from '../../security/authorizer.ts'
import { offersProtocol } from '../groups/group-access.ts'
import { handler } from '../requests/handler.ts'
import { wireErrorOf } from '../requests/wire-error.ts'
import { NO_ERROR } from '../sharing/acknowledge.ts'

const noSuchPartition = (topic: string, index: number) =>
  new KafkaError('UNKNOWN_TOPIC_OR_PARTITION', `There is no partition ${index} of topic ${topic}.`)

export const alterShareGroupOffsets = handler(AlterShareGroupOffsets, {
  versions: [0, 0],
  isAdvertised: broker => offersProtocol(broker, 'share'),
  async handle({ groupId, topics }, { broker, session }) {
    const { metadata } = broker.cluster
    const asked = topics.map(({ topicName, partitions }) => {
      const topic = metadata.findTopic(topicName)
      const topicId = topic?.topicId ?? ZERO_UUID
      const starts = partitions.map(({ partitionIndex: partition, startOffset }) => {
        return { topicName, topicId, partition, startOffset, exists: !!topic?.partitions[partition] }
      })
      return { topicName, topicId, starts }
    })
    try {
      metadata.requireLevel(FeatureLevel.SHARE_GROUPS)
      const known = asked.flatMap(({ starts }) => starts.filter(({ exists }) => exists))
      const errors = await broker.groups.shareOffsets(
        groupId,
        partition => alterShareOffsets(partition, groupId, known),
        ownerOf(session.user),
      )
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
