/**
 * Tests moves between log directories in a cluster, where another broker may record the move.
 *
 * @module-tag system
 */
import { describe, expect, test } from 'vitest'
import { AlterReplicaLogDirs } from '../../src/protocol/messages/alter-replica-log-dirs.ts'
import { entriesOf } from '../support/checkers/replica-contents.ts'
import { SimulatedCluster } from '../support/fixtures/simulated-cluster.ts'

const DIRECTORIES = ['/data/a', '/data/b']
const OPTIONS = { brokers: 3, settings: { 'log.dirs': DIRECTORIES.join() } }

/** The move of the only replica of a partition. */
class Move {
  readonly nodeId: number
  readonly #cluster: SimulatedCluster
  readonly #acknowledged: string[] = []
  #target = ''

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
    return directories.some(one => one.root === this.#target && one.holds(this.partition.log.identity))
  }

  get isDone(): boolean {
    return this.partition.log.root === this.#target
  }

  async begin(): Promise<void> {
    await this.#cluster.createTopic('t', [[this.nodeId]])
    await this.write('before')
    this.#target = DIRECTORIES.find(root => root !== this.partition.log.root)!
    const dirs = [{ path: this.#target, topics: [{ name: 't', partitions: [0] }] }]
    await this.#cluster.ask(this.nodeId, AlterReplicaLogDirs, { dirs })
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

  test('at any moment after it has made the copy', async () => {
    for (let ms = 0, isDone = false; !isDone; ms += 3)
      await SimulatedCluster.playOn(OPTIONS, async cluster => {
        const move = new Move(cluster, isController)
        await move.begin()
        while (!move.isCopied) await cluster.pause(1)
        await cluster.pause(ms)
        isDone = move.node.moves.count === 0
        await move.expectSurvivesPowerLoss()
      })
  })
})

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
