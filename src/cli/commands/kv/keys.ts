/** `loggerhead kv get|put|del` */
import { pause } from '../../../base/clock.ts'
import { NodeClock } from '../../../base/node/node-clock.ts'
import { procedures } from '../../kv/etcd-client.ts'
import { type EtcdctlCommand, withSession } from '../../kv/etcdctl-command.ts'
import { goQuote } from '../../kv/go-text.ts'
import { deleteView, putView, rangeView } from '../../kv/key-value-views.ts'
import { badArguments } from '../../kv/kv-failure.ts'
import type { KvSession } from '../../kv/kv-session.ts'
import {
  type DelOptions,
  deleteRequestOf,
  type GetOptions,
  type PutOptions,
  putRequestOf,
  rangeRequestOf,
  withDelOptions,
  withGetOptions,
  withPutOptions,
} from '../../kv/operations.ts'
import type { Terminal } from '../../terminal.ts'

export function addKeyCommands(kv: EtcdctlCommand, terminal: Terminal): void {
  withGetOptions(kv.addVerb('get', '<key> [range_end]', 'get a key or a range of keys')).action(
    withSession(terminal, get),
  )
  withPutOptions(
    kv.addVerb('put', '<key> [value]', 'write a key; reads the value from standard input if omitted'),
  ).action(withSession(terminal, put))
  withDelOptions(kv.addVerb('del', '<key> [range_end]', 'delete a key or a range of keys')).action(
    withSession(terminal, deleteKeys),
  )
}

const bytesOf = (args: readonly string[]) => args.map(arg => Buffer.from(arg))

async function get(session: KvSession, args: readonly string[], options: GetOptions): Promise<void> {
  const request = rangeRequestOf(bytesOf(args), options)
  if (options.countOnly && session.format !== 'fields' && !session.isJson)
    throw badArguments('--count-only is only for `--write-out=fields`')
  if (options.printValueOnly && session.format !== 'simple')
    throw badArguments('print-value-only is only for `--write-out=simple`')
  const response = await session.call(procedures.range, request)
  await session.print(
    rangeView(response, { isHex: session.isHex, isValueOnly: options.printValueOnly ?? false }),
  )
}

async function put(session: KvSession, args: readonly string[], options: PutOptions): Promise<void> {
  const request = await putRequestOf(bytesOf(args), options, () => readAll(session.terminal.input))
  await session.print(putView(await session.call(procedures.put, request), session))
}

async function readAll(input: AsyncIterable<Buffer>): Promise<Buffer> {
  return Buffer.concat(await Array.fromAsync(input))
}

/** Time in which the user can interrupt the deletion of a range. */
const WARNING_MS = 2000

async function deleteKeys(session: KvSession, args: readonly string[], options: DelOptions): Promise<void> {
  const request = deleteRequestOf(bytesOf(args), options)
  if (args.length === 2 && !options.range) {
    const [key, end] = args
    session.terminal.writeError(
      `Warning: Keys between ${goQuote(key!)} and ${goQuote(end!)} will be deleted. Please interrupt the command within next 2 seconds to cancel. You can provide \`--range\` flag to avoid the delay.`,
    )
    await pause(new NodeClock({ keepsAlive: true }), WARNING_MS)
  }
  await session.print(deleteView(await session.call(procedures.deleteRange, request), session))
}
