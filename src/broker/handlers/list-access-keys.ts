/** ListAccessKeys: returns the keys of the S3 API that the client may delete. */
import { ErrorCode } from '../../protocol/errors.ts'
import { ListAccessKeys } from '../../protocol/messages/list-access-keys.ts'
import { mayDeleteKey, mayUseKeys } from '../authentication/access-keys.ts'
import { handler } from '../dispatch/handler.ts'

export const listAccessKeys = handler(ListAccessKeys, {
  versions: [0, 0],
  kind: 'query',
  notes: '`loggerhead s3 key list`',
  handle(_, context) {
    if (!mayUseKeys(context)) return { errorCode: ErrorCode.DELEGATION_TOKEN_REQUEST_NOT_ALLOWED, keys: [] }
    const keys = Array.from(context.broker.cluster.metadata.accessKeys)
      .filter(([accessKeyId]) => mayDeleteKey(context, accessKeyId))
      .map(([accessKeyId, { user, createdAt }]) => ({ accessKeyId, user, createdAt }))
    return { errorCode: ErrorCode.NONE, keys }
  },
})
