/**
 * Moves the keys of etcd to Loggerhead and back, with snapshots that etcd's own tools save, check and
 * restore.
 */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { startBroker } from '../../test/support/harness/broker.ts'
import { goMissing, goProgram } from '../../test/support/harness/go.ts'
import {
  freePort,
  type Launched,
  launch,
  run,
  runOrThrow,
  until,
} from '../../test/support/harness/process.ts'
import { cliFor } from '../cli/command.ts'

const tools = fileURLToPath(new URL('go', import.meta.url))
const kinds = ['etcd', 'loggerhead'] as const
type Kind = (typeof kinds)[number]

if (goMissing) console.error(`SKIPPED the snapshots of etcd: ${goMissing}`)

const numbers = (count: number) => Array.from({ length: count }, (_, index) => index)
const txn = (...operations: string[]) => `\n${operations.join('\n')}\n\n\n`

/** Commands of etcdctl, each with its input. They leave keys, deleted keys and a history. */
const changes: readonly (readonly [command: string, input?: string])[] = [
  ['txn', txn(...numbers(120).map(number => `put many/${number} x${'y'.repeat(number * 9)}`))],
  ['put a 1'],
  ['put long', 'v'.repeat(100_000)],
  ['put deleted 1'],
  ['del deleted'],
  ['txn', txn('put a 2', 'del many/7', 'put b 1')],
  ['compaction 6'],
  ['put a 3'],
  ['del b'],
  ['put b 2'],
  ['del many/1 --prefix'],
]

/** Commands that show all of this, also the past. The last one shows the next revision. */
const questions = [
  'get --prefix many -w json',
  'get --from-key a -w json',
  'get a --rev=8 -w json',
  'get b --rev=9 -w json',
  'get deleted --rev=6 -w json',
  'get a --rev=5',
  'lease timetolive LEASE --keys',
  'put after 1 -w json',
]

describe.skipIf(goMissing !== undefined)('a snapshot', () => {
  const stops: (() => Promise<unknown>)[] = []
  const saved = {} as Record<Kind, string>
  /** Snapshots from before there was a lease, whose id is random. */
  const comparable = {} as Record<Kind, string>
  const leases = {} as Record<Kind, string>
  const answers = {} as Record<Kind, readonly string[]>
  let folder: string
  let etcdctl: string
  let etcdutl: string

  beforeAll(async () => {
    folder = await mkdtemp(join(tmpdir(), 'loggerhead-snapshots-'))
    etcdctl = await goProgram('etcdctl', tools)
    etcdutl = await goProgram('etcdutl', tools)
    const urls = { etcd: await startEtcd('data'), loggerhead: await startStore(join(folder, 'store')) }
    await Promise.all(
      kinds.map(async kind => {
        const ask = askAt(urls[kind])
        for (const [command, input] of changes) await ask(command, input)
        comparable[kind] = await save(urls[kind], `${kind}-comparable.db`)
        leases[kind] = (await ask('lease grant 1000')).split(' ')[1]!
        await ask(`put leased 1 --lease=${leases[kind]}`)
        saved[kind] = await save(urls[kind], `${kind}.db`)
        answers[kind] = await answersAt(urls[kind], kind)
      }),
    )
  }, 600_000)

  afterAll(async () => {
    await Promise.all(stops.map(stop => stop()))
    await rm(folder, { recursive: true, force: true })
  })

  async function startEtcd(data: string): Promise<string> {
    const url = `http://127.0.0.1:${await freePort()}`
    const etcd: Launched = launch(
      await goProgram('etcd', tools),
      [
        ...['--data-dir', join(folder, data), '--listen-client-urls', url, '--advertise-client-urls', url],
        ...['--listen-peer-urls', `http://127.0.0.1:${await freePort()}`, '--log-level', 'error'],
      ],
      join(folder, 'etcd.log'),
    )
    stops.push(() => {
      etcd.kill('SIGKILL')
      return etcd.ended
    })
    await untilItAnswers(url)
    return url
  }

  /** Starts Loggerhead in a folder, whose subfolder `data` has the keys. */
  async function startStore(home: string): Promise<string> {
    const url = `http://127.0.0.1:${await freePort()}`
    const settings = { 'loggerhead.kv.listeners': url }
    const broker = await startBroker('loggerhead', { settings, folder: home })
    stops.push(() => broker.remove())
    await untilItAnswers(url)
    return url
  }

  async function untilItAnswers(url: string): Promise<void> {
    await until(
      `an answer of ${url}`,
      async () => (await run(etcdctl, [`--endpoints=${url}`, 'get', 'x'])).code === 0,
    )
  }

  async function save(url: string, name: string): Promise<string> {
    const file = join(folder, name)
    await runOrThrow(etcdctl, [`--endpoints=${url}`, 'snapshot', 'save', file])
    return file
  }

  function askAt(url: string) {
    return async (command: string, input = '') => {
      const { stdout, stderr } = await run(etcdctl, [`--endpoints=${url}`, ...command.split(' ')], { input })
      const errors = stderr.split('\n').filter(line => !line.startsWith('{"level"'))
      return [stdout, ...errors].join('\n').trim()
    }
  }

  /**
   * Returns the answers to all questions, without what differs between two clusters. The keys are those of
   * `origin`.
   */
  async function answersAt(url: string, origin: Kind): Promise<readonly string[]> {
    const found: string[] = []
    for (const question of questions) found.push(await askAt(url)(question.replace('LEASE', leases[origin])))
    return found.map(answer =>
      answer
        .replaceAll(/"(cluster_id|member_id|raft_term)":\d+/g, '"$1":0')
        .replaceAll(/remaining\(\d+s\)/g, 'remaining'),
    )
  }

  test('of Loggerhead has the same keys, revisions and hash as that of etcd', async () => {
    const [ours, theirs] = await Promise.all(
      [comparable.loggerhead, comparable.etcd].map(async file => {
        const status = JSON.parse(await runOrThrow(etcdutl, ['snapshot', 'status', file, '-w', 'json']))
        const hash = JSON.parse(await runOrThrow(etcdutl, ['hashkv', file, '-w', 'json']))
        return { revision: status.revision, keys: status.totalKey, ...hash }
      }),
    )
    expect(ours).toEqual(theirs)
    expect(ours.keys).toBeGreaterThan(50)
  })

  test('of Loggerhead is restored by etcd', async () => {
    const data = join(folder, 'from-loggerhead')
    await runOrThrow(etcdutl, ['snapshot', 'restore', saved.loggerhead, '--data-dir', data])
    expect(await answersAt(await startEtcd('from-loggerhead'), 'loggerhead')).toEqual(answers.loggerhead)
  })

  test('of etcd is restored by Loggerhead, but not over other keys', async () => {
    const home = join(folder, 'from-etcd')
    const cli = cliFor('no broker')
    const restore = ['kv', 'restore', saved.etcd, '--data', join(home, 'data'), '--keep-revision', '--json']
    const { code, lines, errors } = await cli(restore)
    expect({ code, errors }).toEqual({ code: 0, errors: [] })
    expect(lines).toEqual([{ revision: 12, keys: 92, leases: 1 }])
    expect((await cli(restore)).errors).toEqual([expect.stringContaining('is not empty')])
    expect(await answersAt(await startStore(home), 'etcd')).toEqual(answers.etcd)
  })
})
