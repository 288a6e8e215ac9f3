/** Asks the cluster to elect leaders. */
import { ElectionType, ElectLeaders } from '../../protocol/messages/elect-leaders.ts'
import { errorOf, requireSuccess } from '../error-response.ts'
import type { KafkaClient } from '../kafka-client.ts'
import {
  numbersByTopic,
  type PartitionOutcome,
  type TopicPartition,
  topicPartitionKey,
} from '../topic-partition.ts'

/** Elects the leaders of some partitions, or of all (null). Returns the result for each partition. */
export async function electLeaders(
  client: KafkaClient,
  electionType: (typeof ElectionType)[keyof typeof ElectionType],
  partitions: readonly TopicPartition[] | null,
  { allowEmpty = false } = {},
): Promise<PartitionOutcome[]> {
  const topicPartitions =
    partitions && numbersByTopic(partitions).map(([topic, partitions]) => ({ topic, partitions }))
  const answer = await client.askController(ElectLeaders, {
    electionType,
    topicPartitions,
    allowEmpty,
    timeoutMs: client.timeoutMs,
  })
  requireSuccess(answer.errorCode)
  const results = answer.replicaElectionResults.flatMap(({ topic, partitionResult }) =>
    partitionResult.map(({ partitionId: partition, errorCode, errorMessage }) => {
      return { topic, partition, error: errorOf(errorCode, errorMessage) }
    }),
  )
  return electionType === ElectionType.PREFERRED ? results : awaitLateLeaders(client, results)
}

/**
 * The controller waits about a second for the leaders that it has forced. A broker that takes over all
 * partitions of a cluster needs longer, so this waits for the rest until the client's timeout.
 */
async function awaitLateLeaders(
  client: KafkaClient,
  results: PartitionOutcome[],
): Promise<PartitionOutcome[]> {
  const isLate = ({ error }: PartitionOutcome) => error?.error === 'REQUEST_TIMED_OUT'
  const late = new Map(results.filter(isLate).map(one => [topicPartitionKey(one), one.topic]))
  for (const pauses = client.pauses(); late.size > 0 && (await pauses.next());)
    for (const { name: topic, partitions } of await client.refresh([...new Set(late.values())]))
      for (const { partition, leader } of partitions)
        if (leader >= 0) late.delete(topicPartitionKey({ topic, partition }))
  return results.map(one =>
    isLate(one) && !late.has(topicPartitionKey(one)) ? { ...one, error: undefined } : one,
  )
}
