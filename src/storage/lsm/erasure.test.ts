/** Tests that `erase` leaves nothing deleted in any file. The crash contract covers its durability. */
import { expect, test } from 'vitest'
import { filesWith } from '../../../test/support/checkers/folder-contents.ts'
import { ManualClock } from '../../../test/support/fakes/manual-clock.ts'
import { SeededRandom } from '../../../test/support/fakes/seeded-random.ts'
import { MemoryDisk } from '../../base/memory/memory-disk.ts'
import { put, texts } from '../engine/engine.contract.ts'
import type { EngineOperation } from '../engine.ts'
import { openLsm } from './lsm.ts'
import type { LsmOptions } from './lsm-options.ts'

const FOLDER = '/engine'
const SECRET = 'the-secret'
const KEY = Buffer.from('key')
const DELETION = { type: 'delete', key: KEY } as const
const tiny = {
  memtableBytes: 4 << 10,
  blockBytes: 512,
  tableBytes: 2 << 10,
  levelBytes: 4 << 10,
  levelRatio: 2,
  level0Tables: 2,
  largeValueBytes: 100,
}

const open = (disk: MemoryDisk, options: Partial<LsmOptions> = {}) =>
  openLsm({ disk, clock: new ManualClock(), folder: FOLDER, ...tiny, ...options })
const secretsOn = (disk: MemoryDisk) => filesWith(SECRET, disk, FOLDER)

async function openWithSecret() {
  const disk = new MemoryDisk({ folders: [FOLDER] })
  const engine = await open(disk)
  await engine.write([put(KEY, Buffer.from(SECRET))])
  return { disk, engine }
}

test.each([true, false])('erases from all levels and value files during writes (log: %s)', async isLogged => {
  const disk = new MemoryDisk({ folders: [FOLDER] })
  const engine = await open(disk, { isLogged })
  const random = new SeededRandom(1)
  const keyOf = (number: number) => Buffer.from(String(1_000 + number))
  const model = new Map<number, string>()
  const write = async (number: number, text: string) => {
    model.set(number, text.padEnd(random.below(4) === 0 ? 120 : 30, '.'))
    await engine.write([put(keyOf(number), Buffer.from(model.get(number)!))])
  }
  for (let i = 0; i < 600; i++) await write((i * 7) % 600, i % 20 === 0 ? SECRET : 'kept')
  for (const [number, text] of model) {
    if (!text.startsWith(SECRET)) continue
    const removals: EngineOperation[] = [
      { type: 'delete', key: keyOf(number) },
      { type: 'deleteRange', from: keyOf(number), to: keyOf(number + 1) },
    ]
    const removal = removals[random.below(3)]
    model.delete(number)
    await (removal ? engine.write([removal]) : write(number, 'new'))
  }
  expect((await secretsOn(disk)).join()).toMatch(/\.table.*\.values|\.values.*\.table/)
  const erasing = engine.erase()
  for (let i = 0; i < 200; i++) await write(random.below(600), 'later')
  await erasing
  expect(await secretsOn(disk)).toEqual([])
  for (let number = 0; number < 600; number++)
    expect((await engine.get(keyOf(number)))?.toString()).toBe(model.get(number))
  await engine.close()
})

test('erases deleted keys from the manifest, and from a table with no deeper one below it', async () => {
  const disk = new MemoryDisk({ folders: [FOLDER] })
  const puts = (prefix: string, length: number) =>
    Array.from({ length }, (_, i) => put(Buffer.from(prefix + i), Buffer.alloc(30)))
  const deep = await open(disk)
  await deep.write(puts('a', 300))
  await deep.erase()
  await deep.close()
  // Only the erasure merges the next two tables. Their last keys come after all keys of the deeper levels.
  const engine = await open(disk, { level0Tables: 10, levelBytes: 1 << 20 })
  await engine.write([...puts('a', 1), ...puts('m', 150), ...puts(SECRET, 1)])
  await engine.write([...puts('m', 5), { type: 'delete', key: Buffer.from(`${SECRET}0`) }])
  await engine.erase()
  expect(await secretsOn(disk)).toEqual([])
  await engine.close()
})

test('loses no later edit if the replacement of the manifest fails after the rename', async () => {
  const disk = new MemoryDisk({ folders: [FOLDER] })
  const engine = await open(disk, { isLogged: false })
  disk.beforeChange = ({ kind }) => {
    if (kind === 'rename') disk.fail({ on: ['syncDirectory'], path: /engine$/, code: 'EMFILE', times: 1 })
  }
  await expect(engine.erase()).rejects.toMatchObject({ code: 'EMFILE' })
  disk.beforeChange = undefined
  await engine.write([put(KEY, Buffer.from('last'))])
  await engine.close()
  const again = await open(disk, { isLogged: false })
  expect(await texts(again.scan({}))).toEqual(['key=last'])
  await again.close()
})

test('waits for a snapshot that sees the value, but not for a later one', async () => {
  const { disk, engine } = await openWithSecret()
  const before = engine.snapshot()
  await engine.write([DELETION])
  const after = engine.snapshot()
  const erasing = engine.erase()
  for (let turns = 0; turns < 50; turns++) await new Promise(setImmediate)
  expect(String(await before.get(KEY))).toBe(SECRET)
  before.release()
  await erasing
  expect(await secretsOn(disk)).toEqual([])
  after.release()
  await engine.close()
})

test('erases what an earlier run has deleted, also after an empty batch', async () => {
  const { disk, engine } = await openWithSecret()
  await engine.write([DELETION])
  await engine.close()
  const again = await open(disk)
  await again.write([])
  await again.erase()
  expect(await secretsOn(disk)).toEqual([])
  await again.close()
})

test('rejects on a full disk, and succeeds once there is room', async () => {
  const { disk, engine } = await openWithSecret()
  await engine.erase()
  await engine.write([DELETION, put(Buffer.from('other'), Buffer.from('kept'))])
  const heal = disk.fail({ on: ['create'], path: /\.table$/, code: 'ENOSPC', skip: 1 })
  await expect(engine.erase()).rejects.toMatchObject({ code: 'ENOSPC' })
  heal()
  await engine.erase()
  expect(await secretsOn(disk)).toEqual([])
  await engine.close()
})

test('keeps a large batch that follows an erasure and a clean stop', async () => {
  const { disk, engine } = await openWithSecret()
  await engine.erase()
  await engine.close()
  const again = await open(disk, { walSegmentBytes: 1_024 })
  await again.write([put(KEY, Buffer.alloc(5_000))], { durable: true })
  await again.erase()
  await again.write([put(KEY, Buffer.from('last'))], { durable: true })
  const crashed = await open(disk.crash())
  expect(await texts(crashed.scan({}))).toEqual(['key=last'])
  await crashed.close()
})
