import { expect, test } from 'vitest'
import { createTopic, move, openOneNode } from '../../../test/support/fixtures/one-node.ts'
import { append, mix, newDisk, textIn, valuesOf } from '../../../test/support/fixtures/restored-metadata.ts'
import { crashEverywhere } from '../../../test/support/harness/crash-everywhere.ts'
import type { MemoryDisk } from '../../base/memory/memory-disk.ts'
import { DataFolderError } from '../../storage/directory/data-folder.ts'

test('partitions are still served after node.id has changed', async () => {
  const node = await openOneNode(newDisk())
  await createTopic(node, 'orders')
  await append(node, 'orders', 'first')
  const renamed = await openOneNode(node.disk.crash(), { nodeId: 2 })
  expect(await valuesOf(renamed, 'orders')).toEqual(['first'])
  await move(renamed, 'orders', '/a')
  expect(renamed.cluster.partitions.require('orders', 0).log.root).toBe('/a')
  await append(renamed, 'orders', 'second')
  const again = await openOneNode(renamed.disk.crash(), { nodeId: 2 })
  expect(await valuesOf(again, 'orders')).toEqual(['first', 'second'])
})

test('a broker does not start without the log directory of its metadata', async () => {
  const node = await openOneNode(newDisk())
  const disk = node.disk.crash()
  await expect(openOneNode(disk, { roots: ['/b'] })).rejects.toThrow(DataFolderError)
  await createTopic(await openOneNode(disk.crash()), 'orders')
})

test('a broker does not start with the metadata of two brokers', async () => {
  const first = await openOneNode(newDisk(), { roots: ['/a'] })
  const second = await openOneNode(first.disk.crash(), { roots: ['/b'] })
  await expect(openOneNode(second.disk.crash())).rejects.toThrow('/a and /b both contain cluster metadata')
})

test('a partition survives if the metadata is restored from an older copy', async () => {
  const first = await openOneNode(newDisk())
  const before = first.disk.afterCrash()
  const node = await openOneNode(first.disk.crash()) // the topic is created in the next term
  await createTopic(node, 'orders')
  await append(node, 'orders', 'old record')
  const after = node.disk.crash()

  const restored = await openOneNode(await mix(before, after))
  expect(restored.cluster.metadata.findTopic('orders')).toBeUndefined()
  // The new records of the metadata log have the offsets of the lost ones.
  for (const name of ['one', 'two', 'three']) await createTopic(restored, name)
  const later = await openOneNode(restored.disk.crash())
  expect(await textIn(later.disk, 'orders-0')).toContain('old record')

  // When the current metadata is back, the partition is served again.
  const whole = await openOneNode(await mix(after, later.disk.crash()))
  expect(await valuesOf(whole, 'orders')).toEqual(['old record'])
})

test('a new topic can have the name of a partition that the metadata does not know', async () => {
  const node = await openOneNode(newDisk())
  const before = node.disk.afterCrash()
  await createTopic(node, 'orders')
  await append(node, 'orders', 'old record')
  const restored = await openOneNode(await mix(before, node.disk.crash()), { seed: 2 })
  await createTopic(restored, 'in-a')
  await createTopic(restored, 'orders')
  await append(restored, 'orders', 'new record')
  const again = await openOneNode(restored.disk.crash())
  expect(await valuesOf(again, 'orders')).toEqual(['new record'])
  expect(await textIn(again.disk, 'orders-0.', '-stray')).toContain('old record')
})

test('a start keeps an unknown partition if another topic already has its name', async () => {
  const node = await openOneNode(newDisk())
  const before = node.disk.afterCrash()
  await createTopic(node, 'orders')
  await append(node, 'orders', 'old record')
  const other = await openOneNode(before.afterCrash(), { seed: 2 })
  await createTopic(other, 'orders')
  for (let crashes = 1; crashes <= 3; crashes++) {
    let disk = await mix(other.disk.afterCrash(), node.disk.afterCrash())
    for (let i = 0; i < crashes; i++) disk = (await openOneNode(disk)).disk.crash()
    expect(await textIn(disk, 'orders-0.', '-stray')).toContain('old record')
  }
})

test('a moved partition keeps its newest records if the metadata has forgotten the move', async () => {
  const node = await openOneNode(newDisk())
  await createTopic(node, 'in-b')
  await createTopic(node, 'in-a')
  await append(node, 'in-a', 'before')
  const before = node.disk.afterCrash()
  await move(node, 'in-a', '/b')
  await append(node, 'in-a', 'after the move')
  const restored = await openOneNode(await mix(before, node.disk.crash()))
  expect(await valuesOf(restored, 'in-a')).toEqual(['before'])
  expect(await textIn(restored.disk, 'in-a')).toContain('after the move')
})

test('a new producer never gets the id of a producer that the logs know', async () => {
  const node = await openOneNode(newDisk())
  await createTopic(node, 'orders')
  const before = node.disk.afterCrash()
  const producerId = await node.cluster.admin.takeProducerId()
  await append(node, 'orders', 'x', producerId)
  const restored = await openOneNode(await mix(before, node.disk.crash()))
  expect(await restored.cluster.admin.takeProducerId()).toBeGreaterThan(producerId)
})

test('a producer with an invented id does not use up the ids', async () => {
  const node = await openOneNode(newDisk())
  await createTopic(node, 'orders')
  await append(node, 'orders', 'x', Number.MAX_SAFE_INTEGER)
  const producerId = await node.cluster.admin.takeProducerId()
  expect(await node.cluster.admin.takeProducerId()).toBe(producerId + 1)
})

test('a start that fails because of a disk reports that error', async () => {
  const node = await openOneNode(newDisk())
  await createTopic(node, 'orders')
  const disk = node.disk.crash()
  disk.beforeChange = ({ path }) => {
    if (path.includes('/b/loggerhead-checkpoint')) throw new Error('the disk is broken')
  }
  await expect(openOneNode(disk)).rejects.toThrow('the disk is broken')
  await new Promise(setImmediate) // an unhandled rejection would end the process
})

test('a power cut during the first start does not prevent the next one', async () => {
  await crashEverywhere(newDisk, openOneNode, async disk => {
    await createTopic(await openOneNode(disk), 'orders')
  })
})

test('a move does not replace a newer copy that the metadata does not know', async () => {
  const node = await openOneNode(newDisk())
  await createTopic(node, 'in-b')
  await createTopic(node, 'in-a')
  const before = node.disk.afterCrash()
  await move(node, 'in-a', '/b')
  await append(node, 'in-a', 'after the move')
  const restored = await openOneNode(await mix(before, node.disk.crash()))
  await move(restored, 'in-a', '/b')
  expect(restored.cluster.partitions.require('in-a', 0).log.root).toBe('/b')
  expect(await textIn(restored.disk, 'in-a-0.', '-stray')).toContain('after the move')
})

test('a partition is served again when the metadata is back, even if its folder was renamed', async () => {
  const node = await openOneNode(newDisk())
  const before = node.disk.afterCrash()
  await createTopic(node, 'orders')
  await append(node, 'orders', 'old record')
  const after = node.disk.crash()
  const restored = await openOneNode(await mix(before, after), { seed: 2 })
  await createTopic(restored, 'in-a')
  await createTopic(restored, 'orders')
  const whole = await openOneNode(await mix(after, restored.disk.crash()))
  expect(await valuesOf(whole, 'orders')).toEqual(['old record'])
})

test('a crash during a move, and then old metadata, lose no record', async () => {
  let before: MemoryDisk
  const start = async () => {
    const node = await openOneNode(newDisk())
    await createTopic(node, 'in-b')
    await createTopic(node, 'in-a')
    before = node.disk.afterCrash()
    return node.disk.crash()
  }
  const moveIt = async (disk: MemoryDisk) => move(await openOneNode(disk), 'in-a', '/b')
  await crashEverywhere(start, moveIt, async disk => {
    const next = await openOneNode(disk)
    await append(next, 'in-a', 'after the move')
    if (next.cluster.partitions.require('in-a', 0).log.root !== '/b') return
    const restored = await openOneNode(await mix(before, next.disk.crash()))
    expect(await textIn(restored.disk, 'in-a')).toContain('after the move')
  })
})

test('a topic survives when the metadata is restored, and the restored metadata is replaced again', async () => {
  const first = await openOneNode(newDisk())
  const before = first.disk.afterCrash()
  const second = await openOneNode(first.disk.crash())
  for (let i = 0; i < 20; i++) await createTopic(second, `other-${i}`)
  const after = second.disk.crash()
  const restored = await openOneNode(await mix(before, after), { seed: 2 })
  await createTopic(restored, 'orders')
  await move(restored, 'orders', '/b')
  await append(restored, 'orders', 'a record')
  const whole = await openOneNode(await mix(after, restored.disk.crash()))
  expect(await textIn((await openOneNode(whole.disk.crash())).disk, 'orders')).toContain('a record')
})
