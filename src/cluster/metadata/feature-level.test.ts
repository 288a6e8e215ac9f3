import { expect, test } from 'vitest'
import { openOneNode } from '../../../test/support/fixtures/one-node.ts'
import { SimulatedCluster } from '../../../test/support/fixtures/simulated-cluster.ts'
import { NEXT_BUILD, NEXT_LEVEL } from '../../../test/support/other-builds.ts'
import { MemoryDisk } from '../../base/memory/memory-disk.ts'
import { NEWEST_LEVEL } from './feature-level.ts'

test('a new broker begins with the newest level, and an old folder keeps its level', async () => {
  const disk = new MemoryDisk({ folders: ['/a', '/b'] })
  const before = await openOneNode(disk)
  expect(before.cluster.metadata.featureLevel).toBe(NEWEST_LEVEL)
  const after = await openOneNode(disk.crash(), { levels: NEXT_BUILD })
  expect(after.cluster.metadata.featureLevel).toBe(NEWEST_LEVEL)
  expect(() => after.cluster.metadata.requireLevel(NEXT_LEVEL)).toThrow('loggerhead cluster upgrade')
  const fresh = await openOneNode(new MemoryDisk({ folders: ['/a', '/b'] }), { levels: NEXT_BUILD })
  expect(fresh.cluster.metadata.featureLevel).toBe(NEXT_LEVEL)
  const again = await openOneNode(fresh.disk.crash(), { levels: NEXT_BUILD })
  expect(again.cluster.metadata.featureLevel).toBe(NEXT_LEVEL)
})

test('a new cluster begins with the newest level on all nodes', () =>
  SimulatedCluster.play(async ({ brokers }) => {
    const levels = Array.from(brokers.values(), ({ context }) => context.cluster.metadata.featureLevel)
    expect(levels).toEqual([NEWEST_LEVEL, NEWEST_LEVEL, NEWEST_LEVEL])
  }))
