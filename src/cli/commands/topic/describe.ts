/** `loggerhead topic describe`: shows a summary, the settings and the partitions of topics. */
import { type ConfigValue, describeConfigs } from '../../../client/admin/configs.ts'
import { type KeyEstimate, type TopicContents, topicContents } from '../../../client/admin/log-dirs.ts'
import { type KnownPartition, type KnownTopic, partitionsOf } from '../../../client/cluster-view.ts'
import type { KafkaClient } from '../../../client/kafka-client.ts'
import { findOffsets, OffsetSpec } from '../../../client/offsets.ts'
import { topicPartitionKey } from '../../../client/topic-partition.ts'
import { KafkaError } from '../../../protocol/errors.ts'
import type { ClusterFlags, ClusterRun } from '../../connect/cluster-flags.ts'
import { printResult } from '../../output/results.ts'
import { bytesText, pairLines, tableLines } from '../../output/table.ts'
import { partitionAlert, withAlerts } from '../../partition-alerts.ts'
import { requireTopics } from '../../topic-names.ts'

interface DescribeOptions extends ClusterFlags {
  regex?: boolean
  printSummary?: boolean
  printConfigs?: boolean
  printPartitions?: boolean
  printAll?: boolean
}

interface PartitionState extends KnownPartition {
  /**
   * The start offset. Like `end`, it is null if the partition has no leader or if the leader returned an
   * error.
   */
  readonly start: number | null
  readonly end: number | null
  readonly bytes: number | null
  /** Undefined without tiering. */
  readonly remoteBytes: number | undefined
}

interface Description {
  readonly topic: KnownTopic
  readonly configs: readonly ConfigValue[]
  readonly minInSync: number
  /** Undefined if the brokers do not count keys. */
  readonly keys: KeyEstimate | undefined
  readonly partitions: readonly PartitionState[]
}

export async function describeTopics(
  run: ClusterRun<DescribeOptions>,
  patterns: readonly string[],
): Promise<void> {
  const { client, options } = run
  const topics = await requireTopics(client, patterns, { regex: options.regex })
  const names = topics.map(({ name }) => name)
  const contents = await topicContents(client, names, { countsKeys: options.json || showsSummary(options) })
  const descriptions = await Promise.all(topics.map(topic => describe(client, topic, contents, options)))
  const needsNames = !showsSummary(options) && (topics.length > 1 || options.regex)
  await printResult(run, descriptions.map(descriptionJson), () =>
    descriptions.flatMap((one, at) => [
      ...(at > 0 ? [''] : []),
      ...(needsNames ? pairLines([['NAME', one.topic.name]]) : []),
      ...descriptionLines(one, options),
    ]),
  )
}

async function describe(
  client: KafkaClient,
  topic: KnownTopic,
  { sizes, remoteSizes, keys }: TopicContents,
  { printAll = false }: DescribeOptions,
): Promise<Description> {
  const [configs, starts, ends] = await Promise.all([
    describeConfigs(client, { type: 'topic', name: topic.name }),
    offsetsOf(client, topic, OffsetSpec.START),
    offsetsOf(client, topic, OffsetSpec.END),
  ])
  return {
    topic,
    keys: keys.get(topic.name),
    minInSync: Number(configs.find(({ name }) => name === 'min.insync.replicas')?.value ?? 1),
    configs: configs
      .filter(({ isDefault }) => printAll || !isDefault)
      .sort((a, b) => (a.name < b.name ? -1 : 1)),
    partitions: topic.partitions.map((partition, at) => ({
      ...partition,
      start: starts[at]!,
      end: ends[at]!,
      bytes: sizes.get(topicPartitionKey({ topic: topic.name, partition: partition.partition })) ?? null,
      remoteBytes: remoteSizes.get(topicPartitionKey({ topic: topic.name, partition: partition.partition })),
    })),
  }
}

/**
 * Returns an offset for each partition. The offset is null if the partition has no leader or if the leader
 * returned an error.
 */
async function offsetsOf(
  client: KafkaClient,
  topic: KnownTopic,
  timestamp: number,
): Promise<(number | null)[]> {
  const led = partitionsOf([topic]).filter(({ leader }) => leader >= 0)
  const outcomes = await findOffsets(client, led, timestamp)
  const found = new Map(led.map(({ partition }, at) => [partition, outcomes[at]]))
  return topic.partitions.map(({ partition }) => {
    const outcome = found.get(partition)
    return outcome === undefined || outcome instanceof KafkaError ? null : outcome
  })
}

function descriptionJson({ topic, keys, configs, partitions }: Description) {
  return {
    name: topic.name,
    topicId: topic.topicId,
    internal: topic.isInternal,
    keys: keys?.keys ?? null,
    allKeysCounted: keys ? keys.isComplete && !remoteBytesOf(partitions) : null,
    configs: configs.map(({ name, value, source }) => ({ name, value, source })),
    partitions: partitions.map(
      ({ partition, leader, leaderEpoch, replicas, inSync, start, end, bytes, remoteBytes }) => ({
        partition,
        leader,
        leaderEpoch,
        replicas,
        inSync,
        logStartOffset: start,
        endOffset: end,
        bytes,
        remoteBytes,
      }),
    ),
  }
}

function showsSummary({ printSummary, printConfigs, printPartitions, printAll }: DescribeOptions): boolean {
  return Boolean(printAll || printSummary || !(printConfigs || printPartitions))
}

function* descriptionLines(description: Description, options: DescribeOptions): Generator<string> {
  const { printSummary, printConfigs, printPartitions, printAll } = options
  const isAll = printAll || !(printSummary || printConfigs || printPartitions)
  const sections = [
    ...(showsSummary(options) ? [summaryLines(description)] : []),
    ...(isAll || printConfigs ? [configLines(description, printAll ?? false)] : []),
    ...(isAll || printPartitions ? [partitionLines(description)] : []),
  ]
  for (const [at, lines] of sections.entries()) {
    if (at > 0) yield ''
    yield* lines
  }
}

function summaryLines({ topic, keys, partitions }: Description): string[] {
  const known = partitions.filter(({ bytes }) => bytes !== null)
  const total = known.reduce((sum, { bytes }) => sum + (bytes ?? 0), 0)
  const remote = remoteBytesOf(partitions)
  const where = remote === undefined ? '' : ' on the brokers'
  return pairLines([
    ['NAME', topic.name],
    ['ID', topic.topicId],
    ['INTERNAL', topic.isInternal],
    ['PARTITIONS', partitions.length],
    ['REPLICAS', partitions[0]?.replicas.length ?? 0],
    ['SIZE', known.length === 0 ? null : bytesText(total) + where],
    ...(remote === undefined ? [] : [['IN THE BUCKET', bytesText(remote)] as const]),
    ...(keys ? [['KEYS', keysText(keys) + where] as const] : []),
  ])
}

/** Returns undefined for a topic without tiering. */
function remoteBytesOf(partitions: readonly PartitionState[]): number | undefined {
  const sizes = partitions.flatMap(({ remoteBytes }) => remoteBytes ?? [])
  return sizes.length === 0 ? undefined : sizes.reduce((sum, bytes) => sum + bytes)
}

function keysText({ keys, isComplete }: KeyEstimate): string {
  if (!isComplete) return keys === 0 ? 'still counting' : `${keys} or more (still counting)`
  return keys === 0 ? '0' : `about ${keys}`
}

function configLines({ configs }: Description, isAll: boolean): string[] {
  if (configs.length === 0) return ['all settings have their default values (-a shows them)']
  return tableLines(
    [isAll ? 'SETTING' : 'SETTING (NOT DEFAULT)', 'VALUE', 'SET FOR'],
    configs.map(({ name, value, source }) => [name, value, source]),
  )
}

function partitionLines({ partitions, minInSync }: Description): string[] {
  const troubles = partitions.map(partition => partitionAlert(partition, minInSync))
  const isTiered = remoteBytesOf(partitions) !== undefined
  return tableLines(
    ...withAlerts(
      [
        'PARTITION',
        'LEADER',
        'EPOCH',
        'REPLICAS',
        'IN SYNC',
        'START',
        'END',
        'BYTES',
        ...(isTiered ? ['IN THE BUCKET'] : []),
      ],
      partitions.map(
        ({ partition, leader, leaderEpoch, replicas, inSync, start, end, bytes, remoteBytes }) => [
          partition,
          leader < 0 ? 'none' : leader,
          leaderEpoch,
          replicas.join(','),
          inSync.join(','),
          start,
          end,
          bytes,
          ...(isTiered ? [remoteBytes] : []),
        ],
      ),
      troubles.map(alert => alert && { alert }),
    ),
  )
}
