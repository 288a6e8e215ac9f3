/**
 * Lets a real API server of Kubernetes keep 10,000 objects in three members, 70 large secrets among them. The
 * server compacts the store every few seconds, members are killed, and the server starts again.
 *
 * With its watch cache, the server reads the store only when it starts. So everything is done once more
 * without the cache. Then both are repeated while the store's regions split, merge and move.
 * The tests build on each other, and run only with `--long`. Variables change them:
 *
 * - KUBE_OBJECTS and KUBE_SECRETS: the number of all objects, and of the large secrets among them.
 * - KUBE_STORE=etcd: uses etcd, as the control.
 * - KUBE_LOGS: a folder into which the logs are copied.
 */
import { createHash, randomBytes } from 'node:crypto'
import { copyFile, glob, mkdir, mkdtemp, readFile, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { RegionChanger } from '../../test/support/clients/region-changer.ts'
import { commitSeed } from '../../test/support/harness/commit.ts'
import { type Launched, sleep, until } from '../../test/support/harness/process.ts'
import { ApiServer, installApiServer, type KubeObject } from './api-server.ts'
import { type EtcdProgram, type Member, membersOf, startMembers } from './members.ts'

const { KUBE_OBJECTS = 10_000, KUBE_SECRETS = 70, KUBE_STORE, KUBE_LOGS } = process.env
const program: EtcdProgram = KUBE_STORE === 'etcd' ? 'etcd' : 'loggerhead etcd'
/** A list in pages fails if it takes longer than this interval. */
const compaction = '--etcd-compaction-interval=10s'
/** The API server's caches need news of quiet watches. A busy machine should not cause elections. */
const memberFlags = ['--watch-progress-notify-interval=5s', '--election-timeout=2000']
const timeout = 600_000

let folder: string
let members: Member[]
let processes: Launched[] = []
let server: ApiServer

const versionOf = ({ metadata }: KubeObject) => Number(metadata.resourceVersion)
const digestOf = ({ data }: KubeObject) => createHash('sha256').update(data!.value!).digest('hex')
const summaryOf = (object: KubeObject) => `${object.metadata.name} ${versionOf(object)} ${digestOf(object)}`

/** The objects of one kind, and what the test knows about them. */
class Objects {
  readonly #path: string
  readonly #count: number
  readonly #bytes: number
  /** The summaries of the objects by name, as their creation and the watch have shown them. */
  readonly #known = new Map<string, string>()
  /** The changes that the server has confirmed, and those that the watch has seen. */
  readonly #confirmed: string[] = []
  readonly #seen = new Set<string>()
  #changes = 0

  constructor(kind: string, count: number, bytes: number) {
    this.#path = `/api/v1/namespaces/proof/${kind}`
    this.#count = count
    this.#bytes = bytes
  }

  async create(writers: number): Promise<void> {
    const write = async (_: unknown, first: number) => {
      for (let number = first; number < this.#count; number += writers) {
        const created = await server.call('POST', this.#path, this.#newObject(`object-${number}`))
        this.#known.set(created.metadata.name, summaryOf(created))
      }
    }
    await Promise.all(Array.from({ length: writers }, write))
  }

  /** Expects that a list has exactly the known objects, in the order of their names. */
  async expectList(limit?: number): Promise<void> {
    const { items } = await server.list(this.#path, limit)
    const names = [...this.#known.keys()].sort()
    expect(items.map(summaryOf)).toEqual(names.map(name => this.#known.get(name)))
  }

  /** Changes and watches the objects until `story` is over. Expects that the watch sees every change. */
  async expectWatch(story: Promise<void>, writers: number, pauseMs: number): Promise<void> {
    const { resourceVersion } = (await server.call('GET', `${this.#path}?limit=1`)).metadata
    const last = `last-${resourceVersion}`
    let isOver = false
    const write = async () => {
      // While there is no leader, a write fails, and may have been carried out all the same.
      while (!isOver) await this.#change().then(() => sleep(pauseMs), recordFailure)
    }
    const writeAll = async () => {
      const writing = Array.from({ length: writers }, write)
      await story.finally(() => (isOver = true))
      await Promise.all(writing)
      await server.call('POST', this.#path, this.#newObject(last))
    }
    await Promise.all([writeAll(), this.#follow(Number(resourceVersion), last)])
    expect(this.#confirmed.length).toBeGreaterThan(10)
    expect(this.#confirmed.splice(0).filter(change => !this.#seen.has(change))).toEqual([])
  }

  /** Replaces an object, or creates one and deletes it again. */
  async #change(): Promise<void> {
    const number = this.#changes++
    if (number % 3 > 0) {
      const name = `object-${(number * 7_919) % this.#count}`
      const replaced = await server.call('PUT', `${this.#path}/${name}`, this.#newObject(name))
      this.#confirmed.push(`MODIFIED ${summaryOf(replaced)}`)
      return
    }
    const name = `passing-${number}`
    this.#confirmed.push(`ADDED ${summaryOf(await server.call('POST', this.#path, this.#newObject(name)))}`)
    await server.call('DELETE', `${this.#path}/${name}`)
    this.#confirmed.push(`DELETED ${name}`)
  }

  /** Applies the changes after a version, until the object `last` appears. */
  async #follow(after: number, last: string): Promise<void> {
    for (let version = after; ;) {
      for await (const { type, object } of server.watch(this.#path, `${version}`)) {
        if (type === 'ERROR') throw new Error(`the watch after ${version} failed: ${JSON.stringify(object)}`)
        const { name } = object.metadata
        expect(versionOf(object)).toBeGreaterThan(version)
        expect(this.#known.has(name), `${name} exists before it is ${type}`).toBe(type !== 'ADDED')
        version = versionOf(object)
        this.#seen.add(`${type} ${type === 'DELETED' ? name : summaryOf(object)}`)
        if (type === 'DELETED') this.#known.delete(name)
        else this.#known.set(name, summaryOf(object))
        if (name === last) return
      }
    }
  }

  #newObject(name: string): KubeObject {
    return { metadata: { name }, data: { value: randomBytes(this.#bytes).toString('base64') } }
  }
}

/** The writes that have failed. Only a killed member may cause that. */
const failures: string[] = []
let isMemberMissing = false

async function recordFailure(error: Error): Promise<void> {
  failures.push(`${isMemberMissing ? 'after a kill' : 'without a reason'}: ${error.message}`)
  await sleep(100)
}

interface StoreAnswer {
  readonly header?: { readonly member_id: string; readonly revision: string }
  readonly leader?: string
  readonly message?: string
}

async function askStore({ client }: Member, path: string, body = {}): Promise<StoreAnswer> {
  const answer = await fetch(`${client}/v3/${path}`, { method: 'POST', body: JSON.stringify(body) })
  return (await answer.json()) as StoreAnswer
}

/** Resolves when the API server has compacted the revision that is the newest one now. */
async function whenCompacted(member: Member): Promise<void> {
  const read = (revision = '0') => askStore(member, 'kv/range', { key: btoa('any'), revision })
  const { revision } = await until('a revision', async () => (await read()).header)
  await until('a compaction', async () => (await read(revision)).message?.includes('compacted'), 90_000, 500)
}

/** Kills the leader between compactions, and starts it again after the next one. */
async function killLeader(): Promise<void> {
  await whenCompacted(members[0]!)
  const statuses = await Promise.all(members.map(member => askStore(member, 'maintenance/status')))
  const index = statuses.findIndex(({ header, leader }) => header!.member_id === leader)
  isMemberMissing = true
  processes[index]!.kill('SIGKILL')
  await processes[index]!.ended
  await whenCompacted(members[(index + 1) % members.length]!)
  // The log of an earlier start would say that the member is ready.
  const logs = await mkdtemp(join(folder, 'restart-'))
  processes[index] = (await startMembers(program, logs, [members[index]!], 'existing'))[0]!
  await sleep(5_000)
  isMemberMissing = false
}

/** Returns the warnings and errors of the API server, each kind once and with its number. */
async function complaints(): Promise<string[]> {
  const counts = new Map<string, number>()
  for (const line of (await readFile(server.logFile, 'utf8')).split('\n')) {
    if (!/^([WEF]\d{4} |panic|\{"level":"(warn|error))/.test(line)) continue
    if (line.includes('Skipping API')) continue // these have nothing to do with the store
    const kind = line.replace(/^(\w)\d{4} \S+ +\d+/, '$1').replace(/0x[0-9a-f]+|\d+/g, 'N')
    counts.set(kind, (counts.get(kind) ?? 0) + 1)
  }
  return [...counts].map(([kind, count]) => `${count} × ${kind.slice(0, 600)}`)
}

async function keepLogs(target: string): Promise<void> {
  await mkdir(target, { recursive: true })
  for await (const path of glob('{,restart-*/}*.log', { cwd: folder }))
    await copyFile(join(folder, path), join(target, path.replace('/', '-')))
}

/** Regions begin among the objects of the test, and among those of the server itself. */
const borders = [
  ...['configmaps', 'secrets'].flatMap(kind =>
    ['object-2', 'object-4', 'object-7', 'passing-'].map(name => `/registry/${kind}/proof/${name}`),
  ),
  ...['/registry/clusterroles/system:', '/registry/leases/', '/registry/masterleases/', 'compact_rev_key'],
]

/** Lets the regions change during the tests of the current suite. */
function changeRegions(): void {
  const refusals: string[] = []
  let changer: RegionChanger
  beforeAll(() => {
    const endpoints = members.map(({ client }) => new URL(client).host)
    const options = { endpoints, refusals, seed: commitSeed, regionsMax: 8, pauseMs: 500 }
    changer = new RegionChanger({ ...options, borders: () => borders })
    return changer.start(4, timeout)
  }, timeout)

  afterAll(async () => {
    await changer.stop()
    process.stderr.write(`changes of regions: ${JSON.stringify(changer.counts)}\n`)
    await changer.whenSound(60_000)
    expect(refusals).toEqual([])
    expect(changer.counts.merges).toBeGreaterThan(0)
  }, timeout)
}

/** Whether the server has its watch cache, and whether regions change. etcd has no regions. */
const forms = (program === 'etcd' ? [false] : [false, true]).flatMap(hasRegions =>
  [true, false].map(hasCache => [hasCache, hasRegions]),
)

const apiServerMissing = await installApiServer()
if (apiServerMissing) process.stderr.write(`SKIPPED: ${apiServerMissing}\n`)

describe.skipIf(apiServerMissing)(
  `Kubernetes' API server on three members of ${program}`,
  { timeout },
  () => {
    const maps = new Objects('configmaps', Number(KUBE_OBJECTS) - Number(KUBE_SECRETS), 750)
    const secrets = new Objects('secrets', Number(KUBE_SECRETS), 900_000)

    beforeAll(async () => {
      folder = await mkdtemp(join(tmpdir(), 'loggerhead-kube-apiserver-'))
      members = await membersOf(folder, ['a', 'b', 'c'], memberFlags)
      processes = await startMembers(program, folder, members)
      const endpoints = members.map(({ client }) => client)
      server = new ApiServer(folder, endpoints)
      await server.start([compaction])
      await server.call('POST', '/api/v1/namespaces', { metadata: { name: 'proof' } })
      await Promise.all([maps.create(16), secrets.create(2)])
    }, timeout)

    afterAll(async () => {
      await server?.kill()
      for (const member of processes) member.kill('SIGKILL')
      await Promise.all(processes.map(({ ended }) => ended))
      if (server) process.stderr.write(`${[...(await complaints()), ...failures].join('\n')}\n`)
      if (KUBE_LOGS) await keepLogs(KUBE_LOGS)
      await rm(folder, { recursive: true, force: true })
    })

    describe.each(forms)('with --watch-cache=%s, and changing regions: %s', (hasCache, hasRegions) => {
      if (hasRegions) changeRegions()

      test('becomes ready again after a kill', () => server.start([compaction, `--watch-cache=${hasCache}`]))

      test('lists all objects, in pages and at once', async () => {
        await maps.expectList(500)
        await maps.expectList()
        await secrets.expectList(20)
        await secrets.expectList()
      })

      test('shows every change to a watch, in order, through compactions and a kill of the leader', async () => {
        const story = killLeader()
        await Promise.all([maps.expectWatch(story, 4, 20), secrets.expectWatch(story, 1, 500)])
        await maps.expectList(500)
        await secrets.expectList()
      })
    })

    test('fails writes only while a member is missing', () => {
      expect(failures.filter(failure => !failure.startsWith('after a kill'))).toEqual([])
    })

    test('meets no limit of the store, and finds nothing wrong with its data', async () => {
      const bad =
        /panic|ResourceExhausted|Unimplemented|DataLoss|code = Internal|inconsisten|consistency check/i
      expect((await complaints()).filter(line => bad.test(line))).toEqual([])
    })
  },
)
