/**
 * Tests moves between log directories in a cluster, where another broker may record the move.
 *
 * @module-tag system
 */
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { readIfExists } from '../../src/base/disk.ts'
import { silentLogger } from '../../src/base/logger.ts'
import { AlterReplicaLogDirs } from '../../src/protocol/messages/alter-replica-log-dirs.ts'
import { ReplicaCatalogue } from '../../src/storage/directory/replica-catalogue.ts'
import { entriesOf } from '../support/checkers/replica-contents.ts'
import { copyFolder } from '../support/fixtures/copied-folder.ts'
import { SimulatedCluster } from '../support/fixtures/simulated-cluster.ts'

/** The first directory contains the metadata log. */
const DIRECTORIES = ['/data/a', '/data/b', '/data/c']
const OPTIONS = { brokers: 3, settings: { 'log.dirs': DIRECTORIES.join() } }

/** The move of the only replica of a partition. */
class Move {
  readonly nodeId: number
  readonly #cluster: SimulatedCluster
  readonly #acknowledged: string[] = []
  source = ''
  target = ''

  constructor(cluster: SimulatedCluster, isController: boolean) {
    this.#cluster = cluster
    this.nodeId = cluster.nodes.find(
      id => cluster.brokers.get(id)!.context.cluster.isController === isController,
    )!
  }

  get node() {
    return this.#cluster.brokers.get(this.nodeId)!.context.cluster
  }

  get partition() {
    return this.node.partitions.require('t', 0)
  }

  get isCopied(): boolean {
    const { directories } = this.#cluster.brokers.get(this.nodeId)!.context
    return directories.some(one => one.root === this.target && one.holds(this.partition.log.identity))
  }

  get hasTwoCopies(): boolean {
    const { directories } = this.#cluster.brokers.get(this.nodeId)!.context
    return directories.filter(one => one.findLog(this.partition.log.identity)).length === 2
  }

  get isDone(): boolean {
    return this.partition.log.root === this.target
  }

  get host() {
    return this.#cluster.hosts.get(this.nodeId)!
  }

  async begin(source = '/data/b', target = '/data/a'): Promise<void> {
    await this.createIn(source)
    await this.moveTo(target)
  }

  async createIn(source: string): Promise<void> {
    await this.#cluster.createTopic('t', [[this.nodeId]])
    await this.moveTo(source)
    await this.#cluster.until(() => this.node.moves.count === 0)
    await this.write('before')
    await this.#cluster.pause(2_000)
    this.source = source
  }

  async moveTo(path: string): Promise<void> {
    this.target = path
    const dirs = [{ path, topics: [{ name: 't', partitions: [0] }] }]
    await this.#cluster.ask(this.nodeId, AlterReplicaLogDirs, { dirs })
  }

  /** Returns the folders of the partition that contain its first record, whatever their names are. */
  async copies(): Promise<string[]> {
    const { disk } = this.host
    const copies = []
    for (const root of DIRECTORIES)
      for (const name of await disk.list(root).catch(() => [])) {
        const segment = await readIfExists(disk, `${root}/${name}/00000000000000000000.log`).catch(() => {})
        if (name.startsWith('t-0') && segment?.includes('before')) copies.push(`${root}/${name}`)
      }
    return copies
  }

  async write(value: string): Promise<void> {
    await this.#cluster.produce('t', [value])
    this.#acknowledged.push(value)
  }

  /** The second start shows whether the first one has served the copy that the metadata names. */
  async expectSurvivesPowerLoss(): Promise<void> {
    this.#cluster.hosts.get(this.nodeId)!.cutPower()
    for (const value of ['after a crash', 'after a stop']) {
      await this.#cluster.start(this.nodeId)
      await this.#cluster.until(() => this.partition.replica.isServing)
      await this.write(value)
      expect((await entriesOf(this.partition)).map(entry => entry.value)).toEqual(this.#acknowledged)
      await this.#cluster.brokers.get(this.nodeId)!.close()
    }
  }
}

/** Plays a move again and again, and cuts the power a little later each time after the copy is made. */
async function interruptAtEachMoment(
  { brokers = 3, isController = false, source = '/data/b', target = '/data/c' },
  goOn: (move: Move, cluster: SimulatedCluster, hasTwoCopies: boolean) => Promise<void>,
): Promise<void> {
  let hadTwoCopies = false
  for (let ms = 0, isDone = false; !isDone; ms += 3)
    await SimulatedCluster.playOn({ ...OPTIONS, brokers }, async cluster => {
      const move = new Move(cluster, isController || brokers === 1)
      await move.begin(source, target)
      while (!move.isCopied) await cluster.pause(1)
      await cluster.pause(ms)
      isDone = move.node.moves.count === 0
      const hasTwoCopies = move.hasTwoCopies
      hadTwoCopies ||= hasTwoCopies
      move.host.cutPower()
      await goOn(move, cluster, hasTwoCopies)
    })
  expect(hadTwoCopies).toBe(true)
}

describe.each([
  ['the controller', true],
  ['another broker', false],
])('%s keeps every record if it loses power', (_, isController) => {
  test('after a move', () =>
    SimulatedCluster.playOn(OPTIONS, async cluster => {
      const move = new Move(cluster, isController)
      await move.begin()
      await cluster.until(() => move.isDone)
      await move.write('moved')
      await cluster.pause(5_000)
      await move.expectSurvivesPowerLoss()
    }))

  test('at any moment after it has made the copy, and is left with one copy', () =>
    interruptAtEachMoment({ isController, target: '/data/a' }, async move => {
      await move.expectSurvivesPowerLoss()
      expect(await move.copies()).toHaveLength(1)
    }))
})

test('a move that was interrupted in a version without marks loses nothing', () => {
  const beginMove = vi.spyOn(ReplicaCatalogue.prototype, 'beginMove').mockResolvedValue()
  onTestFinished(() => beginMove.mockRestore())
  return interruptAtEachMoment({ target: '/data/a' }, move => move.expectSurvivesPowerLoss())
})

test('a start without the source in log.dirs keeps a copy that only the controller knows to be in use', () =>
  SimulatedCluster.playOn(OPTIONS, async cluster => {
    const move = new Move(cluster, false)
    await move.createIn('/data/b')
    const { log } = new Move(cluster, true).node.metadataLog.replica
    const { endOffset } = log
    await move.moveTo('/data/a')
    while (log.endOffset === endOffset) await cluster.pause(0.1)
    move.host.cutPower()
    await cluster.pause(2_000)
    await cluster.start(move.nodeId, { 'log.dirs': '/data/a,/data/c' })
    await cluster.pause(2_000)
    await move.expectSurvivesPowerLoss()
  }))

describe.each([1, 3])('after an interrupted move on one of %i brokers', brokers => {
  test.each([
    ['/data/b', '/data/a'],
    ['/data/c', '/data/b'],
  ])('from %s to %s, a second crash while a copy is deleted loses nothing', (source, target) =>
    interruptAtEachMoment({ brokers, source, target }, async (move, cluster) => {
      let isOver = false
      move.host.beforeChange = path => {
        if (!/\/t-0\..*-delete$/.test(path)) return
        isOver = true
        move.host.beforeChange = undefined
        move.host.kill()
      }
      const end = () => {
        isOver = true
      }
      cluster.start(move.nodeId).then(end, end)
      await cluster.until(() => isOver)
      move.host.beforeChange = undefined
      await move.expectSurvivesPowerLoss()
    }),
  )

  describe.each(['source', 'target'] as const)('and a fault of its %s', side => {
    test('a start without that directory in log.dirs loses nothing', () =>
      interruptAtEachMoment({ brokers }, async (move, cluster) => {
        await cluster.start(move.nodeId, { 'log.dirs': DIRECTORIES.filter(one => one !== move[side]).join() })
        await cluster.pause(2_000)
        await move.expectSurvivesPowerLoss()
      }))

    test.each([
      ['the whole directory', ''],
      ['the folder of the partition', '/t-0'],
    ])('the records are served, or the other copy is kept, if %s is lost', (_, folder) =>
      interruptAtEachMoment({ brokers }, async (move, cluster, hasTwoCopies) => {
        const other = side === 'source' ? move.target : move.source
        if (!hasTwoCopies) return
        move.host.loseFolder(move[side] + folder)
        await cluster.start(move.nodeId)
        await cluster.pause(2_000)
        // The journal may still contain all records of a lost folder.
        if (move.node.partitions.find('t', 0)?.log.isUsable) await move.expectSurvivesPowerLoss()
        else expect((await move.copies()).filter(path => path.startsWith(other))).toHaveLength(1)
      }),
    )
  })
})

test.each([
  [1, 'empty'],
  [1, 'as old'],
  [3, 'empty'],
  [3, 'as old'],
])('with %i brokers, a source from before a move keeps its copy if the target is %s', (brokers, target) =>
  SimulatedCluster.playOn({ ...OPTIONS, brokers, logger: silentLogger }, async cluster => {
    const move = new Move(cluster, true)
    const stop = () => cluster.brokers.get(move.nodeId)!.close()
    await move.createIn('/data/b')
    await stop()
    const snapshot = move.host.disk.afterCrash({})
    await cluster.start(move.nodeId)
    await move.moveTo('/data/c')
    await cluster.until(() => move.isDone && move.node.moves.count === 0)
    await stop()
    const { disk } = move.host
    for (const root of ['/data/b', '/data/c']) await disk.removeDirectory(root)
    for (const root of target === 'empty' ? ['/data/b'] : ['/data/b', '/data/c'])
      await copyFolder(snapshot, root, disk, root)
    await cluster.start(move.nodeId)
    await cluster.pause(2_000)
    expect(await move.copies()).toEqual([expect.stringMatching(/^\/data\/b\/t-0\..*-stray$/)])
  }),
)

test('a controller that is deposed while it records its own move keeps every record', async () => {
  for (let ms = 0, isDone = false; !isDone; ms += 3)
    await SimulatedCluster.playOn(OPTIONS, async cluster => {
      const move = new Move(cluster, true)
      await move.begin()
      while (!move.isCopied) await cluster.pause(1)
      await cluster.pause(ms)
      isDone = move.isDone
      move.node.metadataLog.replica.resign()
      await cluster.until(() => move.node.moves.count === 0)
      await move.expectSurvivesPowerLoss()
    })
})

test('a move fails instead of waiting if the journal of its source has no room', () => {
  const settings = { ...OPTIONS.settings, 'loggerhead.journal.bytes': 1 << 20 }
  return SimulatedCluster.playOn({ brokers: 1, settings, logger: silentLogger }, async cluster => {
    const move = new Move(cluster, true)
    await move.createIn('/data/b')
    move.host.disk.fail({
      on: ['create', 'makeDirectory'],
      path: '/data/b/',
      code: 'ENOSPC',
      times: Infinity,
    })
    const isWritten = (bytes: number) =>
      Promise.race([move.write('x'.repeat(bytes)).then(() => true), cluster.pause(2_000)]).catch(() => false)
    for (const bytes of [60_000, 2_000, 1]) while (await isWritten(bytes));
    await move.moveTo('/data/c')
    await cluster.until(() => move.node.moves.count === 0)
    expect(move.partition.log.root).toBe('/data/b')
  })
})
