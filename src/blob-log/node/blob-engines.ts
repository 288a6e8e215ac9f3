/**
 * The engines with the indexes of blob logs: one in each log directory, in `engine-blobs`. An engine is open
 * while a blob log uses it.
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
    const leave = async () => {
      if (--shared.users > 0) return
      this.#shared.delete(root)
      this.#closing = Promise.allSettled([this.#closing, shared.engine.close()]).then(() => {})
      await this.#closing
    }
    const state = await shared.engine.openState(ownerOf(partition), onLost).catch(async error => {
      await leave()
      throw error
    })
    const release = async () => {
      state.end()
      const { metadata } = this.#context.cluster
      if (partition.log.isClosed || !metadata.findTopicById(partition.topicId))
        await shared.engine.forget(state.owner)
      await leave()
    }
    return { state, release }
  }

  #engineIn(root: string): StateEngine {
    const { clock, logger, config, directories, cluster, internalTopics } = this.#context
    const disk = diskOf(directories, root)
    const folder = `${root}/${BLOBS_ENGINE_FOLDER}`
    const kind = config.value('loggerhead.offsets.engine') === 'memory' ? 'memory' : 'lsm'
    const memoryBytes = config.value('loggerhead.blobs.memory.bytes')
    const closing = this.#closing
    return new StateEngine({
      clock,
      owners: async () =>
        [...cluster.metadata.topics]
          .flatMap(({ name }) =>
            internalTopics.find(name)?.isBlobLog ? cluster.partitions.ofTopic(name) : [],
          )
          .filter(({ log }) => log.root === root)
          .map(ownerOf),
      open: () => closing.then(() => openEngine(kind, { disk, clock, folder, memoryBytes })),
      discard: () => disk.removeDirectory(folder),
      onDiscard: reportingRebuilds(logger, folder),
    })
  }
}

function ownerOf({ topicId, incarnation }: Partition): StateOwner {
  return { kind: 'blobs', partitionIndex: 0, topicId: Buffer.from(topicId, 'base64url'), incarnation }
}
