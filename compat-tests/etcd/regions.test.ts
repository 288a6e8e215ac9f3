/**
 * Lets etcd's own clients use three members whose regions split, merge and move all the time. The Go client
 * must get the answers that were recorded from etcd for `go-client.test.ts`. Runs only with `--long`.
 */
import { mkdtemp, readFile, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { RegionChanger } from '../../test/support/clients/region-changer.ts'
import { commitSeed } from '../../test/support/harness/commit.ts'
import { goMissing, goProgram } from '../../test/support/harness/go.ts'
import { type Launched, launch, runOrThrow, until } from '../../test/support/harness/process.ts'
import { readRecording } from '../support/recordings.ts'
import { membersOf, startMembers } from './members.ts'
import { etcdTools } from './pair.ts'

if (goMissing) console.error(`SKIPPED etcd's clients on regions: ${goMissing}`)

const flags = ['--watch-progress-notify-interval=1s', '--election-timeout=2000']
const timeout = 600_000
const recorded = readRecording('etcd/go-client.test.ts')!.answers

/** Three members, and an operator who changes their regions. */
class ChangingStore {
  folder = ''
  endpoints: string[] = []
  processes: Launched[] = []
  readonly #refusals: string[] = []
  #changer: RegionChanger | undefined

  /** Begins with half of the most regions. They begin at some of the `borders`. */
  async start(borders: readonly string[], regionsMax: number): Promise<void> {
    this.folder = await mkdtemp(join(tmpdir(), 'loggerhead-etcd-regions-'))
    const members = await membersOf(this.folder, ['a', 'b', 'c'], flags)
    this.processes = await startMembers('loggerhead etcd', this.folder, members)
    this.endpoints = members.map(({ client }) => new URL(client).host)
    const options = { endpoints: this.endpoints, seed: commitSeed, refusals: this.#refusals, pauseMs: 20 }
    this.#changer = new RegionChanger({ ...options, borders: () => borders, regionsMax })
    await this.#changer.start(regionsMax / 2, 60_000)
  }

  get merges(): number {
    return this.#changer!.counts.merges
  }

  async expectSoundRegions(): Promise<void> {
    await this.#changer!.stop()
    process.stderr.write(`changes of regions: ${JSON.stringify(this.#changer!.counts)}\n`)
    await this.#changer!.whenSound(30_000)
    expect(this.#refusals).toEqual([])
    expect(this.merges).toBeGreaterThan(0)
  }

  async remove(): Promise<void> {
    for (const member of this.processes) member.kill('SIGKILL')
    await Promise.all([this.#changer?.stop(), ...this.processes.map(({ ended }) => ended)])
    await rm(this.folder, { recursive: true, force: true })
  }
}

describe.skipIf(goMissing)("while regions change, etcd's Go client", { timeout }, () => {
  const store = new ChangingStore()
  let lines: { readonly scenario: string; readonly answer?: unknown; readonly error?: string }[]

  beforeAll(async () => {
    const client = await goProgram('etcd-client')
    // The keys of a scenario begin with its title.
    const names = Object.keys(recorded).map(
      title => `etcd-client-${title.toLowerCase().replaceAll(/\W+/g, '-')}`,
    )
    await store.start(
      names.flatMap(name => ['/', '/3', '/a/2', '/b'].map(end => name + end)),
      48,
    )
    const args = [store.endpoints.map(one => `http://${one}`).join(','), String(store.processes[0]!.pid)]
    const output = await runOrThrow(client, args, { timeoutMs: 150_000 })
    lines = output
      .trim()
      .split('\n')
      .map(line => JSON.parse(line))
  }, timeout)

  afterAll(() => store.remove(), timeout)

  test.each(Object.keys(recorded))('%s', title => {
    const { answer, error } = lines.find(({ scenario }) => scenario === title)!
    expect(error).toBeUndefined()
    expect(answer).toEqual(recorded[title])
  })

  test('leaves sound regions', () => store.expectSoundRegions())
})

describe.skipIf(goMissing)('while regions change, etcdctl', { timeout }, () => {
  const store = new ChangingStore()
  const keys = ['a', 'b', 'c', 'd', 'e', 'f'].map(name => `keys/${name}`)
  let etcdctl: string
  const options = () => [`--endpoints=${store.endpoints}`, '--command-timeout=20s']
  const ask = (args: string, input = '') => runOrThrow(etcdctl, [...options(), ...args.split(' ')], { input })
  const revisionOf = (json: string): number => JSON.parse(json).header.revision

  beforeAll(async () => {
    etcdctl = await goProgram('etcdctl', etcdTools)
    await store.start(keys, 6)
  }, timeout)

  afterAll(() => store.remove(), timeout)

  /** Writes all keys at once, and removes them. Returns what a watch must print for that. */
  async function writeAndRemove(value: string, hasLease: boolean): Promise<string[]> {
    const lease = hasLease ? (await ask('lease grant 600')).split(' ')[1] : '0'
    const puts = keys.map(key => `put ${key} ${value} --lease=${lease}\n`).join('')
    const revision = revisionOf(await ask('txn -w json', `\n${puts}\n\n`))
    const pairs = keys.map(key => `${key}\n${value}\n`)
    expect(await ask('get keys/ --prefix')).toBe(pairs.join(''))
    expect(await ask('get keys/ --prefix --order=DESCEND --limit=2')).toBe(pairs[5]! + pairs[4]!)
    if (hasLease) await ask(`lease revoke ${lease}`)
    else expect(await ask('del keys/ --prefix')).toBe(`${keys.length}\n`)
    expect(await ask('get keys/ --prefix')).toBe('')
    expect(await ask(`get keys/ --prefix --rev=${revision}`)).toBe(pairs.join(''))
    return [...pairs.map(pair => `PUT\n${pair}`), ...keys.map(key => `DELETE\n${key}\n\n`)]
  }

  test('writes, reads, deletes and watches keys of several regions at once', async () => {
    const log = join(store.folder, 'watch.log')
    const first = revisionOf(await ask('put first 1 -w json'))
    const watch = launch(etcdctl, [...options(), 'watch', 'keys/', '--prefix', `--rev=${first}`], log)
    onTestFinished(() => void watch.kill('SIGKILL'))
    let expected = ''
    for (let turn = 0; turn < 10 || store.merges < 10; turn++)
      expected += (await writeAndRemove(`value-${turn}`, turn % 2 === 1)).join('')
    await until('the watch', async () => (await readFile(log, 'utf8')).length >= expected.length)
    expect(await readFile(log, 'utf8')).toBe(expected)
  })

  test('leaves sound regions', () => store.expectSoundRegions())
})
