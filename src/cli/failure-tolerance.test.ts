import { expect, test } from 'vitest'
import type { KnownTopic } from '../client/cluster-view.ts'
import { failureToleranceOf, type Replication } from './failure-tolerance.ts'

const partition = { partition: 0, replicas: [1, 2, 3, 4], inSync: [1, 2, 3] }
const moving = [{ ...partition, topic: 't', adding: [4], removing: [1] }]

test.each<[string, number, Partial<Replication>]>([
  ['the fourth one lags', 0, {}],
  ['the fourth one is still being filled', 1, { moving }],
  ['the fourth one is new, but down, and may vote already', 0, { moving, isWorking: id => id !== 4 }],
  ['the brokers are Apache Kafka', 2, { needsMajority: false }],
])('with three of four replicas in sync, if %s, a partition survives %i failures', (_, failures, facts) => {
  const topics = [{ name: 't', partitions: [partition] }] as unknown as KnownTopic[]
  const usual = { moving: [], isWorking: () => true, minInSyncOf: () => 1, needsMajority: true }
  expect(failureToleranceOf({ voters: [1, 2, 3, 4, 5], topics, ...usual, ...facts })).toMatchObject({
    failures,
  })
})
