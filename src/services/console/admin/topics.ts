/** Lists, describes and changes topics. Reading needs no controller, and waits for no silent broker. */

import * as v from 'valibot'
import type { KnownTopic } from '../../../client/cluster-view.ts'
import type { KafkaClient } from '../../../client/kafka-client.ts'
import { createOwnTopics } from '../../../client/own-topics.ts'
import { topicPartitionKey } from '../../../client/topic-partition.ts'
import { deleteTopics, growTopics, trimPartitions } from '../../../client/topics.ts'
import { ErrorCode, KafkaError } from '../../../protocol/errors.ts'
import { toPlainNumber } from '../../../protocol/setting-units.ts'
import { AclOperation } from '../../../security/acl.ts'
import { nonNegativeInteger, partitionNumber } from '../../api/input.ts'
import { onTopic } from '../../api/rights.ts'
import { kafkaString, LISTING, pageOf } from '../listing.ts'
import { type ConsoleCall, route } from '../route.ts'
import { orderOf, sortsOf } from './gather.ts'
import { offsetRangesOf } from './lags.ts'
import { TopicStats, visibleTopics } from './topic-stats.ts'

type Topic = Awaited<ReturnType<typeof visibleTopics>>['topics'][number]

const KEYS = {
  name: (topic: Topic) => topic.name,
  partitions: (topic: Topic) => topic.partitions,
  records: (topic: Topic) => topic.load.records,
  size: (topic: Topic) => topic.load.bytes,
  in: (topic: Topic) => topic.load.bytesIn,
  out: (topic: Topic) => topic.load.bytesOut,
}
const upTo = (max: number) => v.pipe(nonNegativeInteger, v.minValue(1), v.maxValue(max))

export const topicRoutes = {
  'GET /topics': route({
    summary: 'Lists the topics that the caller can describe, with their sizes and throughput.',
    input: v.strictObject({
      ...LISTING,
      sort: v.optional(v.picklist(sortsOf(KEYS)), 'name'),
      internal: v.optional(v.boolean(), false),
    }),
    right: 'filtered',
    async serve({ sort, internal, ...listing }, call) {
      const { topics, loads } = await visibleTopics(call)
      const wanted = topics.filter(({ isInternal }) => internal || !isInternal)
      const page = pageOf(wanted, listing, KEYS.name, orderOf(sort, KEYS))
      return { ...page, silent: loads.silent }
    },
  }),

  'GET /topic': route({
    summary: 'Describes a topic and one page of its partitions.',
    input: v.strictObject({ name: kafkaString, skip: LISTING.skip, limit: LISTING.limit }),
    right: ({ name }) => [onTopic(name)],
    async serve({ name, skip, limit }, call) {
      const [{ isInternal, partitions }, ranges, loads] = await Promise.all([
        call.client().then(client => findTopicMetadata(client, name)),
        offsetRangesOf(call.host, [name]),
        call.singleton(TopicStats).loads.read(),
      ])
      const all = partitions.map(({ partition, leader, replicas, inSync }) => {
        const {
          start = null,
          end = null,
          bytes = null,
        } = ranges.get(topicPartitionKey({ topic: name, partition })) ?? {}
        return { partition, leader, replicas, inSync, start, end, bytes }
      })
      const { recordsIn = 0, bytesIn = 0, bytesOut = 0 } = loads.byTopic.get(name) ?? {}
      return {
        isInternal,
        partitions: all.length,
        replicas: all.reduce((most, { replicas }) => Math.max(most, replicas.length), 0),
        leaderless: all.filter(({ leader }) => leader < 0).length,
        underReplicated: all.filter(one => one.leader >= 0 && one.inSync.length < one.replicas.length).length,
        load: {
          bytes: all.reduce((sum, { bytes }) => sum + (bytes ?? 0), 0),
          records: all.reduce((sum, { start, end }) => sum + (end ?? 0) - (start ?? 0), 0),
          ...{ recordsIn, bytesIn, bytesOut },
        },
        rows: all.slice(skip, skip + limit),
        silent: loads.silent,
      }
    },
  }),

  'POST /topics': route({
    summary: 'Creates a topic. Omitted counts use the broker defaults.',
    input: v.strictObject({
      name: kafkaString,
      partitions: v.optional(upTo(2 ** 31 - 1)),
      replicas: v.optional(upTo(2 ** 15 - 1)),
      configs: v.optional(v.array(v.strictObject({ name: kafkaString, value: kafkaString })), []),
    }),
    right: 'delegated',
    serve({ name, partitions = -1, replicas: replicationFactor = -1, configs: pairs }, call) {
      const configs = new Map(pairs.map(({ name, value }) => [name, toPlainNumber(name, value)]))
      return changeTopic(call, client =>
        createOwnTopics(client, [{ name, partitions, replicationFactor, configs }]),
      )
    },
  }),

  'PATCH /topic': route({
    summary: "Increases a topic's partition count to the given total.",
    input: v.strictObject({ name: kafkaString, partitions: upTo(2 ** 31 - 1) }),
    right: ({ name }) => [onTopic(name, AclOperation.ALTER)],
    serve: ({ name, partitions }, call) =>
      changeTopic(call, client => growTopics(client, new Map([[name, partitions]]))),
  }),

  'DELETE /topic': route({
    summary: 'Deletes a topic with all its records.',
    input: v.strictObject({ name: kafkaString }),
    right: 'delegated',
    serve: ({ name }, call) => changeTopic(call, client => deleteTopics(client, [name])),
  }),

  'DELETE /topic/records': route({
    summary: 'Deletes all records in a topic or partition, or only those before an offset.',
    input: v.strictObject({
      name: kafkaString,
      partition: v.optional(partitionNumber),
      before: v.optional(nonNegativeInteger),
    }),
    right: ({ name }) => [onTopic(name, AclOperation.DELETE)],
    async serve({ name: topic, partition, before: offset = -1 }, call) {
      if (offset >= 0 && partition === undefined)
        throw new KafkaError(
          'INVALID_REQUEST',
          'an offset applies to a single partition: specify the partition too',
        )
      const client = await call.client()
      const { partitions } = await findTopicMetadata(client, topic)
      const numbers = partition === undefined ? partitions.map(one => one.partition) : [partition]
      const trims = numbers.map(partition => ({ topic, partition, offset }))
      const outcomes = await trimPartitions(client, trims)
      const failed = outcomes.findIndex(outcome => outcome instanceof KafkaError)
      if (failed < 0) return
      const { error } = outcomes[failed] as KafkaError
      const done = outcomes.filter(outcome => typeof outcome === 'number').length
      const others = done > 0 ? `; the records in ${done} other partitions were deleted` : ''
      throw new KafkaError(error, `partition ${numbers[failed]}: ${TRIM_FAULTS[error] ?? error}${others}`)
    },
  }),
}

/** The response to DeleteRecords has no messages. */
const TRIM_FAULTS: Readonly<Record<string, string>> = {
  OFFSET_OUT_OF_RANGE: 'the offset is beyond the end of the partition',
  POLICY_VIOLATION: 'its records cannot be deleted because cleanup.policy does not include "delete"',
}

/** Returns a topic at once, even if its partitions have no leaders. */
export async function findTopicMetadata(client: KafkaClient, name: string): Promise<KnownTopic> {
  const [topic] = await client.refresh([name])
  if (topic && topic.errorCode === ErrorCode.TOPIC_AUTHORIZATION_FAILED)
    throw new KafkaError('TOPIC_AUTHORIZATION_FAILED', `access to ${name} is denied`)
  if (!topic?.partitions.length)
    throw new KafkaError('UNKNOWN_TOPIC_OR_PARTITION', `topic ${name} does not exist`)
  return topic
}

async function changeTopic(
  call: ConsoleCall,
  change: (client: KafkaClient) => Promise<readonly { error: KafkaError | undefined }[]>,
): Promise<void> {
  const [outcome] = await change(await call.client())
  call.singleton(TopicStats).topics.forget()
  if (outcome?.error) throw outcome.error
}
