import { expect, test } from 'vitest'
import { batchHeader, markerBatch } from '../../../test/support/fixtures/producer-batches.ts'
import { confineAborted } from './piece.ts'

test('an aborted transaction that began in an earlier piece stays before the later ones of its producer', () => {
  const producer = { producerId: 1, isTransactional: true, isAbort: true }
  const batches = [10, 12].flatMap(offset => [
    batchHeader(producer, offset),
    markerBatch(producer, offset + 1),
  ])
  const earlier = { producerId: 1, firstOffset: 3, lastOffset: 11, lastStableOffset: 12 }
  const later = { producerId: 1, firstOffset: 12, lastOffset: 13, lastStableOffset: 14 }
  expect(confineAborted([earlier, later], 10, batches)).toEqual([{ ...earlier, firstOffset: 10 }, later])
})
