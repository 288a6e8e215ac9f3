/**
 * Tests that folders of different clusters never mix, with whole brokers in virtual time.
 *
 * @module-tag system
 */
import { describe, expect, test } from 'vitest'
import { contentsOf } from '../../../test/support/checkers/folder-contents.ts'
import { entriesOf } from '../../../test/support/checkers/replica-contents.ts'
import { loggedLines } from '../../../test/support/fakes/logged-lines.ts'
import { copyFolder } from '../../../test/support/fixtures/copied-folder.ts'
import { SimulatedCluster } from '../../../test/support/fixtures/simulated-cluster.ts'
import { byEffort, SLICE_STEP } from '../../../test/support/harness/effort.ts'
import { seed } from '../../../test/support/harness/seeds.ts'
import type { SimulatedHost } from '../../../test/support/harness/simulation/simulation.ts'
import { readWhole, replaceFile } from '../../base/disk.ts'
import type { MemoryDisk } from '../../base/memory/memory-disk.ts'
import { ElectLeaders } from '../../protocol/messages/elect-leaders.ts'
import { buildBatch } from '../../protocol/record.ts'
import { requireIdentity } from '../../storage/directory/data-folder.ts'
import { followRecovery, type RecoveryPoint, recoverQuorum } from './recover-quorum.ts'

const NODES = [1, 2, 3]
const FIXED_ID = { 'loggerhead.cluster.id': 'fixed' }
const alone = (nodeId: number) => ({
  'controller.quorum.voters': '',
  'controller.listener.names': '',
  listeners: `PLAINTEXT://broker-${nodeId}:9092`,
})

/** A cluster, with what an operator does to it. */
class Site extends SimulatedCluster {
  /** Plays a story that begins with empty disks. */
  static tell(story: (site: Site) => Promise<void>, settings = {}, seed = 1): Promise<void> {
    const site = new Site(seed, settings)
    return site.simulation.schedule.finish(story(site), 3_600_000)
  }

  host = (id: number) => this.hosts.get(id)!
  node = (id: number) => this.brokers.get(id)!.context.cluster
  topicsOf = (id: number) =>
    Array.from(this.node(id).metadata.topics, ({ name }) => name).filter(name => name !== 'single')
  uuidOf = async (id: number, root = '/data') => (await requireIdentity(this.host(id).disk, root)).clusterUuid
  uuids = () => Promise.all(NODES.map(id => this.uuidOf(id)))
  startAll = (ids = NODES) => Promise.all(ids.map(id => this.start(id)))

  /** Starts a cluster with a topic on all nodes, and the topic `single` on node 3. */
  async found(topic: string): Promise<void> {
    await this.startAll()
    await this.createTopic(topic, [NODES])
    await this.createTopic('single', [[3]])
    await this.append(topic)
    await this.append('single')
  }

  async append(topic: string, value = topic): Promise<void> {
    const find = () =>
      [...this.brokers.keys()]
        .map(id => this.node(id).partitions.find(topic, 0))
        .find(one => one?.replica.isServing)
    await this.until(() => find() !== undefined)
    await (await find()!.append(buildBatch([{ value, timestamp: 1 }]), null)).done
  }

  async valuesOf(id: number, topic: string, count: number) {
    const find = () => this.node(id).partitions.find(topic, 0)
    await this.until(
      () => (find()?.log.committedEnd ?? 0) >= count && find()!.log.committedEnd === find()!.log.endOffset,
    )
    return (await entriesOf(find()!)).map(({ value }) => value)
  }

  async stop(ids = NODES): Promise<void> {
    await Promise.all(ids.map(id => this.brokers.get(id)?.close()))
    for (const id of ids) this.end(id)
  }

  /** Ends a process. The disk of a machine works only while its clock runs. */
  end(id: number, how: (host: SimulatedHost) => void = host => host.kill()): void {
    this.brokers.delete(id)
    how(this.host(id))
    this.host(id).boot()
  }

  /** Stops nodes, and replaces their disks by empty ones. Returns the old ones. */
  async putAside(ids = NODES): Promise<MemoryDisk[]> {
    await this.pause(100) // a node that stops amid a write leaves its records in the journal
    await this.stop(ids)
    const disks = ids.map(id => this.host(id).disk)
    for (const id of ids) this.end(id, host => host.loseDisk())
    return disks
  }

  /** Starts a node that is expected to wait. */
  async expectWaiting(id: number): Promise<void> {
    const started = this.start(id).catch(String)
    expect(await Promise.race([started, this.pause(5_000).then(() => 'waits')])).toBe('waits')
  }

  /** Starts a node that must be refused, and must leave the files of its logs as they are. Returns why. */
  async refusalOf(id: number): Promise<string> {
    const logs = async () =>
      Object.entries(await contentsOf(this.host(id).disk, '/data')).filter(([path]) => /-\d+\//.test(path))
    const before = await logs()
    const text = await Promise.race([this.start(id).then(() => 'ready', String), this.pause(10_000)])
    this.end(id)
    expect(text).toMatch(/DataFolderError/)
    expect(await logs()).toEqual(before)
    return text!
  }

  async offline(id: number, root = '/data') {
    const world = this.host(id).boot()
    return { ...world, root, identity: await requireIdentity(world.disk, root) }
  }

  async recover(id: number, root?: string): Promise<RecoveryPoint> {
    const folder = await this.offline(id, root)
    return (await recoverQuorum(folder, async () => true, folder.random))!.point!
  }

  async edit(id: number, from: string, to: string): Promise<void> {
    const [{ disk }, path] = [this.host(id), '/data/meta.properties']
    await replaceFile(disk, path, Buffer.from(String(await readWhole(disk, path)).replace(from, to)))
  }
}

describe('a folder of another cluster with the same settings', () => {
  /** Makes a cluster with topic x, and then one with topic y. Returns the disks of the first. */
  async function twoClusters(site: Site) {
    await site.found('x')
    const disks = await site.putAside()
    await site.found('y')
    return disks
  }

  test.each(Object.entries({ derived: {}, fixed: FIXED_ID }))(
    'is refused by name if the cluster id is %s, and an empty folder joins',
    (_, settings) =>
      Site.tell(async site => {
        const [, , foreign] = await twoClusters(site)
        await site.putAside([3])
        site.host(3).disk = foreign!
        const [ours, , theirs] = await site.uuids()
        expect(await site.refusalOf(3)).toMatch(
          new RegExp(
            `/data belongs to .*UUID ${theirs}.* nodes 1 and 2 belong to .*UUID ${ours}.* empty one`,
          ),
        )
        await site.append('y', 'later')

        await site.putAside([3])
        await site.start(3)
        expect(site.topicsOf(3)).toEqual(['y'])
        expect(await site.valuesOf(3, 'y', 2)).toEqual(['y', 'later'])
      }, settings),
  )

  test('stays foreign if somebody pastes the right UUID into meta.properties', () =>
    Site.tell(async site => {
      const [, , foreign] = await twoClusters(site)
      await site.stop([3])
      site.host(3).disk = foreign!
      const [ours, , theirs] = await site.uuids()
      await site.edit(3, theirs!, ours!)
      expect(await site.refusalOf(3)).toContain(theirs)
    }))

  test('and one good node both wait, name each other, and the good one goes on with the third', () =>
    Site.tell(async site => {
      const [, , foreign] = await twoClusters(site)
      await site.stop()
      site.host(3).disk = foreign!
      const [ours, , theirs] = await site.uuids()
      const { lines, logger } = loggedLines()
      site.logger = logger
      const first = site.start(1)
      await site.expectWaiting(3)
      for (const pair of [`${ours}.*${theirs}`, `${theirs}.*${ours}`])
        expect(lines).toContainEqual(
          expect.stringMatching(`peer-unreachable: .*${pair}.* /data .* empty one`),
        )
      await Promise.all([first, site.start(2)])
      await site.until(() => lines.some(line => line.startsWith('error foreign-folder: /data belongs to')))
      expect(site.topicsOf(1)).toEqual(['y'])
    }))

  test('does not bind two empty nodes, which found a cluster when it is gone', () =>
    Site.tell(async site => {
      await site.found('x')
      const [theirs] = await site.uuids()
      await site.putAside([1, 2])
      await site.stop([3])
      const empty = site.startAll([1, 2])
      await site.expectWaiting(3)
      await site.putAside([3])
      await Promise.all([empty, site.start(3)])
      expect(new Set([theirs, ...(await site.uuids())]).size).toBe(2)
      expect(site.topicsOf(1)).toEqual([])
    }))

  test.each(Object.entries({ 'the same': {}, another: FIXED_ID }))(
    'with %s cluster id does not bind an empty node that meets it first',
    (_, settings) =>
      Site.tell(async site => {
        await Promise.all(NODES.map(id => site.start(id, settings)))
        const [, , foreign] = await site.putAside()
        await site.found('y')
        await site.putAside([2])
        await site.stop()
        const own = site.host(3).disk
        site.host(3).disk = foreign!
        const empty = site.start(2)
        await site.expectWaiting(3)
        const first = site.start(1)
        await site.pause(2_000)
        await site.stop([3])
        site.host(3).disk = own
        await Promise.all([empty, first, site.start(3)])
        expect(await site.valuesOf(2, 'y', 1)).toEqual(['y'])
      }),
  )

  test('is refused as the second entry of log.dirs, and no file changes', () =>
    Site.tell(
      async site => {
        const [, , foreign] = await twoClusters(site)
        await site.stop([3])
        site.end(3, host => host.loseFolder('/b'))
        await copyFolder(foreign!, '/b', site.host(3).disk, '/b')
        const before = await contentsOf(site.host(3).disk, '/b')
        expect(await site.refusalOf(3)).toMatch(/\/data belongs to .*UUID.*, and \/b to .*UUID/)
        expect(await contentsOf(site.host(3).disk, '/b')).toEqual(before)

        site.end(3, host => host.loseFolder('/b'))
        await site.start(3)
        expect(await site.valuesOf(3, 'y', 1)).toEqual(['y'])
      },
      { 'log.dirs': '/data,/b' },
    ))
})

describe('the folder of node 2', () => {
  test('is refused on node 3, also with an edited node.id, and an empty one joins', () =>
    Site.tell(async site => {
      await site.found('x')
      await site.putAside([3])
      await site.stop([2])
      await copyFolder(site.host(2).disk, '/data', site.host(3).disk, '/data')
      await site.start(2)
      expect(await site.refusalOf(3)).toMatch(
        /belongs to node 2, but node.id is 3. Start node 3 with its own/,
      )
      await site.edit(3, 'node.id=2', 'node.id=3')
      await expect(site.start(3)).rejects.toThrow('/data is a copy of the directory of node 2')

      await site.putAside([3])
      await site.start(3)
      expect(await site.valuesOf(3, 'x', 1)).toEqual(['x'])
    }))

  test('does not join a second time from another machine', () =>
    Site.tell(async site => {
      await site.found('x')
      await site.putAside([3])
      await site.stop([2])
      await copyFolder(site.host(2).disk, '/data', site.host(3).disk, '/data')
      const clone = site.start(3, { 'node.id': 2 }).catch(String)
      await site.pause(2_000)
      await site.start(2)
      await site.append('x', 'later')
      expect(await Promise.race([clone, site.pause(5_000)])).toBeUndefined()
      expect(await site.valuesOf(2, 'x', 2)).toEqual(['x', 'later'])
    }))
})

describe('a single broker with a fixed cluster id', () => {
  test('does not become ready in the place of a node', () =>
    Site.tell(async site => {
      await site.start(1, alone(1))
      await site.createTopic('x', [[1]])
      await site.append('x')
      const [single] = await site.putAside([1])
      await site.startAll()
      await site.stop([1])
      site.host(1).disk = single!
      expect(await site.refusalOf(1)).toContain('nodes 2 and 3 belong to')

      await site.start(1, alone(1))
      expect(await site.valuesOf(1, 'x', 1)).toEqual(['x'])
    }, FIXED_ID))

  test('grows into a cluster, which refuses an earlier copy of its folder', () =>
    Site.tell(async site => {
      await site.start(1, alone(1))
      await site.createTopic('x', [[1]])
      await site.stop([1])
      const before = await site.uuidOf(1)
      await copyFolder(site.host(1).disk, '/data', site.host(1).disk, '/copy')
      await site.startAll()
      expect(site.topicsOf(3)).toEqual(['x'])
      expect(new Set([before, ...(await site.uuids())]).size).toBe(2)

      const [grown] = await site.putAside([1])
      await copyFolder(grown!, '/copy', site.host(1).disk, '/data')
      await expect(site.start(1)).rejects.toThrow('nodes 2 and 3 belong to')
    }, FIXED_ID))
})

describe('after a forced recovery', () => {
  const force = (site: Site) =>
    site.ask(1, ElectLeaders, {
      electionType: 1,
      topicPartitions: [{ topic: 'x', partitions: [0] }],
      timeoutMs: 5_000,
    })

  test('an old node is refused and keeps its records', () =>
    Site.tell(async site => {
      await site.found('x')
      await site.stop([1])
      await site.append('x', 'only in the old history')
      await site.putAside([2])
      await site.stop([3])
      await site.recover(1)
      await site.startAll([1, 2])
      await force(site)
      await site.append('x', 'new history')
      expect(await site.refusalOf(3)).toContain('nodes 1 and 2 belong to')
      expect(await site.valuesOf(1, 'x', 2)).toEqual(['x', 'new history'])
    }))

  test('an old majority neither joins nor stops the recovered node, which starts again without it', () =>
    Site.tell(async site => {
      await site.found('x')
      await site.stop()
      await site.recover(1)
      const { failed } = await site.start(1)
      await site.createTopic('y', [[1]])
      await site.startAll([2, 3])
      expect(await Promise.race([failed, site.pause(3_000)])).toBeUndefined()
      expect(NODES.map(site.topicsOf)).toEqual([['x', 'y'], ['x'], ['x']])

      await site.stop([1])
      expect(await site.refusalOf(1)).toContain('If this directory is the right one, stop those nodes')
      await site.putAside([2, 3])
      await site.startAll()
      expect(site.topicsOf(3)).toEqual(['x', 'y'])
    }))

  test('other survivors follow with their records, but elect no controller of their own', () =>
    Site.tell(
      async site => {
        await site.found('x')
        for (const id of [2, 3, 1]) {
          await site.pause(200)
          site.end(id)
        }
        const point = await site.recover(1)
        for (const id of [2, 3]) await followRecovery(await site.offline(id), point, async () => true)
        const third = site.start(3)
        await site.expectWaiting(2)
        await Promise.all([third, site.start(1)])
        expect(await site.valuesOf(3, 'single', 1)).toEqual(['single'])
        expect(await site.uuidOf(3, '/b')).toBe(point.clusterUuid)
        await site.until(() => site.node(1).metadata.quorum?.voters.length === 3)
      },
      { 'log.dirs': '/data,/b' },
    ))

  test('a folder with newer metadata cannot follow, nor can one of another cluster', () =>
    Site.tell(async site => {
      await site.found('x')
      await site.stop([1])
      await site.createTopic('newer', [[2]], 2)
      await site.stop([2, 3])
      const point = await site.recover(1)
      const follow = async (one: RecoveryPoint) =>
        followRecovery(await site.offline(2), one, async () => true)
      await expect(follow(point)).rejects.toThrow('/data has newer metadata')
      await expect(follow({ ...point, formerUuid: undefined })).rejects.toThrow(
        'not the one that was recovered',
      )
    }))
})

describe('a founding', () => {
  const step = byEffort({ quick: 23, ci: SLICE_STEP, long: 1 })
  /** Each commit begins at another change, so that all get their turn. */
  const first = (shift: number) => (seed + shift) % step

  /**
   * Interrupts the founding before a change of a file of one node, and starts the stopped nodes again.
   * Returns false if the founding had fewer changes.
   */
  async function interrupt(watched: number, change: number, stopped: number[], wiped?: number) {
    let wasCut = false
    const story = async (site: Site) => {
      const cut = Promise.withResolvers<void>()
      let left = change
      site.host(watched).beforeChange = () => {
        if (left-- !== 0) return
        for (const id of stopped) site.end(id, host => host.cutPower())
        wasCut = true
        cut.resolve()
      }
      const starts = new Map(NODES.map(id => [id, site.start(id)]))
      for (const [id, start] of starts) if (stopped.includes(id)) start.catch(() => {})
      await Promise.race([cut.promise, Promise.all(starts.values())])
      site.host(watched).beforeChange = undefined
      if (!wasCut) return
      if (wiped) site.end(wiped, host => host.loseDisk())
      const bound = await boundUuids(site, stopped)
      for (const id of stopped) starts.set(id, site.start(id))
      const isReady = await Promise.race([Promise.all(starts.values()), site.pause(20_000)])
      expect(isReady, `node ${watched}, change ${change}`).toBeDefined()
      const all = await Promise.all(NODES.flatMap(id => ['/data', '/b'].map(root => site.uuidOf(id, root))))
      expect([...new Set([...bound, ...all])]).toEqual([expect.any(String)])
    }
    await Site.tell(story, { 'log.dirs': '/data,/b', ...(change % 2 === 1 && FIXED_ID) }, change)
    return wasCut
  }

  /** Returns the UUIDs of the stopped nodes whose disks have a record of the metadata. */
  async function boundUuids(site: Site, stopped: number[]) {
    const uuids: (string | undefined)[] = []
    for (const id of stopped) {
      const files = await contentsOf(site.host(id).disk, '/data').catch(() => ({}))
      // The first batch has the feature level.
      if (Object.values(files).some(text => text.includes('loggerhead.version')))
        uuids.push(await site.uuidOf(id), await site.uuidOf(id, '/b'))
    }
    return uuids
  }

  test.each(NODES)('has one final UUID before any record, whenever node %d loses its power', async id => {
    for (let change = first(id); await interrupt(id, change, [id]); change += step);
  })

  test.each(NODES)('does so if all lose their power, at any change on node %d', async id => {
    for (let change = first(id + 3); await interrupt(id, change, NODES); change += step);
  })

  test('does so if the founder is wiped while the others run', async () => {
    for (let change = first(15); await interrupt(1, change, [1], 1); change += step);
  })

  test.each([1, 2])('does so if the founder is wiped afterwards, at any change on node %d', async id => {
    for (let change = first(id + 6); await interrupt(id, change, NODES, 1); change += step);
  })
})
