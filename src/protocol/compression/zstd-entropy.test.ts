import { expect, test } from 'vitest'
import { SeededRandom } from '../../../test/support/fakes/seeded-random.ts'
import {
  EXACT_STREAM,
  huffmanBlock,
  ONE_BIT_TREE,
  zstdFrameOf,
} from '../../../test/support/fixtures/zstd-blocks.ts'
import { Compression, compress, decompress, requirePortable } from '../compression.ts'
import { checkZstdBlocks } from './zstd.ts'

const { zstd } = Compression
const countPauses = (frames: Buffer) => [...checkZstdBlocks(frames)].length
const streams = Array<string>(4).fill(EXACT_STREAM)

test.each([-1, 1, 3, 9, 19])('all blocks that libzstd writes at level %i pass', level => {
  const random = new SeededRandom(level)
  for (let i = 0; i < 60; i++) {
    const symbols = 2 + random.below(i % 2 ? 16 : 255)
    const content = Buffer.alloc(i === 0 ? 150_000 : random.below(64 << (i % 8)))
    for (let at = 0; at < content.length; at++) content[at] = random.below(1 + random.below(symbols))
    expect(() => countPauses(compress(zstd, content, level))).not.toThrow()
  }
})

test('a long check pauses, and keeps its Huffman table while other frames are checked', () => {
  const long = zstdFrameOf(
    huffmanBlock(512, ONE_BIT_TREE, streams) + huffmanBlock(512, '', streams).repeat(2_000),
  )
  const other = zstdFrameOf(huffmanBlock(256, '82 1110', streams))
  let pauses = 0
  for (const _ of checkZstdBlocks(long)) pauses += 1 + countPauses(other)
  expect(pauses).toBe(2)
})

test('a damaged stream cannot hide in a second frame', () => {
  const frames = [512, 511].map(literals => zstdFrameOf(huffmanBlock(literals, ONE_BIT_TREE, streams)))
  expect(() => countPauses(Buffer.concat(frames))).toThrow('does not end with its last symbol')
})

test('a huge window is not accepted from a producer, even if the content is small', () => {
  const frame = Buffer.from('28b52ffd80a00100000009000061', 'hex')
  const output = decompress(zstd, frame)
  expect(() => requirePortable(zstd, frame, output)).toThrow('window')
})
