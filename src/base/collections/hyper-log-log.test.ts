import { expect, test } from 'vitest'
import { SeededRandom } from '../../../test/support/fakes/seeded-random.ts'
import { murmur3 } from '../murmur3.ts'
import { EMPTY_SKETCH, HyperLogLog } from './hyper-log-log.ts'

function sketchOf(values: Iterable<string>): HyperLogLog {
  const sketch = new HyperLogLog()
  for (const value of values) sketch.add(Buffer.from(value))
  return sketch
}

function* numbered(prefix: string, count: number): Generator<string> {
  for (let i = 0; i < count; i++) yield `${prefix}-${i}`
}

test('hashes as in the published test vectors of MurmurHash3', () => {
  const hash = (text: string, seed: number) => murmur3(Buffer.from(text), 0, text.length, seed) >>> 0
  expect(hash('', 0)).toBe(0)
  expect(hash('', 1)).toBe(0x514e28b7)
  expect(hash('test', 0x9747b28c)).toBe(0x704b81dc)
  expect(hash('Hello, world!', 0x9747b28c)).toBe(0x24884cba)
  expect(hash('The quick brown fox jumps over the lazy dog', 0x9747b28c)).toBe(0x2fa826cd)
})

test('counts a few values exactly, however often they are added', () => {
  expect(new HyperLogLog().estimate()).toBe(0)
  expect(sketchOf(['a', 'b', 'a', '', 'b', 'a']).estimate()).toBe(3)
  expect(sketchOf(numbered('few', 20)).estimate()).toBe(20)
})

test.each([100, 2_000, 10_000])('the error for %i values is as small as the theory says', count => {
  const runs = 8
  let squares = 0
  for (let run = 0; run < runs; run++)
    squares += (sketchOf(numbered(`${count}.${run}`, count)).estimate() / count - 1) ** 2
  // The values are always the same, so this test cannot fail by chance.
  expect(Math.sqrt(squares / runs)).toBeLessThan(1.5 * 0.0115)
})

test.each([1, 2, 3, 4])('a union is the sketch of all values, also after it was stored (seed %i)', seed => {
  const random = new SeededRandom(seed)
  const count = [10, 500, 2_000, 10_000][seed - 1]!
  const values = Array.from({ length: count }, () => `${random.below(count)}`)
  const parts = [new HyperLogLog(), new HyperLogLog(), new HyperLogLog()]
  for (const value of values) parts[random.below(parts.length)]!.add(Buffer.from(value))
  const union = new HyperLogLog()
  for (const part of parts) union.mergeBytes(part.toBytes())
  expect(union.toBytes()).toEqual(sketchOf(values).toBytes())
})

test('a stored sketch is small for few values, and never larger than 8 KiB and one byte', () => {
  expect(new HyperLogLog().toBytes()).toHaveLength(1)
  expect(sketchOf(['a', 'b']).toBytes()).toHaveLength(7)
  expect(sketchOf(numbered('many', 10_000)).toBytes()).toHaveLength(8_193)
})

test('an empty sketch has the bytes of the constant', () => {
  expect(new HyperLogLog().toBytes()).toEqual(EMPTY_SKETCH)
})

test('refuses bytes that are not a sketch', () => {
  const broken = ['', '00', '03', '0100', '01200001', '01000036', '020000'] // no form, unknown form, cut off, wrong register, wrong rank
  for (const hex of broken)
    expect(() => new HyperLogLog().mergeBytes(Buffer.from(hex, 'hex')), hex).toThrow(RangeError)
})
