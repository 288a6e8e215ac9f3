/** CreateAccessKey: creates a key for the S3 API. `authentication/access-keys` has the rules. */
import { ErrorCode } from '../../protocol/errors.ts'
import { CreateAccessKey } from '../../protocol/messages/create-access-key.ts'
import { issueAccessKey, mayCreateKey } from '../authentication/access-keys.ts'
import { isJaasOwner } from '../authentication/token-requests.ts'
import { handler } from '../dispatch/handler.ts'
import { wireErrorOf } from '../requests/wire-error.ts'

export const createAccessKey = handler(CreateAccessKey, {
  versions: [0, 0],
  notes: '`loggerhead s3 key create`',
  isForController: ({ user }, context) => mayCreateKey(context, user || context.session.user),
  async beforeForward(request, context) {
    request.isJaasUser = isJaasOwner(context, request.user, request.isJaasUser)
  },
  handle: ({ user, isJaasUser }, context) =>
    issueAccessKey(context, user || context.session.user, isJaasOwner(context, user, isJaasUser)).then(
      key => ({ errorCode: ErrorCode.NONE, ...key }),
      error => wireErrorOf(error, context.broker),
    ),
})
