/**
 * Runs the same command lines with etcdctl and with `loggerhead kv`, and compares output, errors and exit
 * codes. Each of the two has an etcd of its own, so that both see the same revisions.
 */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { runCommand } from '../../test/support/clients/command-line.ts'
import { goMissing, goProgram } from '../../test/support/harness/go.ts'
import {
  type Finished,
  freePort,
  type Launched,
  launch,
  run,
  until,
} from '../../test/support/harness/process.ts'

const tools = fileURLToPath(new URL('go', import.meta.url))
const loggerhead = fileURLToPath(new URL('../../bin/loggerhead.js', import.meta.url))
const kinds = ['etcdctl', 'loggerhead'] as const
type Kind = (typeof kinds)[number]

if (goMissing) console.error(`SKIPPED the comparison with etcdctl: ${goMissing}`)

interface Etcd extends Launched {
  readonly endpoint: string
}

/** The arguments of a command, separated by spaces, and its standard input. */
type CommandLine = string | { readonly args: string; readonly input: string }

describe.skipIf(goMissing !== undefined)('loggerhead kv does what etcdctl does', () => {
  let folder: string
  let etcdctl: string
  const etcds = {} as Record<Kind, Etcd>

  beforeAll(async () => {
    folder = await mkdtemp(join(tmpdir(), 'loggerhead-kv-command-'))
    etcdctl = await goProgram('etcdctl', tools)
    for (const kind of kinds) etcds[kind] = await startEtcd(kind)
    for (const kind of kinds) {
      const { endpoint } = etcds[kind]
      await until('etcd to answer', async () => (await askEtcdctl(endpoint, ['get', 'x'], '')).code === 0)
    }
  }, 600_000)

  afterAll(async () => {
    for (const etcd of Object.values(etcds)) {
      etcd.kill('SIGKILL')
      await etcd.ended
    }
    await rm(folder, { recursive: true, force: true })
  })

  async function startEtcd(name: string): Promise<Etcd> {
    const endpoint = `127.0.0.1:${await freePort()}`
    const url = `http://${endpoint}`
    const peer = `http://127.0.0.1:${await freePort()}`
    const args = [
      ...['--data-dir', join(folder, name), '--listen-client-urls', url, '--advertise-client-urls', url],
      ...['--listen-peer-urls', peer, '--initial-advertise-peer-urls', peer],
      ...['--initial-cluster', `default=${peer}`, '--log-level', 'error'],
    ]
    return { ...launch(await goProgram('etcd', tools), args, join(folder, `${name}.log`)), endpoint }
  }

  async function askEtcdctl(endpoint: string, args: readonly string[], input: string): Promise<Finished> {
    const env = { ...process.env, ETCDCTL_ENDPOINTS: endpoint }
    const { stderr, ...result } = await run(etcdctl, args, { input, env })
    return { ...result, stderr: stderr.replaceAll(/^\{"level".*\n/gm, '') }
  }

  /** Runs a command in this process, which is faster than a process for each. */
  async function askLoggerhead(endpoint: string, args: readonly string[], input: string): Promise<Finished> {
    const env = { ETCDCTL_ENDPOINTS: endpoint }
    const { code, bytes, notes } = await runCommand(['kv', ...args], { input, env })
    return { code, stdout: bytes.toString(), stderr: notes.map(note => `${note}\n`).join('') }
  }

  /** Runs commands one after another, and returns their results without what differs between two clusters. */
  async function resultsOf(
    kind: Kind,
    lines: readonly CommandLine[],
    { endpoint }: Etcd = etcds[kind],
  ): Promise<string[]> {
    const ask = kind === 'etcdctl' ? askEtcdctl : askLoggerhead
    const results: string[] = []
    for (const line of lines) {
      const { args, input } = typeof line === 'string' ? { args: line, input: '' } : line
      const { code, stdout, stderr } = await ask(endpoint, args.split(' '), input)
      results.push(neutral(`$ ${args}\n${input}\n${stdout}\n${stderr}exit ${code}`, endpoint))
    }
    return results
  }

  test.each(Object.entries(scripts))('%s', { timeout: 120_000 }, async (_, lines) => {
    const [expected, results] = await Promise.all(kinds.map(kind => resultsOf(kind, lines)))
    expect(results).toEqual(expected)
  })

  test('runs a program while it holds a lock, and has its exit code', { timeout: 120_000 }, async () => {
    const args = ['lock', 'job', '--', 'sh', '-c', 'echo "$ETCD_LOCK_REV"; exit 7']
    const commands = { etcdctl: [etcdctl], loggerhead: [process.execPath, loggerhead, 'kv'] }
    const [expected, result] = await Promise.all(
      kinds.map(async kind => {
        const [program, ...first] = commands[kind]
        const env = { ...process.env, ETCDCTL_ENDPOINTS: etcds[kind].endpoint }
        return await run(program!, [...first, ...args], { env })
      }),
    )
    expect(result).toEqual(expected)
    expect(result).toMatchObject({ code: 7, stdout: expect.stringMatching(/^\d+\n$/) })
  })

  test('shows the same cluster', { timeout: 120_000 }, async () => {
    const [expected, results] = await Promise.all(
      kinds.map(kind => resultsOf(kind, clusterCommands, etcds.etcdctl)),
    )
    expect(results).toEqual(expected)
  })
})

function neutral(text: string, endpoint: string): string {
  return text
    .replaceAll(endpoint, 'ENDPOINT')
    .replaceAll(/"(cluster_id|member_id)":"?\w+"?/g, '"$1":0')
    .replaceAll(/"(ClusterID|MemberID)" : \w+/g, '"$1" : 0')
    .replaceAll(/\b[\d.]+(?:µ|m)?s\b/g, 'TIME')
}

const clusterCommands = [
  ...['simple', 'fields', 'json', 'table'].flatMap(format => [
    `member list -w ${format}`,
    `endpoint status -w ${format}`,
    `endpoint hashkv -w ${format}`,
  ]),
  'member list -w json --hex',
]

const txn = (input: string, options = ''): CommandLine => ({ args: `txn${options}`, input })

const scripts: Record<string, readonly CommandLine[]> = {
  'writes and reads keys in each format': [
    'put a 1',
    'put a 2 --prev-kv',
    'put a é<>"\\ --prev-kv=true -w json',
    { args: 'put a/b', input: 'two\nlines\x01' },
    'get a -w json',
    '-w fields get a --prefix --hex',
    'get a --prefix --hex',
    'get a b --keys-only',
    'get a --from-key --order=DESCEND --sort-by=modify --print-value-only',
    'get a --count-only -w fields',
    'get a --rev=2 --consistency=s',
    'del a --prefix --prev-kv -w fields',
    'del a b --range -w json',
  ],
  'refuses wrong arguments': [
    'get',
    'get a --rev=99',
    'get a --prefix --from-key',
    'get a b --prefix',
    'get a --order=up',
    'get a --consistency=x',
    'get a --count-only',
    'get a -w table',
    'get a -w xml',
    'put a',
    'put a 1 --lease=zz',
    'put a 1 --lease=77',
    'put missing --ignore-value',
    'txn a',
  ],
  'reads transactions': [
    txn('value("a") = ""\n\nput a 1\n\nput \'b c\' "\\x41\\n" --prev-kv\nget a --prefix\ndel d\n\n'),
    txn('mod("b c") > "0"\nver("b c") != "2"\n\nget --prefix ""\nput b 2\n\n\n', ' -w json'),
    txn('c("b") < "5"\n\nget b\n\nput b 3\n\n', ' -i -w fields'),
    txn('value(a) = "1"\n\n\n\n'),
    txn('size("a") = "1"\n\n\n\n'),
    txn('\nget\n\n\n'),
    txn('\nput twice 1\nput twice 2\n\n\n'),
    txn('value("a") = "1"\n'),
  ],
  'grants, renews and revokes leases': [
    'lease grant x',
    'lease revoke 5',
    'lease revoke x',
    'lease timetolive 5',
    'lease timetolive 5 -w json',
    'lease keep-alive --once 5',
    'lease keep-alive 5',
    'lease list',
    'lease list -w json',
    'lease grant 600 -w table',
  ],
  'compacts, and refuses what is compacted': [
    'put c 1',
    'put c 2',
    'compaction 3',
    'compaction 3 --physical',
    'compaction 999',
    'compaction x',
    'get c --rev=2',
    'watch c --rev=2',
    'watch c --rev=2 -w json',
    'watch',
    'watch a b --prefix',
    'watch a --',
  ],
  'looks after the servers': [
    'defrag',
    'endpoint health --cluster',
    'endpoint health -w json',
    'alarm list',
    'alarm disarm -w json',
    'alarm list x',
    'snapshot save',
  ],
  'keeps users and roles, and logs in': [
    'role add reader',
    'role grant-permission reader read foo fop',
    'role grant-permission reader readwrite --prefix a/',
    'role grant-permission reader write --from-key x',
    'role grant-permission reader read',
    'role grant-permission reader all foo',
    ...['simple', 'json', 'fields', 'table'].map(format => `role get reader -w ${format}`),
    'user add alice:turtle',
    { args: 'user add bob --interactive=false', input: 'turtle\n' },
    'user add carol --no-password',
    'user grant-role alice reader',
    'user grant-role alice',
    'user get alice --detail',
    'user get alice -w json',
    'user get carol',
    'user revoke-role alice',
    'auth enable',
    'user add root:hare',
    'auth enable',
    'auth status',
    'get a/b',
    'get a/b --user alice:turtle',
    'put b 1 --user alice --password turtle',
    'get a/b --user alice:hare',
    { args: 'user passwd alice --interactive=false --user root:hare', input: 'hare\n' },
    'get a/b --user alice:hare',
    'role revoke-permission reader a/ --prefix --user root:hare',
    'role revoke-permission reader x --from-key --user root:hare',
    'role get reader --user root:hare',
    'user delete carol --user root:hare -w json',
    'role delete reader --user root:hare',
    'user list --user root:hare',
    'role list --user root:hare -w json',
    'auth disable --user root:hare',
    'auth disable x',
    'get a/b --user alice:hare',
  ],
}
