/**
 * Tests what a broker learns after it was away, when the others have removed records in the meantime.
 *
 * @module-tag system
 */
import { expect, test } from 'vitest'
import { entriesOf } from '../../../test/support/checkers/replica-contents.ts'
import { SimulatedCluster } from '../../../test/support/fixtures/simulated-cluster.ts'
import { type BatchOptions, buildBatch } from '../../protocol/record.ts'

const LEADER = 1
const AWAY = 2
const OTHER = 3

/** Creates a partition that broker 1 leads. */
async function createPartition(cluster: SimulatedCluster) {
  await cluster.createTopic('t', [[LEADER, AWAY, OTHER]])
  await cluster.until(() => cluster.leadersOf('t', LEADER)[0] === LEADER)
  const on = (id: number) => cluster.partitionOn(id)
  const append = async (id: number, key: string, value: string | null, options: BatchOptions = {}) => {
    const timestamp = cluster.client.clock.wall()
    const answer = await on(id).append(buildBatch([{ key, value, timestamp }], options), null)
    await answer.done
    return answer.baseOffset
  }
  /** Appends records, each to a segment of its own. */
  const fill = async (count: number) => {
    for (let number = 0; number < count; number++) {
      await append(LEADER, `${on(LEADER).log.endOffset}`, 'new')
      await cluster.pause(300)
    }
  }
  const leave = async () => {
    for (const id of [LEADER, OTHER]) cluster.simulation.network.cut(`broker-${AWAY}`, `broker-${id}`)
    await cluster.until(() => !on(LEADER).replica.inSync.includes(AWAY))
  }
  const comeBack = async () => {
    cluster.simulation.network.heal()
    await cluster.until(() => on(AWAY).log.committedEnd === on(LEADER).log.endOffset)
  }
  return { on, append, fill, leave, comeBack }
}

test('a key that was deleted in the meantime stays deleted', () =>
  SimulatedCluster.play(
    async cluster => {
      const { on, append, fill, leave, comeBack } = await createPartition(cluster)
      await append(LEADER, 'order', 'old')
      await cluster.until(() => on(AWAY).log.committedEnd === 1)
      await leave()
      await append(LEADER, 'order', null)
      await fill(10)
      await cluster.until(() => on(LEADER).log.cleanedTo >= 10)
      await comeBack()
      await fill(8)
      for (const id of [LEADER, AWAY]) {
        await cluster.until(() => on(id).log.cleanedTo >= 18)
        const kept = (await entriesOf(on(id))).map(({ offset }) => offset)
        expect(kept).toEqual(Array.from({ length: 18 }, (_, index) => index + 2))
      }
    },
    {
      'log.cleanup.policy': 'compact',
      'log.cleaner.backoff.ms': 100,
      'log.cleaner.delete.retention.ms': 100,
      'log.cleaner.min.cleanable.ratio': 0.01,
      'log.roll.ms': 100,
    },
  ))

test('a producer whose records were deleted in the meantime is still known', () =>
  SimulatedCluster.play(
    async cluster => {
      const { on, append, fill, leave, comeBack } = await createPartition(cluster)
      const batch = { producerId: 5, producerEpoch: 0, baseSequence: 0 }
      await leave()
      expect(await append(LEADER, 'order', 'once', batch)).toBe(0)
      await fill(3)
      await on(LEADER).deleteRecordsBefore(3)
      await comeBack()
      expect(on(AWAY).log.startOffset).toBe(3)

      cluster.hosts.get(LEADER)!.kill()
      await cluster.until(() => cluster.leadersOf('t', AWAY)[0] === AWAY)
      expect(await append(AWAY, 'order', 'once', batch)).toBe(0)
      expect(on(AWAY).log.endOffset).toBe(4)
    },
    { 'log.roll.ms': 100 },
  ))
