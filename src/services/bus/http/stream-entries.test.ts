import { expect, test } from 'vitest'
import { parseEventId } from '../events/stream-position.ts'
import { framesOf, positionFrame } from './stream-entries.ts'

const at = (offsets: number[]) => ({ topicId: 'A'.repeat(22), offsets })
const entry = (partition: number, offset: number) => ({
  partition,
  offset,
  event: { attributes: new Map(), data: null },
  json: '{}',
})

test('each id of a write has the events before it in all partitions', () => {
  const frames = String(framesOf([entry(0, 5), entry(1, 7), entry(0, 6)], at([5, 7]), at([9, 8])))
  expect(frames.match(/(?<=id: ).*/g)!.map(id => parseEventId(id)!.offsets.join())).toEqual([
    '6,7',
    '6,8',
    '9,8',
  ])
})

test('any 900 partitions have an id, but none is sent that a client could not send back', () => {
  const uneven = (length: number) => at(Array.from({ length }, (_, n) => (n % 2) * Number.MAX_SAFE_INTEGER))
  expect(positionFrame(uneven(900))).toMatch('event: position')
  expect(() => positionFrame(uneven(1_000))).toThrow('status 400')
})
