/**
 * Lets each kind of file in a data folder lose its end, in virtual time. The table in the reference has the
 * expected results, so a kind without a row fails.
 *
 * @module-tag system
 */
import { readFileSync } from 'node:fs'
import { isDeepStrictEqual } from 'node:util'
import { expect, test } from 'vitest'
import { parentOf } from '../../src/base/disk.ts'
import type { MemoryDisk } from '../../src/base/memory/memory-disk.ts'
import { commitOffsets, fetchCommitted } from '../../src/client/group-offsets.ts'
import type { BrokerSettings } from '../../src/embedded/settings.ts'
import { CreateTopics } from '../../src/protocol/messages/create-topics.ts'
import { DeleteRecords } from '../../src/protocol/messages/delete-records.ts'
import '../../src/services/objects/objects.ts' // virtual time would pass while it loads
import { findAborted } from '../../src/storage/log/aborted-index.ts'
import { contentsOf } from '../support/checkers/folder-contents.ts'
import { entriesOf } from '../support/checkers/replica-contents.ts'
import { PortClient } from '../support/clients/port-client.ts'
import { TransactionalClient } from '../support/clients/transactional-client.ts'
import { loggedLines } from '../support/fakes/logged-lines.ts'
import { damageFile, damages } from '../support/fixtures/file-damages.ts'
import { SimulatedCluster } from '../support/fixtures/simulated-cluster.ts'
import { backUpHost, restoreHost } from '../support/fixtures/simulated-restore.ts'
import { commitSeed } from '../support/harness/commit.ts'
import { byEffort } from '../support/harness/effort.ts'
import { restoreSnapshot, takeSnapshot } from '../support/harness/simulation/operator.ts'

const page = readFileSync(new URL('../../docs/reference/damage.md', import.meta.url), 'utf8')
const OUTCOME = '(nothing is lost|reported|refused)[^|]*'
const KINDS = [
  ...page.matchAll(RegExp(`^\\| (\`[^|]+) \\|[^|]+\\| ${OUTCOME}\\| ${OUTCOME}\\|$`, 'gm')),
].flatMap(([, names, alone, inCluster]) =>
  [...names!.matchAll(/`(.+?)`/g)].map(([, name]) => {
    return { pattern: RegExp(`/${name!.replace('.', '\\.').replace('*', '[^/]*')}$`), alone, inCluster }
  }),
)
/** One of this many cases is tried. The commit chooses which. */
const STRIDE = byEffort({ quick: 41, ci: 13, long: 1 })
const TOPICS = { plain: 'delete', compacted: 'compact' }
const LOST = Symbol('an error')

function settingsOf(nodeId: number, brokers: number): BrokerSettings {
  return {
    ...(brokers === 1 && { 'controller.quorum.voters': '' }),
    'loggerhead.s3.listeners': `http://broker-${nodeId}:9000`,
    'loggerhead.journal.bytes': 1 << 20,
    'loggerhead.scrub.interval.ms': 2_000,
    'log.index.interval.bytes': 1,
    'log.cleaner.backoff.ms': 1_000,
    'log.retention.check.interval.ms': 1_000,
    'log.segment.delete.delay.ms': 1,
    'offsets.topic.num.partitions': 1,
    'transaction.state.log.num.partitions': 1,
  }
}

/** Brokers with every kind of state. The files of broker 1 get the damage. */
class Scene {
  readonly cluster: SimulatedCluster
  #rounds = 0

  constructor(cluster: SimulatedCluster) {
    this.cluster = cluster
  }

  get host() {
    return this.cluster.hosts.get(1)!
  }

  /** Leaves sealed, compacted and deleted segments, and the files that a clean stop writes. */
  async fill(): Promise<void> {
    const { cluster } = this
    const topics = Object.entries(TOPICS).map(([name, value]) => {
      const configs = [{ name: 'cleanup.policy', value }]
      return { name, numPartitions: 1, replicationFactor: cluster.nodes.length, assignments: [], configs }
    })
    await cluster.ask(1, CreateTopics, { topics, timeoutMs: 5_000 })
    await this.#s3('PUT /photos')
    for (let segment = 0; segment < 3; segment++) {
      await this.write()
      await cluster.pause(500)
      for (const id of cluster.nodes) for (const topic in TOPICS) this.#partition(topic, id).log.roll()
    }
    const partitions = [{ partitionIndex: 0, offset: this.#partition('plain').log.segments[1]!.baseOffset }]
    const request = { topics: [{ name: 'plain', partitions }], timeoutMs: 5_000 }
    await cluster.ask(cluster.leadersOf('plain', 1)[0]!, DeleteRecords, request)
    await this.write()
    await cluster.pause(5_000)
    for (const broker of cluster.brokers.values()) await broker.close()
    for (const host of cluster.hosts.values()) host.kill()
    await Promise.all(cluster.nodes.map(id => cluster.start(id)))
  }

  async write(): Promise<void> {
    const { client, brokers } = this.cluster
    const round = ++this.#rounds
    const value = Buffer.from(`round ${round}`)
    const timeouts = { transactionTimeoutMs: 60_000, requestTimeoutMs: 5_000 }
    const producer = new TransactionalClient(client, { transactionalId: 'tx', protocol: 'old', ...timeouts })
    await producer.start()
    for (const isCommit of [false, true]) {
      for (const topic in TOPICS) await producer.send({ topic, partition: 0 }, [value], value)
      await producer.end(isCommit)
    }
    await commitOffsets(client, 'g', [{ topic: 'plain', partition: 0, offset: round }])
    await (await brokers.get(1)!.context.store.open()).put({ key: value, value: Buffer.alloc(40_000, round) })
    await this.#s3(`PUT /photos/${round}`, String(value))
  }

  /** Returns what broker 1 has of each kind of state. A read that fails or hangs gives `LOST`. */
  look(): Promise<unknown[]> {
    const { client, brokers } = this.cluster
    const range = { key: Buffer.from('a'), rangeEnd: Buffer.from('z') }
    const reads = [
      async () => (await entriesOf(this.#partition('plain'))).map(({ offset }) => offset),
      async () =>
        new Set(
          (await entriesOf(this.#partition('compacted'))).map(
            ({ value }) => /round \d/.exec(`${value}`)?.[0],
          ),
        ),
      async () => (await findAborted(this.#partition('plain').log, 0, Infinity)).map(one => one.firstOffset),
      async () => (await fetchCommitted(client, 'g')).map(({ offset }) => offset),
      async () =>
        (await (await brokers.get(1)!.context.store.open()).range(range)).kvs?.map(({ value }) =>
          value?.at(-1),
        ),
      ...Array.from({ length: this.#rounds }, (_, i) => () => this.#s3(`GET /photos/${i + 1}`)),
    ]
    const late = this.cluster.pause(5_000).then(() => LOST)
    return Promise.all(reads.map(read => Promise.race([read().catch(() => LOST), late])))
  }

  #partition(topic: string, nodeId = 1) {
    const partition = this.cluster.partitionOn(nodeId, topic)
    partition.log.requireUsable()
    return partition
  }

  async #s3(line: string, body = ''): Promise<string> {
    const port = new PortClient(this.cluster.simulation.network.host('127.0.0.1'), {
      host: 'broker-1',
      port: 9000,
    })
    const response = await port.fetch(line, body, {
      ':authority': 'broker-1:9000',
      'content-length': `${body.length}`,
    })
    if (response.status >= 500) throw new Error(`${line}: ${response.body}`)
    return String(response.body)
  }
}

/** Each segment is a case. The files of another kind share one, with the newest file of each folder. */
function casesOf(paths: readonly string[]) {
  expect(paths.filter(path => !KINDS.some(({ pattern }) => pattern.test(path)))).toEqual([])
  return KINDS.flatMap(kind => {
    const own = paths.filter(path => kind.pattern.test(path))
    if (own.length === 0) return []
    const newest = [...new Map(own.map(path => [parentOf(path), path])).values()]
    const groups = /\.(log|journal)$/.test(own[0]!) ? own.map(path => [path]) : [newest]
    return groups.flatMap(files => damages.map(damage => ({ ...kind, files, damage })))
  })
}

/** Lets the brokers return to the same disks again and again, each time with another damage. */
async function tryDamages(fixture: Scene, whole: readonly unknown[]): Promise<void> {
  const { cluster, host } = fixture
  const isAlone = cluster.nodes.length === 1
  const disks: MemoryDisk[] = Array.from(cluster.hosts.values(), takeSnapshot)
  const restore = () => {
    for (const [id, one] of cluster.hosts) restoreSnapshot(one, disks[id - 1]!.afterCrash({ keep: 'all' }))
    return host.boot().disk
  }
  const cases = casesOf(Object.keys(await contentsOf(restore(), '/data')).filter(path => !path.endsWith('/')))
  for (const { files, damage, alone, inCluster } of cases.filter((_, i) => (i + commitSeed) % STRIDE === 0)) {
    const [name, outcome] = [`${files} ${damage}`, isAlone ? alone : inCluster]
    const disk = restore()
    for (const path of files) await damageFile(disk, path, damage)
    const before = await contentsOf(disk, '/data')
    const { lines, logger } = loggedLines()
    cluster.logger = { ...logger, limited: (_, fields, text) => logger.warn(fields, text) }
    const [start] = await Promise.allSettled(cluster.nodes.map(id => cluster.start(id)))
    if (start!.status === 'rejected') {
      expect.soft(outcome, `${name}: ${start!.reason}`).not.toBe('nothing is lost')
      expect.soft(isDeepStrictEqual(await contentsOf(disk, '/data'), before), `${name}: unchanged`).toBe(true)
      continue
    }
    let seen = await fixture.look()
    for (let tries = 0; tries < 10 && outcome !== 'reported' && !isDeepStrictEqual(seen, whole); tries++) {
      if (isAlone && !seen.includes(LOST)) break // only a replica may be behind for a while
      await cluster.pause(1_000)
      seen = await fixture.look()
    }
    const isInHealth = cluster.brokers
      .get(1)!
      .health()
      .some(check => check.name === 'segments')
    const isReported =
      outcome === 'reported' && (isInHealth || lines.some(line => /damaged|corrupt|offline/.test(line)))
    expect.soft(seen, name).toEqual(whole.map((one, i) => (isReported && seen[i] === LOST ? LOST : one)))
  }
}

const ENDINGS: Record<string, (fixture: Scene) => Promise<unknown>> = {
  'a kill': async () => {},
  'a clean stop': ({ cluster }) => cluster.brokers.get(1)!.close(),
  'a restore': async ({ host }) => restoreHost(host, await backUpHost(host, ['/data'])),
}

test.each([
  [1, 'a kill'],
  [1, 'a clean stop'],
  [1, 'a restore'],
  [3, 'a kill'],
])(
  'with %i brokers, no file that is damaged after %s loses anything silently',
  { timeout: 600_000 },
  (brokers, ending) =>
    SimulatedCluster.playOn({ brokers, settings: id => settingsOf(id, brokers) }, async cluster => {
      const fixture = new Scene(cluster)
      await fixture.fill()
      await fixture.write()
      await cluster.pause(100)
      const whole = await fixture.look()
      expect(whole).not.toContain(LOST)
      await ENDINGS[ending]!(fixture)
      await tryDamages(fixture, whole)
    }),
)
