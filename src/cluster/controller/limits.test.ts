/**
 * @module-tag system
 */
import { expect, test } from 'vitest'
import { SimulatedCluster } from '../../../test/support/fixtures/simulated-cluster.ts'
import { ErrorCode } from '../../protocol/errors.ts'

test('each broker has its own limit of partitions, and one topic has no more than a broker', () =>
  SimulatedCluster.play(
    async cluster => {
      const refusalOf = async (name: string, ...assignments: number[][]) =>
        (await cluster.createTopic(name, assignments)).errorMessage
      expect(await refusalOf('a', [1], [2], [3])).toContain('a topic can have at most 2 partitions')
      expect(await refusalOf('a', [1, 2], [1, 3])).toBeNull()
      expect(await refusalOf('b', [3], [1])).toContain('broker 1 would get 1 in addition to its 2')
      expect(await refusalOf('b', [3], [2])).toBeNull()
      expect(await cluster.brokers.get(1)!.metrics()).toContain('\nloggerhead_partitions 2\n')
    },
    { 'loggerhead.partitions.max': 2 },
  ))

test('a cluster of five brokers may have five thirds of the topics', () =>
  SimulatedCluster.playOn({ brokers: 5, settings: { 'loggerhead.topics.max': 3 } }, async cluster => {
    for (const name of 'abcde') expect((await cluster.createTopic(name, [[1]])).errorCode).toBe(0)
    expect(await cluster.createTopic('f', [[1]])).toMatchObject({
      errorCode: ErrorCode.POLICY_VIOLATION,
      errorMessage: expect.stringContaining('loggerhead.topics.max is 3 for every three brokers'),
    })
  }))
