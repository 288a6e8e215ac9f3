/**
 * Counts the partitions and replicas of the cluster while the metadata changes, so that nobody has to look at
 * all partitions.
 *
 * Invariant: no map has a count of 0, or an empty collection.
 */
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
    for (const nodeId of nodesOf(image)) add(this.#byBroker, nodeId, step)
    for (const { nodeId, directoryId } of replicasOf(image)) {
      const directories = this.#byDirectory.get(nodeId) ?? new Map<string, number>()
      add(directories, directoryId, step)
      keep(this.#byDirectory, nodeId, directories)
    }
    if (!isReassigning(image)) return
    const indexes = this.#moving.get(topicId) ?? new Set<number>()
    if (step > 0) indexes.add(index)
    else indexes.delete(index)
    keep(this.#moving, topicId, indexes)
  }
}

function add<Key>(counts: Map<Key, number>, key: Key, step: number): void {
  const count = (counts.get(key) ?? 0) + step
  if (count === 0) counts.delete(key)
  else counts.set(key, count)
}

function keep<Key, Value extends { size: number }>(map: Map<Key, Value>, key: Key, value: Value): void {
  if (value.size === 0) map.delete(key)
  else map.set(key, value)
}
