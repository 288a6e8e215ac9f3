/** `loggerhead kv member|endpoint|defrag|move-leader|alarm` */
import {
  alarmName,
  alarmView,
  type EndpointHash,
  type EndpointHealth,
  type EndpointStatus,
  endpointStatusView,
  hashView,
  healthView,
  membersView,
  movedView,
} from '../../kv/cluster-views.ts'
import { type EtcdClient, procedures } from '../../kv/etcd-client.ts'
import { type EtcdctlCommand, withSession } from '../../kv/etcdctl-command.ts'
import { goDurationText, goQuote } from '../../kv/go-text.ts'
import { badArguments, KvFailure, shortReasonOf } from '../../kv/kv-failure.ts'
import type { KvSession } from '../../kv/kv-session.ts'
import { integerOption, isSerializable } from '../../kv/operations.ts'
import type { Terminal } from '../../terminal.ts'

interface EndpointOptions {
  cluster?: boolean
}

const AlarmAction = { LIST: 0, DISARM: 2 } as const

export function addClusterCommands(kv: EtcdctlCommand, terminal: Terminal): void {
  kv.addGroup('member', 'inspect cluster membership')
    .addVerb('list', '', 'list the members')
    .option('--consistency <level>', 'l: linearizable; s: serializable (default: l)')
    .action(withSession(terminal, listMembers))
  const endpoint = kv.addGroup('endpoint', 'inspect the brokers in --endpoints')
  withClusterOption(endpoint.addVerb('health', '', 'check the health of each endpoint')).action(
    withSession(terminal, showHealth),
  )
  withClusterOption(
    endpoint.addVerb('status', '', 'show the version, size and Raft status of each endpoint'),
  ).action(withSession(terminal, showStatus))
  withClusterOption(endpoint.addVerb('hashkv', '', "show a hash of each endpoint's key history"))
    .option('--rev <revision>', 'up to this revision (default: the latest)')
    .action(withSession(terminal, showHashes))
  withClusterOption(kv.addVerb('defrag', '', "erase compacted values from each endpoint's files now")).action(
    withSession(terminal, defragment),
  )
  kv.addVerb('move-leader', '<member id>', 'transfer leadership of the store to another broker').action(
    withSession(terminal, moveLeader),
  )
  const alarm = kv.addGroup('alarm', 'manage alarms')
  alarm.addVerb('list', '', 'list all alarms').action(withSession(terminal, listAlarms))
  alarm.addVerb('disarm', '', 'disarm all alarms').action(withSession(terminal, disarm))
}

function withClusterOption(command: EtcdctlCommand): EtcdctlCommand {
  return command.option('--cluster', 'use all brokers in the cluster')
}

async function listMembers(
  session: KvSession,
  _: readonly string[],
  { consistency }: { consistency?: string },
): Promise<void> {
  const linearizable = !isSerializable(consistency)
  const answer = await session.call(procedures.listMembers, { linearizable })
  await session.print(membersView(answer, session.isHex))
}

/** Returns the given endpoints, or those of all members. */
async function endpointsOf(session: KvSession, { cluster }: EndpointOptions): Promise<readonly string[]> {
  if (!cluster) return session.endpoints()
  const { members } = await session.call(procedures.listMembers, { linearizable: true })
  return members.flatMap(({ clientUrls }) => clientUrls)
}

async function showHealth(session: KvSession, _: readonly string[], options: EndpointOptions): Promise<void> {
  const endpoints = await endpointsOf(session, options)
  const list = await Promise.all(endpoints.map(endpoint => healthOf(session, endpoint)))
  await session.print(healthView(list))
  const sick = list.filter(({ error }) => error !== undefined)
  if (sick.length === 0) return
  if (session.format === 'simple') {
    for (const { endpoint, error } of sick)
      session.terminal.writeError(`${endpoint} is unhealthy: failed to commit proposal: ${error}`)
  }
  throw new KvFailure('unhealthy cluster')
}

async function healthOf(session: KvSession, endpoint: string): Promise<EndpointHealth> {
  const start = session.clock.mono()
  const result = (error?: string) => ({
    endpoint,
    took: goDurationText(session.clock.mono() - start),
    error,
  })
  try {
    const client = await session.connect([endpoint])
    await client.call(procedures.range, { key: Buffer.from('health') })
    const answered = result()
    const { alarms } = await client.call(procedures.alarm, { action: AlarmAction.LIST })
    if (alarms.length === 0) return answered
    return {
      ...answered,
      error: `Active Alarm(s): ${alarms.map(({ alarm }) => `${alarmName(alarm)} `).join('')}`,
    }
  } catch (error) {
    return result(shortReasonOf(error))
  }
}

/** Asks each endpoint. Reports those that fail on standard error, and sets the exit code. */
async function askEach<T>(
  session: KvSession,
  options: EndpointOptions,
  ask: (client: EtcdClient, endpoint: string) => Promise<T>,
  complaint: (endpoint: string, reason: string) => string,
): Promise<T[]> {
  const results: T[] = []
  for (const endpoint of await endpointsOf(session, options)) {
    try {
      results.push(await ask(await session.connect([endpoint]), endpoint))
    } catch (error) {
      session.terminal.writeError(complaint(endpoint, shortReasonOf(error)))
      session.terminal.exit(1)
    }
  }
  return results
}

async function showStatus(session: KvSession, _: readonly string[], options: EndpointOptions): Promise<void> {
  const ask = async (client: EtcdClient, endpoint: string): Promise<EndpointStatus> => {
    return { endpoint, status: await client.call(procedures.status, {}) }
  }
  const complaint = (endpoint: string, reason: string) =>
    `Failed to get the status of endpoint ${endpoint} (${reason})`
  await session.print(endpointStatusView(await askEach(session, options, ask, complaint), session.isHex))
}

async function showHashes(
  session: KvSession,
  _: readonly string[],
  options: EndpointOptions & { rev?: string },
): Promise<void> {
  const revision = integerOption('rev', options.rev)
  const ask = async (client: EtcdClient, endpoint: string): Promise<EndpointHash> => {
    return { endpoint, answer: await client.call(procedures.hash, { revision }) }
  }
  const complaint = (endpoint: string, reason: string) =>
    `Failed to get the hash of endpoint ${endpoint} (${reason})`
  await session.print(hashView(await askEach(session, options, ask, complaint), session.isHex))
}

async function defragment(session: KvSession, _: readonly string[], options: EndpointOptions): Promise<void> {
  const start = session.clock.mono()
  const took = () => goDurationText(session.clock.mono() - start)
  const ask = async (client: EtcdClient, endpoint: string) => {
    await client.call(procedures.defragment, {})
    await session.printLines([`Finished defragmenting etcd member[${endpoint}]. took ${took()}`], {
      endpoint,
    })
  }
  const complaint = (endpoint: string, reason: string) =>
    `Failed to defragment etcd member[${endpoint}]. took ${took()}. (${reason})`
  await askEach(session, options, ask, complaint)
}

async function moveLeader(session: KvSession, args: readonly string[]): Promise<void> {
  const [id] = args
  if (id === undefined || args.length > 1) throw badArguments('move-leader command needs 1 argument')
  if (!/^[\da-f]{1,16}$/i.test(id))
    throw badArguments(`${goQuote(id)} is not a member id: see loggerhead kv member list`)
  const targetId = BigInt(`0x${id}`)
  const endpoints = await endpointsOf(session, { cluster: await session.isDiscovered() })
  for (const endpoint of endpoints) {
    const client = await session.connect([endpoint])
    const { header, leader } = await client.call(procedures.status, {})
    if (header?.memberId !== leader) continue
    const answer = await client.call(procedures.moveLeader, { targetId })
    return session.print(movedView(answer, leader, targetId))
  }
  throw badArguments(`no leader endpoint given at [${endpoints.join(' ')}]`)
}

async function listAlarms(session: KvSession, args: readonly string[]): Promise<void> {
  if (args.length > 0) throw badArguments('alarm list command accepts no arguments')
  const answer = await session.call(procedures.alarm, { action: AlarmAction.LIST })
  await session.print(alarmView(answer, session.isHex))
}

/** Ends each alarm by its member and kind, because a server ends no others. */
async function disarm(session: KvSession, args: readonly string[]): Promise<void> {
  if (args.length > 0) throw badArguments('alarm disarm command accepts no arguments')
  const { alarms } = await session.call(procedures.alarm, { action: AlarmAction.LIST })
  const ended = []
  for (const { memberId, alarm } of alarms) {
    const answer = await session.call(procedures.alarm, { action: AlarmAction.DISARM, memberId, alarm })
    ended.push(...answer.alarms)
  }
  await session.print(alarmView({ header: undefined, alarms: ended }, session.isHex))
}
