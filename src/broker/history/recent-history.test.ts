/**
 * Counts the work of the history. It gives way after each step, so the calls of `pause` are its steps.
 *
 * @module-tag system
 */
import { expect, test, vi } from 'vitest'
import { SimulatedCluster } from '../../../test/support/fixtures/simulated-cluster.ts'
import { commitOffsets } from '../../client/group-offsets.ts'
import { HISTORY_PAIRS_MAX, LagHistory } from './lag-history.ts'
import { SLOT_MS } from './sample-table.ts'
import { TrafficHistory } from './traffic-history.ts'

/** Takes the samples of one minute, and returns the steps that they took. */
async function stepsInMinute(cluster: SimulatedCluster, Kind: typeof LagHistory | typeof TrafficHistory) {
  const { context } = cluster.brokers.get(1)!
  const pause = vi.fn(() => undefined)
  const backgroundWork = Object.create(context.backgroundWork, { pause: { value: pause } })
  const history = new Kind({ ...context, backgroundWork })
  for (let ms = 0; ms < 60_000; ms += SLOT_MS) {
    await cluster.pause(SLOT_MS)
    await history.sample()
  }
  return { steps: pause.mock.calls.length, history }
}

test(
  'the work grows with neither partitions nor offsets, and groups beyond the bound are marked',
  { timeout: 240_000 },
  () =>
    SimulatedCluster.playOn({ brokers: 1 }, async cluster => {
      const partitions = Array.from({ length: 100 }, (_, partition) => partition)
      const addGroups = async (from: number, to: number, indexes = partitions) => {
        const offsets = indexes.map(partition => ({ topic: 'orders', partition, offset: 0 }))
        for (let id = from; id < to; id++) await commitOffsets(cluster.client, `group-${id}`, offsets)
      }
      await cluster.createTopic(
        'orders',
        partitions.map(() => [1]),
      )
      await addGroups(0, 25)
      const few = await stepsInMinute(cluster, LagHistory)
      await addGroups(25, 100)
      const many = await stepsInMinute(cluster, LagHistory)
      expect(few.steps).toBeGreaterThan(25 * 100)
      // Rounds read at most 500 offsets a second, each in two steps. Without pauses, that is 240,000.
      expect(many.steps).toBeLessThan(65_000)
      // The topic, and that of the offsets.
      expect((await stepsInMinute(cluster, TrafficHistory)).steps).toBeLessThanOrEqual(2 * 12)

      await addGroups(100, HISTORY_PAIRS_MAX + 10, [0])
      const lags = (await stepsInMinute(cluster, LagHistory)).history as LagHistory
      const windows = Array.from({ length: HISTORY_PAIRS_MAX + 10 }, (_, id) =>
        lags.read(`group-${id}`, () => true),
      )
      expect(windows.filter(({ isOverLimit }) => isOverLimit)).toHaveLength(10)
      // Rounds are rarer now, but leave no gaps.
      expect(windows.filter(({ lags }) => lags.slice(-10).every(lag => lag === 0))).toHaveLength(
        HISTORY_PAIRS_MAX,
      )
    }),
)
