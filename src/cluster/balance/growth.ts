/**
 * Tells how many replicas a partition needs at the present size of the cluster. Pure.
 *
 * Invariant: a number that somebody has chosen stays (`followsCluster`), and no number is lowered.
 */
import { reservedNameOf } from '../controller/placement.ts'
import type { TopicImage } from '../metadata/metadata-image.ts'
import type { PartitionImage } from '../metadata/metadata-records.ts'
import { followsCluster, targetCountOf } from '../metadata/partition-image.ts'

/** The fewest replicas of which a majority survives the loss of one. */
export const SAFE_FACTOR = 3

/** The numbers of replicas that follow from the settings and the size of the cluster. */
export interface WantedFactors {
  readonly ofTopics: number
  /** Those of the internal logs, by their reserved names. */
  readonly ofLogs: ReadonlyMap<string, number>
}

export class Growth {
  readonly #wanted: WantedFactors
  readonly #brokers: number

  /** `brokers` is the number of brokers that may keep replicas. */
  constructor(wanted: WantedFactors, brokers: number) {
    this.#wanted = wanted
    this.#brokers = brokers
  }

  isInternal(topic: string): boolean {
    return this.#findLogFactor(topic) !== undefined
  }

  /** Returns the number of replicas to which the partitions of a topic grow, if they follow the cluster. */
  factorOf(topic: string): number {
    return Math.min(this.#brokers, this.#findLogFactor(topic) ?? this.#wanted.ofTopics)
  }

  /** Returns a function that tells how many replicas a partition of this topic needs at least. */
  leastFactorsIn(topic: string): (image: PartitionImage) => number {
    const [factor, isInternal] = [this.factorOf(topic), this.isInternal(topic)]
    return image => (followsCluster(image, isInternal) ? factor : 0)
  }

  /** Counts the partitions that need more replicas, and have fewer than `limit`. */
  countShort(topics: Iterable<TopicImage>, limit = Infinity): number {
    let count = 0
    for (const { name, partitions } of topics) {
      const leastOf = this.leastFactorsIn(name)
      for (const image of partitions) if (targetCountOf(image) < Math.min(limit, leastOf(image))) count++
    }
    return count
  }

  #findLogFactor(topic: string): number | undefined {
    const { ofLogs } = this.#wanted
    return ofLogs.get(reservedNameOf(topic, ofLogs))
  }
}
