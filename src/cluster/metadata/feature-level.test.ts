import { expect, test } from 'vitest'
import { openOneNode } from '../../../test/support/one-node.ts'
import { SimulatedCluster } from '../../../test/support/simulated-cluster.ts'
import { MemoryDisk } from '../../base/memory/memory-disk.ts'
import { FeatureLevel, NEWEST_LEVEL } from './feature-level.ts'

test('a new broker begins with the newest level, and an old folder keeps its level', async () => {
  const disk = new MemoryDisk({ folders: ['/a', '/b'] })
  const before = await openOneNode(disk, { levels: { oldest: 1, newest: 1 } })
  expect(before.cluster.metadata.featureLevel).toBe(FeatureLevel.FIRST)
  const after = await openOneNode(disk.crash())
  expect(after.cluster.metadata.featureLevel).toBe(FeatureLevel.FIRST)
  expect(() => after.cluster.metadata.requireLevel(2)).toThrow('loggerhead cluster upgrade')
  const fresh = await openOneNode(new MemoryDisk({ folders: ['/a', '/b'] }))
  expect(fresh.cluster.metadata.featureLevel).toBe(NEWEST_LEVEL)
  const again = await openOneNode(fresh.disk.crash())
  expect(again.cluster.metadata.featureLevel).toBe(NEWEST_LEVEL)
})

test('a new cluster begins with the newest level on all nodes', () =>
  SimulatedCluster.play(async ({ brokers }) => {
    const levels = Array.from(brokers.values(), ({ context }) => context.cluster.metadata.featureLevel)
    expect(levels).toEqual([NEWEST_LEVEL, NEWEST_LEVEL, NEWEST_LEVEL])
  }))
