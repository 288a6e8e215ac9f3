/**
 * Starts etcd and `loggerhead etcd` with the same command lines, alone and as a cluster of three, and uses
 * both with etcd's own client.
 */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeAll, beforeEach, describe, expect, test } from 'vitest'
import { goMissing, goProgram } from '../../test/support/harness/go.ts'
import { freePort, type Launched, runOrThrow, until } from '../../test/support/harness/process.ts'
import { type Member, membersOf, programs, startMembers } from './members.ts'
import { etcdTools } from './pair.ts'

describe.skipIf(goMissing !== undefined).each(programs)('%s', program => {
  let etcdctl: string
  let folder: string
  const running: Launched[] = []

  beforeAll(async () => {
    etcdctl = await goProgram('etcdctl', etcdTools)
    if (program === 'etcd') await goProgram('etcd', etcdTools)
  }, 600_000)

  beforeEach(async () => {
    folder = await mkdtemp(join(tmpdir(), 'loggerhead-etcd-'))
  })

  afterEach(async () => {
    for (const member of running) member.kill('SIGKILL')
    await Promise.all(running.splice(0).map(member => member.ended))
    await rm(folder, { recursive: true, force: true })
  })

  async function start(members: readonly Member[], state: 'new' | 'existing'): Promise<Launched[]> {
    const started = await startMembers(program, folder, members, state)
    running.push(...started)
    return started
  }

  const ask = ({ client }: Member, ...args: string[]) => runOrThrow(etcdctl, ['--endpoints', client, ...args])

  test('runs alone, and keeps its data', async () => {
    const [member] = (await membersOf(folder, ['alone'])) as [Member]
    const [process] = await start([member], 'new')
    expect(await ask(member, 'put', 'greeting', 'hello')).toBe('OK\n')
    process!.kill('SIGTERM')
    await process!.ended
    await start([member], 'existing')
    expect(await ask(member, 'get', 'greeting')).toBe('greeting\nhello\n')
  })

  test('runs as a cluster of three, which survives one member', async () => {
    const members = (await membersOf(folder, ['c', 'a', 'b'])) as [Member, Member, Member]
    const [first] = await start(members, 'new')
    expect(await ask(members[0], 'put', 'greeting', 'hello')).toBe('OK\n')
    for (const member of members) expect(await ask(member, 'get', 'greeting')).toBe('greeting\nhello\n')
    const listed = (await ask(members[1], 'member', 'list')).trim().split('\n')
    const describe = ({ name, peer, client }: Member) => `started, ${name}, ${peer}, ${client}, false`
    expect(listed.map(line => line.replace(/^\w+, /, '')).sort()).toEqual(members.map(describe).sort())

    first!.kill('SIGKILL')
    await first!.ended
    const again = () => ask(members[1], 'put', 'greeting', 'again').catch(() => '')
    await until('a new leader', async () => (await again()) === 'OK\n')
    await start([members[0]], 'existing')
    expect(await ask(members[0], 'get', 'greeting')).toBe('greeting\nagain\n')
  })

  test('grows from one member while it runs, and lets etcdctl promote, move and remove members', async () => {
    const [first] = (await membersOf(folder, ['m'])) as [Member]
    await start([first], 'new')
    await ask(first, 'put', 'greeting', 'hello')
    // etcd refuses changes until its members have been connected for five seconds.
    const change = (on: Member, ...args: string[]) =>
      until(`member ${args[0]}`, () => ask(on, 'member', ...args).catch(() => undefined))
    const list = async (on: Member) =>
      (await ask(on, 'member', 'list'))
        .trim()
        .split('\n')
        .map(line => line.split(', '))
    const rowOf = async ({ peer }: Member) => (await list(first)).find(row => row[3] === peer)!
    const add = async (name: string, ...flags: string[]) => {
      const [alone] = (await membersOf(folder, [name])) as [Member]
      const printed = await change(first, 'add', name, '--peer-urls', alone.peer, ...flags)
      const member = {
        ...alone,
        args: [...alone.args, '--initial-cluster', /CLUSTER="(.*)"/.exec(printed)![1]!],
      }
      if (flags.length > 0)
        expect((await rowOf(member)).slice(1)).toEqual(['unstarted', '', member.peer, '', 'true'])
      return { member, process: (await start([member], 'existing'))[0]! }
    }

    // These names come before that of the first member, whose id must not change.
    const learner = await add('a', '--learner')
    const [learnerId] = await rowOf(learner.member)
    await change(first, 'promote', learnerId!)
    const voter = await add('b')
    await expect(ask(first, 'member', 'add', 'c', '--peer-urls', voter.member.peer)).rejects.toThrow()
    expect((await list(first)).map(row => `${row[1]} ${row[2]} ${row[5]}`).sort()).toEqual(
      ['a', 'b', 'm'].map(name => `started ${name} false`),
    )

    const moved = { ...learner.member, peer: `http://127.0.0.1:${await freePort()}` }
    await change(first, 'update', learnerId!, '--peer-urls', moved.peer)
    expect((await rowOf(moved))[0]).toBe(learnerId)
    learner.process.kill('SIGTERM')
    await learner.process.ended
    const urls = ['--listen-peer-urls', moved.peer, '--initial-advertise-peer-urls', moved.peer]
    await start([{ ...moved, args: [...moved.args, ...urls] }], 'existing')

    await change(voter.member, 'remove', (await rowOf(first))[0]!)
    await running[0]!.ended
    expect((await list(moved)).map(row => row[2]).sort()).toEqual(['a', 'b'])
    await until('a leader', async () => (await ask(moved, 'put', 'other', 'v').catch(() => '')) === 'OK\n')
    expect(await ask(voter.member, 'get', 'greeting')).toBe('greeting\nhello\n')
  }, 120_000)
})
