/**
 * Runs the tests of Kubernetes' storage layer against etcd and Loggerhead, alone and as a cluster of three.
 * The API server of Kubernetes keeps everything in this layer. The tests are its own; only the file that
 * starts etcd is another one (`kubernetes/test_server.go`), and a timeout is longer.
 *
 * To compile them takes minutes. Therefore, they run only with `--long`.
 */
import { cp, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { beforeAll, describe, expect, test } from 'vitest'
import { cacheFolder, ensureCached } from '../../test/support/harness/cache-folder.ts'
import { goMissing } from '../../test/support/harness/go.ts'
import { run, runOrThrow } from '../../test/support/harness/process.ts'
import { type EtcdProgram, membersOf, startMembers } from './members.ts'

const version = 'v0.37.3'
const module = `k8s.io/apiserver@${version}`
const storage = join('pkg', 'storage', 'etcd3')
const timeoutMs = 1_800_000

/** Some tests need news of quiet watches. On a busy machine, members should not look for a new leader. */
const memberFlags = ['--watch-progress-notify-interval=1s', '--election-timeout=2000']

/**
 * Tests that need the first revisions of a store, as patterns of `go test`. Each has members of its own; all
 * other tests share their members.
 */
const ofNewStore = [
  '^TestTooLargeResourceVersionErrorForWatchList$',
  ...['false', 'true'].flatMap(isStreaming =>
    ['', 'WithConcurrentDecode'].map(
      form => `^TestWatch$/^RangeStream=${isStreaming}$/^WatchSemantics${form}$`,
    ),
  ),
]

/**
 * How long a test waits for a compaction. The tests have 100 ms, which is too little on a busy machine, also
 * for etcd.
 */
const patience = { from: 'waitTimeout = 100 * waitDelay', to: 'waitTimeout = 10_000 * waitDelay' }

/** Copies the module, compiles its tests, and returns the folder of the tests. */
async function compileTests(): Promise<string> {
  const folder = join(cacheFolder, `kubernetes-${version}`)
  const tests = join(folder, storage)
  const go = { cwd: '/', env: { ...process.env, GOTOOLCHAIN: 'auto', GOFLAGS: '-mod=mod' }, timeoutMs }
  await ensureCached(folder, async partial => {
    const { Dir: source } = JSON.parse(await runOrThrow('go', ['mod', 'download', '-json', module], go))
    await cp(source, partial, { recursive: true })
    // The files of a module are read-only.
    await runOrThrow('chmod', ['-R', 'u+w', partial])
  })
  const ours = fileURLToPath(new URL('kubernetes/test_server.go', import.meta.url))
  await writeFile(join(tests, 'testserver', 'test_server.go'), await readFile(ours))
  const compaction = join(tests, 'compact_test.go')
  const source = (await readFile(compaction, 'utf8')).replace(patience.from, patience.to)
  if (!source.includes(patience.to)) throw new Error(`${compaction} has another timeout than expected`)
  await writeFile(compaction, source)
  await runOrThrow('go', ['test', '-c', '-vet=off', '-o', 'storage.test', '.'], { ...go, cwd: tests })
  return tests
}

/** Starts members, runs tests with them, and returns the outcome of each. */
async function play(tests: string, program: EtcdProgram, count: number, flag: string): Promise<string[]> {
  const folder = await mkdtemp(join(tmpdir(), 'loggerhead-kubernetes-'))
  const members = await membersOf(folder, ['a', 'b', 'c'].slice(0, count), memberFlags)
  const started = await startMembers(program, folder, members)
  try {
    const env = { ...process.env, ETCD_ENDPOINTS: members.map(({ client }) => client).join(',') }
    const flags = ['-test.v', '-test.timeout=25m', flag]
    const options = { cwd: tests, env, timeoutMs }
    const { code, stdout } = await run(join(tests, 'storage.test'), flags, options)
    const lines = stdout.split('\n')
    const outcomes = lines.filter(line => /^ *--- /.test(line))
    if (code === 0) return outcomes
    console.error(lines.filter(line => !/^(=== | *--- PASS)/.test(line)).join('\n'))
    return [...outcomes, `exit ${code}`]
  } finally {
    for (const member of started) member.kill('SIGKILL')
    await Promise.all(started.map(({ ended }) => ended))
    await rm(folder, { recursive: true, force: true })
  }
}

const isFailure = (outcome: string) => !outcome.trimStart().startsWith('--- PASS')

describe.skipIf(goMissing !== undefined)("the tests of Kubernetes' storage layer pass with", () => {
  let tests: string

  beforeAll(async () => {
    tests = await compileTests()
  }, timeoutMs)

  test.each<[EtcdProgram, number]>([
    ['etcd', 1],
    ['loggerhead etcd', 1],
    ['loggerhead etcd', 3],
  ])('%s, with members: %i', { timeout: timeoutMs }, async (program, count) => {
    const outcomes = await play(tests, program, count, `-test.skip=${ofNewStore.join('|')}`)
    for (const pattern of ofNewStore)
      outcomes.push(...(await play(tests, program, count, `-test.run=${pattern}`)))
    expect(outcomes.filter(isFailure)).toEqual([])
    expect(outcomes.length).toBeGreaterThan(400)
  })
})
