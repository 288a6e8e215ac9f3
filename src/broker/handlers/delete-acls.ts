/** DeleteAcls: removes the access rules that match filters, and returns them. */
import { planAclDeletion as decide } from '../../cluster/controller/acl-alteration.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { DeleteAcls } from '../../protocol/messages/delete-acls.ts'
import { AclOperation } from '../../security/acl.ts'
import { handler } from '../dispatch/handler.ts'
import { mayAlterCluster } from '../requests/access.ts'
import { aclFilterOf, logChangedAcls, requireAclRight } from '../requests/acl-requests.ts'
import { wireErrorOf } from '../requests/wire-error.ts'

const SUCCESS = { errorCode: ErrorCode.NONE, errorMessage: null }

export const deleteAcls = handler(DeleteAcls, {
  versions: [1, 3],
  isForController: (_, context) => mayAlterCluster(context),
  notes: 'A response repeats at most 1,000 rules that an earlier filter has already matched.',
  async handle({ filters }, context) {
    const { broker } = context
    try {
      requireAclRight(context, AclOperation.ALTER)
      const { changes, result } = await broker.cluster.admin.changeAccess(() => {
        const decided = decide(broker.cluster.metadata.acls, filters.map(aclFilterOf))
        return { ...decided, result: decided }
      })
      logChangedAcls(context, changes)
      return {
        filterResults: result.map(({ error, acls }) => ({
          ...(error ? wireErrorOf(error, broker) : SUCCESS),
          matchingAcls: acls.map(({ permission, ...acl }) => ({
            ...SUCCESS,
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
