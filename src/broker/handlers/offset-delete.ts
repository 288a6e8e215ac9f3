/**
 * OffsetDelete: deletes the committed offsets of a group, except in topics to which a member is subscribed.
 */
import { OffsetDelete } from '../../protocol/messages/offset-delete.ts'
import { handler } from '../dispatch/handler.ts'

export const offsetDelete = handler(OffsetDelete, {
  versions: [0, 0],
  handle: (request, context) => context.broker.groups.deleteOffsets(request),
})
