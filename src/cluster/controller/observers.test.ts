import { expect, test } from 'vitest'
import { targetNodesOf } from '../metadata/metadata-image.ts'
import { newPartition, type PartitionImage } from '../metadata/metadata-records.ts'
import { chooseVoters, followMembers, followVoters, type VoterCandidate } from './observers.ts'
import { nextReassignmentStep, replaceLost } from './reassignment.ts'

const directoryOn = (nodeId: number) => `disk-${nodeId}`
const imageOf = (ids: readonly number[]) =>
  newPartition(ids.map(nodeId => ({ nodeId, directoryId: directoryOn(nodeId) })))
const upTo = (count: number) => Array.from({ length: count }, (_, at) => at + 1)

/** Returns live nodes on hosts of their own, except for what `others` says. */
function nodes(count: number, others: Record<number, Partial<VoterCandidate>> = {}): VoterCandidate[] {
  return upTo(count).map(nodeId => ({
    nodeId,
    host: '',
    rack: null,
    state: 'alive',
    isDedicated: false,
    settings: [],
    store: '',
    lacksStore: false,
    isSeparate: false,
    isDrained: false,
    ...others[nodeId],
  }))
}

const choose = (
  present: readonly number[],
  candidates: readonly VoterCandidate[],
  leaderId = 1,
  chosen: number[] = [],
) => chooseVoters(imageOf(present), { candidates, leaderId, chosen })

test.each([
  [1, 2, 2],
  [3, 6, 3],
  [4, 4, 3],
  [3, 7, 5],
  [5, 5, 5],
  [9, 100, 5],
])('%i voters among %i nodes become %i', (voters, count, expected) => {
  expect(choose(upTo(voters), nodes(count))).toEqual(upTo(expected))
})

test('the voters stay until most of those run that an operator has chosen', () => {
  const away = { state: 'away' } as const
  expect(choose([1, 2, 3], nodes(6, { 5: away, 6: away }), 1, [4, 5, 6])).toEqual([1, 2, 3])
  expect(choose([1, 2, 3], nodes(6, { 6: away }), 1, [4, 5, 6])).toEqual([4, 5])
})

test('the controller keeps its vote when the voters become fewer', () => {
  expect(choose(upTo(9), nodes(9), 8)).toEqual([1, 2, 3, 4, 8])
})

test('eight workers on one host have three voters, and give votes to other hosts', () => {
  const workers = Object.fromEntries(upTo(8).map(id => [id, { host: 'a' }]))
  expect(choose([1, 2, 3], nodes(8, workers))).toEqual([1, 2, 3])
  expect(choose([1, 2, 3], nodes(10, workers), 2)).toEqual([2, 9, 10])
})

test('voters move to a rack that has none', () => {
  expect(
    choose([1, 2, 3], nodes(4, { 1: { rack: 'a' }, 2: { rack: 'a' }, 3: { rack: 'b' }, 4: { rack: 'c' } })),
  ).toEqual([1, 3, 4])
})

test.each(['rack', 'host'])('of five voters in three places, no %s has a majority', place => {
  const places = Object.fromEntries(upTo(9).map(id => [id, { [place]: 'aaabbbccc'[id - 1] }]))
  const voters = choose(upTo(5), nodes(9, places))
  expect(voters).toEqual([1, 2, 4, 5, 7])
  for (const leaderId of voters) expect(choose(voters, nodes(9, places), leaderId)).toEqual(voters)
})

test('drained nodes give their votes to others, or keep them only as a minority', () => {
  const drained = (...ids: number[]) => Object.fromEntries(ids.map(id => [id, { isDrained: true }]))
  expect(choose([1, 2, 3], nodes(5, drained(1, 2)))).toEqual([3, 4, 5])
  expect(choose([1, 2, 3], nodes(3, drained(1)))).toEqual([1, 2, 3])
  expect(choose([1, 2, 3], nodes(3, drained(1, 2)))).toEqual([3])
  expect(choose([1, 2, 3], nodes(3, drained(1, 2, 3)))).toEqual([1, 2, 3])
})

test('a voter stays while it is away, and goes when it is dead and another node can follow', () => {
  expect(choose([1, 2, 3], nodes(4, { 3: { state: 'away' } }))).toEqual([1, 2, 3])
  expect(choose([1, 2, 3], nodes(4, { 3: { state: 'dead' } }))).toEqual([1, 2, 4])
  expect(choose([1, 2, 3], nodes(4, { 3: { state: 'dead' }, 4: { state: 'away' } }))).toEqual([1, 2, 3])
})

test('nodes that are only controllers vote before others', () => {
  expect(choose([1, 2, 3], nodes(5, { 4: { isDedicated: true }, 5: { isDedicated: true } }))).toEqual([
    1, 4, 5,
  ])
})

test("an operator's choice counts, unless a majority of it could not be reached", () => {
  const away = { 2: { state: 'away' }, 3: { state: 'away' } } as const
  expect(choose(upTo(5), nodes(6), 1, [2, 3, 4, 6])).toEqual([2, 3, 4, 6])
  expect(choose(upTo(5), nodes(6, away), 1, [1, 2, 3])).toEqual(upTo(5))
})

test('a voter and an observer change places one step at a time, and both keep their copies', () => {
  const members = { nodes: upTo(4), canJoin: () => true, isHurt: () => false, directoryOn }
  const before = followMembers(imageOf([1, 2, 3]), { ...members, voters: [1, 2, 3] })
  const progress = { leaderId: 1, caughtUp: upTo(4), isLost: () => false, keepsObservers: true, directoryOn }
  const steps: PartitionImage[] = [followMembers(before, { ...members, voters: [1, 2, 4] })]
  for (
    let next = nextReassignmentStep(steps[0]!, progress);
    next;
    next = nextReassignmentStep(next, progress)
  )
    steps.push(next)
  expect(steps.map(({ voters }) => voters.map(({ nodeId }) => nodeId).join(''))).toEqual([
    '123',
    '1234',
    '124',
    '124',
  ])
  const after = steps.at(-1)!
  expect([after.voters[2], ...after.observers]).toEqual([before.observers[0], before.voters[2]])
  expect(followMembers(after, { ...members, voters: targetNodesOf(after) })).toBe(after)
})

test('an observer that has lost its copy gets one with another name, and that of a removed node goes', () => {
  const members = { voters: [1], nodes: upTo(3), canJoin: () => true, isHurt: () => false, directoryOn }
  const before = followMembers(imageOf([1]), members)
  const after = followMembers(before, { ...members, nodes: [1, 2], isHurt: () => true })
  expect(after.observers).toEqual([{ nodeId: 2, directoryId: 'disk-2', joinedVersion: 2 }])
})

test('an observer that dies before it gets its vote stays an observer', () => {
  const members = { nodes: upTo(5), canJoin: () => true, isHurt: () => false, directoryOn }
  const before = followMembers(imageOf([1, 2, 3]), { ...members, voters: [1, 2, 3] })
  const chosen = followMembers(before, { ...members, voters: [1, 2, 4] })
  const after = followMembers(chosen, { ...members, canJoin: id => id !== 4, voters: [1, 2, 5] })
  expect([...after.observers, ...after.learners]).toEqual(before.observers)
})

test('a log that follows other voters keeps its own until all of those can be reached', () => {
  const follow = (candidates: VoterCandidate[]) =>
    followVoters(imageOf([1, 2, 3]), { candidates, leaderId: 2, chosen: [2, 3, 4] })
  expect(follow(nodes(4, { 4: { state: 'away' } }))).toEqual([1, 2, 3])
  expect(follow(nodes(4, { 3: { state: 'away' } }))).toEqual([2, 3, 4])
})

test('a dead voter stays if its successor goes away before it has voted', () => {
  const members = { nodes: upTo(4), canJoin: () => true, isHurt: () => false, directoryOn }
  const image = followMembers(imageOf([1, 2, 3]), { ...members, voters: [1, 2, 4] })
  const candidates = nodes(4, { 3: { state: 'dead' }, 4: { state: 'away' } })
  expect(chooseVoters(image, { candidates, leaderId: 1, chosen: [] })).toEqual([1, 2, 3])
  expect(followVoters(image, { candidates, leaderId: 1, chosen: [1, 2, 4] })).toEqual([1, 2, 3])
})

test('a voter that is away while its lost copy is replaced stays in the goal', () => {
  const progress = { leaderId: 1, caughtUp: [1, 2], keepsObservers: true, directoryOn }
  const image = nextReassignmentStep(replaceLost(imageOf([1, 2, 3])), {
    ...progress,
    isLost: ({ nodeId }) => nodeId === 3,
  })!
  const candidates = nodes(3, { 3: { state: 'away' } })
  expect(followVoters(image, { candidates, leaderId: 1, chosen: [1, 2, 3] })).toEqual([1, 2, 3])
})
