/** RevokeUsers: ends the connections, tokens and keys of users, however they have logged in. */
import { RevokeUsers } from '../../protocol/messages/revoke-users.ts'
import { alterUsers } from '../authentication/user-alterations.ts'
import { handler } from '../dispatch/handler.ts'
import { mayManageAccess } from '../requests/access-management.ts'

export const revokeUsers = handler(RevokeUsers, {
  versions: [0, 0],
  notes: '`loggerhead user revoke`',
  isForController: (_, context) => mayManageAccess(context),
  handle: ({ users }, context) =>
    alterUsers({ deletions: [], upsertions: [], revocations: users.map(name => ({ name })) }, context),
})
