/** The parts that the commands for users and roles have in common. */
import type { AuthChangeResponse } from './auth-procedures.ts'
import type { EtcdClient } from './etcd-client.ts'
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
export async function change(
  session: KvSession,
  done: string,
  make: (client: EtcdClient) => Promise<AuthChangeResponse>,
): Promise<void> {
  const answer = await make(await session.connect())
  await session.print(changeView(done, answer.header, session.isHex))
}
