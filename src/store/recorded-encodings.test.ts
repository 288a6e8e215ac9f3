import { describe, expect, test } from 'vitest'
import { contentsOf } from '../../test/support/checkers/folder-contents.ts'
import { ManualClock } from '../../test/support/fakes/manual-clock.ts'
import { MemoryDisk } from '../base/memory/memory-disk.ts'
import { bytes, type Encoding, json, number, text, tuple } from './encodings.ts'
import { openStoreIn, RAW, type StoreOptions } from './open.ts'
import { checkEncodings, type GivenEncodings } from './recorded-encodings.ts'

const folder = '/store'
const FILE = `${folder}/encodings`
const date: Encoding<Date> = {
  ...number,
  encode: value => number.encode(value.getTime()),
  decode: encoded => new Date(number.decode(encoded)),
} as Encoding<Date>

type Given = GivenEncodings<unknown, unknown>

describe.each(['lsm', 'btree'] as const)('a store (%s)', engine => {
  const open = (disk: MemoryDisk, given: Given = {}, options: StoreOptions = {}) =>
    openStoreIn({ disk, clock: new ManualClock(), folder }, given, options)

  /** Returns the disk after a power cut that follows the write. */
  async function create(given: Given, key: unknown, value: unknown): Promise<MemoryDisk> {
    const disk = new MemoryDisk()
    await (await open(disk, given, { engine })).put(key, value)
    return disk.crash()
  }

  async function entriesOf(...args: Parameters<typeof open>) {
    await using store = await open(...args)
    return await Array.fromAsync(store.entries())
  }

  test.each<[string, Given, unknown, unknown]>([
    ['numbers', { keys: number }, 17, 'tea'],
    ['bytes', { keys: bytes, values: bytes }, Buffer.of(200), Buffer.of(201)],
    [
      'tuples and JSON',
      { keys: tuple(text, tuple(number, text)), values: json() },
      ['a', [1, 'b']],
      { n: 1 },
    ],
  ])('remembers that it has %s', async (_, given, key, value) => {
    const disk = await create(given, key, value)
    for (const readOnly of [true, false])
      expect(await entriesOf(disk, {}, { readOnly })).toEqual([[key, value]])
    expect(await entriesOf(disk, { keys: given.keys })).toEqual([[key, value]])
  })

  test.each<[Given, string]>([
    [{ keys: text }, 'the keys of /store have the encoding tuple(text, number), not text'],
    [{ keys: tuple(number, text) }, 'tuple(text, number), not tuple(number, text)'],
    [{ keys: date }, 'not custom'],
    [{ values: json() }, 'the values of /store have the encoding text, not json'],
  ])('refuses other encodings, and stays unchanged (%#)', async (given, message) => {
    const disk = await create({ keys: tuple(text, number) }, ['a', 1], '1')
    const before = await contentsOf(disk, folder)
    const refusal = { code: 'OTHER_ENCODING', message: expect.stringContaining(message) }
    await expect(open(disk, given)).rejects.toMatchObject(refusal)
    expect(await contentsOf(disk, folder)).toEqual(before)
    expect(await entriesOf(disk, RAW)).toHaveLength(1)
  })

  test('asks for a custom encoding', async () => {
    const keys = tuple(text, date)
    const disk = await create({ keys }, ['a', new Date(5)], '')
    await expect(open(disk)).rejects.toThrow('pass it in the option keys')
    expect(await entriesOf(disk, { keys })).toEqual([[['a', new Date(5)], '']])
  })

  test('without a record, learns only the encodings that are certain', async () => {
    const disk = await create(RAW, number.encode(17), json().encode({ n: 1 }))
    await expect(entriesOf(disk)).rejects.toThrow('was written with a different encoding')
    for (const given of [
      { keys: tuple(text, text), values: text },
      { keys: bytes, values: bytes },
      { values: number },
    ])
      await (await open(disk, given)).close()
    expect(await disk.exists(FILE)).toBe(false)
    expect(await entriesOf(disk, { keys: number })).toEqual([[17, '{"n":1}']])
    await entriesOf(disk, { values: json() })
    expect(await entriesOf(disk)).toEqual([[17, { n: 1 }]])
  })

  test('without a record, opens on a full disk', async () => {
    const disk = await create(RAW, number.encode(17), Buffer.from('tea'))
    disk.fail({ on: 'write', path: 'encodings', code: 'ENOSPC' })
    expect(await entriesOf(disk, { keys: number })).toEqual([[17, 'tea']])
  })

  test('reports a damaged record', async () => {
    const disk = await create({ keys: number }, 1, '')
    disk.flip(FILE, 20)
    await expect(open(disk)).rejects.toMatchObject({ code: 'DAMAGED' })
    expect(await Array.fromAsync(checkEncodings({ disk, folder }))).toMatchObject([
      { kind: 'damage', file: FILE },
    ])
  })
})
