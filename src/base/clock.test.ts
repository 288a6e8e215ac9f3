import { expect, test } from 'vitest'
import { alignedDelay } from './clock.ts'

test.each([
  [1_000, 500],
  [1_130.5, 370],
  [1_499, 501],
])('at %d ms, work with a period of 500 ms waits %d ms', (nowMs, delayMs) => {
  expect(alignedDelay({ mono: () => nowMs }, 500)).toBe(delayMs)
})
