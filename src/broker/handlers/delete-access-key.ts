/** DeleteAccessKey: deletes a key of the S3 API. `authentication/access-keys` has the rules. */
import { DeleteAccessKey } from '../../protocol/messages/delete-access-key.ts'
import { mayDeleteKey, revokeAccessKey } from '../authentication/access-keys.ts'
import { handler } from '../dispatch/handler.ts'
import { outcomeOf } from '../requests/wire-error.ts'

export const deleteAccessKey = handler(DeleteAccessKey, {
  versions: [0, 0],
  notes: '`loggerhead s3 key delete`',
  isForController: ({ accessKeyId }, context) => mayDeleteKey(context, accessKeyId),
  handle: ({ accessKeyId }, context) =>
    outcomeOf(context.broker, () => revokeAccessKey(context, accessKeyId)),
})
