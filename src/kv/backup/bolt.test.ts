import { readFileSync } from 'node:fs'
import { gunzipSync } from 'node:zlib'
import { describe, expect, test } from 'vitest'
import { SeededRandom } from '../../../test/support/fakes/seeded-random.ts'
import { CorruptionError } from '../../base/disk.ts'
import { MemoryDisk } from '../../base/memory/memory-disk.ts'
import { BoltFile } from './bolt-reader.ts'
import { type NewBucket, planBolt, sizeOfFile, writeBolt } from './bolt-writer.ts'

const PAGE = 4_096

async function fileOf(...parts: Buffer[]) {
  const file = await new MemoryDisk().open('/snapshot', { mode: 'create' })
  await file.write(0, parts)
  return file
}

/** Returns the entries of all buckets, as latin1 strings. */
async function read(...parts: Buffer[]): Promise<Record<string, Record<string, string>>> {
  const bolt = await BoltFile.open(await fileOf(...parts))
  const buckets: Record<string, Record<string, string>> = {}
  for (const name of bolt.buckets) {
    const entries = (await Array.fromAsync(bolt.entriesOf(name))).flat()
    buckets[name] = Object.fromEntries(
      entries.map(({ key, value }) => [key.toString('latin1'), value.toString('latin1')]),
    )
  }
  return buckets
}

async function write(contents: Record<string, Record<string, string>>): Promise<Buffer> {
  const buckets: NewBucket[] = Object.entries(contents).map(([name, values]) => {
    const entries = Object.entries(values).map(([key, value]) => ({
      key: Buffer.from(key, 'latin1'),
      value: Buffer.from(value, 'latin1'),
    }))
    return { name, entries: [entries.sort((a, b) => a.key.compare(b.key))] }
  })
  const layout = await planBolt(buckets)
  const file = Buffer.concat(await Array.fromAsync(writeBolt(buckets, layout)))
  expect(file.length).toBe(sizeOfFile(layout))
  return file
}

const fixture = gunzipSync(readFileSync(new URL('testdata/bbolt.db.gz', import.meta.url)))

test('reads a file of bbolt with branches, free pages, long values and buckets inside their parent', async () => {
  const { many, ...others } = await read(fixture)
  expect(others).toEqual({
    empty: {},
    long: { long: '\0'.repeat(10_000), short: 'x' },
    small: { a: '1', b: '' },
  })
  const kept = Array.from({ length: 300 }, (_, index) => index).filter(index => index % 3 !== 0)
  expect(many).toEqual(
    Object.fromEntries(kept.map(index => [`key ${String(index).padStart(4, '0')}`, 'value'])),
  )
})

test('reads what it has written, whatever the sizes', { tags: 'system' }, async () => {
  const random = new SeededRandom(3)
  const text = (bytes: number) => random.bytes(bytes).toString('latin1')
  for (let run = 0; run < 20; run++) {
    const keyBytes = [4, 20, 300, 5_000][run % 4]!
    const valueBytes = [0, 10, 900, 4_100, 20_000][run % 5]!
    const contents = Object.fromEntries(
      ['a', 'b', 'c'].map(name => [
        name,
        Object.fromEntries(
          Array.from({ length: random.below([3, 60, 500][run % 3]!) }, () => [
            text(1 + random.below(keyBytes)),
            text(random.below(valueBytes + 1)),
          ]),
        ),
      ]),
    )
    expect(await read(await write(contents))).toEqual(contents)
  }
})

test('a layout without contents has the same pages', async () => {
  const file = await write({ a: { key: 'x'.repeat(9_000) } })
  const layout = await planBolt([
    { name: 'a', entries: [[{ key: Buffer.from('key'), value: { length: 9_000 } }]] },
  ])
  expect(sizeOfFile(layout)).toBe(file.length)
})

test('refuses to write other entries than those of the layout', async () => {
  const layout = await planBolt([{ name: 'a', entries: [] }])
  const value = Buffer.alloc(3 * PAGE)
  const writing = Array.fromAsync(
    writeBolt([{ name: 'a', entries: [[{ key: Buffer.of(1), value }]] }], layout),
  )
  await expect(writing).rejects.toThrow('have changed')
})

describe('a damaged file', () => {
  test('is refused if it has no valid first page', async () => {
    await expect(read(Buffer.alloc(0))).rejects.toThrow(CorruptionError)
    await expect(read(Buffer.from('hello'.repeat(5_000)))).rejects.toThrow('does not start with the header')
  })

  test('is read if one of the first two pages is valid', async () => {
    for (const page of [0, 1]) {
      const file = await write({ a: { key: 'value' } })
      file.fill(0, page * PAGE, (page + 1) * PAGE)
      expect(await read(file)).toEqual({ a: { key: 'value' } })
    }
  })

  test('is refused if its end is missing', async () => {
    await expect(read((await write({ a: { key: 'value' } })).subarray(0, -1))).rejects.toThrow(
      'size should be',
    )
  })

  test('is refused if a branch leads back to itself', async () => {
    const values = Object.fromEntries(Array.from({ length: 500 }, (_, index) => [`k${1_000 + index}`, 'v']))
    const file = await write({ a: values })
    const branch = [...Array(file.length / PAGE).keys()].find(id => file.readUInt16LE(id * PAGE + 8) === 1)!
    file.writeBigUInt64LE(BigInt(branch), branch * PAGE + 16 + 8)
    await expect(read(file)).rejects.toThrow('is used twice')
  })

  test('ends with a result or with a clear error, wherever a byte is wrong', { tags: 'system' }, async () => {
    const random = new SeededRandom(5)
    let refused = 0
    for (let run = 0; run < 500; run++) {
      const file = Buffer.from(fixture)
      const inHeader = random.below(file.length / PAGE) * PAGE + random.below(64)
      file[random.below(3) === 0 ? random.below(file.length) : inHeader] = random.below(256)
      await read(file).catch(error => {
        expect(error).toBeInstanceOf(CorruptionError)
        refused++
      })
    }
    expect(refused).toBeGreaterThan(20)
  })
})
