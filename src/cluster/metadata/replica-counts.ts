/**
 * Counts the partitions and replicas of the cluster while the metadata changes, so that nobody has to look at
 * all partitions.
 *
 * Invariant: no map has a count of 0, or an empty collection.
 */
import { addToSet, adjustCount, deleteNested, setOrPrune } from '../../base/collections/maps.ts'
import type { PartitionImage } from './metadata-records.ts'
import { isReassigning, nodesOf, replicasOf } from './partition-image.ts'

const NO_DIRECTORIES: ReadonlyMap<string, number> = new Map()

export class ReplicaCounts {
  #partitions = 0
  #replicated = 0
  readonly #byBroker = new Map<number, number>()
  readonly #byDirectory = new Map<number, Map<string, number>>()
  readonly #moving = new Map<string, Set<number>>()

  get partitions(): number {
    return this.#partitions
  }

  /** Number of partitions that vote on several brokers. */
  get replicated(): number {
    return this.#replicated
  }

  /** Number of partitions that each broker has, or shall have after a move, by node id. */
  get byBroker(): ReadonlyMap<number, number> {
    return this.#byBroker
  }

  /** Indexes of the partitions whose replicas are being replaced, by topic id. */
  get moving(): ReadonlyMap<string, ReadonlySet<number>> {
    return this.#moving
  }

  /** Returns the number of replicas in each log directory of a broker, by the directory's id. */
  byDirectoryOf(nodeId: number): ReadonlyMap<string, number> {
    return this.#byDirectory.get(nodeId) ?? NO_DIRECTORIES
  }

  /** Counts a partition if `step` is 1, and no longer counts it if `step` is −1. */
  count(topicId: string, index: number, image: PartitionImage, step: 1 | -1): void {
    this.#partitions += step
    if (image.voters.length > 1) this.#replicated += step
    for (const nodeId of nodesOf(image)) adjustCount(this.#byBroker, nodeId, step)
    for (const { nodeId, directoryId } of replicasOf(image)) {
      const directories = this.#byDirectory.get(nodeId) ?? new Map<string, number>()
      adjustCount(directories, directoryId, step)
      setOrPrune(this.#byDirectory, nodeId, directories)
    }
    if (!isReassigning(image)) return
    if (step > 0) addToSet(this.#moving, topicId, index)
    else deleteNested(this.#moving, topicId, index)
  }
}
