/** DeleteGroups: deletes empty groups and their offsets. */
import { DeleteGroups } from '../../protocol/messages/delete-groups.ts'
import { handler } from '../dispatch/handler.ts'
import { budgetOf } from '../requests/metered-request.ts'

export const deleteGroups = handler(DeleteGroups, {
  versions: [0, 3],
  handle: (request, context) => context.broker.groups.delete(request, budgetOf(context)),
})
