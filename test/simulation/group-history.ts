/**
 * Remembers what the members of a group have seen, and finds what may never happen:
 *
 * - Two members have the same partition in one generation.
 * - A commit is accepted after a later generation has begun.
 * - A committed offset goes back, or was never sent.
 */
import type { Committer, PartitionOffset } from '../../src/client/group-offsets.ts'
import { type TopicPartition, topicPartitionKey } from '../../src/client/topic-partition.ts'

export class GroupHistory {
  /** The newest generation of which a member has its partitions. */
  #generation = -1
  /** The member that has a partition in a generation. */
  readonly #owners = new Map<string, string>()
  /** The highest offset of each partition that was sent, and the highest that was acknowledged. */
  readonly #sent = new Map<string, number>()
  readonly #acknowledged = new Map<string, number>()

  /** Notes which partitions a member has got. */
  assign({ memberId, generationId }: Committer, partitions: readonly TopicPartition[]): string | undefined {
    this.#generation = Math.max(this.#generation, generationId)
    for (const partition of partitions) {
      const key = `${topicPartitionKey(partition)} in generation ${generationId}`
      const owner = this.#owners.get(key) ?? memberId
      this.#owners.set(key, owner)
      if (owner !== memberId) return `both ${owner} and ${memberId} have ${key}`
    }
    return undefined
  }

  /** Notes that a member sends a commit. Returns a function that must be called if the commit is accepted. */
  commit(
    { memberId, generationId }: Committer,
    offsets: readonly PartitionOffset[],
  ): () => string | undefined {
    const newest = this.#generation
    for (const place of offsets) raise(this.#sent, place)
    return () => {
      if (generationId < newest)
        return `${memberId} could commit in generation ${generationId}, although ${newest} had begun`
      for (const place of offsets) raise(this.#acknowledged, place)
      return undefined
    }
  }

  /** Notes that a member asks for the committed offsets. Returns a function that checks the answer. */
  ask(): (found: readonly PartitionOffset[]) => string | undefined {
    const acknowledged = new Map(this.#acknowledged)
    return found => {
      const offsets = new Map(found.map(place => [topicPartitionKey(place), place.offset]))
      for (const [key, least] of acknowledged) {
        const offset = offsets.get(key)
        if (offset === undefined || offset < least)
          return `the group has committed ${offset} in ${key}, but ${least} was acknowledged before`
      }
      for (const [key, offset] of offsets)
        if (offset > (this.#sent.get(key) ?? -1)) return `nobody has committed ${offset} in ${key}`
      return undefined
    }
  }
}

function raise(offsets: Map<string, number>, place: PartitionOffset): void {
  const key = topicPartitionKey(place)
  offsets.set(key, Math.max(place.offset, offsets.get(key) ?? 0))
}
