import { expect, test } from 'vitest'
import { type LeaderClaim, LeaderTable } from './leader-table.ts'

const TOPIC = Buffer.alloc(16, 7)
const TOPIC_ID = TOPIC.toString('base64url')
const groupOf = (partition: number, incarnation = 0) => ({ topicId: TOPIC, partition, incarnation })
const claimOf = (partition: number, nodeId: number, term: number, inSync = [nodeId]): LeaderClaim => {
  return { group: groupOf(partition), nodeId, term, inSync }
}

test('the newer term leads, and only the leader itself can resign', () => {
  const leaders = new LeaderTable()
  for (const claim of [
    claimOf(0, 1, 1),
    claimOf(0, 2, 2),
    claimOf(0, 1, 1),
    claimOf(0, 1, 3, []),
    claimOf(0, 2, 1, []),
  ])
    leaders.claim(claim)
  expect(leaders.find(groupOf(0))).toEqual(claimOf(0, 2, 2))
  expect([leaders.ledBy(1), leaders.ledBy(2)]).toEqual([[], [claimOf(0, 2, 2)]])
  leaders.claim(claimOf(0, 2, 2, []))
  expect([leaders.find(groupOf(0)), leaders.ledBy(2)]).toEqual([undefined, []])
})

test('a claim for an older incarnation of a log does not count, whatever its term is', () => {
  const leaders = new LeaderTable()
  leaders.claim({ ...claimOf(0, 1, 1), group: groupOf(0, 1) })
  leaders.claim(claimOf(0, 2, 9))
  expect([leaders.find(groupOf(0)), leaders.find(groupOf(0, 1))?.nodeId]).toEqual([undefined, 1])
})

test('forgetting a broker leaves the groups that others have taken over', () => {
  const leaders = new LeaderTable()
  for (const claim of [claimOf(0, 1, 1), claimOf(1, 1, 1), claimOf(2, 2, 1), claimOf(1, 2, 2)])
    leaders.claim(claim)
  const changed: number[] = []
  leaders.onChange.subscribe((_, partition) => void changed.push(partition))
  leaders.forget(1)
  expect(changed).toEqual([0])
  expect([0, 1, 2].map(index => leaders.of(TOPIC_ID, index)?.nodeId)).toEqual([undefined, 2, 2])
})

test('the revision of a topic changes with its claims, but not if a claim is repeated', () => {
  const leaders = new LeaderTable()
  const claims = [
    claimOf(0, 1, 1),
    claimOf(0, 1, 1),
    claimOf(0, 1, 1, [1, 2]),
    claimOf(0, 1, 1, []),
    claimOf(0, 2, 2),
  ]
  const revisions = claims.map(claim => {
    leaders.claim(claim)
    return leaders.revisionOf(TOPIC_ID)
  })
  expect(revisions[1]).toBe(revisions[0])
  expect(new Set(revisions).size).toBe(4)
})
