/**
 * Registers metrics of brokers, partitions and consumer groups, with the names and labels that kafka_exporter
 * uses. So dashboards and alerts for kafka_exporter work without it.
 *
 * kafka_exporter is one process that reports the whole cluster. Here each partition is reported by its
 * leader, each group by its coordinator, and the rest by the controller, so that no series exists twice.
 *
 * A group has an offset for each partition in which it has committed one, and a lag for all partitions of
 * these topics, unless its consumers choose their partitions by hand. The offsets are read once per scrape.
 * If there are more offsets than the scrape can report, the rest is not read, and the sums do not include it.
 * The offset of a share group is its start offset, and `share-progress` finds it.
 */
import type { MetricLabels, MetricSample, Metrics } from '../../base/metrics.ts'
import type { TopicImage } from '../../cluster/metadata/metadata-image.ts'
import type { Partition } from '../../cluster/partitions/partition.ts'
import type { GroupCoordinator } from '../../coordinator/group-coordinator.ts'
import { pastGap } from '../../protocol/offset-gaps.ts'
import type { BrokerContext } from '../dispatch/broker-context.ts'
import { speaksForCluster } from './cluster-metrics.ts'
import { type GroupPosition, lagsAt } from './partition-lags.ts'
import type { ReplicaStates } from './replica-states.ts'
import { ShareProgress, type ShareProgressParts, type TopicProgress } from './share-progress.ts'

export interface ExporterMetricSources extends ShareProgressParts, Pick<BrokerContext, 'backgroundWork'> {
  /** Returns the address to which clients should connect. */
  address: () => string
  states: ReplicaStates
}

export function registerExporterMetrics(metrics: Metrics, parts: ExporterMetricSources): void {
  const { cluster, address } = parts
  metrics.gauge('kafka_brokers', 'Reachable brokers in the cluster.', () => {
    if (!speaksForCluster(cluster)) return []
    return cluster.quorum ? cluster.nodes.length : 1
  })
  metrics.gauge('kafka_broker_info', 'Id and address of each broker. The value is always 1.', () => {
    if (!speaksForCluster(cluster)) return []
    const others = cluster.nodes.filter(({ nodeId }) => nodeId !== cluster.nodeId)
    const addresses = new Map([[cluster.nodeId, address()]])
    for (const { nodeId, image } of others) {
      const [listener] = image.listeners
      if (listener) addresses.set(nodeId, `${listener.host}:${listener.port}`)
    }
    return Array.from(addresses, ([id, address]) => ({ labels: { id: String(id), address }, value: 1 }))
  })
  registerTopics(metrics, parts)
  registerGroups(metrics, parts)
}

function registerTopics(metrics: Metrics, { cluster, states }: ExporterMetricSources): void {
  const { metadata, partitions, nodeId } = cluster
  metrics.gauge('kafka_topic_partitions', 'Number of partitions of a topic.', () => {
    if (!speaksForCluster(cluster)) return []
    return Array.from(metadata.topics, ({ name, partitions }) => ({
      labels: { topic: name },
      value: partitions.length,
    }))
  })
  const gauge = (name: string, help: string, read: (partition: Partition) => number) =>
    metrics.gauge(`kafka_topic_partition_${name}`, help, () =>
      partitionSamples(
        [...partitions].filter(one => states.isReportedHere(one)),
        read,
      ),
    )
  gauge(
    'current_offset',
    'The high watermark: the offset after the last record that consumers can read.',
    one => one.highWatermark,
  )
  gauge('oldest_offset', 'The oldest available offset.', one => one.logStartOffset)
  gauge('replicas', 'Number of replicas of a partition.', ({ replica }) => replica.voters.members.length)
  gauge('in_sync_replica', 'Number of in-sync replicas of a partition.', one => states.inSyncOf(one))
  gauge('leader', 'Node id of the leader of a partition; -1 when there is none.', one =>
    states.isLedHere(one) ? nodeId : -1,
  )
  gauge('leader_is_preferred', '1 when the preferred replica is the leader.', one =>
    Number(states.isLedHere(one) && one.replica.voters.members[0] === one.replica.id),
  )
  gauge('under_replicated_partition', '1 when some replicas of a partition are not in sync.', one =>
    Number(states.inSyncOf(one) < one.replica.voters.members.length),
  )
}

/** Returns one sample for each partition. */
export function partitionSamples(
  partitions: Iterable<Partition>,
  read: (partition: Partition) => number,
): MetricSample[] {
  return Array.from(partitions, partition => ({
    labels: { topic: partition.topic, partition: String(partition.index) },
    value: read(partition),
  }))
}

interface GroupSamples {
  members: MetricSample[]
  generations: MetricSample[]
  offsets: MetricSample[]
  lags: MetricSample[]
  offsetSums: MetricSample[]
  lagSums: MetricSample[]
  ages: MetricSample[]
}

function registerGroups(metrics: Metrics, parts: ExporterMetricSources): void {
  let samples = noSamples()
  const progress = new ShareProgress(parts)
  metrics.beforeReading(async () => {
    samples = await gatherGroups(parts, await progress.read())
  })
  metrics.gauge('kafka_consumergroup_members', 'Number of members in a group.', () => samples.members)
  metrics.gauge(
    'loggerhead_group_generation',
    'Generation of a classic group, or epoch of any other group. It increases with each rebalance.',
    () => samples.generations,
  )
  metrics.gauge(
    'kafka_consumergroup_current_offset',
    'Offset that a group has committed in a partition. For a share group, its start offset.',
    () => samples.offsets,
  )
  metrics.gauge(
    'kafka_consumergroup_current_offset_sum',
    'Sum of the offsets that a group has committed in the partitions of a topic.',
    () => samples.offsetSums,
  )
  metrics.gauge(
    'kafka_consumergroup_lag',
    'Consumer lag: offsets from the committed offset (or the log start, if there is none) to the end ' +
      'of the partition. For a share group, the unfinished offsets.',
    () => samples.lags,
  )
  metrics.gauge(
    'kafka_consumergroup_lag_sum',
    'Total lag of a group across the partitions of a topic.',
    () => samples.lagSums,
  )
  metrics.gauge(
    'loggerhead_share_group_oldest_unfinished_seconds',
    'Time since the coordinator first saw the oldest record that a share group has not finished.',
    () => samples.ages,
  )
}

function noSamples(): GroupSamples {
  return { members: [], generations: [], offsets: [], lags: [], offsetSums: [], lagSums: [], ages: [] }
}

/** A lag that is still to be computed, and the sum to which it belongs. */
interface WantedLag {
  readonly labels: MetricLabels
  readonly position: GroupPosition
  readonly sum: MetricSample
}

async function gatherGroups(
  parts: ExporterMetricSources,
  shared: readonly TopicProgress[],
): Promise<GroupSamples> {
  const { cluster, groups, seriesMax } = parts
  const { metadata } = cluster
  const samples = noSamples()
  const wanted: WantedLag[] = []
  /** A consumer that fails at the first record of a partition would otherwise never show a lag. */
  const uncommitted: WantedLag[] = []
  for (const { store, loaded } of loadedPartitions(groups)) {
    for (const { consumergroup, size, generation, subscribes } of loaded) {
      samples.members.push({ labels: { consumergroup }, value: size })
      samples.generations.push({ labels: { consumergroup }, value: generation })
      const sums = new Map<
        string,
        { image: TopicImage; offset: number; sum: MetricSample; seen: Set<number> }
      >()
      for await (const { topic, partitionIndex, committed } of store.offsets(consumergroup)) {
        // Read one offset more than the limit allows, so that the registry notices that some are missing.
        if (samples.offsets.length > seriesMax) break
        // In Kafka's protocol, a negative offset means that there is none.
        if (committed.offset < 0) continue
        const image = metadata.findTopic(topic)
        if (!image?.partitions[partitionIndex]) continue
        const offset = pastGap(metadata.gaps.of(image.topicId, partitionIndex), committed.offset)
        const labels = { consumergroup, topic, partition: String(partitionIndex) }
        const ofTopic = sums.getOrInsertComputed(topic, () => ({
          image,
          offset: 0,
          sum: { labels: { consumergroup, topic }, value: 0 },
          seen: new Set<number>(),
        }))
        ofTopic.offset += offset
        ofTopic.seen.add(partitionIndex)
        samples.offsets.push({ labels, value: offset })
        wanted.push({ labels, position: [image.topicId, partitionIndex, offset], sum: ofTopic.sum })
      }
      for (const { image, offset, sum, seen } of sums.values()) {
        samples.offsetSums.push({ labels: sum.labels, value: offset })
        samples.lagSums.push(sum)
        // Beyond a limit, a partition that was not seen may have an offset that was not read.
        if (!subscribes || Math.max(samples.offsets.length, uncommitted.length) > seriesMax) continue
        for (const index of image.partitions.keys()) {
          if (seen.has(index)) continue
          const labels = { ...sum.labels, partition: String(index) }
          uncommitted.push({ labels, position: [image.topicId, index, 0], sum })
        }
      }
    }
  }
  const lags = await lagsAt(
    parts,
    wanted.concat(uncommitted).map(({ position }) => position),
  )
  const addLags = (some: readonly WantedLag[], from: number) => {
    for (const [at, { labels, sum }] of some.entries()) {
      const value = lags[from + at] ?? null
      if (value === null) continue
      samples.lags.push({ labels, value })
      sum.value += value
    }
  }
  addLags(wanted, 0)
  for (const topic of shared) addShared(samples, topic)
  // These lags come last, so that they never take the place of one with a committed offset.
  addLags(uncommitted, wanted.length)
  return samples
}

function addShared(samples: GroupSamples, { partitions, ...ofTopic }: TopicProgress): void {
  for (const { partition, startOffset, lag, ageSeconds } of partitions) {
    const labels = { ...ofTopic, partition }
    samples.offsets.push({ labels, value: startOffset })
    samples.lags.push({ labels, value: lag })
    samples.ages.push({ labels, value: ageSeconds })
  }
  const sumOf = (field: 'startOffset' | 'lag') => partitions.reduce((sum, one) => sum + one[field], 0)
  samples.offsetSums.push({ labels: ofTopic, value: sumOf('startOffset') })
  samples.lagSums.push({ labels: ofTopic, value: sumOf('lag') })
}

/**
 * Returns the groups of all loaded partitions. The lists are copies, because groups might be added or removed
 * while their offsets are read.
 */
function loadedPartitions(groups: GroupCoordinator) {
  return Array.from(groups.runtime.coordinators(), partition => ({
    store: partition.store,
    loaded: Array.from(partition.groups(), ({ group: { id, size, generation, protocolType } }) => ({
      consumergroup: id,
      size,
      generation,
      subscribes: protocolType === 'consumer' || protocolType === 'streams',
    })),
  }))
}
