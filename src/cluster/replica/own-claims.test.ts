import { expect, test } from 'vitest'
import { ManualClock } from '../../../test/support/fakes/manual-clock.ts'
import { SeededRandom } from '../../../test/support/fakes/seeded-random.ts'
import { frameOf } from '../../../test/support/harness/simulation/gossip-faults.ts'
import { decodeFrom } from '../../protocol/codec.ts'
import { LeaderTable } from '../links/leader-table.ts'
import { LeaderClaims as LeadersMessage } from '../links/peer-messages.ts'
import { OwnClaims } from './own-claims.ts'

test('partners get each change at once, and others all changes in order, at most every 50 ms', async () => {
  const clock = new ManualClock()
  const partners = new Set([2])
  const sent: string[] = []
  const send = (nodeId: number, parts: readonly Buffer[]) => {
    const { number, groups } = decodeFrom(frameOf(parts).reader, LeadersMessage, 0)
    return sent.push(`${clock.mono()} ms, to ${nodeId}: #${number} ${groups.map(one => one.partition)}`) > 0
  }
  const links = { alive: [2, 3], send }
  const claims = new OwnClaims({
    nodeId: 1,
    links,
    leaders: new LeaderTable(),
    partners,
    clock,
    random: new SeededRandom(1),
  })
  const lead = (partition: number) =>
    claims.change([
      { group: { topicId: Buffer.alloc(16), partition, incarnation: 0 }, nodeId: 1, term: 1, inSync: [1] },
    ])
  lead(7)
  lead(8)
  partners.add(3) // it must not get the third change before the second
  lead(9)
  await clock.advance(200)
  expect(sent).toEqual([
    '0 ms, to 2: #1 7',
    '0 ms, to 3: #1 7',
    '0 ms, to 2: #2 8',
    '0 ms, to 2: #3 9',
    '50 ms, to 3: #3 8,9',
  ])
})
