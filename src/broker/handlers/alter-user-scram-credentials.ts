/** AlterUserScramCredentials: sets and deletes the passwords of users. They can log in with them at once. */

import { AlterUserScramCredentials } from '../../protocol/messages/alter-user-scram-credentials.ts'
import { alterUsers } from '../authentication/user-alterations.ts'
import { handler } from '../dispatch/handler.ts'
import { mayManageAccess } from '../requests/access-management.ts'

export const alterUserScramCredentials = handler(AlterUserScramCredentials, {
  versions: [0, 0],
  isForController: (_, context) => mayManageAccess(context),
  notes: 'The open connections of a deleted user are closed on their next request.',
  handle: alterUsers,
})
