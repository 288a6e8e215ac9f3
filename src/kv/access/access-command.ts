/**
 * Decides the changes of the store's users and roles, without side effects. The rules and errors are etcd's.
 *
 * The controller of the cluster decides, whichever broker a client has asked. The outcome is in the metadata
 * of the cluster, so it is the same on all brokers. A command has no password, only what is stored of it.
 */
import type { Random } from '../../base/random.ts'
import { newDecoySecret } from '../../cluster/controller/credential-alteration.ts'
import type { AccessChange } from '../../cluster/metadata/access-records.ts'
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
import type { Credentials } from '../../security/credentials.ts'
import { type KvAuthState, type KvPermission, ROOT_ROLE } from '../../security/kv-auth-state.ts'
import { KvError } from '../errors.ts'

export const StoredCredential = {
  mechanism: int64(1),
  salt: bytes(2),
  storedKey: bytes(3),
  serverKey: bytes(4),
  iterations: int64(5),
}
/** A user without credentials cannot log in with a password. */
const Password = { name: string(1), credentials: repeated(message(2, StoredCredential)) }
const Name = { name: string(1) }
const Membership = { user: string(1), role: string(2) }
const Permission = { role: string(1), kind: int64(2), key: bytes(3), rangeEnd: bytes(4) }

/** A command has one of these fields. */
export const AccessCommand = {
  addUser: message(1, Password),
  deleteUser: message(2, Name),
  changePassword: message(3, Password),
  grantRole: message(4, Membership),
  revokeRole: message(5, Membership),
  addRole: message(6, Name),
  deleteRole: message(7, Name),
  grantPermission: message(8, Permission),
  revokePermission: message(9, Permission),
  /** Decides whether clients must log in. */
  login: message(10, { isEnabled: bool(1) }),
}
export type AccessCommand = DecodedMessage<typeof AccessCommand>
export type NewAccessCommand = EncodableMessage<typeof AccessCommand>
export type StoredCredential = DecodedMessage<typeof StoredCredential>

/** The present users and roles. */
export interface AccessState {
  readonly access: KvAuthState
  readonly credentials: Credentials
  /** Whether the settings name users who may do everything. */
  readonly hasSuperUsers: boolean
  readonly random: Random
}

/** Returns the changes of the metadata that a command makes. Throws the error for the client. */
export function decideAccess(command: AccessCommand, state: AccessState): AccessChange[] {
  return new Decision(state).decide(command)
}

/** Maximum number of users, of roles, and of permissions of one role. */
const COUNT_MAX = 10_000
const NAME_LENGTH_MAX = 255
/**
 * Memory for all permissions and memberships, which every broker holds. Each counts with `GRANT_BYTES`
 * besides its keys or name.
 */
const GRANTS_BYTES_MAX = 16 << 20
const GRANT_BYTES = 256

class Decision {
  readonly #state: AccessState

  constructor(state: AccessState) {
    this.#state = state
  }

  decide(command: AccessCommand): AccessChange[] {
    const { addUser, deleteUser, changePassword, grantRole, revokeRole } = command
    if (addUser) return this.#addUser(addUser)
    if (deleteUser) return this.#deleteUser(deleteUser.name)
    if (changePassword) return this.#changePassword(changePassword)
    if (grantRole) return this.#grantRole(grantRole)
    if (revokeRole) return this.#revokeRole(revokeRole)
    const { addRole, deleteRole, grantPermission, revokePermission, login } = command
    if (addRole) return this.#addRole(addRole.name)
    if (deleteRole) return this.#deleteRole(deleteRole.name)
    if (grantPermission) return this.#grantPermission(grantPermission)
    if (revokePermission) return this.#revokePermission(revokePermission)
    return login ? this.#switchLogin(login.isEnabled) : []
  }

  #addUser({ name, credentials }: DecodedMessage<typeof Password>): AccessChange[] {
    if (name === '') throw new KvError('USER_EMPTY')
    const { access, credentials: all, random } = this.#state
    if (this.#findUser(name)) throw new KvError('USER_EXISTS')
    requireRoom('users', access.users.size, name)
    return [
      // The first password of a cluster needs a secret besides, which hides who has one.
      ...(credentials.length > 0 && !all.hasBeenUsed ? [newDecoySecret(random)] : []),
      { type: 'storeUser', name, value: [] },
      ...credentials.map(one => credentialChange(name, one)),
    ]
  }

  #deleteUser(name: string): AccessChange[] {
    const { access, credentials } = this.#state
    if (access.isEnabled && name === ROOT_ROLE) throw new KvError('INVALID_ACCESS_CHANGE')
    this.#rolesOf(name)
    const mechanisms = [...(credentials.credentialsOf(name)?.keys() ?? [])]
    return [
      { type: 'storeUser', name, value: null },
      ...mechanisms.map(
        mechanism => ({ type: 'scramCredential', user: name, mechanism, value: null }) as const,
      ),
    ]
  }

  #changePassword({ name, credentials }: DecodedMessage<typeof Password>): AccessChange[] {
    this.#rolesOf(name)
    const present = this.#state.credentials.credentialsOf(name)
    // As in etcd, a user who was made without a password never gets one.
    if (!present) return []
    const chosen = credentials.map(({ mechanism }) => mechanism)
    const old = [...present.keys()].filter(mechanism => !chosen.includes(mechanism))
    return [
      ...credentials.map(one => credentialChange(name, one)),
      ...old.map(mechanism => ({ type: 'scramCredential', user: name, mechanism, value: null }) as const),
    ]
  }

  #grantRole({ user, role }: DecodedMessage<typeof Membership>): AccessChange[] {
    const roles = this.#rolesOf(user)
    if (role !== ROOT_ROLE) this.#permissionsOf(role)
    if (roles.includes(role)) return []
    if (role !== ROOT_ROLE) this.#requireRoomForGrant(role.length)
    return [{ type: 'storeUser', name: user, value: [...roles, role].sort() }]
  }

  #revokeRole({ user, role }: DecodedMessage<typeof Membership>): AccessChange[] {
    if (this.#state.access.isEnabled && user === ROOT_ROLE && role === ROOT_ROLE)
      throw new KvError('INVALID_ACCESS_CHANGE')
    const roles = this.#rolesOf(user)
    if (!roles.includes(role)) throw new KvError('ROLE_NOT_GRANTED')
    return [{ type: 'storeUser', name: user, value: roles.filter(one => one !== role) }]
  }

  #addRole(name: string): AccessChange[] {
    if (name === '') throw new KvError('ROLE_EMPTY')
    if (this.#state.access.roles.has(name)) throw new KvError('ROLE_EXISTS')
    requireRoom('roles', this.#state.access.roles.size, name)
    return [{ type: 'storeRole', name, value: [] }]
  }

  #deleteRole(name: string): AccessChange[] {
    const { access } = this.#state
    if (access.isEnabled && name === ROOT_ROLE) throw new KvError('INVALID_ACCESS_CHANGE')
    this.#permissionsOf(name)
    const members = [...access.users].filter(([, roles]) => roles.includes(name))
    return [
      { type: 'storeRole', name, value: null },
      ...members.map(([user, roles]) => {
        return { type: 'storeUser', name: user, value: roles.filter(one => one !== name) } as const
      }),
    ]
  }

  #grantPermission({ role, ...granted }: DecodedMessage<typeof Permission>): AccessChange[] {
    const { key, rangeEnd } = granted
    const isOpenEnded = rangeEnd.length === 1 && rangeEnd[0] === 0
    if (key.length === 0 || (rangeEnd.length > 0 && !isOpenEnded && key.compare(rangeEnd) >= 0))
      throw new KvError('INVALID_ACCESS_CHANGE')
    const others = this.#permissionsOf(role).filter(one => !isSameRange(one, granted))
    requireRoom('permissions in this role', others.length, '')
    if (others.length === this.#permissionsOf(role).length)
      this.#requireRoomForGrant(key.length + rangeEnd.length)
    const value = [...others, granted].sort((a, b) => a.key.compare(b.key))
    return [{ type: 'storeRole', name: role, value }]
  }

  #revokePermission({ role, ...revoked }: DecodedMessage<typeof Permission>): AccessChange[] {
    const permissions = this.#permissionsOf(role)
    const value = permissions.filter(one => !isSameRange(one, revoked))
    if (value.length === permissions.length) throw new KvError('PERMISSION_NOT_GRANTED')
    return [{ type: 'storeRole', name: role, value }]
  }

  #switchLogin(isEnabled: boolean): AccessChange[] {
    const { access, hasSuperUsers } = this.#state
    if (access.isEnabled === isEnabled) return []
    if (isEnabled && !hasSuperUsers) {
      if (!this.#findUser(ROOT_ROLE)) throw new KvError('ROOT_USER_MISSING')
      if (!this.#rolesOf(ROOT_ROLE).includes(ROOT_ROLE)) throw new KvError('ROOT_ROLE_MISSING')
    }
    return [{ type: 'storeLogin', isEnabled }]
  }

  #requireRoomForGrant(length: number): void {
    const { users, roles } = this.#state.access
    let bytes = GRANT_BYTES + length
    for (const names of users.values()) for (const name of names) bytes += GRANT_BYTES + name.length
    for (const permissions of roles.values())
      for (const { key, rangeEnd } of permissions) bytes += GRANT_BYTES + key.length + rangeEnd.length
    if (bytes > GRANTS_BYTES_MAX)
      throw new KvError(
        'ACCESS_NOT_CHANGED',
        `granted roles and permissions are limited to ${GRANTS_BYTES_MAX} bytes in total: revoke some`,
      )
  }

  /** Returns whether a user exists. Those who were made for Kafka's clients are users of the store, too. */
  #findUser(name: string): boolean {
    const { access, credentials } = this.#state
    return access.users.has(name) || credentials.credentialsOf(name) !== undefined
  }

  #rolesOf(user: string): readonly string[] {
    if (!this.#findUser(user)) throw new KvError('USER_NOT_FOUND')
    return this.#state.access.users.get(user) ?? []
  }

  #permissionsOf(role: string): readonly KvPermission[] {
    const permissions = this.#state.access.roles.get(role)
    if (!permissions) throw new KvError('ROLE_NOT_FOUND')
    return permissions
  }
}

/** Throws if there are too many users or roles for another one, or if its name is too long. */
function requireRoom(what: string, count: number, name: string): void {
  if (count >= COUNT_MAX)
    throw new KvError('ACCESS_NOT_CHANGED', `the limit of ${COUNT_MAX} ${what} has been reached`)
  if (name.length > NAME_LENGTH_MAX)
    throw new KvError('ACCESS_NOT_CHANGED', `a name is limited to ${NAME_LENGTH_MAX} characters`)
}

type KeyRange = Pick<KvPermission, 'key' | 'rangeEnd'>

function isSameRange(a: KeyRange, b: KeyRange): boolean {
  return a.key.equals(b.key) && a.rangeEnd.equals(b.rangeEnd)
}

function credentialChange(user: string, { mechanism, ...value }: StoredCredential): AccessChange {
  return { type: 'scramCredential', user, mechanism, value }
}
