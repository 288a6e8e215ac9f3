/** CreateAcls: adds access rules. A rule that exists already is no error. */
import { planAclCreation } from '../../cluster/controller/acl-alteration.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { CreateAcls } from '../../protocol/messages/create-acls.ts'
import { handler } from '../dispatch/handler.ts'
import { mayManageAccess } from '../requests/access-management.ts'
import { changeAcls } from '../requests/acl-requests.ts'
import { wireErrorOf } from '../requests/wire-error.ts'

export const createAcls = handler(CreateAcls, {
  versions: [1, 3],
  isForController: (_, context) => mayManageAccess(context),
  notes:
    'Unknown codes return INVALID_REQUEST, whereas Kafka closes the connection or returns an internal ' +
    'error.',
  async handle({ creations }, context) {
    const { broker } = context
    const wanted = creations.map(({ resourcePatternType, permissionType, ...acl }) => ({
      ...acl,
      patternType: resourcePatternType,
      permission: permissionType,
    }))
    try {
      const result = await changeAcls(context, acls => planAclCreation(acls, wanted))
      return {
        results: result.map(error =>
          error ? wireErrorOf(error, broker) : { errorCode: ErrorCode.NONE, errorMessage: '' },
        ),
      }
    } catch (error) {
      const refused = wireErrorOf(error, broker)
      return { results: creations.map(() => refused) }
    }
  },
})
