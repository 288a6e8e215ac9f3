/** Changes bytes at random, and inserts values that have caused errors in other brokers. */
import type { Random } from '../../../src/base/random.ts'

const hex = (...words: string[]) => words.map(word => Buffer.from(word, 'hex'))
const text = (...words: string[]) => words.map(word => Buffer.from(word))

/**
 * The bytes to insert: wrong lengths and counts, endless varints, extreme numbers, parts of other protocols,
 * and names with a special meaning.
 */
export const words: readonly Buffer[] = [
  ...hex('7fffffff', 'ffffffff', 'fffffffe', '80000000', '00000000', '00000001', '00000007', '0000000f'),
  ...hex('ffff', 'fffe', '7fff', '8000', '0000', '00', '01', 'ff', 'fe'),
  ...hex('ffffffff0f', 'ffffffff1f', 'ffffffffffffffffff01', '80808080808080808000', '8080808001'),
  // 20 million, as a varint and as a number.
  ...hex('80dac409', '01312d00'),
  ...hex('7fffffffffffffff', '8000000000000000', '0020000000000000', 'ffe0000000000000', 'ffffffffffffffff'),
  // The year 292278994, NaN, infinity, and the smallest double.
  ...hex('7fffffffffffff00', '7ff8000000000000', 'fff0000000000000', '7ff0000000000000', '0000000000000001'),
  ...hex('c080', 'eda080', '16030100', '150301000202'),
  // The magic bytes of gzip, framed snappy, LZ4 and zstd.
  ...hex('1f8b0800', '82534e4150505900', '04224d18', '28b52ffd'),
  ...text('__proto__', 'constructor', 'toString', '..', 'a/b', '../../etc/passwd\0', '\r\nX: y', '\u2028'),
  ...text('__consumer_offsets', '__cluster_metadata', '__admin_client', 'GET / HTTP/1.1', 'x'.repeat(250)),
]

export function anyWord(random: Random): Buffer {
  return words[random.below(words.length)]!
}

/**
 * Returns the bytes with one random change. `other` returns another message. The end of this message may
 * replace the end of the bytes.
 */
export function mutate(bytes: Buffer, random: Random, other: () => Buffer): Buffer {
  const at = random.below(bytes.length + 1)
  switch (random.below(7)) {
    case 0: {
      const flipped = Buffer.from(bytes)
      if (at < bytes.length) flipped[at]! ^= 1 << random.below(8)
      return flipped
    }
    case 1:
      return bytes.subarray(0, at)
    case 2: {
      const spliced = other()
      return Buffer.concat([bytes.subarray(0, at), spliced.subarray(random.below(spliced.length + 1))])
    }
    case 3:
      return Buffer.concat([bytes.subarray(0, at), anyWord(random), bytes.subarray(at)])
    case 4: {
      const overwritten = Buffer.from(bytes)
      anyWord(random).copy(overwritten, at)
      return overwritten
    }
    case 5:
      return Buffer.concat([bytes.subarray(0, at), random.bytes(1 + random.below(8)), bytes.subarray(at)])
    default: {
      const repeated = Array.from({ length: 1 + random.below(64) }, () => bytes.subarray(at, at + 16))
      return Buffer.concat([bytes.subarray(0, at), ...repeated, bytes.subarray(at)])
    }
  }
}

/** Returns the bytes with one to three random changes. */
export function broken(bytes: Buffer, random: Random, other: () => Buffer): Buffer {
  let result = bytes
  for (let times = 1 + random.below(3); times > 0; times--) result = mutate(result, random, other)
  return result
}
