/** `loggerhead kv user …` */
import { Option } from 'commander'
import { readNewPassword } from '../../connect/passwords.ts'
import { change, requireArguments } from '../../kv/access-change.ts'
import { authProcedures } from '../../kv/auth-procedures.ts'
import { namesView, roleView } from '../../kv/auth-views.ts'
import { type EtcdctlCommand, withSession } from '../../kv/etcdctl-command.ts'
import { badArguments } from '../../kv/kv-failure.ts'
import type { KvSession } from '../../kv/kv-session.ts'
import type { Terminal } from '../../terminal.ts'

type Name = readonly [name: string]
type Grant = readonly [user: string, role: string]

export function addUserCommands(kv: EtcdctlCommand, terminal: Terminal): void {
  const user = kv.addGroup('user', 'manage users and their roles')
  // Without this change, the option would mean that the connection has no `--password`.
  const noPassword = new Option('--no-password', 'create a user who authenticates with a certificate')
  noPassword.negate = false
  user
    .addVerb(
      'add',
      '<name[:password]>',
      'add a user; prompts for the password, or reads it from standard input',
    )
    .addOption(noPassword)
    .option('--new-user-password <password>', "the user's password")
    .option('--interactive', 'has no effect')
    .action(withSession(terminal, addUser))
  user
    .addVerb('passwd', '<name>', "change a user's password; prompts for it, or reads it from standard input")
    .option('--interactive', 'has no effect')
    .action(withSession(terminal, changePassword))
  user.addVerb('delete', '<name>', 'delete a user').action(withSession(terminal, deleteUser))
  user
    .addVerb('get', '<name>', "show a user's roles")
    .option('--detail', 'also show their permissions')
    .action(withSession(terminal, showUser))
  user.addVerb('list', '', 'list all users').action(withSession(terminal, listUsers))
  user
    .addVerb('grant-role', '<user> <role>', 'grant a role to a user')
    .action(withSession(terminal, grantRole))
  user
    .addVerb('revoke-role', '<user> <role>', 'revoke a role from a user')
    .action(withSession(terminal, revokeRole))
}

function nameFrom(args: readonly string[], verb: string): string {
  return requireArguments<Name>(args, 1, `user ${verb} command requires user name as its argument`)[0]
}

async function readPassword({ terminal }: KvSession, name: string): Promise<string> {
  const password = await readNewPassword(terminal, name)
  if (!password) throw badArguments('empty password')
  return password
}

async function addUser(
  session: KvSession,
  args: readonly string[],
  { noPassword = false, newUserPassword }: { noPassword?: boolean; newUserPassword?: string },
): Promise<void> {
  const [name = '', ...rest] = nameFrom(args, 'add').split(':')
  const given = newUserPassword ?? (rest.length > 0 ? rest.join(':') : undefined)
  const password = noPassword ? '' : (given ?? (await readPassword(session, name)))
  const done = `User ${name} created`
  await change(session, done, authProcedures.addUser, { name, password, options: { noPassword } })
}

async function changePassword(session: KvSession, args: readonly string[]): Promise<void> {
  const name = nameFrom(args, 'passwd')
  const password = await readPassword(session, name)
  await change(session, 'Password updated', authProcedures.changePassword, { name, password })
}

async function deleteUser(session: KvSession, args: readonly string[]): Promise<void> {
  const name = nameFrom(args, 'delete')
  await change(session, `User ${name} deleted`, authProcedures.deleteUser, { name })
}

async function showUser(
  session: KvSession,
  args: readonly string[],
  { detail }: { detail?: boolean },
): Promise<void> {
  const name = nameFrom(args, 'get')
  const { header, roles } = await session.call(authProcedures.getUser, { name })
  if (!detail) {
    const simple = () => [`User: ${name}`, ['Roles:', ...roles].join(' ')]
    return session.print({ ...namesView('roles', header, roles), simple })
  }
  const details = []
  await session.printLines([`User: ${name}`])
  for (const role of roles) {
    await session.printLines([''])
    const view = roleView(role, await session.call(authProcedures.getRole, { role }), session.isHex)
    if (session.isJson) details.push({ role, ...(view.json!() as object) })
    else await session.print(view)
  }
  await session.printLines([], { user: name, roles: details })
}

async function listUsers(session: KvSession, args: readonly string[]): Promise<void> {
  if (args.length > 0) throw badArguments('user list command requires no arguments')
  const { header, users } = await session.call(authProcedures.listUsers, {})
  await session.print(namesView('users', header, users))
}

const GRANT = 'requires user name and role name as its argument'

async function grantRole(session: KvSession, args: readonly string[]): Promise<void> {
  const [user, role] = requireArguments<Grant>(args, 2, `user grant command ${GRANT}`)
  const done = `Role ${role} is granted to user ${user}`
  await change(session, done, authProcedures.grantRole, { user, role })
}

async function revokeRole(session: KvSession, args: readonly string[]): Promise<void> {
  const [name, role] = requireArguments<Grant>(args, 2, `user revoke-role ${GRANT}`)
  const done = `Role ${role} is revoked from user ${name}`
  await change(session, done, authProcedures.revokeRole, { name, role })
}
