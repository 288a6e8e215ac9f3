/**
 * OffsetCommit: stores the offsets up to which a group has consumed. From v10, topics are identified by id.
 */
import { OffsetCommit } from '../../protocol/messages/offset-commit.ts'
import { handler } from '../dispatch/handler.ts'
import { groupContextOf } from '../groups/group-context.ts'

export const offsetCommit = handler(OffsetCommit, {
  versions: [2, 10],
  handle: (request, context) => context.broker.groups.commitOffsets(request, groupContextOf(context)),
})
