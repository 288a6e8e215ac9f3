import { expect, test } from 'vitest'
import { seed } from '../../../test/support/harness/seeds.ts'
import { CorruptionError } from '../../base/disk.ts'
import { SeededRandom } from '../../base/random.ts'
import type { EngineOperation } from '../engine.ts'
import { decodeBatch, encodeBatch } from './batch-codec.ts'

const BATCH: EngineOperation[] = [
  { type: 'put', key: Buffer.from('key'), value: Buffer.alloc(300, 1) },
  { type: 'put', key: Buffer.alloc(0), value: Buffer.alloc(0) },
  { type: 'delete', key: Buffer.from('gone') },
  { type: 'deleteRange', from: Buffer.from('a'), to: Buffer.from('b') },
]

test('decodes what it has encoded', () => {
  expect(decodeBatch(encodeBatch(BATCH), 'x')).toEqual(BATCH)
  expect(decodeBatch(encodeBatch([]), 'x')).toEqual([])
})

test('reports a batch that is cut off, or has an unknown kind of operation, as damage', () => {
  const bytes = encodeBatch(BATCH)
  const whole = decodeBatch(bytes, 'x').length
  for (let length = 1; length < bytes.length; length++) {
    const outcome = () => decodeBatch(bytes.subarray(0, length), 'entry 7').length
    try {
      expect(outcome()).toBeLessThan(whole)
    } catch (error) {
      expect(error).toBeInstanceOf(CorruptionError)
      expect(String(error)).toMatch(/entry 7 is corrupt/)
    }
  }
  expect(() => decodeBatch(Buffer.from([9, 0, 0]), 'x')).toThrow(/no operation of kind 9/)
})

test(`decodes random bytes, or reports them as damage (LOGGERHEAD_SEED=${seed})`, () => {
  const random = new SeededRandom(seed)
  for (let i = 0; i < 5_000; i++) {
    try {
      decodeBatch(Buffer.from(random.bytes(random.below(40))), 'x')
    } catch (error) {
      expect(error).toBeInstanceOf(CorruptionError)
    }
  }
})
