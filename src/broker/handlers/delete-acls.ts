/** DeleteAcls: removes the access rules that match filters, and returns them. */
import { planAclDeletion } from '../../cluster/controller/acl-alteration.ts'
import { DeleteAcls } from '../../protocol/messages/delete-acls.ts'
import { handler } from '../dispatch/handler.ts'
import { mayManageAccess } from '../requests/access-management.ts'
import { aclFilterOf, changeAcls } from '../requests/acl-requests.ts'
import { NO_ERROR, wireErrorOf } from '../requests/wire-error.ts'

export const deleteAcls = handler(DeleteAcls, {
  versions: [1, 3],
  isForController: (_, context) => mayManageAccess(context),
  notes: 'A response repeats at most 1,000 ACLs that an earlier filter has already matched.',
  async handle({ filters }, context) {
    const { broker } = context
    try {
      const result = await changeAcls(context, acls => planAclDeletion(acls, filters.map(aclFilterOf)))
      return {
        filterResults: result.map(({ error, acls }) => ({
          ...(error ? wireErrorOf(error, broker) : NO_ERROR),
          matchingAcls: acls.map(({ permission, ...acl }) => ({
            ...NO_ERROR,
            ...acl,
            permissionType: permission,
          })),
        })),
      }
    } catch (error) {
      const refused = { ...wireErrorOf(error, broker), matchingAcls: [] }
      return { filterResults: filters.map(() => refused) }
    }
  },
})
