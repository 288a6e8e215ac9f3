/**
 * Moves a partition away from a broker and back, while that broker writes checkpoints, has a slow disk, and
 * crashes. Each replica must end with all acknowledged records, and no broker may report damage.
 *
 * @module-tag system
 */
import { expect, test } from 'vitest'
import { entriesOf } from '../../../test/support/checkers/replica-contents.ts'
import { listeningLogger } from '../../../test/support/fixtures/one-log.ts'
import { SimulatedCluster } from '../../../test/support/fixtures/simulated-cluster.ts'
import { casesByEffort } from '../../../test/support/harness/effort.ts'
import { forEachSeed } from '../../../test/support/harness/seeds.ts'
import type { SimulatedHost } from '../../../test/support/harness/simulation/simulation.ts'
import { pause } from '../../base/clock.ts'
import type { Random } from '../../base/random.ts'

const HISTORIES = casesByEffort({ quick: 2, ci: 30, long: 1_000 })
/** The broker that crashes. */
const VICTIM = 3
/** The brokers of the partition at first, and the moves that follow. Null cancels a move. */
const PLANS: { first: number[]; moves: (number[] | null)[] }[] = [
  {
    first: [1, 2, 3],
    moves: [
      [1, 2],
      [1, 2, 3],
    ],
  },
  { first: [3], moves: [[1], [3]] },
  { first: [1, 3], moves: [[1], [3]] },
  { first: [1], moves: [[1, 3], null, [3]] },
  {
    first: [3, 1],
    moves: [
      [1, 2],
      [3, 2],
    ],
  },
]

/** Delays a third of the operations on directories, which widens the windows that a crash can hit. */
function slowDown({ disk, clock }: SimulatedHost, random: Random, msMax: number): void {
  const delayed =
    <Args extends unknown[], Result>(operation: (...args: Args) => Promise<Result>) =>
    async (...args: Args) => {
      if (random.below(3) === 0) await pause(clock, random.below(msMax))
      return operation.apply(disk, args)
    }
  disk.rename = delayed(disk.rename)
  disk.syncDirectory = delayed(disk.syncDirectory)
  disk.exists = delayed(disk.exists)
}

async function moveAndCrash(cluster: SimulatedCluster): Promise<void> {
  const random = cluster.simulation.random.fork('moves')
  const isChosen = () => random.below(2) === 0
  const { first, moves } = PLANS[random.below(PLANS.length)]!
  const host = cluster.hosts.get(VICTIM)!
  const settings = random.below(3) === 0 ? { 'log.dirs': '/data,/second' } : {}
  await cluster.brokers.get(VICTIM)!.close()
  const { directories } = (await cluster.start(VICTIM, settings)).context
  await cluster.pause(1_000)
  let isUp = true
  const checkpoint = () => Promise.allSettled(isUp ? directories.map(one => one.checkpoint()) : [])
  const crash = () => {
    isUp = false
    if (isChosen()) host.kill()
    else host.cutPower()
  }

  await cluster.createTopic('t', [first])
  await cluster.produce('t', ['a'])
  await cluster.pause(200)
  if (random.below(4) > 0) await checkpoint()
  await cluster.produce('t', ['b'])
  if (random.below(3) > 0) slowDown(host, random, isChosen() ? 150 : 300)
  const moving = (async () => {
    for (const nodes of moves) {
      await cluster.reassign('t', nodes).catch(() => {}) // the crash may hit the controller
      if (isChosen()) void checkpoint()
      await cluster.pause(random.below(isChosen() ? 30 : 200))
    }
    // The replica of this topic proves to the next start that the metadata before it is committed.
    await cluster.createTopic('later', [[VICTIM]], 1, 100).catch(() => {})
  })()
  await cluster.pause(random.below(500))
  crash()
  if (isChosen()) await Promise.race([moving, cluster.pause(5_000)])
  if (isChosen()) {
    cluster.start(VICTIM, settings).catch(() => {})
    await cluster.pause(random.below(150))
    crash()
  }
  await cluster.start(VICTIM, settings)
  await moving
  await cluster.pause(3_000)
  await cluster.produce('t', ['c'])
  await cluster.pause(1_000)
}

test('a partition that moves away and back keeps its records, wherever its broker crashes', () =>
  forEachSeed(HISTORIES, seed => {
    const { logger, lines } = listeningLogger()
    return SimulatedCluster.playOn({ brokers: 3, services: [], seed, logger }, async cluster => {
      await moveAndCrash(cluster)
      const replicas = cluster.nodes.flatMap(nodeId => cluster.findPartition(nodeId) ?? [])
      expect(replicas).not.toEqual([])
      for (const replica of replicas) {
        // The producer repeats a record whose response it has missed.
        const values = new Set((await entriesOf(replica)).map(({ value }) => value))
        expect([...values]).toEqual(['a', 'b', 'c'])
      }
      expect(lines.filter(line => /^(log-damaged|stray|invariant)/.test(line))).toEqual([])
    })
  }))
