/** Finds the start offsets and the lag of a share group, on the broker that coordinates the group. */
import { forEachConcurrently } from '../../base/semaphore.ts'
import type { Cluster } from '../../cluster/cluster.ts'
import { type InterBrokerClient, requireSuccess } from '../../cluster/inter-broker-client.ts'
import type { TopicImage } from '../../cluster/metadata/metadata-image.ts'
import { isFinished } from '../../coordinator/delivery/state-batches.ts'
import { CALLS_AT_ONCE } from '../../coordinator/groups/share/share-states.ts'
import type { ShareKey } from '../../coordinator/share-state/share-state.ts'
import { NO_SUMMARY, type ShareStateSummary } from '../../coordinator/share-state/share-state-partition.ts'
import { KafkaError } from '../../protocol/errors.ts'
import { SHARE_STATE_TOPIC } from '../../protocol/internal/topic-names.ts'
import { ListOffsets } from '../../protocol/messages/list-offsets.ts'
import { offsetsBetween } from '../../protocol/offset-gaps.ts'
import type { ShareStateClient } from './share-state-client.ts'

export interface SharePartitionOffset {
  readonly partitionIndex: number
  /** −1 until a member has fetched from the partition. So is the lag. */
  startOffset: number
  leaderEpoch: number
  /** The number of offsets from the start offset to the end of the log that are not finished. */
  lag: number
  /** The end of the log, if the lag is known. */
  endOffset?: number
  /** Why a number is unknown. */
  error?: unknown
}

const LATEST = -1
/** The number of partitions in one ListOffsets request. */
const PARTITIONS_MAX = 1_000

export class ShareOffsets {
  readonly #cluster: Cluster
  readonly #states: ShareStateClient
  readonly #leaders: InterBrokerClient
  readonly #confirmMetadata: () => Promise<void>

  constructor(
    cluster: Cluster,
    states: ShareStateClient,
    leaders: InterBrokerClient,
    confirmMetadata: () => Promise<void>,
  ) {
    this.#confirmMetadata = confirmMetadata
    this.#cluster = cluster
    this.#states = states
    this.#leaders = leaders
  }

  /** Returns an entry for each of `partitions`. The cost is one call for each, and one for each leader. */
  async of(
    groupId: string,
    topic: TopicImage,
    partitions: readonly number[],
  ): Promise<SharePartitionOffset[]> {
    const offsets = partitions.map(
      (partitionIndex): SharePartitionOffset => ({
        partitionIndex,
        startOffset: -1,
        leaderEpoch: 0,
        lag: -1,
      }),
    )
    const finished = new Map<SharePartitionOffset, number>()
    let failure: unknown
    let hasStates: Promise<boolean> | undefined
    const summarize = async (partition: number) => {
      hasStates ??= this.#hasStates()
      const key = { groupId, topicId: topic.topicId, partition }
      return (await hasStates) ? await this.#summarize(key) : NO_SUMMARY
    }
    await forEachConcurrently(CALLS_AT_ONCE, offsets, async offset => {
      try {
        if (!topic.partitions[offset.partitionIndex]) throw new KafkaError('UNKNOWN_TOPIC_OR_PARTITION')
        // Each call to a coordinator that is away takes seconds.
        if (failure) throw failure
        const summary = await summarize(offset.partitionIndex).catch(error => {
          failure = error
          throw error
        })
        Object.assign(offset, { startOffset: summary.startOffset, leaderEpoch: summary.leaderEpoch })
        if (summary.startOffset >= 0) finished.set(offset, Math.max(0, summary.deliveryCompleteCount))
      } catch (error) {
        offset.error = error
      }
    })
    const byLeader = Map.groupBy(finished.keys(), ({ partitionIndex }) =>
      this.#leaders.of(topic, partitionIndex),
    )
    const asks = Array.from(byLeader, async ([nodeId, own]) => {
      for (let at = 0; at < own.length; at += PARTITIONS_MAX)
        await this.#addLags(nodeId, topic, own.slice(at, at + PARTITIONS_MAX), finished)
    })
    await Promise.all(asks)
    return offsets
  }

  /** Returns a summary whose count of finished offsets has none that is in a gap. */
  async #summarize(key: ShareKey): Promise<ShareStateSummary> {
    const summary = await this.#states.call('summarize', key, {})
    const gaps = this.#cluster.metadata.gaps.of(key.topicId, key.partition)
    if (summary.deliveryCompleteCount <= 0 || gaps.every(({ end }) => end <= summary.startOffset))
      return summary
    const { startOffset, stateBatches } = await this.#states.call('read', key, { leaderEpoch: -1 })
    const deliveryCompleteCount = stateBatches
      .filter(isFinished)
      .reduce((sum, one) => sum + offsetsBetween(one.firstOffset, one.lastOffset + 1, gaps), 0)
    return { ...summary, startOffset, deliveryCompleteCount }
  }

  /** A question alone must not create the topic of the states. This broker may not know of it yet. */
  async #hasStates(): Promise<boolean> {
    const { metadata } = this.#cluster
    if (!metadata.findTopic(SHARE_STATE_TOPIC)) await this.#confirmMetadata()
    return metadata.findTopic(SHARE_STATE_TOPIC) !== undefined
  }

  async #addLags(
    nodeId: number,
    { name, topicId }: TopicImage,
    offsets: SharePartitionOffset[],
    finished: Map<SharePartitionOffset, number>,
  ) {
    const partitions = offsets.map(({ partitionIndex }) => ({ partitionIndex, timestamp: LATEST }))
    const asking = this.#leaders.ask(nodeId, ListOffsets, { replicaId: -1, topics: [{ name, partitions }] })
    for (const [i, offset] of offsets.entries()) {
      try {
        const end = requireSuccess((await asking).topics[0]!.partitions[i]!).offset
        offset.endOffset = end
        const gaps = this.#cluster.metadata.gaps.of(topicId, offset.partitionIndex)
        offset.lag = Math.max(0, offsetsBetween(offset.startOffset, end, gaps) - finished.get(offset)!)
      } catch (error) {
        offset.error = error
      }
    }
  }
}
