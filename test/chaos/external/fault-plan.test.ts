/** Checks that the plan of a trial has the promised kinds of faults. */
import { expect, test } from 'vitest'
import { drawFrom } from '../../support/harness/draw.ts'
import { faults } from '../faults.ts'
import { planTrial } from './fault-plan.ts'

test('four faults are a kill, a network partition, a pause and a rolling restart', () => {
  const firstWords = planTrial(4, drawFrom(1)).map(name => name.split(' ')[0])
  expect(firstWords.sort()).toEqual(['cut', 'kill', 'pause', 'rolling'])
})

test('a long plan names only faults that exist', () => {
  expect(planTrial(200, drawFrom(1)).filter(name => !faults[name])).toEqual([])
})
