/**
 * Manages the storage engines in which the coordinators keep their state. Each log directory that needs an
 * engine has it in the folder `engine-KIND`, where KIND is the value of `loggerhead.offsets.engine`.
 *
 * The state of a partition is stored in the same log directory as the partition's log. If the partition moves
 * to another log directory while the broker runs, its state remains in the old one. After the next start, the
 * new directory has no state for the partition, and the broker rebuilds it from the log.
 */
import { assert } from '../../base/assert.ts'
import type { Logger } from '../../base/logger.ts'
import type { World } from '../../base/world.ts'
import type { Partition } from '../../cluster/partitions/partition.ts'
import { GROUP_TOPIC, SHARE_STATE_TOPIC, TRANSACTION_TOPIC } from '../../protocol/internal/topic-names.ts'
import type { Config } from '../../settings/load.ts'
import {
  BLOBS_ENGINE_FOLDER,
  type EngineKind,
  engineFolderName,
  isEngineFolder,
  KV_ENGINE_FOLDER,
  openEngine,
  REGIONS_ENGINE_FOLDER,
} from '../../storage/directory/engine-folder.ts'
import { diskOf, type LogDirectory } from '../../storage/directory/log-directory.ts'
import type { EngineStats, KeyValueEngine } from '../../storage/engine.ts'
import type { PartitionLog } from '../../storage/log/partition-log.ts'
import type { StateKind, StateOwner } from '../../storage/state/partition-state.ts'
import { reportingRebuilds, StateEngine } from '../../storage/state/state-engine.ts'

export interface StateEnginesOptions extends Pick<World, 'clock'> {
  config: Config
  logger: Logger
  /** All available log directories. */
  directories: readonly LogDirectory[]
}

export const COORDINATOR_TOPICS: ReadonlyMap<string, StateKind> = new Map([
  [GROUP_TOPIC, 'groups'],
  [TRANSACTION_TOPIC, 'transactions'],
  [SHARE_STATE_TOPIC, 'shares'],
])

const FOLDERS_OF_OTHERS = [KV_ENGINE_FOLDER, REGIONS_ENGINE_FOLDER, BLOBS_ENGINE_FOLDER]

/** Manages one engine for each log directory. */
export class StateEngines {
  readonly #options: StateEnginesOptions
  readonly #kind: EngineKind
  /** The engines by the path of their log directory. */
  readonly #engines = new Map<string, StateEngine>()
  /**
   * The engine of each partition, by topic id and partition index. An entry stays the same even if the
   * partition moves to another log directory.
   */
  readonly #homes = new Map<string, { engine: StateEngine; incarnation: string }>()
  /** A promise of the partitions in each log directory. `start` resolves it. */
  readonly #owners = Promise.withResolvers<ReadonlyMap<string, readonly StateOwner[]>>()

  constructor(options: StateEnginesOptions) {
    this.#options = options
    this.#kind = options.config.value('loggerhead.offsets.engine') as EngineKind
    // If the broker stops early, this promise is rejected, perhaps before any engine waits for it. Without
    // this handler, the rejection would then end the process.
    this.#owners.promise.catch(() => {})
  }

  /**
   * Begins to open the existing engines. Opening an engine mostly waits for the disk, so the broker opens the
   * logs at the same time.
   */
  async prepare(): Promise<void> {
    for (const { root, environment } of this.#options.directories) {
      if (!(await environment.disk.exists(`${root}/${engineFolderName(this.#kind)}`))) continue
      const engine = this.#engineIn(root)
      this.#engines.set(root, engine)
      engine.prepare()
    }
  }

  /**
   * Sets up one engine for each log directory. Deletes an engine from an earlier run if it is of another
   * kind, or if its log directory contains none of `partitions`. Does the same with the indexes of blob
   * logs that are all gone, which nobody would open again.
   */
  async start(partitions: readonly Partition[]): Promise<void> {
    const owners = new Map(this.#options.directories.map(({ root }) => [root, ownersIn(root, partitions)]))
    this.#owners.resolve(owners)
    for (const [root, own] of owners) {
      if (own.length === 0) {
        await this.#engines.get(root)?.close()
        this.#engines.delete(root)
      }
      const disk = diskOf(this.#options.directories, root)
      const { logs } = this.#options.directories.find(directory => directory.root === root)!
      for (const name of await disk.list(root)) {
        if (name === BLOBS_ENGINE_FOLDER && ![...logs].some(({ settings }) => settings.isIndexed))
          await disk.removeDirectory(`${root}/${name}`)
        if (!isEngineFolder(name) || FOLDERS_OF_OTHERS.includes(name)) continue
        if (own.length === 0 || name !== engineFolderName(this.#kind))
          await disk.removeDirectory(`${root}/${name}`)
      }
      if (!this.#engines.has(root)) this.#engines.set(root, this.#engineIn(root))
    }
  }

  /** Returns the engine that stores the state of a partition. */
  of(partition: Partition): StateEngine {
    const key = `${partition.topicId} ${partition.index}`
    const engine = this.#homes.get(key)?.engine ?? this.#engines.get(partition.log.root)
    assert(engine, 'engines are there before partitions are led')
    this.#homes.set(key, { engine, incarnation: partition.incarnation })
    return engine
  }

  /** Deletes the state that a coordinator has stored for a deleted partition. */
  async forget(topic: string, topicId: string, partitionIndex: number): Promise<void> {
    const key = `${topicId} ${partitionIndex}`
    const home = this.#homes.get(key)
    this.#homes.delete(key)
    await home?.engine.forget({ kind: kindOf(topic)!, partitionIndex, incarnation: home.incarnation })
  }

  /**
   * Returns the offset below which compaction may remove tombstones from a log. After a crash, a coordinator
   * reads its log again from this offset, and must still find the tombstones that follow it.
   */
  floorOf(log: PartitionLog): number {
    const kind = kindOf(log.topic)
    if (!kind) return log.committedEnd
    const topicId = log.identity.topicId.toString('base64url')
    const home = this.#homes.get(`${topicId} ${log.partition}`)
    return Math.min(
      log.committedEnd,
      home?.engine.durablyApplied({ kind, partitionIndex: log.partition, incarnation: home.incarnation }) ??
        0,
    )
  }

  /** The engines that are open. */
  get open(): KeyValueEngine[] {
    return [...this.#engines.values()].flatMap(({ opened }) => opened ?? [])
  }

  /** Returns the statistics of every open engine, with the path of its log directory. */
  *stats(): Iterable<{ root: string; stats: EngineStats }> {
    for (const [root, { stats }] of this.#engines) if (stats) yield { root, stats }
  }

  async close(): Promise<void> {
    this.#owners.reject(new Error('the broker is shutting down before its partitions were loaded'))
    await Promise.all(Array.from(this.#engines.values(), engine => engine.close()))
  }

  #engineIn(root: string): StateEngine {
    const { clock, logger, config } = this.#options
    const disk = diskOf(this.#options.directories, root)
    const folder = `${root}/${engineFolderName(this.#kind)}`
    const memoryBytes = config.value('loggerhead.offsets.memory.bytes')
    return new StateEngine({
      clock,
      owners: async () => (await this.#owners.promise).get(root)!,
      open: () => openEngine(this.#kind, { disk, clock, folder, memoryBytes }),
      discard: () => disk.removeDirectory(folder),
      onDiscard: reportingRebuilds(logger, folder),
    })
  }
}

function ownersIn(root: string, partitions: readonly Partition[]): StateOwner[] {
  return partitions.flatMap(({ log, topic, incarnation, index }) => {
    const kind = kindOf(topic)
    return kind && log.root === root ? { kind, partitionIndex: index, incarnation } : []
  })
}

/** Returns which coordinators store their records in a topic, if any do. */
function kindOf(topic: string): StateKind | undefined {
  return COORDINATOR_TOPICS.get(topic)
}
