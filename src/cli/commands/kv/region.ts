/** `loggerhead kv region …`: lists, splits, merges and moves the regions of the store. */
import { RpcError } from '../../../base/node/rpc-client.ts'
import { KvStatus } from '../../../kv/errors.ts'
import type { DecodedMessage, EncodableMessage } from '../../../protocol/protobuf/protobuf-message.ts'
import { type RegionMessage, regionMessages } from '../../../services/etcd/grpc/loggerhead-services.ts'
import { type EtcdctlCommand, withSession } from '../../kv/etcdctl-command.ts'
import { goQuote } from '../../kv/go-text.ts'
import { badArguments, isUnimplemented, KvFailure } from '../../kv/kv-failure.ts'
import type { KvSession } from '../../kv/kv-session.ts'
import type { EtcdctlView } from '../../kv/output.ts'
import { bytesText, tableLines } from '../../output/table.ts'
import type { Terminal } from '../../terminal.ts'

type Row = DecodedMessage<typeof RegionMessage>
type Messages = typeof regionMessages

const examples = `
split, merge and move wait for completion, regardless of --command-timeout.
With --hex, the split key is hexadecimal too.

Examples:
  loggerhead kv region list
  loggerhead kv region split orders/
  loggerhead kv region move 1 2,3,4
  loggerhead kv region merge 0 1`

export function addRegionCommands(kv: EtcdctlCommand, terminal: Terminal): void {
  const region = kv.addGroup('region', 'shard the key space across several Raft groups; not in etcdctl')
  region.addHelpText('after', examples)
  const add = (name: string, usage: string, description: string, run: typeof list) =>
    region.addVerb(name, usage, description).action(withSession(terminal, run))
  add('list', '', 'list the regions in key order', list)
  add('split', '<key>', 'split a region; this key becomes the first key of the new region', split)
  add('merge', '<id> <id>', 'merge two adjacent regions', merge)
  add('move', '<id> <brokers>', "move a region's replicas to these brokers, such as 2,3,4", move)
}

async function list(session: KvSession, args: readonly string[]): Promise<void> {
  if (args.length > 0) throw badArguments('region list takes no arguments')
  const { regions } = await call(session, 'List', {})
  await session.print(listView(regions, session.isHex))
  const ids = regions.filter(({ problem }) => problem !== '').map(({ id }) => id)
  if (ids.length > 0) throw new KvFailure(`these regions have a problem: ${ids.join(', ')}`)
}

async function split(session: KvSession, args: readonly string[]): Promise<void> {
  if (args.length !== 1)
    throw badArguments('region split requires 1 argument: the first key of the new region')
  if (session.isHex && !/^([\da-f]{2})+$/i.test(args[0]!))
    throw badArguments('with --hex, the key must be hexadecimal, such as 6f7264')
  const key = Buffer.from(args[0]!, session.isHex ? 'hex' : 'utf8')
  await change(session, async () => {
    const { id } = await call(session, 'Split', { key })
    return { id, text: `Region ${id} begins at ${keyText(key, session.isHex)}` }
  })
}

async function merge(session: KvSession, args: readonly string[]): Promise<void> {
  if (args.length !== 2)
    throw badArguments('region merge requires 2 arguments: the ids of two adjacent regions')
  const [one, other] = [idOf(args[0]!, 'region'), idOf(args[1]!, 'region')]
  await change(session, async () => {
    const { id } = await call(session, 'Merge', { one, other })
    return { id, text: `Region ${id === one ? other : one} merged into region ${id}` }
  })
}

async function move(session: KvSession, args: readonly string[]): Promise<void> {
  if (args.length !== 2)
    throw badArguments('region move requires 2 arguments: a region id, and brokers such as 2,3,4')
  const id = idOf(args[0]!, 'region')
  const brokerIds = args[1]!.split(',').map(text => idOf(text.trim(), 'broker'))
  await change(session, async () => {
    await call(session, 'Move', { id, brokerIds })
    return {
      id,
      text: `Region ${id} moved to ${brokerIds.length > 1 ? 'brokers' : 'broker'} ${brokerIds.join(',')}`,
    }
  })
}

/** Makes a change and prints its result. A format that cannot be printed is refused before the change. */
async function change(session: KvSession, run: () => Promise<{ id: number; text: string }>): Promise<void> {
  if (session.format !== 'simple' && session.format !== 'json') return session.print({ simple: () => [] })
  const { id, text } = await run()
  await session.print({ simple: () => [text], json: () => ({ id }) })
}

/** Calls a procedure. Only `List` has a timeout. */
async function call<Name extends keyof Messages>(
  session: KvSession,
  name: Name,
  request: EncodableMessage<Messages[Name]['request']>,
): Promise<DecodedMessage<Messages[Name]['response']>> {
  const client = await session.connect()
  const isChange = name !== 'List'
  try {
    return await client.call<Messages[Name]['request'], Messages[Name]['response']>(
      { path: `/loggerhead.Regions/${name}`, ...regionMessages[name] },
      request,
      isChange ? { timeoutMs: Number.POSITIVE_INFINITY } : {},
    )
  } catch (error) {
    if (isUnimplemented(error))
      throw new KvFailure(
        'this server does not support regions: it is etcd, or an older version of Loggerhead',
      )
    if (!(error instanceof RpcError) || error.code === KvStatus.DEADLINE_EXCEEDED) throw error
    const isUnsure = isChange && error.code === KvStatus.UNAVAILABLE
    const advice = '; the change may still take effect, so check loggerhead kv region list'
    throw new KvFailure(error.message + (isUnsure ? advice : ''))
  }
}

function idOf(text: string, kind: 'region' | 'broker'): number {
  if (!/^\d{1,10}$/.test(text)) throw badArguments(`${goQuote(text)} is not a ${kind} id`)
  return Number(text)
}

function keyText(key: Buffer, isHex: boolean): string {
  return isHex ? key.toString('hex') : goQuote(key)
}

function listView(regions: readonly Row[], isHex: boolean): EtcdctlView {
  const hasProblems = regions.some(({ problem }) => problem !== '')
  const headings = ['ID', 'FROM', 'TO', 'LEADER', 'REPLICAS', 'SIZE', ...(hasProblems ? ['PROBLEM'] : [])]
  const rows = regions.map(({ id, from, to, leaderId, replicas, bytes, problem }) => [
    String(id),
    from.length > 0 ? keyText(from, isHex) : 'start',
    to.length > 0 ? keyText(to, isHex) : 'end',
    leaderId < 0 ? 'none' : String(leaderId),
    replicas.join(','),
    bytes < 0 ? 'unknown' : bytesText(bytes),
    ...(hasProblems ? [problem] : []),
  ])
  return {
    simple: () => tableLines(headings, rows),
    table: () => ({ headings, rows }),
    json: () => ({ regions: regions.map(jsonOf) }),
  }
}

/** Keys are in Base64, as in all JSON of etcdctl. What is absent or unknown is null. */
function jsonOf({ id, from, to, leaderId, replicas, bytes, problem }: Row): object {
  return {
    id,
    from: from.toString('base64'),
    to: to.toString('base64') || null,
    leader: leaderId < 0 ? null : leaderId,
    replicas,
    bytes: bytes < 0 ? null : bytes,
    problem: problem || null,
  }
}
