/** Compares `decompressTransient` with the libraries, which read the same batches after they are stored. */
import { createRequire } from 'node:module'
import { describe, expect, test } from 'vitest'
import { SeededRandom } from '../../../test/support/fakes/seeded-random.ts'
import {
  Compression,
  compress,
  DECOMPRESSION_LIMITS,
  decompress,
  decompressTransient,
  requirePortable,
} from '../compression.ts'

const require = createRequire(import.meta.url)
const { gzip, snappy, lz4, zstd } = Compression
const hex = (text: string) => Buffer.from(text.replaceAll(' ', ''), 'hex')

const encodings: [name: string, codec: number, encode: (content: Buffer) => Buffer][] = [
  ['gzip', gzip, content => compress(gzip, content)],
  ['zstd', zstd, content => compress(zstd, content)],
  ['framed snappy', snappy, content => compress(snappy, content)],
  ['raw snappy', snappy, content => require('snappy').compressSync(content)],
  ['lz4', lz4, content => compress(lz4, content)],
  [
    'lz4 with a checksum',
    lz4,
    content => require('lz4-napi').compressFrameSync(content, { contentChecksum: true }),
  ],
]

/** Returns literals and repetitions, with short and long lengths and distances. */
function contentOf(random: SeededRandom, length: number): Buffer {
  const content = Buffer.from(random.bytes(length))
  const upTo = (bits: number) => 1 + random.below(2 << random.below(bits))
  for (let at = upTo(8); at < length; at += upTo(7)) {
    const distance = Math.min(at, upTo(15))
    for (const end = Math.min(length, at + upTo(10)); at < end; at++) content[at] = content[at - distance]!
  }
  return content
}

describe.each(encodings)('%s:', (_, codec, encode) => {
  test('contents of any length come back, always in the same memory', () => {
    const random = new SeededRandom(1)
    const memories = new Set<unknown>()
    for (const length of [...Array.from({ length: 300 }, (_, i) => i + 1), 4_097, 65_536, 200_001]) {
      const content = contentOf(random, length)
      const output = decompressTransient(codec, encode(content))
      expect(output?.equals(content), `${length} bytes`).toBe(true)
      memories.add(output!.buffer)
    }
    expect(memories.size).toBe(1)
  })

  test('an output may reach the limit, but not pass it', () => {
    const input = encode(contentOf(new SeededRandom(2), 70_000))
    expect(decompressTransient(codec, input, { outputBytesMax: 69_999, ratioMax: 1 })).toBeUndefined()
    expect(decompressTransient(codec, input, { outputBytesMax: 70_000, ratioMax: 1 })).toHaveLength(70_000)
  })

  test('a damaged input is accepted only if the library agrees, and does not affect the next one', () => {
    const random = new SeededRandom(3)
    for (let round = 0; round < 1_000; round++) {
      const content = contentOf(random, 1 + random.below(600))
      const good = encode(content)
      const damaged = Buffer.alloc(good.length + (round % 4 === 0 ? random.below(7) - 3 : 0), good)
      if (damaged.length === good.length)
        damaged[random.below(good.length)] = [0, 255, random.below(256)][round % 3]!
      const output = decompressTransient(codec, damaged)
      if (output) expect(output.equals(decompress(codec, damaged)), damaged.toString('hex')).toBe(true)
      if (output) requirePortable(codec, damaged, output)
      expect(decompressTransient(codec, good)?.equals(content)).toBe(true)
    }
  })
})

test.each([
  ['a distance of 0', lz4, '04224d18 604082 0a000000 1061 0000 503132333435 00000000'],
  ['a match before the output', lz4, '04224d18 604082 0a000000 1061 0200 503132333435 00000000'],
  [
    'a match in another independent block',
    lz4,
    '04224d18 604082 01000080 61 09000000 00 0100 503132333435 00000000',
  ],
  ['a block that ends with a match', lz4, '04224d18 604082 04000000 1061 0100 00000000'],
  ['a distance of 0', snappy, '05 0061 0100'],
  ['a distance of 2^32 - 1', snappy, '05 0061 0fffffffff'],
  ['literals of 2^32 bytes', snappy, '01 fcffffffff 0061'],
  ['literals beyond the input', snappy, '05 1061'],
])('%s is declined (codec %i), as the library refuses it', (_, codec, input) => {
  expect(decompressTransient(codec, hex(input))).toBeUndefined()
  expect(() => decompress(codec, hex(input))).toThrow()
})

test.each([
  [lz4, '04224d18 604082', '02000000 1061', '00000000'],
  [snappy, '82534e4150505900 0000000100000001', '00000003 010061', ''],
  [zstd, '28b52ffd 0058', '080000 61', '010000'],
])('codec %i: thousands of tiny blocks are left to a thread', (codec, head, block, end) => {
  expect(decompressTransient(codec, hex(head + block.repeat(100) + end))).toHaveLength(100)
  expect(decompressTransient(codec, hex(head + block.repeat(9_000) + end))).toBeUndefined()
})

test.each([
  ['one literal', '604082 06000000 1061 0100 1062'],
  ['one literal, in a frame for larger blocks,', '607073 06000000 1061 0100 1062'],
  ['a late match', `604082 0e010000 1f61 0100 ${'ff'.repeat(256)}e3 00 0100 503132333435`],
])('an LZ4 block that ends with %s can be read, but is not accepted from a producer', (_, block) => {
  const frame = hex(`04224d18 ${block} 00000000`)
  const output = decompress(lz4, frame)
  expect(decompressTransient(lz4, frame)).toBeUndefined()
  expect(() => requirePortable(lz4, frame, output)).toThrow('too close to the end')
})

test('the library reads an LZ4 block that is larger than its content, and than 64 KiB', () => {
  const literals = `f0 ${'ff'.repeat(256)} f1 ${'61'.repeat(65_536)}`
  const frame = hex(`04224d18 607073 02010100 ${literals} 00000000`)
  expect(decompressTransient(lz4, frame)).toHaveLength(65_536)
  expect(decompress(lz4, frame)).toHaveLength(65_536)
})

test.each([
  ['a compressed block of no bytes', '2001 040000 090000 61'],
  ['less content than it declares', '2098 080000 61 010000'],
])('a zstd frame with %s is declined', (_, rest) => {
  const frame = hex(`28b52ffd ${rest}`)
  expect(() => decompress(zstd, frame)).toThrow()
  expect(decompressTransient(zstd, frame)?.length).toBeUndefined()
})

test('a zstd match beyond its window repeats its own content, and no other memory', () => {
  const frame = hex(`28b52ffd 0000 ${'022000 61'.repeat(12)} 450000 00 0154 000d00 0330`)
  const content = 'a'.repeat(12 * 1_024 + 3)
  expect(String(decompressTransient(zstd, frame))).toBe(content)
  expect(String(decompress(zstd, frame))).toBe(content)
  expect(frame[5]).toBe(0)
})

// Node 26.15 refuses the next frames itself. Earlier versions decode them, so the tests supply that output.
test.each([
  ['a compressed block of no bytes', '0058 080000 61 050000', 1],
  ['less content than it declares', `8058 01000400 ${'020010 61'.repeat(2)} 140000 0000 010000`, 256 << 10],
])('a zstd frame with %s is not accepted from a producer, even if Node reads it', (_, rest, size) => {
  const frame = hex(`28b52ffd ${rest}`)
  expect(() => requirePortable(zstd, frame, Buffer.alloc(size, 'a'))).toThrow('zstd: ')
})

test('a second zstd frame is accepted from a producer only if this version of Node has read it', () => {
  const frames = hex('28b52ffd 0058 090000 61'.repeat(2))
  const output = decompress(zstd, frames)
  const check = () => requirePortable(zstd, frames, output)
  if (output.length === 2) expect(check).not.toThrow()
  else expect(check).toThrow('only one frame')
})

test.each([
  ['less', `8058 01000400 ${'020010 61'.repeat(2)} 140000 0000 010000`],
  ['more', `8058 01000200 ${'020010 61'.repeat(2)} 010000`],
])('a zstd frame with %s content than it declares cannot hide behind another frame', (_, rest) => {
  const frames = hex(`28b52ffd 0058 090000 61 28b52ffd ${rest}`)
  const output = Buffer.alloc(1 + (256 << 10), 'a')
  expect(() => requirePortable(zstd, frames, output)).toThrow('empty block')
})

test('the decoder itself checks the size of a zstd frame whose last block has bytes, but no content', () => {
  const frame = hex(`28b52ffd 8058 01000400 ${'020010 61'.repeat(2)} 150000 0000`)
  expect(() => decompress(zstd, frame)).toThrow('corruption')
})

test('a single zstd frame of the declared size may end with an empty block', () => {
  const frame = hex('28b52ffd 2001 080000 61 010000')
  expect(() => requirePortable(zstd, frame, decompress(zstd, frame))).not.toThrow()
})

test.each([
  ['blocks', '28b52ffd 0058', '000000', '090000 61'],
  ['frames', '28b52ffd 0058 090000 61', '28b52ffd 0058 010000', ''],
  ['skippable frames', '28b52ffd 0058 090000 61', '502a4d18 00000000', ''],
])('more than 32,768 zstd %s can be read, but are not accepted from a producer', (_, head, part, end) => {
  const inputOf = (count: number) => hex(head + part.repeat(count - 1) + end)
  const limits = { ...DECOMPRESSION_LIMITS, limitsBlocks: true }
  expect(String(decompress(zstd, inputOf(32_768), limits))).toBe('a')
  expect(() => decompress(zstd, inputOf(32_769), limits)).toThrow('at most 32768 blocks')
  expect(String(decompress(zstd, inputOf(32_769)))).toBe('a')
})
