/**
 * DescribeLogDirs: returns the log directories, and the size of each replica in them. If the request has no
 * list of topics, the replicas of all topics are returned.
 *
 * A replica that is being moved is listed in both directories. In the new directory, it is marked as a future
 * replica, and its lag is the number of offsets that still have to be copied. An offline directory is
 * returned with an error and without replicas.
 *
 * From v4, the response contains the size and the free space of the disk. From v5, it also tells whether the
 * directory is cordoned.
 *
 * If the request has the field `keysTimeoutMs`, which only Loggerhead's client sends, the response also says
 * how many different keys the topics have.
 */

import { addToList, addToSet } from '../../base/collections/maps.ts'
import type { Cluster } from '../../cluster/cluster.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { DescribeLogDirs } from '../../protocol/messages/describe-log-dirs.ts'
import type { RequestOf, ResponseOf } from '../../protocol/schema.ts'
import type { LogDirectory } from '../../storage/directory/log-directory.ts'
import type { HandlerContext } from '../dispatch/broker-context.ts'
import { handler } from '../dispatch/handler.ts'

export const describeLogDirs = handler(DescribeLogDirs, {
  versions: [1, 5],
  kind: 'query',
  handle({ topics, keysTimeoutMs }, { broker, session }) {
    const isWanted = wantedBy(topics)
    const replicas = replicasOf(broker.cluster, isWanted)
    const results = broker.directories.map(directory => describe(directory, replicas, broker))
    return keysTimeoutMs > 0 ? withKeys(results, keysTimeoutMs, broker, session) : { results }
  },
})

/** Longest time for which a response waits until keys are counted. */
const COUNTING_MS_MAX = 10_000

type Topics = RequestOf<typeof DescribeLogDirs>['topics']
type Result = ResponseOf<typeof DescribeLogDirs>['results'][number]
type Described = Result['topics'][number]['partitions'][number]

/** The descriptions of replicas, by log directory and topic. */
type Replicas = Map<string, Map<string, Described[]>>

function wantedBy(topics: Topics): (topic: string, partition: number) => boolean {
  if (topics === null) return () => true
  const wanted = new Map<string, Set<number>>()
  for (const { topic, partitions } of topics)
    for (const partition of partitions) addToSet(wanted, topic, partition)
  return (topic, partition) => wanted.get(topic)?.has(partition) ?? false
}

function replicasOf(cluster: Cluster, isWanted: (topic: string, partition: number) => boolean): Replicas {
  const replicas: Replicas = new Map()
  const add = (root: string, topic: string, described: Described) => {
    const byTopic = replicas.getOrInsertComputed(root, () => new Map())
    addToList(byTopic, topic, described)
  }
  for (const { topic, index, log, tier } of cluster.partitions) {
    if (!isWanted(topic, index)) continue
    const described = {
      partitionIndex: index,
      partitionSize: log.sizeBytes,
      offsetLag: 0,
      isFutureKey: false,
      remoteBytes: tier?.record.bytes ?? -1,
    }
    add(log.root, topic, described)
  }
  for (const { partition, directory, sizeBytes, offsetLag } of cluster.moves) {
    const { topic, index } = partition
    if (!isWanted(topic, index)) continue
    add(directory.root, topic, {
      partitionIndex: index,
      partitionSize: sizeBytes,
      offsetLag,
      isFutureKey: true,
    })
  }
  return replicas
}

function describe(
  directory: LogDirectory,
  replicas: Replicas,
  { space, cluster }: HandlerContext['broker'],
): Result {
  const { root: logDir, isOffline } = directory
  if (isOffline) return { errorCode: ErrorCode.KAFKA_STORAGE_ERROR, logDir, topics: [] }
  const { availableBytes = -1, totalBytes = -1 } = space.find(logDir) ?? {}
  return {
    errorCode: ErrorCode.NONE,
    logDir,
    topics: Array.from(replicas.get(logDir) ?? [], ([name, partitions]) => ({ name, partitions })),
    totalBytes: knownBytes(totalBytes),
    usableBytes: knownBytes(availableBytes),
    isCordoned: cluster.isCordoned(directory),
  }
}

/** Adds the keys of each topic in each log directory, as far as they can be counted in this time. */
async function withKeys(
  results: readonly Result[],
  timeoutMs: number,
  { clock, cluster, keys, internalTopics }: HandlerContext['broker'],
  session: HandlerContext['session'],
): Promise<{ results: Result[] }> {
  const timeout = Promise.withResolvers<void>()
  const timer = clock.after(Math.min(timeoutMs, COUNTING_MS_MAX), timeout.resolve, 'count-keys')
  const forget = session.onClose(timeout.resolve)
  const withKeysOf = async (logDir: string, topic: Result['topics'][number]) => {
    // The keys of a blob log are mostly chunks, and counting them would read all its objects.
    if (internalTopics.find(topic.name)?.isBlobLog) return topic
    const isMeant = new Set(topic.partitions.map(({ partitionIndex }) => partitionIndex))
    const logs = cluster.partitions
      .ofTopic(topic.name)
      .filter(({ index, log }) => isMeant.has(index) && log.root === logDir)
      .map(({ log }) => log)
    return { ...topic, keys: await keys.ask(logs, timeout.promise) }
  }
  const counted = results.map(async result => ({
    ...result,
    topics: await Promise.all(result.topics.map(topic => withKeysOf(result.logDir, topic))),
  }))
  return Promise.all(counted)
    .then(results => ({ results }))
    .finally(() => {
      timer.cancel()
      forget()
    })
}

/** Returns a size in bytes, or −1 if the size is unknown. */
function knownBytes(bytes: number): number {
  return Number.isSafeInteger(bytes) ? bytes : -1
}
