import { expect, test } from 'vitest'
import { OffsetSpec } from '../../../client/offsets.ts'
import { findBounds } from './record-search.ts'
import type { TopicScanner } from './topic-scanner.ts'

test('records that arrive while a search begins do not count as those of an open transaction', async () => {
  let end = 10
  const growing: Partial<TopicScanner> = {
    partitions: () => [0],
    offsets: async (_, timestamp) => new Map([[0, timestamp === OffsetSpec.END ? end++ : 0]]),
  }
  expect(await findBounds(growing as TopicScanner, { from: 'newest' })).toMatchObject({ heldBack: 0 })
})
