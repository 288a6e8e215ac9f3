import { expect, test } from 'vitest'
import { buildBatch } from '../../protocol/record.ts'
import { stampBatch } from '../../protocol/record-batch.ts'
import { findIntactBatches } from './intact-batches.ts'
import { LeaderEpochs } from './leader-epochs.ts'

const FIRST = 2 ** 32 - 2
const start = { epoch: 3, startOffset: 0 }
const epochs = LeaderEpochs.of([start])

function batchAt(index: number, bytes = 200): Buffer {
  const batch = buildBatch([{ value: 'v'.repeat(bytes), timestamp: 1 }])
  stampBatch(batch, 0, FIRST + index, start.epoch)
  return batch
}

const batches = [1, 200, 200, 30].map((bytes, index) => batchAt(index, bytes))
const whole = Buffer.concat(batches)
const find = (buffer: Buffer) => findIntactBatches(epochs, buffer, false, FIRST)

test('accepts all whole batches', () => {
  expect(find(whole)).toEqual({ bytes: whole.length, nextOffset: FIRST + 4 })
  expect(find(whole.subarray(0, -1))).toEqual({
    bytes: whole.length - batches[3]!.length,
    nextOffset: FIRST + 3,
  })
})

test('accepts no batch in which any bit is flipped, and leaves the bytes as they were', () => {
  const buffer = Buffer.from(whole)
  let at = 0
  for (const { length } of batches) {
    for (let bit = 8 * at; bit < 8 * (at + length); bit++) {
      buffer[bit >> 3]! ^= 1 << (bit & 7)
      expect(find(buffer)?.bytes ?? 0).toBeLessThanOrEqual(at)
      buffer[bit >> 3]! ^= 1 << (bit & 7)
    }
    at += length
  }
  expect(buffer).toEqual(Buffer.concat(batches))
})

test('the same damage in two batches does not cancel out', () => {
  expect(find(Buffer.concat([0, 1].map(index => batchAt(index).fill(0, 100, 110))))).toBeUndefined()
})

test('does not accept batches that keep their epoch after it has ended', () => {
  const twoEpochs = LeaderEpochs.of([start, { epoch: 4, startOffset: FIRST + 3 }])
  expect(findIntactBatches(twoEpochs, whole, false, FIRST)).toBeUndefined()
})

test('offsets may be missing only after compaction, and never go back', () => {
  const withGap = [batchAt(0), batchAt(5)]
  expect(find(Buffer.concat(withGap))?.nextOffset).toBe(FIRST + 1)
  expect(findIntactBatches(epochs, Buffer.concat(withGap), true, FIRST)?.nextOffset).toBe(FIRST + 6)
  expect(findIntactBatches(epochs, Buffer.concat(withGap.toReversed()), true, FIRST)?.bytes).toBe(
    withGap[1]!.length,
  )
})

test('of very many batches, accepts the first ones and changes none', () => {
  const many = Buffer.concat(Array.from({ length: 17_000 }, (_, index) => batchAt(index, 0)))
  const buffer = Buffer.from(many)
  expect(find(buffer)?.nextOffset).toBe(FIRST + 16_384)
  expect(buffer.equals(many)).toBe(true)
})
