/**
 * OffsetFetch: returns the committed offsets of a group. From v8, a request can name several groups. From
 * v10, topics are identified by id.
 */

import { OffsetFetch } from '../../protocol/messages/offset-fetch.ts'
import { handler } from '../dispatch/handler.ts'
import { groupContextOf } from '../groups/group-context.ts'
import { budgetOf } from '../requests/metered-request.ts'

export const offsetFetch = handler(OffsetFetch, {
  versions: [1, 10],
  kind: 'query',
  handle: (request, context) =>
    context.broker.groups.fetchOffsets(request, groupContextOf(context), budgetOf(context)),
})
