/** DeleteShareGroupOffsets: lets a share group without members forget all that it has done in some topics. */
import { serveDeleteShareOffsets } from '../../coordinator/groups/share/share-requests.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { DeleteShareGroupOffsets } from '../../protocol/messages/delete-share-group-offsets.ts'
import { ZERO_UUID } from '../../protocol/schema.ts'
import { handler } from '../dispatch/handler.ts'
import { NO_ERROR, wireErrorOf } from '../requests/wire-error.ts'

const NO_OFFSETS = {
  errorCode: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
  errorMessage: 'The group has no offsets for this topic.',
}

export const deleteShareGroupOffsets = handler(DeleteShareGroupOffsets, {
  versions: [0, 0],
  async handle({ groupId, topics }, { broker }) {
    const { metadata } = broker.cluster
    const names = new Set(topics.map(({ topicName }) => topicName))
    const asked = Array.from(names, topicName => ({
      topicName,
      topicId: metadata.findTopic(topicName)?.topicId ?? ZERO_UUID,
    }))
    try {
      const topicIds = asked.map(({ topicId }) => topicId)
      const deleted = await broker.groups.shareOffsets(groupId, owner =>
        serveDeleteShareOffsets(owner, groupId, topicIds),
      )
      return {
        ...NO_ERROR,
        responses: asked.map(one => ({ ...one, ...(deleted.has(one.topicId) ? NO_ERROR : NO_OFFSETS) })),
      }
    } catch (error) {
      return { ...wireErrorOf(error, broker), responses: [] }
    }
  },
})
