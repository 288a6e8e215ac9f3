/**
 * etcd's service `Auth`: users, roles, and the login of clients.
 *
 * The users are those of the cluster, so they can also log in to Kafka. `authorize` decides who may call
 * these procedures.
 */
import type { RpcHeaders } from '../../../base/rpc.ts'
import type { NewAccessCommand } from '../../../kv/access/access-command.ts'
import { PermissionKind } from '../../../kv/access/key-rights.ts'
import type { KvAuthorizer } from '../../../kv/access/kv-authorizer.ts'
import { KvError } from '../../../kv/errors.ts'
import { ResponseHeader } from '../../../kv/messages.ts'
import {
  bool,
  bytes,
  type EncodableMessage,
  int64,
  message,
  repeated,
  string,
} from '../../../protocol/protobuf/protobuf-message.ts'
import { ROOT_ROLE } from '../../../security/kv-auth-state.ts'
import { loginOriginOf } from '../../../security/password-authenticator.ts'
import { headerOf, type KvServingNode } from './kv-serving-node.ts'
import { type EtcdMethods, unary } from './method.ts'

const header = message(1, ResponseHeader)
const Permission = {
  permType: int64(1, { name: 'permType', values: PermissionKind }),
  key: bytes(2),
  rangeEnd: bytes(3),
}
const AuthStatusResponse = { header, enabled: bool(2), authRevision: int64(3, { name: 'authRevision' }) }
const Login = { name: string(1), password: string(2) }
const AuthUserAddRequest = {
  ...Login,
  options: message(3, { noPassword: bool(1) }),
  hashedPassword: string(4, { name: 'hashedPassword' }),
}
const NewPassword = { ...Login, hashedPassword: string(3, { name: 'hashedPassword' }) }
const Name = { name: string(1) }
const Role = { role: string(1) }

/** The permission of the role `root`, as etcd shows it. */
const EVERYTHING: EncodableMessage<typeof Permission> = {
  permType: PermissionKind.READWRITE,
  rangeEnd: Buffer.of(0),
}

/** The procedures for clients that have yet to log in. They work without the store. */
export function loginMethods(
  responseHeader: () => ReturnType<typeof headerOf>,
  authorizer: KvAuthorizer,
): EtcdMethods {
  const { accounts } = authorizer
  return {
    AuthStatus: unary({}, AuthStatusResponse, async (_, headers) => ({
      header: responseHeader(),
      enabled: !authorizer.isOpenTo(headers),
      authRevision: accounts.access.revision,
    })),
    Authenticate: unary(Login, { header, token: string(2) }, async ({ name, password }, headers) => {
      if (authorizer.areUsersOpenTo(headers)) throw new KvError('AUTH_NOT_ENABLED')
      const isRight = await accounts.hasPassword(name, password, loginOriginOf(headers))
      const token = isRight ? await accounts.tokens.issue(name) : undefined
      if (token === undefined) throw new KvError('LOGIN_FAILED')
      return { header: responseHeader(), token }
    }),
  }
}

export function authMethods(node: KvServingNode, authorizer: KvAuthorizer): EtcdMethods {
  const { accounts } = authorizer
  const { access } = accounts
  /** Changes users or roles for a client, and answers when that is done. */
  const change = async (headers: RpcHeaders, command: NewAccessCommand) => {
    await accounts.change(command, await authorizer.userOf(headers))
    return { header: headerOf(node) }
  }
  return {
    ...loginMethods(() => headerOf(node), authorizer),
    AuthEnable: unary({}, { header }, (_, headers) => change(headers, { login: { isEnabled: true } })),
    AuthDisable: unary({}, { header }, async (_, headers) => {
      if (accounts.needsLogin) throw new KvError('LOGIN_REQUIRED')
      return change(headers, { login: { isEnabled: false } })
    }),

    UserAdd: unary(AuthUserAddRequest, { header }, async ({ name, password, options }, headers) => {
      const credentials = options?.noPassword ? [] : await accounts.credentialsOf(password)
      return change(headers, { addUser: { name, credentials } })
    }),
    UserGet: unary(Name, { header, roles: repeated(string(2)) }, async ({ name }) => {
      if (!accounts.userNames.includes(name)) throw new KvError('USER_NOT_FOUND')
      return { header: headerOf(node), roles: accounts.access.users.get(name) ?? [] }
    }),
    UserList: unary({}, { header, users: repeated(string(2)) }, async () => ({
      header: headerOf(node),
      users: accounts.userNames,
    })),
    UserDelete: unary(Name, { header }, ({ name }, headers) => change(headers, { deleteUser: { name } })),
    UserChangePassword: unary(NewPassword, { header }, async ({ name, password }, headers) =>
      change(headers, { changePassword: { name, credentials: await accounts.credentialsOf(password) } }),
    ),
    UserGrantRole: unary({ user: string(1), role: string(2) }, { header }, (grant, headers) =>
      change(headers, { grantRole: grant }),
    ),
    UserRevokeRole: unary({ name: string(1), role: string(2) }, { header }, ({ name, role }, headers) =>
      change(headers, { revokeRole: { user: name, role } }),
    ),

    RoleAdd: unary(Name, { header }, ({ name }, headers) => change(headers, { addRole: { name } })),
    RoleGet: unary(Role, { header, perm: repeated(message(2, Permission)) }, async ({ role }) => {
      const permissions = access.roles.get(role)
      if (!permissions) throw new KvError('ROLE_NOT_FOUND')
      const perm = permissions.map(({ kind, ...range }) => ({ permType: kind, ...range }))
      return { header: headerOf(node), perm: role === ROOT_ROLE ? [EVERYTHING] : perm }
    }),
    RoleList: unary({}, { header, roles: repeated(string(2)) }, async () => ({
      header: headerOf(node),
      roles: [...access.roles.keys()].sort(),
    })),
    RoleDelete: unary(Role, { header }, ({ role }, headers) =>
      change(headers, { deleteRole: { name: role } }),
    ),
    RoleGrantPermission: unary(
      { name: string(1), perm: message(2, Permission) },
      { header },
      async ({ name, perm }, headers) => {
        if (!perm) throw new KvError('PERMISSION_MISSING')
        const { permType: kind, ...range } = perm
        return change(headers, { grantPermission: { role: name, kind, ...range } })
      },
    ),
    RoleRevokePermission: unary(
      { role: string(1), key: bytes(2), rangeEnd: bytes(3) },
      { header },
      (permission, headers) => change(headers, { revokePermission: permission }),
    ),
  }
}
