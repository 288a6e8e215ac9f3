/** Serves the five APIs of the share coordinator. Their messages differ only in the fields of a partition. */

import { requireStorable } from '../../coordinator/groups/heartbeat/record-format.ts'
import type { ShareInputOf, ShareMethod } from '../../coordinator/share-coordinator.ts'
import { ErrorCode, KafkaError } from '../../protocol/errors.ts'
import { mergeRepeatedPartitions } from '../requests/repeated-partitions.ts'
import { wireErrorOf } from '../requests/wire-error.ts'
import type { ShareContext } from './share-context.ts'

interface StateRequest<M extends ShareMethod> {
  readonly groupId: string
  readonly topics: readonly {
    readonly topicId: string
    readonly partitions: readonly (ShareInputOf<M> & { readonly partition: number })[]
  }[]
}

/** The number of partitions that one turn of the event loop serves. */
const TURN_PARTITIONS = 100

/** `blank` has the other fields of a partition with an error. */
export async function serveShareStates<M extends ShareMethod, Blank extends object>(
  method: M,
  { groupId, topics }: StateRequest<M>,
  { broker }: ShareContext,
  blank: Blank,
) {
  const serve = async (topicId: string, input: ShareInputOf<M> & { readonly partition: number }) => {
    const { partition } = input
    try {
      requireStorable('group', [groupId])
      if (groupId === '' || partition < 0) throw new KafkaError('INVALID_REQUEST')
      const output = await broker.shareGroups.coordinator.serve(
        method,
        { groupId, topicId, partition },
        input,
      )
      return { ...blank, ...output, partition, errorCode: ErrorCode.NONE }
    } catch (error) {
      return { ...blank, partition, ...wireErrorOf(error, broker) }
    }
  }
  const results = []
  for (const { topicId, partitions } of mergeRepeatedPartitions(topics)) {
    const served = []
    for (const input of partitions) {
      served.push(serve(topicId, input))
      if (served.length % TURN_PARTITIONS === 0) await broker.foregroundWork.yield()
    }
    results.push({ topicId, partitions: await Promise.all(served) })
    await broker.foregroundWork.pause()
  }
  return { results }
}
