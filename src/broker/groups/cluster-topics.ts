/**
 * Shows the cluster's topics to the group coordinator, and remembers which of them have changed lately. So a
 * group looks at the changes, and not at all topics, when one topic is created.
 */

import { crc32c } from '../../base/crc32c.ts'
import { type MetadataImage, nodesOf, type TopicImage } from '../../cluster/metadata/metadata-image.ts'
import { isRecentlyRestored } from '../../cluster/metadata/recent-restore.ts'
import type { TopicDirectory, TopicLayout } from '../../coordinator/groups/topic-directory.ts'

/** A group that has missed more changes than this looks at all its topics again. */
const CHANGES_MAX = 10_000

export class ClusterTopics implements TopicDirectory {
  readonly #metadata: MetadataImage
  /** The names of the last changes. The first one led from revision `#first` to the next. */
  #changes: string[] = []
  #first = 0
  #layouts = new WeakMap<TopicImage, TopicLayout>()
  #racks: ReadonlyMap<number, string> = new Map()
  #brokersRevision = -1
  #aclChanges = 0

  constructor(metadata: MetadataImage) {
    this.#metadata = metadata
    metadata.onTopicChange.subscribe(name => {
      if (this.#changes.push(name) > CHANGES_MAX)
        this.#first += this.#changes.splice(0, CHANGES_MAX / 2).length
    })
  }

  findTopic(name: string) {
    const topic = this.#metadata.findTopic(name)
    return topic && { topicId: topic.topicId, partitions: topic.partitions.length }
  }

  findTopicName(topicId: string): string | undefined {
    return this.#metadata.findTopicById(topicId)?.name
  }

  gapsOf(name: string, partition: number) {
    return this.#metadata.gaps.of(this.#metadata.findTopic(name)?.topicId ?? '', partition)
  }

  isRecentlyRestored(name: string, partition: number, wallMs: number): boolean {
    return isRecentlyRestored(this.#metadata, name, partition, wallMs)
  }

  findLayout(name: string): TopicLayout | undefined {
    const topic = this.#metadata.findTopic(name)
    if (!topic) return undefined
    this.#followRacks()
    return this.#layouts.getOrInsertComputed(topic, () => this.#layoutOf(topic))
  }

  names(): Iterable<string> {
    return this.#metadata.topicNamesFrom('')
  }

  get revision(): number {
    this.#followRacks()
    if (this.#aclChanges !== this.#metadata.acls.changes) this.#changeAll()
    this.#aclChanges = this.#metadata.acls.changes
    return this.#first + this.#changes.length
  }

  changedSince(revision: number): readonly string[] | undefined {
    return revision < this.#first ? undefined : this.#changes.slice(revision - this.#first)
  }

  #changeAll(): void {
    this.#first += this.#changes.length + 1
    this.#changes = []
  }

  #followRacks(): void {
    const { brokers, brokersRevision } = this.#metadata
    if (this.#brokersRevision === brokersRevision) return
    this.#brokersRevision = brokersRevision
    const racks = new Map(brokers.entries().flatMap(([id, { rack }]) => (rack ? [[id, rack] as const] : [])))
    const known = this.#racks
    if (racks.size === known.size && racks.entries().every(([id, rack]) => known.get(id) === rack)) return
    this.#racks = racks
    this.#layouts = new WeakMap()
    this.#changeAll()
  }

  #layoutOf({ name, topicId, partitions }: TopicImage): TopicLayout {
    const racks = (this.#racks.size === 0 ? [] : partitions).map(partition => {
      const own = new Set(nodesOf(partition).flatMap(nodeId => this.#racks.get(nodeId) ?? []))
      return [...own].sort()
    })
    const bytes = Buffer.from(`${topicId} ${racks.join(' ')}`)
    // The number of partitions is outside the checksum, so that no collision can hide a topic's growth.
    const hash = partitions.length * 2 ** 32 + (crc32c(bytes, 0, bytes.length) >>> 0)
    return { name, topicId, partitions: partitions.length, racks, hash }
  }
}
