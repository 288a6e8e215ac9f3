import { expect, test } from 'vitest'
import type { KnownPartition } from '../client/cluster-view.ts'
import { partitionAlert, topicAlert, withAlerts } from './partition-alerts.ts'

const view = (leader: number, inSync: number[]): KnownPartition => ({
  partition: 0,
  errorCode: 0,
  leader,
  leaderEpoch: 0,
  replicas: [1, 2, 3],
  inSync,
  offline: [],
})
const well = view(1, [1, 2, 3])

test.each([
  [well, undefined],
  [view(1, [1, 3]), 'under-replicated'],
  [view(1, [1]), 'below min.insync.replicas'],
  [view(-1, []), 'no leader'],
])('names what is wrong with a partition', (partition, trouble) => {
  expect(partitionAlert(partition, 2)).toBe(trouble)
})

test('a topic counts its partitions with troubles', () => {
  expect(topicAlert([well, view(1, [1]), view(-1, []), view(1, [1, 2])])).toEqual({
    alert: '1 partition without a leader, 2 partitions under-replicated',
  })
  expect(topicAlert([well])).toBeUndefined()
})

test('a table has a column for troubles only if there are any', () => {
  expect(withAlerts(['A'], [[1]], [undefined])).toEqual([['A'], [[1]]])
  expect(withAlerts(['A'], [[1], [2]], [undefined, 'bad'])).toEqual([
    ['A', 'PROBLEM'],
    [
      [1, undefined],
      [2, 'bad'],
    ],
  ])
})
