import { expect, test } from 'vitest'
import { NodeRandom } from '../../base/node/node-random.ts'
import { MemberList } from './member-list.ts'

test('a member that knows no others yet picks nobody', () => {
  const members = new MemberList({ nodeId: 1, incarnation: 0, periodMs: 100, random: new NodeRandom() })
  expect(members.pick(3, () => true)).toEqual([])
})
