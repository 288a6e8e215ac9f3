import { expect, test } from 'vitest'
import { drawFrom } from '../support/harness/draw.ts'
import { faults, planFaults, planLong } from './faults.ts'

test('a run has every kind of fault before it repeats itself, and the same seed has the same faults', () => {
  const names = Object.keys(faults)
  const plan = planFaults(names, 20, drawFrom(1))
  const weight = Object.values(faults).reduce((sum, one) => sum + one.weight, 0)
  expect(new Set(planFaults(names, weight, drawFrom(1)))).toEqual(new Set(names))
  expect(plan).toHaveLength(20)
  expect(planFaults(names, 20, drawFrom(1))).toEqual(plan)
  expect(planFaults(names, 20, drawFrom(2))).not.toEqual(plan)
})

test('the long form has 500 kills and 500 power cuts among all others', () => {
  const plan = planLong(Object.keys(faults), drawFrom(1))
  const count = (words: string) => plan.filter(name => name.startsWith(words)).length
  expect([count('kill'), count('cut the power'), plan.length]).toEqual([500, 500, 1_250])
  expect(new Set(plan.slice(0, 400))).toEqual(new Set(Object.keys(faults)))
  expect(planLong(['kill a node'], drawFrom(1))).toHaveLength(500)
})
