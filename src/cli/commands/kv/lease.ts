/** `loggerhead kv lease …` */
import { type EtcdClient, procedures } from '../../kv/etcd-client.ts'
import { type EtcdctlCommand, withSession } from '../../kv/etcdctl-command.ts'
import { parseInteger } from '../../kv/go-text.ts'
import { changeView, leaseText } from '../../kv/header-view.ts'
import { keepLease } from '../../kv/kept-lease.ts'
import { badArguments, ExitCode, KvFailure, reasonOf } from '../../kv/kv-failure.ts'
import type { KvSession } from '../../kv/kv-session.ts'
import { grantView, keepAliveView, leasesView, timeToLiveView } from '../../kv/lease-views.ts'
import { leaseIdOf } from '../../kv/operations.ts'
import type { Terminal } from '../../terminal.ts'

export function addLeaseCommands(kv: EtcdctlCommand, terminal: Terminal): void {
  const lease = kv.addGroup('lease', 'manage leases, which delete their keys when they expire')
  lease.addVerb('grant', '<ttl>', 'create a lease with a TTL in seconds').action(withSession(terminal, grant))
  lease.addVerb('revoke', '<id>', 'revoke a lease and delete its keys').action(withSession(terminal, revoke))
  lease
    .addVerb('timetolive', '<id>', 'show the remaining TTL of a lease')
    .option('--keys', 'also show the attached keys')
    .action(withSession(terminal, showTimeToLive))
  lease.addVerb('list', '', 'list all leases').action(withSession(terminal, list))
  lease
    .addVerb('keep-alive', '<id>', 'keep renewing a lease until interrupted')
    .option('--once', 'renew it only once')
    .action(withSession(terminal, keepAlive))
}

function requireId(args: readonly string[], complaint: string): bigint {
  if (args.length !== 1) throw badArguments(complaint)
  return leaseIdOf(args[0]!, 'bad lease ID arg')
}

async function grant(session: KvSession, args: readonly string[]): Promise<void> {
  if (args.length !== 1) throw badArguments('lease grant command needs TTL argument')
  const ttl = secondsOf(args[0]!)
  const client = await session.connect()
  const answer = await client
    .call(procedures.grantLease, { ttl })
    .catch(error => Promise.reject(new KvFailure(`failed to grant lease (${reasonOf(error)})`)))
  await session.print(grantView(answer, session.isHex))
}

function secondsOf(text: string): number {
  try {
    return Number(parseInteger(text))
  } catch (error) {
    throw badArguments(`bad TTL (${reasonOf(error)})`)
  }
}

async function revoke(session: KvSession, args: readonly string[]): Promise<void> {
  const id = requireId(args, 'lease revoke command needs 1 argument')
  const client = await session.connect()
  const answer = await client
    .call(procedures.revokeLease, { id })
    .catch(error => Promise.reject(new KvFailure(`failed to revoke lease (${reasonOf(error)})`)))
  await session.print(changeView(`lease ${leaseText(id)} revoked`, answer.header, session.isHex))
}

async function showTimeToLive(
  session: KvSession,
  args: readonly string[],
  { keys = false }: { keys?: boolean },
): Promise<void> {
  const id = requireId(args, 'lease timetolive command needs lease ID as argument')
  const answer = await session.call(procedures.askForLease, { id, keys })
  await session.print(timeToLiveView(answer, { isHex: session.isHex, hasKeys: keys }))
}

async function list(session: KvSession): Promise<void> {
  await session.print(leasesView(await session.call(procedures.listLeases, {}), session.isHex))
}

async function keepAlive(
  session: KvSession,
  args: readonly string[],
  { once }: { once?: boolean },
): Promise<void> {
  const id = requireId(args, 'lease keep-alive command needs lease ID as argument')
  const client: EtcdClient = await session.connect()
  session.terminal.endWithReader()
  for await (const answer of keepLease(session, client, id)) {
    await session.print(keepAliveView(answer, session.isHex))
    if (once) return
  }
  if (once) throw new KvFailure('etcdserver: requested lease not found', ExitCode.BAD_CONNECTION)
  if (session.format === 'simple') await session.printLines([`lease ${leaseText(id)} expired or revoked.`])
}
