/**
 * Tells for which partitions a share group has a state at the share coordinator. Pure.
 *
 *     unknown ──► initializing ──► initialized ──► deleting ──► unknown
 *
 * The group stores each step before it asks the share coordinator. So a new group coordinator finishes what
 * is half done, and no state is forgotten. The record is Kafka's type 15.
 *
 * Invariant: only initialized partitions are assigned.
 */

import {
  encodeRecordValue,
  groupRecords,
  readRecordValue,
} from '../../../protocol/internal/coordinator-records.ts'
import { NO_START } from '../../delivery/state-batches.ts'
import type { TopicDirectory } from '../topic-directory.ts'

export const topicsRecord = groupRecords.shareGroupStatePartitionMetadata

interface Topic {
  readonly topicName: string
  readonly initializing: Set<number>
  readonly initialized: Set<number>
  isDeleting: boolean
  /** Whether the topic was created while the group waited for it. */
  isAwaited?: boolean
}

/** A task of the share coordinator for one topic. Without a start offset, it deletes the states. */
export interface ShareStateChange {
  readonly topicId: string
  readonly partitions: readonly number[]
  readonly startOffset?: number
}

/** A topic with the partitions for which the group has no state. */
export interface MissingTopic {
  readonly name: string
  readonly topicId: string
  readonly partitions: readonly number[]
}

/** A partition takes less memory here. The rest stands for its state on the disk, which is bounded so. */
const PARTITION_BYTES = 256
const TOPIC_BYTES = 1_024
/** A topic with one partition, which is enough to remember that the group has waited for it. */
export const SMALLEST_TOPIC_BYTES = TOPIC_BYTES + PARTITION_BYTES

export class ShareTopics {
  readonly #byId = new Map<string, Topic>()
  /** The ids of the topics that are initializing or deleting. */
  readonly #unsettled = new Set<string>()
  #partitions = 0

  static decode(bytes: Buffer): ShareTopics {
    const topics = new ShareTopics()
    const { initializingTopics, initializedTopics, deletingTopics, awaitedTopicIds } = readRecordValue(
      topicsRecord,
      bytes,
    )
    const awaited = new Set(awaitedTopicIds)
    for (const { topicId, topicName, partitions } of initializedTopics) {
      topics.add(topicId, topicName, partitions)
      topics.onDone({ topicId, partitions, startOffset: NO_START })
    }
    for (const { topicId, topicName, partitions } of initializingTopics)
      topics.add(topicId, topicName, partitions, awaited.has(topicId))
    for (const { topicId, topicName } of deletingTopics) {
      topics.add(topicId, topicName, [])
      topics.delete(topicId)
    }
    return topics
  }

  encode(): Buffer {
    const all = Array.from(this.#byId, ([topicId, topic]) => ({ topicId, ...topic }))
    const listOf = (set: 'initializing' | 'initialized') =>
      all
        .filter(one => !one.isDeleting && one[set].size > 0)
        .map(one => ({ ...one, partitions: [...one[set]] }))
    const initializingTopics = listOf('initializing')
    return encodeRecordValue(topicsRecord, {
      initializingTopics,
      initializedTopics: listOf('initialized'),
      deletingTopics: all.filter(({ isDeleting }) => isDeleting),
      awaitedTopicIds: initializingTopics.filter(({ isAwaited }) => isAwaited).map(({ topicId }) => topicId),
    })
  }

  get bytes(): number {
    return PARTITION_BYTES * this.#partitions + TOPIC_BYTES * this.#byId.size
  }

  /** Returns by how much `bytes` grows if these partitions are added. */
  growthBy(missing: readonly MissingTopic[]): number {
    let bytes = 0
    for (const { topicId, partitions } of missing)
      bytes += PARTITION_BYTES * partitions.length + (this.has(topicId) ? 0 : TOPIC_BYTES)
    return bytes
  }

  get isSettled(): boolean {
    return this.#unsettled.size === 0
  }

  ids(): string[] {
    return [...this.#byId.keys()]
  }

  has(topicId: string): boolean {
    return this.#byId.has(topicId)
  }

  initializedOf(topicId: string): ReadonlySet<number> {
    const topic = this.#byId.get(topicId)
    return topic && !topic.isDeleting ? topic.initialized : new Set()
  }

  /** Returns the partitions of a topic that have no state. A topic that is being deleted must wait. */
  missingOf(topicId: string, partitions: number): number[] {
    const topic = this.#byId.get(topicId)
    if (topic && (topic.isDeleting || sizeOf(topic) >= partitions)) return []
    return [...Array(partitions).keys()].filter(
      n => !topic?.initialized.has(n) && !topic?.initializing.has(n),
    )
  }

  add(topicId: string, topicName: string, partitions: readonly number[], isAwaited = false): void {
    const topic = this.#byId.getOrInsertComputed(topicId, () => ({
      topicName,
      initializing: new Set<number>(),
      initialized: new Set<number>(),
      isDeleting: false,
      isAwaited,
    }))
    this.#partitions -= sizeOf(topic)
    for (const partition of partitions)
      if (!topic.initialized.has(partition)) topic.initializing.add(partition)
    this.#partitions += sizeOf(topic)
    if (topic.initializing.size > 0) this.#unsettled.add(topicId)
  }

  delete(topicId: string): void {
    const topic = this.#byId.get(topicId)
    if (!topic) return
    topic.isDeleting = true
    this.#unsettled.add(topicId)
  }

  /**
   * Forgets the topics that no longer exist, and returns whether there were any. Their states go with them.
   */
  forgetDeleted(directory: TopicDirectory): boolean {
    const deleted = this.ids().filter(topicId => directory.findTopicName(topicId) === undefined)
    for (const topicId of deleted) this.#forget(topicId)
    return deleted.length > 0
  }

  changes(directory: TopicDirectory): ShareStateChange[] {
    return Array.from(this.#unsettled, topicId => {
      const { topicName, initializing, initialized, isDeleting, isAwaited } = this.#byId.get(topicId)!
      if (isDeleting) {
        // The record of a deletion names no partitions.
        const all = Array(directory.findTopic(topicName)?.partitions ?? 0).keys()
        return { topicId, partitions: [...new Set([...all, ...initializing, ...initialized])] }
      }
      // The group was there before such a partition, so it must get all records, even with `latest`.
      const isNew = isAwaited || initialized.size > 0
      return { topicId, partitions: [...initializing], startOffset: isNew ? 0 : NO_START }
    })
  }

  onDone({ topicId, partitions, startOffset }: ShareStateChange): void {
    const topic = this.#byId.get(topicId)
    if (startOffset === undefined) this.#forget(topicId)
    else if (topic && !topic.isDeleting) {
      for (const partition of partitions)
        if (topic.initializing.delete(partition)) topic.initialized.add(partition)
      if (topic.initializing.size === 0) this.#unsettled.delete(topicId)
    }
  }

  #forget(topicId: string): void {
    const topic = this.#byId.get(topicId)
    if (topic) this.#partitions -= sizeOf(topic)
    this.#byId.delete(topicId)
    this.#unsettled.delete(topicId)
  }
}

function sizeOf({ initializing, initialized }: Topic): number {
  return initializing.size + initialized.size
}
