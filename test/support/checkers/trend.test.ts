import { expect, test } from 'vitest'
import { growthPerMinute, percentile } from './trend.ts'

const everySecond = (values: readonly number[]) =>
  values.map((value, second) => ({ at: second * 1_000, value }))

test('growth is the slope of the line after the warm-up', () => {
  const rising = everySecond(
    Array.from({ length: 90 }, (_, second) => (second < 30 ? 500 : 100 + second / 60)),
  )
  expect(growthPerMinute(rising)).toBeCloseTo(1, 6)
  expect(growthPerMinute(rising, 0)).toBeLessThan(-100)
})

test('noise around a constant level is not growth', () => {
  const noisy = everySecond(Array.from({ length: 600 }, (_, second) => 100 + (second % 2 === 0 ? 5 : -5)))
  expect(Math.abs(growthPerMinute(noisy))).toBeLessThan(0.1)
  expect(growthPerMinute([])).toBe(0)
  expect(growthPerMinute([{ at: 5, value: 9 }])).toBe(0)
})

test('a percentile is one of the values', () => {
  const values = Array.from({ length: 200 }, (_, index) => 200 - index)
  expect(percentile(values, 0.5)).toBe(100)
  expect(percentile(values, 0.99)).toBe(198)
  expect(percentile([7], 0.99)).toBe(7)
  expect(percentile([], 0.99)).toBe(0)
})
