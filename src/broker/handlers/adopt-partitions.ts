/**
 * AdoptPartitions: the leader of each partition takes over from the leader in another cluster that has last
 * written to the bucket (`tiering/leader/adoption`).
 */

import { forEachConcurrently } from '../../base/semaphore.ts'
import { ErrorCode, KafkaError } from '../../protocol/errors.ts'
import { AdoptPartitions } from '../../protocol/messages/adopt-partitions.ts'
import { handler } from '../dispatch/handler.ts'
import { hasHiddenTopics } from '../dispatch/hidden-topics.ts'
import { wireErrorOf } from '../requests/wire-error.ts'

const CONCURRENT_ADOPTIONS = 16

export const adoptPartitions = handler(AdoptPartitions, {
  versions: [0, 0],
  notes: '`loggerhead remote adopt`',
  async handle({ topics, isForced, discards, validateOnly }, context) {
    if (validateOnly) {
      const isRefused = await hasHiddenTopics(context)
      return { errorCode: isRefused ? ErrorCode.TOPIC_AUTHORIZATION_FAILED : ErrorCode.NONE, topics: [] }
    }
    const { broker } = context
    const results = topics.map(({ topic, partitions }) => ({
      topic,
      partitions: partitions.map(partition => ({ topic, partition, errorCode: ErrorCode.NONE, outcome: '' })),
    }))
    const pending = results.flatMap(({ partitions }) => partitions)
    await forEachConcurrently(CONCURRENT_ADOPTIONS, pending, async result => {
      try {
        const partition = broker.cluster.partitions.require(result.topic, result.partition)
        partition.replica.requireServing()
        result.outcome = (await broker.remote?.tiers.adopt(partition, { isForced, discards })) ?? ''
      } catch (error) {
        const failure =
          error instanceof KafkaError ? error : new KafkaError('KAFKA_STORAGE_ERROR', String(error))
        Object.assign(result, wireErrorOf(failure, broker))
      }
      await broker.foregroundWork.pause()
    })
    return { topics: results }
  },
})
