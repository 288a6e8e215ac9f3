import { expect, test } from 'vitest'
import {
  planTopology,
  requireValidTopology,
  SUBTOPOLOGIES_MAX,
  type Subtopology,
  TASKS_MAX,
} from './topology.ts'

const internal = (name: string, partitions = 0) => ({
  name,
  partitions,
  replicationFactor: 0,
  topicConfigs: [],
})
const joined = (sourceTopics: number[], repartitionSourceTopics: number[]) => ({
  copartitionGroups: [{ sourceTopics, repartitionSourceTopics, sourceTopicRegex: [] }],
})

function topologyOf(...parts: Partial<Subtopology>[]) {
  const nothing = {
    sourceTopics: [],
    sourceTopicRegex: [],
    stateChangelogTopics: [],
    repartitionSinkTopics: [],
    repartitionSourceTopics: [],
    copartitionGroups: [],
  }
  return { epoch: 0, subtopologies: parts.map((part, i) => ({ ...nothing, subtopologyId: `${i}`, ...part })) }
}

const TOPICS: Record<string, number> = { two: 2, five: 5, huge: TASKS_MAX + 1 }
const plan = (...parts: Partial<Subtopology>[]) => planTopology(topologyOf(...parts), name => TOPICS[name])
const missingOf = (...parts: Partial<Subtopology>[]) =>
  plan(...parts).missing.map(one => `${one.name} ${one.partitions}`)

test('an internal topic has as many partitions as the largest input before it', () => {
  expect(
    missingOf(
      { repartitionSourceTopics: [internal('r')], stateChangelogTopics: [internal('c')] },
      { sourceTopics: ['two', 'five'], repartitionSinkTopics: ['r'] },
    ),
  ).toEqual(['r 5', 'c 5'])
})

test('a repartition topic that is joined gets the count of the source, of a fixed topic, or the largest', () => {
  const writers = [
    { sourceTopics: ['five'], repartitionSinkTopics: ['r'] },
    { sourceTopics: ['two'], repartitionSinkTopics: ['s'] },
  ]
  const reader = (partitions: number) => ({
    repartitionSourceTopics: [internal('r'), internal('s', partitions)],
  })
  expect(missingOf(...writers, { ...reader(0), sourceTopics: ['two'], ...joined([0], [0]) })).toEqual([
    'r 2',
    's 2',
  ])
  expect(missingOf(...writers, { ...reader(3), ...joined([], [0, 1]) })).toEqual(['r 3', 's 3'])
  expect(missingOf(...writers, { ...reader(0), ...joined([], [0, 1]) })).toEqual(['r 5', 's 5'])
})

test('a source topic can be the changelog of its table', () => {
  const { problem, tasks } = plan({ sourceTopics: ['two', 'five'], stateChangelogTopics: [internal('two')] })
  expect([problem, [...tasks]]).toEqual([undefined, [['0', 5]]])
})

test.each([
  [{ sourceTopics: ['two', 'five'], ...joined([0, 1], []) }, 'two has 2, five has 5'],
  [{ sourceTopics: ['huge'] }, `the limit is ${TASKS_MAX}`],
])('assigns no tasks if the partitions do not fit: %#', (part, text) => {
  expect(plan(part).problem).toEqual({ statusCode: 2, statusDetail: expect.stringContaining(text) })
})

test.each<[string, Partial<Subtopology>[]]>([
  [
    'part of a cycle',
    [{ sourceTopics: ['t'], repartitionSourceTopics: [internal('r')], repartitionSinkTopics: ['r'] }],
  ],
  ['No subtopology writes', [{ repartitionSourceTopics: [internal('r')] }]],
  ['reads no topic', [{}]],
  ['ASCII letters', [{ sourceTopics: ['a b'] }]],
  ['must not specify a partition count', [{ sourceTopics: ['t'], stateChangelogTopics: [internal('c', 1)] }]],
  ['an index without a topic', [{ sourceTopics: ['t'], ...joined([1], []) }]],
  ['the same id', [{ sourceTopics: ['t'] }, { subtopologyId: '0', sourceTopics: ['u'] }]],
  ['longer than 100 characters', [{ subtopologyId: 'x'.repeat(101), sourceTopics: ['t'] }]],
  ['more than', Array(SUBTOPOLOGIES_MAX + 1).fill({ sourceTopics: ['t'] })],
])('refuses a topology that can never work: %s', (text, parts) => {
  expect(() => requireValidTopology(topologyOf(...parts), () => false)).toThrow(
    expect.objectContaining({ error: 'STREAMS_INVALID_TOPOLOGY', message: expect.stringContaining(text) }),
  )
})
