/**
 * Runs the scenarios of etcd's own Go client, and of the packages that come with it, against three members of
 * etcd and of Loggerhead, and compares the answers.
 */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { beforeAll, describe, expect, test } from 'vitest'
import { goMissing, goProgram } from '../../test/support/harness/go.ts'
import { runOrThrow } from '../../test/support/harness/process.ts'
import { expectAnswerOf } from '../support/peer-answers.ts'
import { type EtcdProgram, membersOf, programs, startMembers } from './members.ts'

if (goMissing) console.error(`SKIPPED the comparison with etcd: ${goMissing}`)

const scenarios = [
  'reads with every option',
  'compares, writes and reads in nested transactions',
  'reports errors as the client knows them',
  'uses the requests of Kubernetes',
  'watches the past and the present',
  'learns how far a quiet watch is',
  'puts the fragments of a large change together',
  'goes on with watches and leases on a new connection',
  'keeps leases alive, and lets them end',
  'locks with sessions',
  'elects a leader',
  'runs software transactions with every isolation level',
  'waits at barriers and in queues',
  'stays within a namespace',
  'reads in order from any endpoint',
  'mirrors a prefix',
  'caches the keys that it leases',
  'finds services by their name',
  'describes the members, and saves a snapshot',
  'learns that the past is gone',
  'makes another member the leader',
  'goes on with the other endpoints when one dies',
]

/** The line that the program prints for a scenario. */
interface Line {
  readonly scenario: string
  readonly answer?: unknown
  readonly error?: string
  readonly seconds: number
}

/** On a busy machine, members answer late. They should not look for a new leader then. */
const flags = ['--watch-progress-notify-interval=1s', '--election-timeout=2000']

/** Starts a cluster, and returns what the client experiences with it. */
async function play(program: EtcdProgram, client: string): Promise<Map<string, Line>> {
  const folder = await mkdtemp(join(tmpdir(), 'loggerhead-etcd-'))
  const members = await membersOf(folder, ['a', 'b', 'c'], flags)
  const started = await startMembers(program, folder, members)
  try {
    const urls = members.map(member => member.client).join(',')
    const output = await runOrThrow(client, [urls, String(started[0]!.pid)], { timeoutMs: 150_000 })
    const lines = output.split('\n').filter(line => line !== '')
    return new Map(lines.map(line => JSON.parse(line) as Line).map(line => [line.scenario, line]))
  } finally {
    for (const member of started) member.kill('SIGKILL')
    await Promise.all(started.map(member => member.ended))
    await rm(folder, { recursive: true, force: true })
  }
}

describe.skipIf(goMissing !== undefined)("etcd's Go client", () => {
  const played = {} as Record<EtcdProgram, Map<string, Line>>

  beforeAll(async () => {
    const client = await goProgram('etcd-client')
    await Promise.all(programs.map(async program => (played[program] = await play(program, client))))
  }, 600_000)

  test.each(scenarios)('%s', scenario =>
    expectAnswerOf('etcd', scenario, async kind => {
      const line = played[kind === 'etcd' ? kind : 'loggerhead etcd'].get(scenario)
      expect(line?.error, `against ${kind}`).toBeUndefined()
      expect(line).toMatchObject({ answer: expect.anything() })
      return line?.answer
    }),
  )

  test('has no scenario without a test', () => {
    expect([...played['loggerhead etcd'].keys()].toSorted()).toEqual(scenarios.toSorted())
  })
})
