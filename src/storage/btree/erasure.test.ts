/** Tests that `erase` leaves nothing deleted in any file. The crash contract covers its durability. */
import { expect, test } from 'vitest'
import { filesWith } from '../../../test/support/checkers/folder-contents.ts'
import { ManualClock } from '../../../test/support/fakes/manual-clock.ts'
import { SeededRandom } from '../../../test/support/fakes/seeded-random.ts'
import { seed } from '../../../test/support/harness/seeds.ts'
import { readWhole, withFile } from '../../base/disk.ts'
import { MemoryDisk } from '../../base/memory/memory-disk.ts'
import { put, SortedModel, texts } from '../engine/engine.contract.ts'
import type { EngineOperation } from '../engine.ts'
import { openBtree } from './btree.ts'
import { checkTree } from './check.ts'

const FOLDER = '/engine'
const FILE = `${FOLDER}/tree.btree`
const SECRET = 'the-secret'
const KEY = Buffer.from('key')
const DELETION = { type: 'delete', key: KEY } as const
const small = { pageBytes: 512, poolBytes: 32 << 10, checkpointBytes: 16 << 10, segmentBytes: 16 << 10 }

const open = (disk: MemoryDisk, isLogged = true) =>
  openBtree({ disk, clock: new ManualClock(), folder: FOLDER, ...small, isLogged })
const secretsOn = (disk: MemoryDisk) => filesWith(SECRET, disk, FOLDER)
const findingsOf = (disk: MemoryDisk) => Array.fromAsync(checkTree(disk, FILE))

async function openWithSecret() {
  const disk = new MemoryDisk({ folders: [FOLDER] })
  const engine = await open(disk)
  await engine.write([put(KEY, Buffer.from(SECRET))])
  return { disk, engine }
}

async function passTurns(): Promise<void> {
  for (let turns = 0; turns < 50; turns++) await new Promise(setImmediate)
}

test.each([
  { padding: 0, isLogged: true },
  { padding: 20, isLogged: false },
  { padding: 150, isLogged: true },
])(`erases cells, separators and overflow pages during writes: %o (LOGGERHEAD_SEED=${seed})`, async how => {
  const disk = new MemoryDisk({ folders: [FOLDER] })
  const engine = await open(disk, how.isLogged)
  const random = new SeededRandom(seed)
  const model = new SortedModel()
  const write = async (batch: EngineOperation[]) => {
    await engine.write(batch)
    for (const operation of batch) model.apply(operation)
  }
  // Secret keys come in runs, so a separator between two of them contains the whole secret.
  const keyOf = (end: string) =>
    Buffer.from(
      `${'p'.repeat(how.padding * random.below(2))}${100 + random.below(60)}${end}${random.below(30)}`,
    )
  const filled = (text: string) => Buffer.alloc(random.below(random.below(8) === 0 ? 1_200 : 40), text)
  const keptPut = () => put(keyOf(random.below(2) ? 'a' : 'z'), filled('kept'))
  const secrets = Array.from({ length: 400 }, (_, i) => keyOf(i % 4 ? SECRET : 'replaced'))
  for (let i = 0; i < secrets.length; i += 20)
    await write(secrets.slice(i, i + 20).flatMap(key => [put(key, filled(SECRET)), keptPut()]))
  await write(secrets.map(key => (key.includes(SECRET) ? { type: 'delete', key } : put(key, filled('new')))))
  await engine.sync()
  expect((await readWhole(disk, FILE)).includes(SECRET)).toBe(true)
  const erasing = engine.erase()
  for (let i = 0; i < 40; i++) await write([keptPut(), keptPut(), { type: 'delete', key: keyOf('a') }])
  await erasing
  expect(await secretsOn(disk.afterCrash())).not.toContain(FILE)
  const copy = disk.afterCrash({ keep: 'all' }) // a checkpoint may be changing the files
  expect(await secretsOn(copy)).toEqual([])
  expect(await findingsOf(copy)).toEqual([])
  // New pages reuse the memory of the erased ones.
  await write(Array.from({ length: 300 }, keptPut))
  expect(await texts(engine.scan({}))).toEqual(model.lines())
  await engine.close()
  expect(await secretsOn(disk)).toEqual([])
  expect(await findingsOf(disk)).toEqual([])
})

test('erases what is left after the content of an overflow page, and after the last page', async () => {
  const { disk, engine } = await openWithSecret()
  await engine.write([put(KEY, Buffer.alloc(200, 'x'))])
  await engine.close()
  const bytes = await readWhole(disk, FILE)
  for (const position of [bytes.lastIndexOf('xxxx') + 4, bytes.length + 5_000])
    await withFile(disk, FILE, 'write', file => file.write(position, [Buffer.from(SECRET)]))
  const again = await open(disk)
  await again.erase()
  expect(await secretsOn(disk)).toEqual([])
  await again.close()
  expect(await findingsOf(disk)).toEqual([])
})

test('waits for a snapshot that sees the value', async () => {
  const { disk, engine } = await openWithSecret()
  await engine.erase()
  const before = engine.snapshot()
  await engine.write([DELETION])
  const erasing = engine.erase()
  await passTurns()
  expect(String(await before.get(KEY))).toBe(SECRET)
  expect(await secretsOn(disk)).toEqual([FILE])
  before.release()
  await erasing
  expect(await secretsOn(disk)).toEqual([])
  await engine.close()
})

test('rejects if the engine is closed while it waits for a scan', async () => {
  const { engine } = await openWithSecret()
  engine.scan({})
  await engine.write([DELETION])
  const erasing = expect(engine.erase()).rejects.toThrow('was closed')
  await passTurns()
  await engine.close()
  await erasing
})

test('rejects on a full disk, and succeeds once there is room', async () => {
  const { disk, engine } = await openWithSecret()
  await engine.write([DELETION])
  const heal = disk.fail({ on: ['write'], path: /\.btree$/, code: 'ENOSPC' })
  await expect(engine.erase()).rejects.toMatchObject({ code: 'ENOSPC' })
  heal()
  await engine.erase()
  expect(await secretsOn(disk)).toEqual([])
  await engine.close()
})

test('leaves the other entries readable if it meets a damaged page', async () => {
  const { disk, engine } = await openWithSecret()
  const keys = Array.from({ length: 60 }, (_, i) => Buffer.from(`m${100 + i}`))
  await engine.write([
    ...keys.map(key => put(key, Buffer.alloc(40))),
    put(Buffer.from('z'), Buffer.from('last')),
  ])
  await engine.close()
  disk.flip(FILE, (await readWhole(disk, FILE)).indexOf('zlast'))
  const again = await open(disk)
  await expect(again.erase()).rejects.toThrow('checksum')
  expect(String(await again.get(KEY))).toBe(SECRET)
  await again.close()
})
