import { expect, test } from 'vitest'
import { append, type OneLog, openOneLog, readAll } from '../../../test/support/fixtures/one-log.ts'
import { serve } from '../../../test/support/fixtures/one-partition.ts'
import { SimulatedCluster } from '../../../test/support/fixtures/simulated-cluster.ts'
import { buildBatch } from '../../protocol/record.ts'
import type { LogSettings } from '../../storage/log/log-settings.ts'
import type { Partition } from './partition.ts'

async function openPartition(
  settings: Partial<LogSettings> = {},
): Promise<{ one: OneLog; partition: Partition }> {
  const one = await openOneLog(settings)
  for (let i = 0; i < 5; i++) await append(one, [{ key: `k${i}`, value: '' }])
  return { one, partition: await serve(one) }
}

test('deletes the records below an offset, and returns the new log start offset', async () => {
  const { partition } = await openPartition()
  expect(await partition.deleteRecordsBefore(3)).toBe(3)
  expect(partition.logStartOffset).toBe(3)
  expect(await partition.offsetAt(-2, 0)).toMatchObject({ offset: 3 })
  expect((await readAll(partition.log)).map(({ offset }) => offset)).toEqual([3, 4])
})

test('−1 deletes everything up to the high watermark', async () => {
  const { partition } = await openPartition()
  expect(await partition.deleteRecordsBefore(-1)).toBe(5)
  expect(await readAll(partition.log)).toEqual([])
})

test('an offset below 0 or above the high watermark is out of range', async () => {
  const { partition } = await openPartition()
  for (const offset of [6, -2, 2 ** 53 - 1]) {
    await expect(partition.deleteRecordsBefore(offset)).rejects.toMatchObject({ name: 'KafkaError', code: 1 })
  }
  expect(partition.logStartOffset).toBe(0)
})

test('an offset below the log start offset changes nothing', async () => {
  const { partition } = await openPartition()
  await partition.deleteRecordsBefore(4)
  expect(await partition.deleteRecordsBefore(2)).toBe(4)
})

test('a topic that is only compacted refuses the deletion, as in Kafka', async () => {
  const { partition } = await openPartition({ isCompacted: true, isDeleted: false })
  await expect(partition.deleteRecordsBefore(3)).rejects.toMatchObject({ code: 44 })
})

test('a read below the log start offset is out of range', async () => {
  const { partition } = await openPartition()
  await partition.deleteRecordsBefore(3)
  expect(() => partition.tryRead(2, 1_000, 0, true)).toThrow(expect.objectContaining({ code: 1 }))
})

test('an acknowledged deletion survives a power cut', async () => {
  const { one, partition } = await openPartition()
  await partition.deleteRecordsBefore(3)
  const again = await openOneLog({}, { disk: one.disk.crash(), clock: one.clock })
  expect(again.log.startOffset).toBe(3)
})

test('all replicas delete records, also if nobody writes to the partition', () =>
  SimulatedCluster.play(async cluster => {
    await cluster.createTopic('t', [[1, 2, 3]])
    const { clock } = cluster.client
    const leader = cluster.partitionOn(cluster.leadersOf('t', 1)[0]!)
    const records = Array.from({ length: 10 }, () => ({ value: 'x', timestamp: clock.wall() }))
    await (await leader.append(buildBatch(records), null)).done

    for (const offset of [4, 8]) {
      const begun = clock.mono()
      expect(await leader.deleteRecordsBefore(offset)).toBe(offset)
      expect(clock.mono() - begun).toBeLessThan(100)
      await cluster.until(
        () => [1, 2, 3].every(nodeId => cluster.partitionOn(nodeId).log.startOffset === offset),
        100,
      )
      await cluster.pause(10_000)
    }
  }))
