/** The parts that the commands for users and roles have in common. */
import type { EncodableMessage, ProtobufFields } from '../../protocol/protobuf/protobuf-message.ts'
import type { AuthChangeFields } from './auth-procedures.ts'
import type { EtcdProcedure } from './etcd-client.ts'
import { changeView } from './header-view.ts'
import { badArguments } from './kv-failure.ts'
import type { KvSession } from './kv-session.ts'

/** Returns the arguments as a list of exactly this length. */
export function requireArguments<Names extends readonly string[]>(
  args: readonly string[],
  count: Names['length'],
  complaint: string,
): Names {
  if (args.length !== count) throw badArguments(complaint)
  return args as Names
}

/** Makes a change, and prints that it was made. */
export async function change<Request extends ProtobufFields>(
  session: KvSession,
  done: string,
  procedure: EtcdProcedure<Request, AuthChangeFields>,
  request: EncodableMessage<Request>,
): Promise<void> {
  const answer = await session.call(procedure, request)
  await session.print(changeView(done, answer.header, session.isHex))
}
