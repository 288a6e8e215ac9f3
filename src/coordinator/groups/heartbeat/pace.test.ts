import { expect, test } from 'vitest'
import { DutyCycle } from './pace.ts'

test('work rests in proportion to its time, but not to a pause of the whole process', () => {
  const restAfter = (ms: number) => {
    const cycle = new DutyCycle(0.1)
    cycle.charge(0, ms)
    return cycle.readyAt - ms
  }
  expect(restAfter(100)).toBe(850)
  expect(restAfter(60_000)).toBeLessThan(5_000)
})
