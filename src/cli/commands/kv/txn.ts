/** `loggerhead kv txn` */
import { procedures } from '../../kv/etcd-client.ts'
import { type EtcdctlCommand, withSession } from '../../kv/etcdctl-command.ts'
import { transactionView } from '../../kv/key-value-views.ts'
import { badArguments } from '../../kv/kv-failure.ts'
import type { KvSession } from '../../kv/kv-session.ts'
import { parseCompare, parseOperation, readTransactionPart } from '../../kv/transaction-input.ts'
import type { Terminal } from '../../terminal.ts'
import { linesOf } from '../../terminal.ts'

const example = `
Standard input has three parts. Each ends with an empty line:

  mod("key") > "0"          comparisons: value, version, create, mod or lease; = != < >

  put key "new value"       operations if all comparisons succeed: get, put, del

  put key "first value"     operations if any comparison fails
  get other

`

export function addTransactionCommand(kv: EtcdctlCommand, terminal: Terminal): void {
  kv.addVerb('txn', '', 'compare and write several keys atomically')
    .option('-i, --interactive', 'prompt for each part')
    .addHelpText('after', example)
    .action(withSession(terminal, transact))
}

async function transact(
  session: KvSession,
  args: readonly string[],
  { interactive }: { interactive?: boolean },
): Promise<void> {
  if (args.length > 0) throw badArguments('txn command does not accept argument')
  const lines = linesOf(session.terminal.input)
  const prompt = async (text: string) => {
    if (interactive) await session.printLines([text])
  }
  try {
    await prompt('compares:')
    const compare = await readTransactionPart(lines, parseCompare)
    await prompt('success requests (get, put, del):')
    const success = await readTransactionPart(lines, parseOperation)
    await prompt('failure requests (get, put, del):')
    const failure = await readTransactionPart(lines, parseOperation)
    const response = await session.call(procedures.transact, { compare, success, failure })
    await session.print(transactionView(response, session))
  } finally {
    session.terminal.closeInput()
  }
}
