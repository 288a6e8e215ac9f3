/** Lets a cluster that runs on a copy take over the bucket of its original. Only Loggerhead can. */

import { KafkaError } from '../../protocol/errors.ts'
import { AdoptPartitions } from '../../protocol/messages/adopt-partitions.ts'
import type { BrokerConnection } from '../broker-connection.ts'
import { partitionsOf } from '../cluster-view.ts'
import { errorOf, requireSuccess } from '../error-response.ts'
import type { KafkaClient } from '../kafka-client.ts'
import { type LeaderOutcome, sendToLeaders } from '../leader-requests.ts'
import { numbersByTopic, type TopicPartition, topicPartitionKey } from '../topic-partition.ts'
import { alterConfigs, describeConfigs } from './configs.ts'

/** Each partition costs its leader a few requests to the store, and all must fit into the timeout. */
const PARTITIONS_PER_REQUEST = 64
const ALL_BROKERS = { type: 'broker', name: '' } as const
const WRITABLE = [{ operation: 'delete', name: 'loggerhead.remote.read.only', value: null }] as const

export interface AdoptionResult extends TopicPartition {
  /** The leader's sentence about the partition, or its refusal. */
  readonly outcome: LeaderOutcome<string>
}

/**
 * Throws unless the user may adopt, and sees all topics. `adoptBucket` cannot ask for a hidden topic, whose
 * consumers would then pass the records of the bucket.
 */
export async function requireAdoptionRights(client: KafkaClient): Promise<void> {
  const { errorCode } = await client.ask(AdoptPartitions, { topics: [], validateOnly: true })
  requireSuccess(errorCode, 'adopting partitions requires ALTER on the cluster and DESCRIBE on all topics')
}

/**
 * Asks the leaders of all tiered partitions to continue what the bucket has. If all of them do, the cluster
 * may write to the bucket again. Without `isForced`, a leader refuses if records would be lost. With
 * `discards`, it keeps only the records of its own cluster.
 *
 * The original may have tiered more topics since the copy was made. So the other leaders are asked too, but
 * only those that find such records are returned. With `isForced`, these records stay in the bucket.
 */
export async function adoptBucket(
  client: KafkaClient,
  { isForced = false, discards = false, onProgress = (_done: number, _total: number) => {} } = {},
): Promise<AdoptionResult[]> {
  const refusal = await alterConfigs(client, ALL_BROKERS, WRITABLE, { validateOnly: true })
  if (refusal) throw refusal
  const topics = await client.refresh(null)
  const tiered = await findTiered(client, topics)
  const partitions = partitionsOf(topics.filter(one => tiered.has(one.name) || !(discards || one.isInternal)))
  const adopted: AdoptionResult[] = []
  for (let done = 0; done < partitions.length; done += PARTITIONS_PER_REQUEST) {
    onProgress(done, partitions.length)
    const some = partitions.slice(done, done + PARTITIONS_PER_REQUEST)
    const outcomes = await sendToLeaders(client, some, (connection, led) =>
      ask(connection, led, { isForced, discards }),
    )
    for (const [at, { topic, partition }] of some.entries()) {
      const outcome = outcomes[at]!
      const isLeftOut = isForced && !tiered.has(topic) && outcome instanceof KafkaError
      if (tiered.has(topic) || outcome !== '')
        adopted.push({ topic, partition, outcome: isLeftOut ? `left out: ${outcome.message}` : outcome })
    }
  }
  if (adopted.some(({ outcome }) => outcome instanceof KafkaError)) return adopted
  const failure = await alterConfigs(client, ALL_BROKERS, WRITABLE)
  if (failure) throw failure
  return adopted
}

async function findTiered(client: KafkaClient, topics: readonly { name: string }[]): Promise<Set<string>> {
  const tiered = new Set<string>()
  for (const { name } of topics) {
    const [setting] = await describeConfigs(client, { type: 'topic', name }, ['remote.storage.enable'])
    if (setting?.value === 'true') tiered.add(name)
  }
  return tiered
}

async function ask(
  connection: BrokerConnection,
  led: readonly TopicPartition[],
  options: { isForced: boolean; discards: boolean },
) {
  const topics = numbersByTopic(led).map(([topic, partitions]) => ({ topic, partitions }))
  const response = await connection.request(AdoptPartitions, { topics, ...options })
  requireSuccess(response.errorCode)
  const outcomes = new Map<string, LeaderOutcome<string>>()
  for (const { topic, partitions } of response.topics)
    for (const { partition, errorCode, errorMessage, outcome } of partitions)
      outcomes.set(topicPartitionKey({ topic, partition }), errorOf(errorCode, errorMessage) ?? outcome)
  return outcomes
}
