import { expect, test } from 'vitest'
import { ManualClock } from '../../../test/support/fakes/manual-clock.ts'
import { MemoryDisk } from '../../base/memory/memory-disk.ts'
import { InlineWritePolicy } from './inline-write-policy.ts'

const KIB = 1_024

test('after a slow write the event loop does not write for a hundred times as long', () => {
  const clock = new ManualClock()
  const writes = new InlineWritePolicy(new MemoryDisk(), clock)
  writes.run(() => clock.freeze(4))
  expect(writes.mayWrite(KIB)).toBe(true)
  writes.run(() => clock.freeze(10))
  expect(writes.mayWrite(KIB)).toBe(false)
  clock.freeze(999)
  expect(writes.mayWrite(KIB)).toBe(false)
  clock.freeze(1)
  expect(writes.mayWrite(KIB)).toBe(true)
})

test('the event loop does not write while the disk syncs, nor large rounds', async () => {
  const disk = new MemoryDisk({ folders: ['/d'] })
  const writes = new InlineWritePolicy(disk, new ManualClock())
  expect(writes.mayWrite(65 * KIB)).toBe(false)
  const file = await disk.open('/d/file', { mode: 'create' })
  const syncing = file.sync()
  expect(writes.mayWrite(KIB)).toBe(false)
  await syncing
  expect(writes.mayWrite(KIB)).toBe(true)
})

test('a turn is over after some milliseconds or many rounds', async () => {
  const clock = new ManualClock()
  const writes = new InlineWritePolicy(new MemoryDisk(), clock)
  clock.freeze(100)
  expect(writes.isTurnOver).toBe(false)
  writes.run(() => clock.freeze(3))
  expect(writes.isTurnOver).toBe(false)
  clock.freeze(1)
  expect(writes.isTurnOver).toBe(true)
  await Promise.all([writes.nextTurn(), clock.settle()])
  expect(writes.isTurnOver).toBe(false)
  for (let round = 0; round < 64; round++) writes.run(() => {})
  expect(writes.isTurnOver).toBe(true)
})
