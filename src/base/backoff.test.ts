import { expect, test } from 'vitest'
import { type BackoffRange, backoffMs } from './backoff.ts'

test.each<[string, BackoffRange, number[]]>([
  ['doubles up to its maximum', { minMs: 20, maxMs: 100 }, [20, 40, 80, 100, 100]],
  ['grows by the given factor', { minMs: 1, maxMs: 100, factor: 4 }, [1, 4, 16, 64, 100]],
  ['obeys a maximum below its minimum', { minMs: 20, maxMs: 5 }, [5, 5, 5, 5, 5]],
  ['that begins at zero stays there', { minMs: 0, maxMs: 100 }, [0, 0, 0, 0, 0]],
])('a backoff %s', (_, range, delaysMs) => {
  expect([0, 1, 2, 3, 5_000].map(retries => backoffMs(retries, range))).toEqual(delaysMs)
})
