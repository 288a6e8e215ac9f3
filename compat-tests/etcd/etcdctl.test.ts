/**
 * Sends the same commands to the key-value store and to etcd, with etcd's own client, and compares the
 * answers.
 */
import { afterAll, beforeAll, describe, test } from 'vitest'
import { goMissing, goProgram } from '../../test/support/harness/go.ts'
import { run, until } from '../../test/support/harness/process.ts'
import { expectAnswerOf } from '../support/peer-answers.ts'
import { etcdTools, type Kind, kinds, type Pair, startPair } from './pair.ts'

if (goMissing) console.error(`SKIPPED the comparison with etcd: ${goMissing}`)

describe.skipIf(goMissing !== undefined)('the key-value store answers etcdctl as etcd does', () => {
  let pair: Pair
  let etcdctl: string

  beforeAll(async () => {
    etcdctl = await goProgram('etcdctl', etcdTools)
    pair = await startPair()
    for (const kind of kinds)
      await until(`${kind} to answer`, async () => (await ask(kind, ['get', 'x'])).code === 0)
  }, 600_000)

  afterAll(() => pair?.stop())

  function ask(kind: Kind, args: readonly string[], input = '') {
    return run(etcdctl, [`--endpoints=127.0.0.1:${pair.ports[kind]}`, '--command-timeout=5s', ...args], {
      input,
    })
  }

  /** Runs commands one after another, and returns their output without what differs between two clusters. */
  async function answersOf(kind: Kind, commands: readonly Command[]): Promise<string[]> {
    const answers: string[] = []
    for (const command of commands) {
      const { args, input } = typeof command === 'string' ? { args: command, input: '' } : command
      const { stdout, stderr } = await ask(kind, args.split(' '), input)
      const error = stderr.split('\n').filter(line => !line.startsWith('{"level"'))
      answers.push([`$ ${args}`, stdout, ...error].join('\n').trim())
    }
    return answers.map(answer =>
      answer
        .replaceAll(/"(cluster_id|member_id|raft_term)":\d+/g, '"$1":0')
        .replaceAll(/"(ClusterID|MemberID|RaftTerm)" : \d+/g, '"$1" : 0'),
    )
  }

  test.each(Object.entries(scripts))('%s', { timeout: 120_000 }, (title, commands) =>
    expectAnswerOf('etcd', title, kind => answersOf(kind, commands)),
  )
})

type Command = string | { readonly args: string; readonly input: string }

const txn = (input: string): Command => ({ args: 'txn -w json', input })

/** All scripts use the same store one after another, so the revisions are compared, too. */
const scripts: Record<string, readonly Command[]> = {
  'puts, gets and deletes': [
    'put a 1',
    'put a 2 --prev-kv -w json',
    'put b 3',
    'put b/1 x',
    'put b/2 y',
    'get a -w json',
    'get a -w fields',
    'get missing -w json',
    'get b --prefix',
    'get b --prefix --limit=2 -w json',
    'get b --prefix --count-only -w json',
    'get b --prefix --keys-only -w json',
    'get a b -w json',
    'get b --from-key -w json',
    'get b --prefix --order=DESCEND --sort-by=MODIFY -w json',
    'get b --prefix --sort-by=VALUE --limit=1 -w json',
    'get a --rev=2 -w json',
    'get a --rev=999',
    'del b/ --prefix --prev-kv -w json',
    'del missing -w json',
    'put b --ignore-value',
    'put missing --ignore-value',
    'put a 5 --lease=1234abcd',
  ],
  transactions: [
    txn('value("a") = "2"\n\nput a 3\nget a\n\nget a\n\n'),
    txn('value("a") = "2"\n\nput a 3\n\nget a\nget missing\n\n'),
    txn('create("new") = "0"\n\nput new 1\n\n\n'),
    txn('mod("new") > "0"\nversion("new") = "1"\n\ndel new\nget new\n\n\n'),
    txn('\nput twice 1\nput twice 2\n\n\n'),
    txn('value("missing") = ""\n\nget a\n\nget b\n\n'),
  ],
  'locks, as etcdctl makes them': ['lock mine echo held', 'get mine --prefix', 'lock mine echo again'],
  leases: [
    'lease grant 600 --id=1',
    'lease revoke 2',
    'lease keep-alive --once 2',
    'lease timetolive 2',
    'lease timetolive 2 -w json',
  ],
  'compaction and the past': [
    'put c 1',
    'put c 2',
    'put c 3',
    'compaction 14',
    'compaction 14',
    'compaction 999',
    'get c --rev=3',
    'get a --rev=14 -w json',
    'watch c --rev=3',
  ],
  'users, roles and permissions': [
    'auth status',
    'auth enable',
    'user add root:pw',
    'user add alice:pw',
    'user grant-role alice readers',
    'role add readers',
    'role grant-permission readers read r/ --prefix',
    'role grant-permission readers readwrite w',
    'role grant-permission readers read z a',
    'role get readers',
    'user grant-role alice readers',
    'user get alice --detail',
    'put r/1 x',
    'auth enable',
    'get r/1',
    'watch r/1',
    '--user alice:wrong get r/1',
    '--user nobody:pw get r/1',
    '--user alice:pw get r/ --prefix',
    '--user alice:pw get a --from-key',
    '--user alice:pw put w 1',
    '--user alice:pw put w 2 --prev-kv',
    '--user alice:pw put r/1 1',
    '--user alice:pw del r/ --prefix',
    { args: '--user alice:pw txn', input: 'value("w") = "2"\n\nput w 3\n\nput a 1\n\n' },
    '--user alice:pw watch a',
    '--user alice:pw lock a echo held',
    '--user alice:pw user list',
    '--user alice:pw role get readers',
    '--user alice:pw compaction 3',
    '--user root:pw user delete root',
    '--user root:pw role revoke-permission readers w',
    '--user root:pw role revoke-permission readers w',
    '--user alice:pw get w',
    '--user root:pw role delete readers',
    '--user root:pw user get alice',
    '--user root:pw user delete alice',
    '--user root:pw user list',
    '--user root:pw auth disable',
    'auth status',
    'get r/1',
  ],
}
