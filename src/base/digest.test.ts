import { expect, test } from 'vitest'
import { ManualClock } from '../../test/support/fakes/manual-clock.ts'
import { Digest } from './digest.ts'

test('reports the first event at once, and counts all of a flood in one bounded line', async () => {
  const clock = new ManualClock()
  const lines: string[] = []
  const digest = new Digest<string>(clock, (...words) => lines.push(words.join(' ')))
  for (let i = 0; i < 1_000; i++) digest.add('lost', 'x')
  expect(lines.splice(0)).toEqual(['lost 1 x'])
  await clock.advance(1_000)
  digest.add('late', 'y', 2)
  expect(lines.splice(0)).toEqual([`lost 999 ${'x, '.repeat(100)}…`])
  digest.flush()
  expect(lines).toEqual(['late 2 y'])
})
