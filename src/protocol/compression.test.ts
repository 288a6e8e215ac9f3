/**
 * @module-tag system
 */
import { readFileSync } from 'node:fs'
import { constants, gzipSync, zstdCompressSync } from 'node:zlib'
import { describe, expect, test } from 'vitest'
import { SeededRandom } from '../../test/support/fakes/seeded-random.ts'
import {
  Compression,
  type CompressionName,
  compress,
  compressAsync,
  compressionName,
  decompress,
  decompressAsync,
} from './compression.ts'
import { type ErrorName, KafkaError } from './errors.ts'

const codecs = (Object.keys(Compression) as CompressionName[]).filter(name => name !== 'none')
const MIB = 1024 * 1024
const text = Buffer.from(
  Array.from(
    { length: 3000 },
    (_, i) => `line ${i % 300} of a text that codecs of others have compressed\n`,
  ).join(''),
)

describe.each(codecs)('%s', name => {
  const codec = Compression[name]

  test('restores inputs of every size, with and without repetitions', () => {
    const seed = 0xc0de + codec
    const random = new SeededRandom(seed)
    const sizes = [
      ...Array(140).keys(),
      255,
      256,
      4095,
      32_767,
      32_768,
      32_769,
      65_535,
      65_536,
      65_537,
      200_000,
    ]
    for (const size of sizes) {
      for (const input of [random.bytes(size), Buffer.alloc(size, 7), repetitive(random, size)]) {
        const output = decompress(codec, compress(codec, input))
        expect(output.equals(input), `seed ${seed}, ${size} bytes`).toBe(true)
      }
    }
  })

  test('shrinks text, and hardly enlarges random bytes', () => {
    expect(compress(codec, text).length).toBeLessThan(text.length / 5)
    const random = new SeededRandom(1).bytes(200_000)
    expect(compress(codec, random).length).toBeLessThan(200_000 * 1.01)
  })

  test('stops a decompression bomb at the limit, not after it', () => {
    const bomb = compress(codec, Buffer.alloc(40 * MIB))
    const before = process.memoryUsage().arrayBuffers
    expect(errorOf(() => decompress(codec, bomb))).toBe('INVALID_RECORD')
    expect(process.memoryUsage().arrayBuffers - before).toBeLessThan(36 * MIB)
    const limits = { outputBytesMax: 41 * MIB, ratioMax: Number.POSITIVE_INFINITY }
    expect(decompress(codec, bomb, limits).length).toBe(40 * MIB)
  })

  test('enforces the output limits to the byte', () => {
    const small = compress(codec, Buffer.alloc(1000))
    expect(decompress(codec, small, { outputBytesMax: 1000, ratioMax: 1 }).length).toBe(1000)
    expect(() => decompress(codec, small, { outputBytesMax: 999, ratioMax: 1 })).toThrow('999')
  })

  test('decompresses only one level of a nested bomb', () => {
    const inner = compress(codec, Buffer.alloc(30 * MIB))
    const outer = decompress(codec, compress(codec, inner))
    expect(outer.equals(inner)).toBe(true)
  })

  test('never accepts truncated data as complete', () => {
    const whole = text.subarray(0, 3_000)
    const input = compress(codec, whole)
    const step = input.length > 400 ? 7 : 1
    for (let length = 1; length < input.length; length += step) {
      const cut = input.subarray(0, length)
      if (returnsLess(name, length)) expect(decompress(codec, cut).length).toBeLessThan(whole.length)
      else
        expect(
          errorOf(() => decompress(codec, cut)),
          `${length} bytes`,
        ).toBe('INVALID_RECORD')
    }
  })

  test('returns an output within the limits or INVALID_RECORD for corrupted data', () => {
    const seed = 0xf00d + codec
    const random = new SeededRandom(seed)
    const input = compress(codec, Buffer.concat([text.subarray(0, 2_000), random.bytes(100)]))
    for (let round = 0; round < 3_000; round++) {
      const changed = Buffer.from(input)
      for (let n = 1 + random.below(4); n > 0; n--) changed[random.below(changed.length)] = random.below(256)
      const error = errorOf(() => decompress(codec, changed, { outputBytesMax: 100_000, ratioMax: 100 }))
      expect(['none', 'INVALID_RECORD'], `seed ${seed}, round ${round}`).toContain(error)
    }
  })
})

describe.each(codecs)('%s, in other threads,', name => {
  const codec = Compression[name]
  const random = new SeededRandom(codec)

  test('returns the same result for large and small inputs', async () => {
    for (const size of [0, 1, 100, 5_000, 40_000, 300_000]) {
      for (const input of [random.bytes(size), repetitive(random, size)]) {
        const output = await decompressAsync(codec, compress(codec, input))
        expect(output.equals(input), `${size} bytes`).toBe(true)
      }
    }
  })

  test('compresses to the same bytes, at every level', async () => {
    for (const input of [Buffer.alloc(0), random.bytes(10), repetitive(random, 200_000)]) {
      for (const level of [undefined, 1, 9])
        expect((await compressAsync(codec, input, level)).equals(compress(codec, input, level))).toBe(true)
    }
  })

  test('throws the same errors', async () => {
    const inputs = [compress(codec, Buffer.alloc(40 * MIB)), compress(codec, random.bytes(50_000))]
    inputs[1]!.fill(0x55, 20_000, 30_000)
    inputs.push(inputs[1]!.subarray(0, 20_000))
    for (const input of inputs) {
      const expected = outcomeOf(() => decompress(codec, input))
      const outcome = await decompressAsync(codec, input).then(output => `${output.length} bytes`, String)
      expect(outcome).toEqual(expected)
    }
  })

  test('does not block the event loop', async () => {
    const input = compress(codec, random.bytes(MIB))
    const output = decompressAsync(codec, input)
    expect(await isSettledBeforeNextTurn(output)).toBe(false)
    expect((await output).length).toBe(MIB)
  })
})

test('snappy: a frame of many small blocks does not block the event loop', async () => {
  const head = compress(Compression.snappy, Buffer.alloc(0))
  const blocks = Array<Buffer>(1_000).fill(Buffer.from('00000003010061', 'hex'))
  const output = decompressAsync(Compression.snappy, Buffer.concat([head, ...blocks]))
  expect(await isSettledBeforeNextTurn(output)).toBe(false)
  expect((await output).equals(Buffer.alloc(1_000, 'a'))).toBe(true)
})

test.each([
  ['lz4', 'linked-content-size.lz4'],
  ['lz4', 'block-checksums.lz4'],
  ['lz4', 'everything.lz4'],
  ['lz4', 'lz4-flex.lz4'],
  ['snappy', 'bare.snappy'],
  ['zstd', 'stream.zst'],
  ['zstd', 'content-size.zst'],
  ['gzip', 'two-members.gz'],
] as const)('reads %s from other programs: %s', (name, file) => {
  expect(decompress(Compression[name], testdata(file)).equals(text)).toBe(true)
})

test('reads zstd from other programs: two-frames.zst', () => {
  expect(decompress(Compression.zstd, testdata('two-frames.zst')).equals(text)).toBe(true)
})

test.each([
  ['content', 'linked-content-size.lz4', -2],
  ['content size', 'linked-content-size.lz4', 6],
  ['header', 'everything.lz4', 14],
  ['block', 'block-checksums.lz4', 300],
  ['flags', 'everything.lz4', 4],
  ['block size code', 'everything.lz4', 5],
])('lz4: a changed byte is detected in the %s', (_what, file, at) => {
  const bytes = testdata(file)
  bytes[at < 0 ? bytes.length + at : at]! ^= 0x11
  expect(errorOf(() => decompress(Compression.lz4, bytes))).toBe('INVALID_RECORD')
})

test('lz4: a wrong content size is refused, however large', () => {
  for (const size of [0n, BigInt(text.length) + 1n, 2n ** 40n, 2n ** 64n - 1n]) {
    const bytes = testdata('everything.lz4')
    bytes.writeBigUInt64LE(size, 6)
    expect(outcomeWithAnyHeaderChecksum(bytes)).toContain(`ContentLengthError { expected: ${size}`)
  }
})

test('lz4: an independent block cannot refer to the previous one', () => {
  const linked = testdata('linked-content-size.lz4')
  linked[4]! |= 0x20
  expect(outcomeWithAnyHeaderChecksum(linked)).toContain('OffsetOutOfBounds')
})

test('lz4: a block larger than the frame allows or than the input is refused', () => {
  const large = lz4Frame(0x70, [Buffer.alloc(65_537, 7)])
  expect(decompress(Compression.lz4, large).length).toBe(65_537)
  large[5] = 0x40
  expect(outcomeWithAnyHeaderChecksum(large)).toContain('BlockTooBig')
  const lying = lz4Frame(0x40, [Buffer.from('a block')])
  for (const size of [6, 8, 0x7fff_ffff, 0x8000_0007 + 1, 0xffff_ffff]) {
    lying.writeUInt32LE(size, 7)
    expect(
      errorOf(() => decompress(Compression.lz4, lying)),
      `${size}`,
    ).toBe('INVALID_RECORD')
  }
})

test('lz4: a frame of many blocks is refused before it is decompressed', () => {
  const zeros = compress(Compression.lz4, Buffer.alloc(65_536)).subarray(7, -4)
  const frame = Buffer.concat([
    lz4Frame(0x40, []).subarray(0, 7),
    ...Array(5_000).fill(zeros),
    Buffer.alloc(4),
  ])
  const before = process.memoryUsage()
  expect(() => decompress(Compression.lz4, frame)).toThrow(`more than the ${32 * MIB} bytes`)
  expect(process.memoryUsage().external - before.external).toBeLessThan(MIB)
})

test('lz4: an empty block and bytes after the frame are refused', () => {
  // The lz4 library would take an empty block for the end of the frame, and ignore all bytes after the end of
  // the frame. So our code must refuse both.
  const stored = lz4Frame(0x40, [Buffer.alloc(0), Buffer.from('a')])
  expect(() => decompress(Compression.lz4, stored)).toThrow('a block is empty')
  const compressed = Buffer.from('04224d186040820100000000010000800061', 'hex')
  expect(() => decompress(Compression.lz4, compressed)).toThrow('a block is empty')
  const frame = compress(Compression.lz4, text)
  expect(() => decompress(Compression.lz4, Buffer.concat([frame, frame]))).toThrow('does not end')
  expect(errorOf(() => decompress(Compression.lz4, Buffer.alloc(0)))).toBe('INVALID_RECORD')
})

test('lz4: frames have the same layout as those of the Java client', () => {
  const frame = compress(Compression.lz4, text)
  expect(frame.subarray(0, 7).toString('hex')).toBe('04224d18604082')
  expect(frame.subarray(-4)).toEqual(Buffer.alloc(4))
  expect(compress(Compression.lz4, Buffer.alloc(0)).toString('hex')).toBe('04224d1860408200000000')
})

test('snappy: wrong sizes are refused before anything is allocated', () => {
  const huge = Buffer.from([0xff, 0xff, 0xff, 0xff, 0x0f, 0, 0])
  expect(() => decompress(Compression.snappy, huge)).toThrow('declares 4294967295 bytes')
  const blocks = Array(200).fill(Buffer.from([0, 0, 0, 5, 0x80, 0x80, 0x80, 1, 0]))
  const framed = Buffer.concat([compress(Compression.snappy, Buffer.alloc(0)), ...blocks])
  expect(() => decompress(Compression.snappy, framed)).toThrow(`declares ${200 * 2 ** 21} bytes`)
  expect(() => decompress(Compression.snappy, Buffer.from([5, 0, 7]))).toThrow(
    'expected 5 decompressed bytes but got 1',
  )
  expect(() => decompress(Compression.snappy, Buffer.from([1, 4, 7, 7]))).toThrow('corrupt input')
})

test('snappy: a block cannot refer to the previous one, and cannot be empty', () => {
  const head = compress(Compression.snappy, Buffer.alloc(0))
  const framed = (...blocks: string[]) => Buffer.concat([head, ...blocks.map(hex => Buffer.from(hex, 'hex'))])
  const one = '00000003' + '010061'
  expect(decompress(Compression.snappy, framed(one, one)).toString()).toBe('aa')
  // The second block tries to copy a byte from the end of the first block.
  const reaching = '00000003' + '040101'
  expect(errorOf(() => decompress(Compression.snappy, framed(one, reaching)))).toBe('INVALID_RECORD')
  expect(() => decompress(Compression.snappy, framed(one, '00000000'))).toThrow('has no size')
  expect(errorOf(() => decompress(Compression.snappy, framed(one, 'ffffffff')))).toBe('INVALID_RECORD')
  expect(errorOf(() => decompress(Compression.snappy, Buffer.alloc(0)))).toBe('INVALID_RECORD')
})

test('snappy: several frames in a row are decompressed together', () => {
  const two = Buffer.concat([compress(2, text.subarray(0, 50_000)), compress(2, text.subarray(50_000))])
  expect(decompress(Compression.snappy, two).equals(text)).toBe(true)
})

test('a codec with levels uses the given level', () => {
  expect(compress(Compression.gzip, text, 1)).toEqual(gzipSync(text, { level: 1 }))
  const params = { [constants.ZSTD_c_compressionLevel]: 19 }
  const best = zstdCompressSync(text, { params, pledgedSrcSize: text.length })
  expect(compress(Compression.zstd, text, 19)).toEqual(best)
  expect(compress(Compression.zstd, text, 19)).not.toEqual(compress(Compression.zstd, text, 1))
})

test('the ratio limits large outputs only', () => {
  const megabyte = compress(Compression.zstd, Buffer.alloc(MIB))
  expect(decompress(Compression.zstd, megabyte).length).toBe(MIB)
  const more = compress(Compression.zstd, Buffer.alloc(MIB + 1))
  expect(() => decompress(Compression.zstd, more)).toThrow(`more than the ${MIB} bytes allowed`)
})

test('codec numbers have names, and unknown numbers are refused', () => {
  expect([0, 1, 2, 3, 4].map(compressionName)).toEqual(['none', 'gzip', 'snappy', 'lz4', 'zstd'])
  for (const codec of [5, 7, -1]) expect(() => decompress(codec, text)).toThrow('unknown compression codec')
  expect(decompress(Compression.none, text)).toBe(text)
})

/**
 * Returns whether a truncated input is decompressed without an error, although the output is incomplete.
 * `length` is the number of bytes that remain of the input. The first 16 bytes of a Snappy frame are its
 * header, which is a valid frame without blocks.
 */
function returnsLess(name: CompressionName, length: number): boolean {
  return name === 'snappy' && length === 16
}

/**
 * Returns whether a promise settles before the next turn of the event loop. Results of other threads arrive
 * only in a later turn.
 */
async function isSettledBeforeNextTurn(promise: Promise<unknown>): Promise<boolean> {
  let isSettled = false
  void promise.finally(() => {
    isSettled = true
  })
  for (let n = 0; n < 10_000; n++) await undefined
  return isSettled
}

/**
 * Builds an LZ4 frame whose blocks are stored without compression. `sizeCode` is the byte in the header that
 * defines the largest size of a block.
 */
function lz4Frame(sizeCode: number, blocks: Buffer[]): Buffer {
  const parts = blocks.flatMap(block => {
    const size = Buffer.alloc(4)
    size.writeUInt32LE(0x8000_0000 + block.length)
    return [size, block]
  })
  const headers = { 64: '82', 112: '73' }
  const header = Buffer.from(`04224d1860${sizeCode.toString(16)}${headers[sizeCode as 0x40]}`, 'hex')
  return Buffer.concat([header, ...parts, Buffer.alloc(4)])
}

/**
 * Decompresses an LZ4 frame whose header was changed, and returns the result or the error as text. The right
 * checksum for the new header is unknown, so this function tries all 256 values. With a wrong checksum, the
 * library would check nothing else.
 */
function outcomeWithAnyHeaderChecksum(frame: Buffer): string {
  const at = frame[4]! & 0x08 ? 14 : 6
  const outcomes = Array.from({ length: 256 }, (_, checksum) => {
    frame[at] = checksum
    return outcomeOf(() => decompress(Compression.lz4, frame))
  }).filter(outcome => !outcome.includes('HeaderChecksumError'))
  expect(outcomes).toHaveLength(1)
  return outcomes[0]!
}

function testdata(file: string): Buffer {
  return readFileSync(new URL(`testdata/compression/${file}`, import.meta.url))
}

function repetitive(random: SeededRandom, size: number): Buffer {
  const bytes = Buffer.alloc(size, random.bytes(1 + random.below(100)))
  for (let at = random.below(40); at < size; at += 1 + random.below(200)) bytes[at] = random.below(256)
  return bytes
}

function errorOf(run: () => unknown): ErrorName | 'none' {
  try {
    run()
    return 'none'
  } catch (error) {
    if (error instanceof KafkaError) return error.error
    throw error
  }
}

function outcomeOf(run: () => Buffer): string {
  try {
    return `${run().length} bytes`
  } catch (error) {
    return String(error)
  }
}
