/** The procedures of etcd's service `Auth`, as a client sees them: users, roles and their permissions. */
import { PermissionKind } from '../../kv/access/key-rights.ts'
import { ResponseHeader } from '../../kv/messages.ts'
import {
  bool,
  bytes,
  type DecodedMessage,
  int64,
  message,
  repeated,
  string,
} from '../../protocol/protobuf/protobuf-message.ts'
import { procedure } from './etcd-client.ts'

const header = message(1, ResponseHeader)
const Permission = { permType: int64(1, { values: PermissionKind }), key: bytes(2), rangeEnd: bytes(3) }
const Name = { name: string(1) }
const Changed = { header }
const Status = { header, enabled: bool(2), authRevision: int64(3) }

/** The answer to a change of users or roles. */
export type AuthChangeFields = typeof Changed
export type AuthStatusResponse = DecodedMessage<typeof Status>
export type PermissionView = DecodedMessage<typeof Permission>

export const authProcedures = {
  enable: procedure('Auth/AuthEnable', {}, Changed),
  disable: procedure('Auth/AuthDisable', {}, Changed),
  status: procedure('Auth/AuthStatus', {}, Status),
  addUser: procedure(
    'Auth/UserAdd',
    { name: string(1), password: string(2), options: message(3, { noPassword: bool(1) }) },
    Changed,
  ),
  getUser: procedure('Auth/UserGet', Name, { header, roles: repeated(string(2)) }),
  listUsers: procedure('Auth/UserList', {}, { header, users: repeated(string(2)) }),
  deleteUser: procedure('Auth/UserDelete', Name, Changed),
  changePassword: procedure('Auth/UserChangePassword', { name: string(1), password: string(2) }, Changed),
  grantRole: procedure('Auth/UserGrantRole', { user: string(1), role: string(2) }, Changed),
  revokeRole: procedure('Auth/UserRevokeRole', { name: string(1), role: string(2) }, Changed),
  addRole: procedure('Auth/RoleAdd', Name, Changed),
  getRole: procedure('Auth/RoleGet', { role: string(1) }, { header, perm: repeated(message(2, Permission)) }),
  listRoles: procedure('Auth/RoleList', {}, { header, roles: repeated(string(2)) }),
  deleteRole: procedure('Auth/RoleDelete', { role: string(1) }, Changed),
  grantPermission: procedure(
    'Auth/RoleGrantPermission',
    { name: string(1), perm: message(2, Permission) },
    Changed,
  ),
  revokePermission: procedure(
    'Auth/RoleRevokePermission',
    { role: string(1), key: bytes(2), rangeEnd: bytes(3) },
    Changed,
  ),
}
