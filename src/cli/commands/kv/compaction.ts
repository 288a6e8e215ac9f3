/** `loggerhead kv compaction` */
import { procedures } from '../../kv/etcd-client.ts'
import { type EtcdctlCommand, withSession } from '../../kv/etcdctl-command.ts'
import { parseInteger } from '../../kv/go-text.ts'
import { badArguments } from '../../kv/kv-failure.ts'
import type { KvSession } from '../../kv/kv-session.ts'
import type { Terminal } from '../../terminal.ts'

export function addCompactionCommand(kv: EtcdctlCommand, terminal: Terminal): void {
  kv.addVerb('compaction', '<revision>', 'discard the history before a revision')
    .option('--physical', 'wait until the old revisions are deleted; kv defrag then erases them from disk')
    .action(withSession(terminal, compact))
}

async function compact(
  session: KvSession,
  args: readonly string[],
  { physical }: { physical?: boolean },
): Promise<void> {
  if (args.length !== 1) throw badArguments('compaction command needs 1 argument')
  const revision = Number(parseInteger(args[0]!))
  await session.call(procedures.compact, { revision, physical })
  await session.printLines([`compacted revision ${revision}`], { revision })
}
