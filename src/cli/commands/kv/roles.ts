/** `loggerhead kv role …` */
import { PermissionKind } from '../../../kv/access/key-rights.ts'
import { change, requireArguments } from '../../kv/access-change.ts'
import { authProcedures } from '../../kv/auth-procedures.ts'
import { namesView, revokedText, roleView } from '../../kv/auth-views.ts'
import { type EtcdctlCommand, withSession } from '../../kv/etcdctl-command.ts'
import { type EtcdctlRange, keyRange } from '../../kv/key-range.ts'
import { badArguments } from '../../kv/kv-failure.ts'
import type { KvSession } from '../../kv/kv-session.ts'
import type { Terminal } from '../../terminal.ts'

interface RangeOptions {
  prefix?: boolean
  fromKey?: boolean
}

const kinds: ReadonlyMap<string, number> = new Map(Object.entries(PermissionKind))

export function addRoleCommands(kv: EtcdctlCommand, terminal: Terminal): void {
  const role = kv.addGroup('role', 'manage roles, which grant users access to keys')
  role.addVerb('add', '<role>', 'add a role').action(withSession(terminal, addRole))
  role.addVerb('delete', '<role>', 'delete a role').action(withSession(terminal, deleteRole))
  role.addVerb('get', '<role>', "show a role's permissions").action(withSession(terminal, showRole))
  role.addVerb('list', '', 'list all roles').action(withSession(terminal, listRoles))
  role
    .addVerb(
      'grant-permission',
      '<role> <read|write|readwrite> <key> [endkey]',
      'grant a role access to keys',
    )
    .option('--prefix', 'all keys with this prefix')
    .option('--from-key', 'all keys greater than or equal to this key')
    .action(withSession(terminal, grantPermission))
  role
    .addVerb('revoke-permission', '<role> <key> [endkey]', "revoke a role's access to keys")
    .option('--prefix', 'all keys with this prefix')
    .option('--from-key', 'all keys greater than or equal to this key')
    .action(withSession(terminal, revokePermission))
}

function roleFrom(args: readonly string[], verb: string): string {
  const complaint = `role ${verb} command requires role name as its argument`
  return requireArguments<readonly [string]>(args, 1, complaint)[0]
}

async function addRole(session: KvSession, args: readonly string[]): Promise<void> {
  const name = roleFrom(args, 'add')
  await change(session, `Role ${name} created`, authProcedures.addRole, { name })
}

async function deleteRole(session: KvSession, args: readonly string[]): Promise<void> {
  const role = roleFrom(args, 'delete')
  await change(session, `Role ${role} deleted`, authProcedures.deleteRole, { role })
}

async function showRole(session: KvSession, args: readonly string[]): Promise<void> {
  const role = roleFrom(args, 'get')
  await session.print(roleView(role, await session.call(authProcedures.getRole, { role }), session.isHex))
}

async function listRoles(session: KvSession, args: readonly string[]): Promise<void> {
  if (args.length > 0) throw badArguments('role list command requires no arguments')
  const { header, roles } = await session.call(authProcedures.listRoles, {})
  await session.print(namesView('roles', header, roles))
}

function rangeOf(keys: readonly string[], options: RangeOptions): EtcdctlRange {
  return keyRange(
    keys.map(key => Buffer.from(key)),
    options,
  )
}

async function grantPermission(
  session: KvSession,
  [name, kind, ...keys]: readonly string[],
  options: RangeOptions,
): Promise<void> {
  if (name === undefined || kind === undefined || keys.length < 1 || keys.length > 2)
    throw badArguments(
      'role grant command requires role name, permission type, and key [endkey] as its argument',
    )
  const permType = kinds.get(kind.toUpperCase())
  if (permType === undefined) throw badArguments(`invalid permission type: ${kind}`)
  const perm = { permType, ...rangeOf(keys, options) }
  await change(session, `Role ${name} updated`, authProcedures.grantPermission, { name, perm })
}

async function revokePermission(
  session: KvSession,
  [role, ...keys]: readonly string[],
  options: RangeOptions,
): Promise<void> {
  if (role === undefined || keys.length < 1 || keys.length > 2)
    throw badArguments('role revoke-permission command requires role name and key [endkey] as its argument')
  const range = rangeOf(keys, options)
  const done = `Permission of ${revokedText(range)} is revoked from role ${role}`
  await change(session, done, authProcedures.revokePermission, { role, ...range })
}
