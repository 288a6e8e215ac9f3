import { expect, test } from 'vitest'
import {
  append,
  type OneLog,
  openOneLog,
  readBatches,
  rollWith,
  segmentFiles,
} from '../../../test/support/fixtures/one-log.ts'
import { crashEverywhere } from '../../../test/support/harness/crash-everywhere.ts'
import { CASE_STEP } from '../../../test/support/harness/effort.ts'
import { readWhole } from '../../base/disk.ts'
import type { MemoryDisk } from '../../base/memory/memory-disk.ts'
import { buildBatch } from '../../protocol/record.ts'
import { baseOffsetOf } from '../../protocol/record-batch.ts'
import { patchSegment } from './segment-patch.ts'
import { verifySegment } from './segment-verification.ts'

const pace = () => undefined
/** Returns what a peer answers for an offset. */
type Peer = (offset: number) => Buffer | null

/** Opens a log whose first segment has five batches of the same size. */
async function openFive({ isClosed = true } = {}) {
  const one = await openOneLog()
  for (let i = 0; i < 5; i++) await append(one, [{ key: `k${i}`, value: 'value' }])
  const batches = await readBatches(one.log)
  if (isClosed) await rollWith(one)
  await one.directory.checkpoint()
  const { path } = one.log.segments[0]!
  const good: Peer = offset => Buffer.concat(batches.slice(offset))
  const flip = (batch: number) => one.disk.flip(path, (batch + 1) * batches[0]!.length - 3)
  return { one, path, batches, good, flip, whole: Buffer.concat(batches) }
}

async function patchFirst({ log, directory: { environment } }: OneLog, ...peers: Peer[]) {
  const segment = log.segments[0]!
  const damage = await verifySegment(log, environment, segment, pace)
  async function* copiesFrom(offset: number) {
    for (const peer of peers) yield peer(offset)
  }
  return damage && patchSegment(log, environment, segment, damage, { copiesFrom, pace })
}

test('a flipped bit at any place is found by a read, and is patched', async () => {
  const { one, path, good, whole } = await openFive()
  const damaged = one.log.damagedSegments
  for (let position = 0; position < whole.length; position += CASE_STEP) {
    one.disk.flip(path, position, 1 << (position % 8))
    await expect(readBatches(one.log), `position ${position}`).rejects.toThrow('is corrupt')
    expect([...damaged]).toEqual([one.log.segments[0]])
    expect(await patchFirst(one, good)).toEqual({ batches: 1 })
    expect(await readWhole(one.disk, path)).toEqual(whole)
    damaged.delete(one.log.segments[0]!)
  }
})

test('no index is built from a last batch whose offset has a flipped bit', async () => {
  const { one, path, batches } = await openFive()
  one.disk.flip(path, 4 * batches[0]!.length + 6)
  await expect(one.log.segments[0]!.rebuildIndexes()).rejects.toThrow('belong to a later segment')
})

test('the active segment is closed for the patch, and the log goes on after a power cut', async () => {
  const { one, good, flip, batches } = await openFive({ isClosed: false })
  flip(4)
  expect(await patchFirst(one, good)).toEqual({ batches: 1 })
  await append(one, [{ key: 'later', value: 'value' }])
  const { log } = await openOneLog({}, { disk: one.disk.crash() })
  expect((await readBatches(log)).slice(0, -1)).toEqual(batches)
  expect(log.endOffset).toBe(6)
})

test('a patch whose copy has no room is refused before it fills the disk', async () => {
  const { one, good, flip, whole } = await openFive()
  flip(1)
  const { totalBytes, availableBytes } = await one.disk.space('/')
  one.disk.quotaBytes = totalBytes - availableBytes + whole.length - 1
  await expect(patchFirst(one, good)).rejects.toThrow(`copying it requires ${whole.length} bytes`)
  one.disk.quotaBytes = totalBytes
  expect(await patchFirst(one, good)).toEqual({ batches: 1 })
})

test('a file that the disk cannot read is fetched', async () => {
  const { one, path, good, whole } = await openFive()
  one.disk.fail({ on: 'read', path: /0\.log$/, code: 'EIO', times: 3 })
  await expect(readBatches(one.log)).rejects.toThrow('cannot be read')
  expect(one.log.damagedSegments.isEmpty).toBe(false)
  expect(await patchFirst(one, good)).toEqual({ batches: 5 })
  expect(await readWhole(one.disk, path)).toEqual(whole)
})

test.each([
  ['a wrong checksum', (batch: Buffer) => Buffer.from(batch).fill(0, 62, 66)],
  ['another epoch', (batch: Buffer) => Buffer.from(batch).fill(9, 15, 16)],
  ['other offsets', (batch: Buffer) => Buffer.from(batch).fill(3, 7, 8)],
  [
    'another size',
    (batch: Buffer) =>
      buildBatch([], {
        baseOffset: baseOffsetOf(batch, 0),
        lastOffset: baseOffsetOf(batch, 0),
        leaderEpoch: 0,
      }),
  ],
])('batches with %s are not used, but those of the next peer are', async (name, spoil) => {
  const { one, path, batches, good, flip, whole } = await openFive()
  flip(1)
  const [before, files] = [await readWhole(one.disk, path), await segmentFiles(one.disk)]
  const bad: Peer = offset => spoil(batches[offset]!)
  expect(await patchFirst(one, bad)).toMatchObject({ batches: 0, left: { obstacle: 'no fit' } })
  expect(await readWhole(one.disk, path)).toEqual(before)
  expect(await segmentFiles(one.disk)).toEqual(files)
  await patchFirst(one, ...(name === 'another size' ? [good] : [bad, () => null, good]))
  expect(await readWhole(one.disk, path)).toEqual(whole)
})

test('what can be patched is kept, even if nobody has a later batch', async () => {
  const { one, batches, flip } = await openFive()
  flip(1)
  flip(3)
  const result = await patchFirst(one, offset => Buffer.concat(batches.slice(offset, 3)))
  expect(result).toMatchObject({ batches: 1, left: { obstacle: 'no copy', damage: { offset: 3 } } })
  const slice = await one.log.read(0, 1 << 20, 5, true)
  expect(slice.nextOffset).toBe(3)
})

test('after a power cut at any moment of a patch, the file is the old one or the whole one', async () => {
  const { one, path, good, flip, whole } = await openFive()
  await one.close()
  flip(2)
  const before = await readWhole(one.disk, path)
  let opened: OneLog
  const make = async () => {
    opened = await openOneLog({}, { disk: one.disk.afterCrash() })
    return opened.disk
  }
  const check = async (disk: MemoryDisk) => {
    const after = await openOneLog({}, { disk })
    expect([before, whole]).toContainEqual(await readWhole(disk, path))
    expect((await segmentFiles(disk)).filter(name => name.endsWith('.cleaned'))).toEqual([])
    await patchFirst(after, good)
    expect(await readBatches(after.log)).toHaveLength(6)
  }
  await crashEverywhere(make, () => patchFirst(opened, good), check)
})

test('a truncation that meets damage reports it, and succeeds after the patch', async () => {
  const { one, path, batches, good } = await openFive({ isClosed: false })
  one.log.onLanded = () => {} // nothing more is committed
  await one.log.append(buildBatch([{ value: 'refused', timestamp: 1 }]), one.log.term).flight.landed
  one.disk.flip(path, batches[0]!.length + 16)
  await expect(one.log.truncateTo(5)).rejects.toThrow('is corrupt')
  expect(one.log.damagedSegments.isEmpty).toBe(false)
  await patchFirst(one, good)
  await one.log.truncateTo(5)
  expect(await readBatches(one.log)).toEqual(batches)
  expect(one.failures).toEqual([])
})
