/**
 * Carries the protection of keys along with a snapshot: the store's users and roles, and the need to log in.
 *
 * Invariants:
 * - Only the snapshot of a protected store has users, because only `root` can take that.
 * - A restore changes no password that the cluster has, and no role of a store that is already set up.
 */
import type { Random } from '../../base/random.ts'
import {
  bool,
  bytes,
  type DecodedMessage,
  type EncodableMessage,
  int64,
  message,
  repeated,
  string,
} from '../../protocol/protobuf/protobuf-message.ts'
import { SCRAM_ITERATIONS, ScramMechanism } from '../../security/credentials.ts'
import { ROOT_ROLE } from '../../security/kv-auth-state.ts'
import { KvError } from '../errors.ts'
import { type NewAccessCommand, StoredCredential } from './access-command.ts'
import type { KvAccounts } from './kv-accounts.ts'

/**
 * etcd's `authpb.User`. Its bcrypt hash in field 2 is of no use for SCRAM, and etcd skips our `credentials`.
 */
export const SavedUser = {
  name: string(1),
  roles: repeated(string(3)),
  options: message(4, { noPassword: bool(1) }),
  credentials: repeated(message(100, StoredCredential)),
}
/** etcd's `authpb.Role`. */
export const SavedRole = {
  name: string(1),
  permissions: repeated(message(2, { kind: int64(1), key: bytes(2), rangeEnd: bytes(3) })),
}
export const SavedAccess = { users: repeated(message(1, SavedUser)), roles: repeated(message(2, SavedRole)) }
export type SavedAccess = DecodedMessage<typeof SavedAccess>

export const RestoredAccess = {
  /** False if the store has kept its own users and roles. */
  isRestored: bool(1),
  /** The new users who cannot log in until they get a password. */
  lockedUsers: repeated(string(2)),
  /** A token of `root`, if the restore has enabled authentication. The client needs it to send the keys. */
  token: string(3),
}
export type RestoredAccess = DecodedMessage<typeof RestoredAccess>

const PASSWORD_BYTES = 32

/** Returns whether roles decide who may use which keys: after `auth enable`, or with ACLs. */
function protectsKeys({ access, needsLogin, sharesKeys }: KvAccounts): boolean {
  return access.isEnabled || (needsLogin && !sharesKeys)
}

/** Returns undefined if the keys are not protected. */
export function saveAccess(accounts: KvAccounts): EncodableMessage<typeof SavedAccess> | undefined {
  if (!protectsKeys(accounts)) return undefined
  const users = Array.from(accounts.access.users, ([name, roles]) => {
    const credentials = accounts.storedCredentialsOf(name)
    return { name, roles, options: { noPassword: credentials.length === 0 }, credentials }
  })
  return { users, roles: Array.from(accounts.access.roles, ([name, permissions]) => ({ name, permissions })) }
}

/** Resolves when the store is protected. `caller` is for the log. */
export async function restoreAccess(
  saved: SavedAccess,
  accounts: KvAccounts,
  random: Random,
  caller?: string,
): Promise<RestoredAccess> {
  const { access } = accounts
  const isProtected = protectsKeys(accounts)
  // Otherwise, going back to older keys would also bring back the rights that were revoked since.
  if (isProtected && access.roles.keys().some(role => role !== ROOT_ROLE))
    return { isRestored: false, lockedUsers: [], token: '' }
  if (!saved.users.every(({ credentials }) => credentials.every(isUsable)))
    throw new KvError('INVALID_ACCESS_CHANGE')
  const known = new Set(accounts.userNames)
  const newUsers = saved.users.filter(({ name }) => !known.has(name))
  const hasRootPassword =
    accounts.idOf(ROOT_ROLE) !== undefined ||
    newUsers.some(({ name, credentials }) => name === ROOT_ROLE && credentials.length > 0)
  if (!isProtected && !hasRootPassword)
    throw new KvError(
      'ACCESS_NOT_CHANGED',
      "the snapshot's keys require authentication, but it has no usable password for root: first create " +
        'that user with loggerhead kv user add root, or for a stopped broker set LOGGERHEAD_USERS=root:PASSWORD',
    )

  const change = (command: NewAccessCommand) => accounts.change(command, caller)
  const locked = new Set(newUsers.filter(user => user.credentials.length === 0 && !user.options?.noPassword))
  // A user without any password could never get one, so these get one that nobody knows.
  const unknown = await accounts.credentialsOf(random.bytes(PASSWORD_BYTES).toString('hex'))
  for (const user of newUsers)
    await change({ addUser: { name: user.name, credentials: locked.has(user) ? unknown : user.credentials } })
  for (const { name, permissions } of saved.roles) {
    if (!access.roles.has(name)) await change({ addRole: { name } })
    for (const permission of permissions) await change({ grantPermission: { role: name, ...permission } })
  }
  for (const { name: user, roles } of saved.users)
    for (const role of roles) await change({ grantRole: { user, role } })
  const lockedUsers = Array.from(locked, ({ name }) => name)
  const hasRoot = hasRootPassword && access.users.get(ROOT_ROLE)?.includes(ROOT_ROLE)
  if (access.isEnabled || (isProtected && !hasRoot)) return { isRestored: true, lockedUsers, token: '' }
  await change({ grantRole: { user: ROOT_ROLE, role: ROOT_ROLE } })
  await change({ login: { isEnabled: true } })
  return { isRestored: true, lockedUsers, token: (await accounts.tokens.issue(ROOT_ROLE)) ?? '' }
}

function isUsable({ mechanism, iterations, storedKey, serverKey }: StoredCredential): boolean {
  const keyBytes = { [ScramMechanism.SHA_256]: 32, [ScramMechanism.SHA_512]: 64 }[mechanism]
  const { min, max } = SCRAM_ITERATIONS
  return (
    iterations >= min && iterations <= max && storedKey.length === keyBytes && serverKey.length === keyBytes
  )
}
