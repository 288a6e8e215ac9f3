import { expect, test } from 'vitest'
import { decodeBatch } from '../../../test/support/fakes/decode-batch.ts'
import type { EngineOperation } from '../engine.ts'
import { encodeBatch } from './batch-codec.ts'

const BATCH: EngineOperation[] = [
  { type: 'put', key: Buffer.from('key'), value: Buffer.alloc(300, 1) },
  { type: 'put', key: Buffer.alloc(0), value: Buffer.alloc(0) },
  { type: 'delete', key: Buffer.from('gone') },
  { type: 'deleteRange', from: Buffer.from('a'), to: Buffer.from('b') },
]

test('encodes each kind of operation', () => {
  expect(decodeBatch(encodeBatch(BATCH))).toEqual(BATCH)
  expect(decodeBatch(encodeBatch([]))).toEqual([])
})
