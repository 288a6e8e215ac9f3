import { createRequire } from 'node:module'
import { afterEach, expect, test, vi } from 'vitest'
import { Compression, compress, decompress, decompressAsync, decompressIfSmall } from '../compression.ts'

const require = createRequire(import.meta.url)
const lz4 = require('lz4-napi')
const hex = (text: string) => Buffer.from(text.replaceAll(' ', ''), 'hex')
const repeated = (bytes: Buffer, count: number) => Buffer.alloc(bytes.length * count, bytes)

afterEach(() => void vi.restoreAllMocks())

/** Returns a frame as franz-go writes it: one block, a content checksum, and a block size of 4 MiB. */
function goFrame(content: Buffer): Buffer {
  const block = lz4.compressSync(content)
  block.writeUInt32LE(block.length - 4)
  const end = lz4.compressFrameSync(content, { contentChecksum: true }).subarray(-8)
  return Buffer.concat([hex('04224d18 64 70 b9'), block, end])
}

test.each([
  [783, 0x40],
  [65_536, 0x40],
  [65_537, 0x50],
  [1 << 20, 0x60],
  [4 << 20, 0x70],
])('lz4: the library allocates for a block of %i bytes, not for the declared 4 MiB', async (bytes, code) => {
  const content = Buffer.alloc(bytes, 'a record of franz-go ')
  const frame = goFrame(content)
  const library = vi.spyOn(lz4, 'decompressFrameSync')
  expect(decompress(Compression.lz4, frame).equals(content)).toBe(true)
  expect(library.mock.calls.map(([given]) => (given as Buffer)[5])).toEqual([code])
  expect((await decompressAsync(Compression.lz4, frame)).equals(content)).toBe(true)
  expect(frame.equals(goFrame(content))).toBe(true)
})

test('lz4: both checksums still count in a frame that declares large blocks', () => {
  for (const at of [6, -1]) {
    const frame = goFrame(Buffer.alloc(783, 'abc'))
    frame[at < 0 ? frame.length + at : at]! ^= 1
    expect(() => decompress(Compression.lz4, frame)).toThrow('ChecksumError')
  }
})

test('lz4: linked blocks with a content size are read whatever block size they declare', () => {
  const blocks = '08000080 6162636465666768  09000000 04 0800 50 3132333435  00000000'
  const frame = hex(`04224d18 48 70 1500000000000000 00 ${blocks}`)
  const outputs = []
  for (let checksum = 0; checksum < 256; checksum++) {
    frame[14] = checksum
    try {
      outputs.push(String(decompress(Compression.lz4, frame)))
    } catch (error) {
      expect(String(error)).toContain('HeaderChecksumError')
    }
  }
  expect(outputs).toEqual(['abcdefghabcdefgh12345'])
})

test.each(['604082', '607073'])('lz4: small blocks count with their real size (header %s)', header => {
  const frame = Buffer.concat([
    hex(`04224d18${header}`),
    repeated(hex('02000000 1061'), 500),
    hex('00000000'),
  ])
  expect(decompress(Compression.lz4, frame, { outputBytesMax: 500, ratioMax: 1 })).toHaveLength(500)
})

test('snappy: a size that the block cannot hold never reaches the library', () => {
  const library = vi.spyOn(require('snappy'), 'uncompressSync')
  expect(() => decompress(Compression.snappy, hex('808040 0061'))).toThrow('declares 1048576 bytes')
  expect(library).not.toHaveBeenCalled()
})

test('snappy: thousands of tiny blocks are not decompressed in one turn', () => {
  const frame = (blocks: number) =>
    Buffer.concat([compress(Compression.snappy, hex('')), repeated(hex('00000003 010061'), blocks)])
  expect(decompressIfSmall(Compression.snappy, frame(9))).toHaveLength(9)
  expect(decompressIfSmall(Compression.snappy, frame(9_000))).toBeUndefined()
})

test('zstd: no frame of one byte gets a window of 128 MiB', () => {
  const frames = (window: string) => repeated(hex(`28b52ffd 00 ${window} 090000 61  502a4d18 01000000 ff`), 2)
  const library = vi.spyOn(process.getBuiltinModule('node:zlib'), 'zstdDecompressSync')
  expect(String(decompress(Compression.zstd, frames('88')))).toMatch(/^a/)
  expect(library.mock.calls[0]![0]).toEqual(frames('68'))
  expect(() => decompress(Compression.zstd, frames('a0'))).toThrow('too much memory')
  expect(() => decompress(Compression.zstd, hex('28b52ffd a0 00000007 090000 61'))).toThrow('declares more')
})

test.each(['gzip', 'zstd'] as const)('%s: a tiny input with a large output goes to a thread', async name => {
  const output = decompressAsync(Compression[name], compress(Compression[name], Buffer.alloc(1 << 20)))
  expect((await Promise.race([output, 'pending'])) === 'pending').toBe(true)
  expect(await output).toHaveLength(1 << 20)
})
