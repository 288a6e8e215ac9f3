/**
 * Damages a correct history in one way at a time. The checker must find every damage, and nothing else.
 */
import { expect, test } from 'vitest'
import { checkMetadata } from './metadata-checker.ts'
import type { MetadataHistory } from './metadata-history.ts'

function correctHistory(): MetadataHistory {
  return {
    topics: [
      { topic: 'x', action: 'create', partitions: 1, outcome: 'acknowledged' },
      { topic: 'y', action: 'create', partitions: 2, outcome: 'unknown' },
      { topic: 'z', action: 'create', partitions: 1, outcome: 'acknowledged' },
      { topic: 'z', action: 'delete', partitions: 1, outcome: 'acknowledged' },
    ],
    topicLists: [
      { node: 'node 1', topics: { x: 1, y: 2 } },
      { node: 'node 2', topics: { x: 1, y: 2 } },
    ],
    rules: [
      { rule: 'ann may read x', action: 'create', outcome: 'acknowledged' },
      { rule: 'ann may write x', action: 'create', outcome: 'acknowledged' },
      { rule: 'ann may write x', action: 'delete', outcome: 'acknowledged' },
      { rule: 'bob may read x', action: 'create', outcome: 'unknown' },
      { rule: 'bob may write x', action: 'create', outcome: 'unknown' },
    ],
    ruleLists: [
      { node: 'node 1', rules: ['ann may read x', 'bob may read x'] },
      { node: 'node 2', rules: ['bob may read x', 'ann may read x'] },
    ],
  }
}

/** Returns the kinds of faults that the checker finds, with the first problem of each. */
function faults(history: MetadataHistory): Record<string, string | undefined> {
  const found = Object.entries(checkMetadata(history)).filter(([, problems]) => problems.length > 0)
  return Object.fromEntries(found.map(([kind, [problem]]) => [kind, problem]))
}

test('accepts a correct history, in which some results are unknown', () => {
  expect(faults(correctHistory())).toEqual({})
})

test.each([
  ['that has vanished', { y: 2 }, 'node 2: topic x has 0 partitions, expected were 1'],
  ['that one node does not know', { x: 1 }, 'node 2: topic y has 0 partitions, expected were 2'],
  ['with another size', { x: 3, y: 2 }, 'node 2: topic x has 3 partitions, expected were 1'],
  ['that was deleted', { x: 1, y: 2, z: 1 }, 'node 2: topic z has 1 partitions, expected were 0'],
])('finds a topic %s', (_what, topics, problem) => {
  const history = correctHistory()
  history.topicLists[1] = { node: 'node 2', topics }
  expect(faults(history)).toEqual({ topics: problem })
})

test.each([
  ['that has vanished', ['bob may read x'], 'ann may read x is missing'],
  ['that one node does not have', ['ann may read x'], 'bob may read x is missing'],
  [
    'that was deleted',
    ['ann may read x', 'bob may read x', 'ann may write x'],
    'ann may write x is there, and should not be',
  ],
  [
    'that nobody has created',
    ['ann may read x', 'bob may read x', 'eve may read x'],
    'eve may read x is there, and should not be',
  ],
])('finds an access rule %s', (_what, rules, problem) => {
  const history = correctHistory()
  history.ruleLists[1] = { node: 'node 2', rules }
  expect(faults(history)).toEqual({ rules: `node 2: ${problem}` })
})
