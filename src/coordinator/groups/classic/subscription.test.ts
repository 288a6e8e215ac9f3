import { expect, test } from 'vitest'
import { subscription } from '../../../../test/support/harness/group-script.ts'
import { subscribedTopics } from './subscription.ts'

test('returns the topics of all members, whatever later versions add', () => {
  const later = Buffer.concat([subscription(['b', 'c']), Buffer.from('more')])
  expect(subscribedTopics([subscription(['a', 'b']), later])).toEqual(new Set(['a', 'b', 'c']))
})

test('returns null when the metadata of one member cannot be read', () => {
  const whole = subscription(['topic'])
  expect(subscribedTopics([whole, Buffer.alloc(0)])).toBeNull()
  for (let length = 0; length < whole.length - 4; length++) {
    expect(subscribedTopics([whole.subarray(0, length)]), `${length} bytes`).toBeNull()
  }
  const negative = Buffer.from([0, 0, 0, 0, 0, 1, 0xff, 0xff])
  expect(subscribedTopics([negative])).toBeNull()
})

test('does not read more metadata than a group can store', () => {
  const one = subscription(['topic'])
  expect([subscribedTopics([one], one.length), subscribedTopics([one, one], one.length)]).toEqual([
    new Set(['topic']),
    null,
  ])
})
