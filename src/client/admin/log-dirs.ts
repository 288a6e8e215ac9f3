/**
 * Asks brokers for their log directories, the sizes of partitions and the keys in them. Moves replicas
 * between directories.
 */
import { HyperLogLog } from '../../base/collections/hyper-log-log.ts'
import type { KafkaError } from '../../protocol/errors.ts'
import { AlterReplicaLogDirs } from '../../protocol/messages/alter-replica-log-dirs.ts'
import { DescribeLogDirs } from '../../protocol/messages/describe-log-dirs.ts'
import type { DecodedResponseOf } from '../../protocol/schema.ts'
import { partitionsOf } from '../cluster-view.ts'
import { errorOf, requireSuccess } from '../error-response.ts'
import type { KafkaClient } from '../kafka-client.ts'
import {
  numbersByTopic,
  type PartitionOutcome,
  sortPartitions,
  type TopicPartition,
  topicPartitionKey,
} from '../topic-partition.ts'

/** An estimate of how many different record keys a topic has. */
export interface KeyEstimate {
  readonly keys: number
  /** Whether all records are counted. If not, there may be more keys. */
  readonly isComplete: boolean
}

export interface TopicContents {
  /**
   * The size in bytes of each partition on its leader. The keys of the map are the results of
   * `topicPartitionKey`. A partition is missing if its leader does not support the request.
   */
  readonly sizes: ReadonlyMap<string, number>
  /** The size of each tiered partition in the bucket. Only Loggerhead's brokers report it. */
  readonly remoteSizes: ReadonlyMap<string, number>
  /** The keys of each topic. A topic is missing if nobody has counted it. Only Loggerhead's brokers count. */
  readonly keys: ReadonlyMap<string, KeyEstimate>
}

/** Share of the client's timeout for which a broker may count keys before it answers. */
const COUNTING_SHARE = 0.25

type DescribedTopic = DecodedResponseOf<typeof DescribeLogDirs>['results'][number]['topics'][number]

/** Returns what is in these topics. Keys are counted only if `countsKeys` is set. */
export async function topicContents(
  client: KafkaClient,
  topics: readonly string[],
  { countsKeys }: { countsKeys: boolean },
): Promise<TopicContents> {
  const all = partitionsOf(topics.flatMap(name => client.view.topics.get(name) ?? []))
  const byLeader = Map.groupBy(all, ({ leader }) => leader)
  const answers = Array.from(byLeader, async ([leader, led]) => {
    if (leader < 0) return []
    const connection = await client.toLeader(leader)
    if (!connection.supports(DescribeLogDirs)) return []
    const answer = await connection.request(DescribeLogDirs, {
      topics: numbersByTopic(led).map(([topic, partitions]) => ({ topic, partitions })),
      keysTimeoutMs: countsKeys ? Math.ceil(client.timeoutMs * COUNTING_SHARE) : 0,
    })
    requireSuccess(answer.errorCode)
    return answer.results.flatMap(directory => directory.topics)
  })
  const described = (await Promise.all(answers)).flat()
  return {
    sizes: sizesOf(described),
    remoteSizes: sizesOf(described, 'remoteBytes'),
    keys: keysOf(client, described),
  }
}

/**
 * Returns the size in bytes of each of these partitions on one broker. The keys of the map are the results of
 * `topicPartitionKey`. A partition is missing if the broker does not have it, or does not support the
 * request.
 */
export async function sizesOn(
  client: KafkaClient,
  nodeId: number,
  partitions: readonly TopicPartition[],
): Promise<ReadonlyMap<string, number>> {
  const connection = await client.toBroker(nodeId)
  if (!connection.supports(DescribeLogDirs)) return new Map()
  const topics = numbersByTopic(partitions).map(([topic, partitions]) => ({ topic, partitions }))
  const answer = await connection.request(DescribeLogDirs, { topics, keysTimeoutMs: 0 })
  requireSuccess(answer.errorCode)
  return sizesOf(answer.results.flatMap(directory => directory.topics))
}

/** A log directory of a broker. */
export interface LogDir {
  readonly broker: number
  readonly path: string
  /** The free space of its disk, or null if the broker does not report it. */
  readonly usableBytes: number | null
  /** The replicas. A future replica is a copy that is arriving from another directory. */
  readonly replicas: readonly (TopicPartition & { readonly bytes: number; readonly isFuture: boolean })[]
  readonly error: KafkaError | undefined
}

/** Returns the log directories of all running brokers, sorted by broker. */
export async function listLogDirs(client: KafkaClient): Promise<LogDir[]> {
  await client.refresh([])
  const brokers = [...client.view.brokers.keys()].sort((a, b) => a - b)
  const answers = brokers.map(async broker => {
    const connection = await client.toBroker(broker)
    const answer = await connection.request(DescribeLogDirs, { topics: null, keysTimeoutMs: 0 })
    requireSuccess(answer.errorCode)
    return answer.results.map(({ logDir: path, usableBytes, topics, errorCode }) => {
      const replicas = topics.flatMap(({ name: topic, partitions }) =>
        partitions.map(({ partitionIndex: partition, partitionSize: bytes, isFutureKey: isFuture }) => {
          return { topic, partition, bytes, isFuture }
        }),
      )
      const usable = usableBytes < 0 ? null : usableBytes
      return {
        broker,
        path,
        usableBytes: usable,
        replicas: sortPartitions(replicas),
        error: errorOf(errorCode),
      }
    })
  })
  return (await Promise.all(answers)).flat()
}

/** Begins to move the replicas that a broker has of these partitions to one of its log directories. */
export async function moveToLogDir(
  client: KafkaClient,
  nodeId: number,
  partitions: readonly TopicPartition[],
  path: string,
): Promise<PartitionOutcome[]> {
  const connection = await client.toBroker(nodeId)
  const topics = numbersByTopic(partitions).map(([name, partitions]) => ({ name, partitions }))
  const { results } = await connection.request(AlterReplicaLogDirs, { dirs: [{ path, topics }] })
  return sortPartitions(
    results.flatMap(({ topicName: topic, partitions }) =>
      partitions.map(one => ({ topic, partition: one.partitionIndex, error: errorOf(one.errorCode) })),
    ),
  )
}

function sizesOf(
  described: readonly DescribedTopic[],
  field: 'partitionSize' | 'remoteBytes' = 'partitionSize',
): Map<string, number> {
  const sizes = new Map<string, number>()
  for (const { name, partitions } of described)
    for (const { partitionIndex, [field]: bytes, isFutureKey } of partitions)
      if (!isFutureKey && bytes >= 0)
        sizes.set(topicPartitionKey({ topic: name, partition: partitionIndex }), bytes)
  return sizes
}

/** Joins the sketches of all brokers, so that a key in several partitions counts once. */
function keysOf(client: KafkaClient, described: readonly DescribedTopic[]): Map<string, KeyEstimate> {
  const estimates = new Map<string, KeyEstimate>()
  for (const [topic, parts] of Map.groupBy(described, ({ name }) => name)) {
    const counted = parts.filter(({ keys }) => keys.sketch.length > 0)
    if (counted.length === 0) continue
    const union = new HyperLogLog()
    const partitions = new Set<number>()
    for (const { keys, partitions: some } of counted) {
      union.mergeBytes(keys.sketch)
      for (const { partitionIndex } of some) partitions.add(partitionIndex)
    }
    const isWhole = partitions.size === client.view.topics.get(topic)?.partitions.length
    estimates.set(topic, {
      keys: union.estimate(),
      isComplete: isWhole && counted.every(({ keys }) => keys.isComplete),
    })
  }
  return estimates
}
