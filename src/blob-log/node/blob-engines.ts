/**
 * The engines with the indexes of blob logs: one in each log directory, in `engine-blobs`. An engine is open
 * while a blob log uses it. It is deleted with the last blob log, because its files have that log's names.
 */

import type { Partition } from '../../cluster/partitions/partition.ts'
import { BLOBS_ENGINE_FOLDER, openEngine } from '../../storage/directory/engine-folder.ts'
import { diskOf } from '../../storage/directory/log-directory.ts'
import type { PartitionState, StateOwner } from '../../storage/state/partition-state.ts'
import { reportingRebuilds, StateEngine } from '../../storage/state/state-engine.ts'
import type { BlobNodeContext } from './blob-node-context.ts'

interface Shared {
  readonly engine: StateEngine
  users: number
}

export class BlobEngines {
  readonly #context: BlobNodeContext
  /** By the path of their log directory. */
  readonly #shared = new Map<string, Shared>()
  #closing: Promise<unknown> = Promise.resolve()

  constructor(context: BlobNodeContext) {
    this.#context = context
  }

  /**
   * Opens the state of a partition. `onLost` is called if its engine fails. `release` closes the state, and
   * removes it if the broker no longer has the replica.
   */
  async open(
    partition: Partition,
    onLost: () => void,
  ): Promise<{ state: PartitionState; release(): Promise<void> }> {
    const { root } = partition.log
    const shared = this.#shared.getOrInsertComputed(root, () => ({ engine: this.#engineIn(root), users: 0 }))
    shared.users++
    const leave = async (isForgotten = false) => {
      if (--shared.users > 0) return
      this.#shared.delete(root)
      const isUnused = isForgotten && this.#partitionsIn(root).every(({ log }) => log.isClosed)
      this.#closing = Promise.allSettled([this.#closing, shared.engine.close()]).then(() =>
        isUnused ? this.#discard(root).catch(() => {}) : undefined,
      )
      await this.#closing
    }
    const state = await shared.engine.openState(ownerOf(partition), onLost).catch(async error => {
      await leave()
      throw error
    })
    const release = async () => {
      state.end()
      const { metadata } = this.#context.cluster
      const isGone = partition.log.isClosed || !metadata.findTopicById(partition.topicId)
      if (isGone) await shared.engine.forget(state.owner)
      await leave(isGone)
    }
    return { state, release }
  }

  #engineIn(root: string): StateEngine {
    const { clock, logger, config, directories } = this.#context
    const disk = diskOf(directories, root)
    const folder = `${root}/${BLOBS_ENGINE_FOLDER}`
    const kind = config.value('loggerhead.offsets.engine') === 'memory' ? 'memory' : 'lsm'
    const memoryBytes = config.value('loggerhead.blobs.memory.bytes')
    const closing = this.#closing
    return new StateEngine({
      clock,
      owners: async () => this.#partitionsIn(root).map(ownerOf),
      open: () => closing.then(() => openEngine(kind, { disk, clock, folder, memoryBytes })),
      discard: () => this.#discard(root),
      onDiscard: reportingRebuilds(logger, folder),
    })
  }

  #partitionsIn(root: string): Partition[] {
    const { cluster, internalTopics } = this.#context
    return [...cluster.metadata.topics]
      .flatMap(({ name }) => (internalTopics.find(name)?.isBlobLog ? cluster.partitions.ofTopic(name) : []))
      .filter(({ log }) => log.root === root)
  }

  #discard(root: string): Promise<void> {
    return diskOf(this.#context.directories, root).removeDirectory(`${root}/${BLOBS_ENGINE_FOLDER}`)
  }
}

function ownerOf({ topicId, incarnation }: Partition): StateOwner {
  return { kind: 'blobs', partitionIndex: 0, topicId: Buffer.from(topicId, 'base64url'), incarnation }
}
