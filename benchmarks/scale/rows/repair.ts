/** Measures how three replicas that are all damaged repair each other, and how long a consumer waits. */
import { DamagedPartition, UNCACHED } from '../../../test/support/fixtures/damaged-partition.ts'
import { SimulatedCluster } from '../../../test/support/fixtures/simulated-cluster.ts'
import type { Scenario } from '../scenario.ts'

const BATCHES = 35
/**
 * The damaged offsets of the brokers 1, 2 and 3. Each segment has ten batches, and the last one is active.
 */
const PLACES = [
  [3, 13, 23],
  [23, 13, 3],
  [11, 12, 13],
  [32, 33, 34],
]
/** The scrubber finds the damage that no consumer meets. By default, it takes a week. */
const SCRUB_MS = 10_000

export const repair: Scenario = async () => {
  let [waitMs, damaged] = [0, 0]
  const settings = { ...UNCACHED, 'loggerhead.scrub.interval.ms': SCRUB_MS }
  for (const offsets of PLACES) {
    await SimulatedCluster.playOn({ brokers: 3, settings }, async cluster => {
      const partition = await DamagedPartition.create(cluster, BATCHES)
      const whole = await partition.filesOf(1)
      for (const id of cluster.nodes) await partition.flip(id, offsets[id - 1]!)
      cluster.chargeCpuTime()
      waitMs = Math.max(waitMs, await partition.consume(BATCHES))
      await cluster.pause(3 * SCRUB_MS)
      for (const id of cluster.nodes) if ((await partition.filesOf(id)) !== whole) damaged++
    })
  }
  const what = 'a flipped byte on each of three replicas'
  return [
    { what: `${what}: longest wait of a consumer`, value: waitMs, unit: 'ms', max: 1_000 },
    { what: `${what}: replicas that stay damaged`, value: damaged, unit: '', max: 0 },
  ]
}
