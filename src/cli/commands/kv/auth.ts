/** `loggerhead kv auth …` */
import { RpcError } from '../../../base/node/rpc-client.ts'
import { authProcedures } from '../../kv/auth-procedures.ts'
import { authStatusView } from '../../kv/auth-views.ts'
import { type EtcdctlCommand, withSession } from '../../kv/etcdctl-command.ts'
import { badArguments } from '../../kv/kv-failure.ts'
import type { KvSession } from '../../kv/kv-session.ts'
import type { Terminal } from '../../terminal.ts'

const ROOT = 'root'
const ROLE_MISSING = 'etcdserver: root user does not have root role'

export function addAuthCommands(kv: EtcdctlCommand, terminal: Terminal): void {
  const auth = kv.addGroup('auth', 'manage authentication')
  auth.addVerb('enable', '', 'enable authentication').action(withSession(terminal, enable))
  auth.addVerb('disable', '', 'disable authentication').action(withSession(terminal, disable))
  auth
    .addVerb('status', '', 'show whether authentication is enabled')
    .action(withSession(terminal, showStatus))
}

function refuseArguments(args: readonly string[], verb: string): void {
  if (args.length > 0) throw badArguments(`auth ${verb} command does not accept any arguments`)
}

/** Demands logins. The user `root` gets the role of the same name first, if it does not have it. */
async function enable(session: KvSession, args: readonly string[]): Promise<void> {
  refuseArguments(args, 'enable')
  const client = await session.connect()
  try {
    await client.call(authProcedures.enable, {})
  } catch (error) {
    if (!(error instanceof RpcError) || error.message !== ROLE_MISSING) throw error
    const { roles } = await client.call(authProcedures.listRoles, {})
    if (!roles.includes(ROOT)) await client.call(authProcedures.addRole, { name: ROOT })
    await client.call(authProcedures.grantRole, { user: ROOT, role: ROOT })
    await client.call(authProcedures.enable, {})
  }
  await session.printLines(['Authentication Enabled'], { enabled: true })
}

async function disable(session: KvSession, args: readonly string[]): Promise<void> {
  refuseArguments(args, 'disable')
  await session.call(authProcedures.disable, {})
  await session.printLines(['Authentication Disabled'], { enabled: false })
}

async function showStatus(session: KvSession, args: readonly string[]): Promise<void> {
  refuseArguments(args, 'status')
  await session.print(authStatusView(await session.call(authProcedures.status, {})))
}
