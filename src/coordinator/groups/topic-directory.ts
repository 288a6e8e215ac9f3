/**
 * The cluster's topics, as groups see them.
 *
 * Nobody tells a group that a topic has changed. The group compares `revision` during a heartbeat, because
 * its members could not learn of the change any sooner. So a change of the metadata costs nothing for groups
 * that are idle.
 */
import type { OffsetGap } from '../../protocol/offset-gaps.ts'

export interface TopicDirectory {
  findTopic(name: string): { topicId: string; partitions: number } | undefined
  findTopicName(topicId: string): string | undefined
  gapsOf(name: string, partition: number): readonly OffsetGap[]
  /** Returns whether a group may have lost its offset in a partition through a restore. */
  isRecentlyRestored(name: string, partition: number, wallMs: number): boolean
  findLayout(name: string): TopicLayout | undefined
  /** Yields the names of all topics. They may change between two of them. */
  names(): Iterable<string>
  /** Grows when a topic, the rack of a broker or an access rule changes. */
  readonly revision: number
  /** Returns the topics that have changed after a revision. Returns undefined if any topic may have. */
  changedSince(revision: number): readonly string[] | undefined
}

/** All that an assignment depends on. */
export interface TopicLayout {
  readonly name: string
  readonly topicId: string
  readonly partitions: number
  /** For each partition, the racks that have a replica. Empty if no broker has a rack. */
  readonly racks: readonly (readonly string[])[]
  /** A hash of the id, the number of partitions and the racks. The sum of all topics is a safe integer. */
  readonly hash: number
}

/** Returns a hash of those topics that exist. It does not depend on their order. */
export function metadataHashOf(topics: TopicDirectory, names: Iterable<string>): number {
  let hash = 0
  for (const name of names) hash += topics.findLayout(name)?.hash ?? 0
  return hash
}

/** Tells whether some topics have changed since it was last asked. */
export class TopicMonitor {
  readonly #topics: TopicDirectory
  #revision: number | undefined

  constructor(topics: TopicDirectory) {
    this.#topics = topics
  }

  /** Makes the next call of `hasChanged` return true. */
  reset(): void {
    this.#revision = undefined
  }

  hasChanged(watched: { has(topic: string): boolean }): boolean {
    const last = this.#revision
    this.#revision = this.#topics.revision
    if (last === this.#revision) return false
    return last === undefined || (this.#topics.changedSince(last)?.some(name => watched.has(name)) ?? true)
  }
}
