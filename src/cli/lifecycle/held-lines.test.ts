import { expect, test } from 'vitest'
import { ManualClock } from '../../../test/support/fakes/manual-clock.ts'
import { HeldLines } from './held-lines.ts'

function hold() {
  const [clock, written] = [new ManualClock(), [] as string[]]
  return { clock, written, held: new HeldLines(line => written.push(line), clock) }
}

test('a slow start shows its lines after five seconds, and later ones at once', async () => {
  const { clock, written, held } = hold()
  held.write('first')
  await clock.advance(4_999)
  expect(written).toEqual([])
  await clock.advance(1)
  held.write('second')
  expect(written).toEqual(['first', 'second'])
})

test('lines that were dropped never appear', () => {
  const { written, held } = hold()
  held.write('a port is taken')
  held.drop()
  held.release()
  expect(written).toEqual([])
})
