/**
 * Opens and closes this broker's replicas of the regions besides the root, as it gets and loses their
 * partitions.
 *
 * The regions of a log directory share one engine, in which each has the keys that begin with its id. So an
 * idle region costs no files and no cache. Each log can rebuild its part.
 */

import type { BackgroundTask } from '../../base/background-tasks.ts'
import type { Timer } from '../../base/clock.ts'
import { CorruptionError } from '../../base/disk.ts'
import { SchedulingGroup } from '../../base/scheduling/scheduling-group.ts'
import type { Partition } from '../../cluster/partitions/partition.ts'
import { KafkaError } from '../../protocol/errors.ts'
import { KV_REGIONS_TOPIC } from '../../protocol/internal/topic-names.ts'
import { readCommittedRecords } from '../../state-machines/committed-records.ts'
import type { PartitionReplicatedLog } from '../../state-machines/partition-replicated-log.ts'
import {
  type EngineKind,
  openEngine,
  REGIONS_ENGINE_FOLDER,
  regionPrefixOf,
} from '../../storage/directory/engine-folder.ts'
import { diskOf } from '../../storage/directory/log-directory.ts'
import { prefixedEngine } from '../../storage/engine/prefixed-engine.ts'
import { EngineFailedError, type KeyValueEngine } from '../../storage/engine.ts'
import { EVERYTHING } from '../mvcc/keys.ts'
import type { Regions } from '../regions/regions.ts'
import { RegionReplica } from '../replica/region-replica.ts'
import type { KvActivity } from '../server/kv-activity.ts'
import { KvSize } from '../server/kv-size.ts'
import type { KvEraser } from './kv-eraser.ts'
import type { KvNodeOptions } from './kv-node-options.ts'
import { PartitionRegionLog } from './partition-region-log.ts'

export interface RegionReplicasOptions extends KvNodeOptions {
  readonly regions: Regions
  readonly activity: KvActivity
  readonly eraser: KvEraser
  readonly quota: number
  readonly timeoutMs: number
}

interface Replica {
  readonly partition: Partition
  readonly log: PartitionReplicatedLog
  readonly closing: AbortController
  /** Undefined if it could not be opened. */
  readonly region: Promise<RegionReplica | undefined>
}

const SYNC_MS = 60_000
/** Time until a replica that has failed is opened again, unless only its engine was damaged. */
const RESTART_MS = 30_000

export class RegionReplicas {
  readonly #options: RegionReplicasOptions
  /** By the index of the partition. */
  readonly #replicas = new Map<number, Replica>()
  /** Resolves when the last replica of a partition has closed. */
  readonly #closing = new Map<number, Promise<void>>()
  /** By the path of the log directory. */
  readonly #engines = new Map<string, Promise<KeyValueEngine>>()
  #enginesClosed: Promise<unknown> = Promise.resolve()
  /** The log directories whose engines must be rebuilt. */
  readonly #damaged = new Set<string>()
  readonly #restarts = new Set<Timer>()
  /** The regions take turns. Otherwise each would spend its budget in every turn of the event loop. */
  readonly #turns: SchedulingGroup
  readonly #syncs: BackgroundTask
  #isClosed = false

  constructor(options: RegionReplicasOptions) {
    this.#options = options
    this.#syncs = options.tasks.create('kv-region-sync', { everyMs: SYNC_MS }, () => this.#sync())
    this.#turns = new SchedulingGroup(options.clock, 'background')
    for (const partition of options.cluster.partitions.ofTopic(KV_REGIONS_TOPIC)) this.lead(partition)
  }

  /** Returns the engines that are open. It does not wait for those that are being opened. */
  async engines(): Promise<KeyValueEngine[]> {
    const present = Array.from(this.#engines.values(), opening => Promise.race([opening, undefined]))
    return (await Promise.all(present)).filter(engine => engine !== undefined)
  }

  /** Opens a replica, unless it is open. */
  open(partition: Partition): void {
    const { index } = partition
    if (this.#isClosed || partition.log.isClosed || this.#replicas.get(index)?.partition === partition) return
    this.leave(index)
    const { internalTopics, regions } = this.#options
    const jump = async () => (regions.isSplit ? regions.forgetPast() : undefined)
    const serve = async (question: Buffer): Promise<Buffer> => {
      const replica = await region
      if (!replica) throw new KafkaError('NOT_COORDINATOR')
      return replica.answer(question)
    }
    const log = internalTopics.logOf(partition, { jump, serve })
    const closing = new AbortController()
    const region = this.#open(partition, log, closing.signal).catch(error => {
      if (!closing.signal.aborted && Error.isError(error)) this.#fail(error, partition)
      return undefined
    })
    this.#replicas.set(index, { partition, log, closing, region })
  }

  /** Like `open`. After a forced recovery, the store must hear of the loss although no client asks. */
  lead(partition: Partition): void {
    this.open(partition)
    const { log, region } = this.#replicas.get(partition.index) ?? {}
    region?.then(() => log!.jumpIfDue()).catch(() => {}) // the next request tries again
  }

  /** Closes a replica. With `isGone`, its entries are removed. */
  leave(index: number, isGone = false): void {
    const replica = this.#replicas.get(index)
    if (!replica) return
    this.#replicas.delete(index)
    replica.closing.abort()
    replica.log.close()
    const close = async (region: RegionReplica | undefined) => {
      await region?.close()
      if (isGone) await region?.machine.engine.write([EVERYTHING])
    }
    // Entries that remain belong to no log, and are removed when the region comes back.
    this.#closing.set(
      index,
      replica.region.then(close).catch(() => {}),
    )
  }

  async close(): Promise<void> {
    this.#isClosed = true
    this.#syncs.stop()
    for (const timer of this.#restarts) timer.cancel()
    for (const index of [...this.#replicas.keys()]) this.leave(index)
    for (const root of [...this.#engines.keys()]) this.#closeEngine(root)
    await Promise.all([this.#enginesClosed, ...this.#closing.values()])
  }

  async #open(
    partition: Partition,
    partitionLog: PartitionReplicatedLog,
    signal: AbortSignal,
  ): Promise<RegionReplica> {
    const { config, clock, regions, activity, quota, space } = this.#options
    const [id, { root }] = [partition.index + 1, partition.log]
    await this.#closing.get(partition.index)
    signal.throwIfAborted()
    const engine = prefixedEngine(await this.#engineIn(root), regionPrefixOf(id))
    const log = new PartitionRegionLog(partitionLog)
    const logBytesMin = config.value('loggerhead.kv.log.bytes')
    const onFailed = (error: Error) => this.#fail(error, partition)
    const region = await RegionReplica.open(
      { ...this.#options, log, engine, logBytesMin, work: this.#turns, onFailed },
      signal,
    )
    const size = new KvSize(region, clock, quota)
    region.observe(activity)
    this.#options.eraser.add(region, partition.log)
    regions.add({
      id,
      region,
      log,
      hasRoom: bytes => !space.refusalOf(root) && size.add(bytes),
      shares: size.shares,
    })
    return region
  }

  #engineIn(root: string): Promise<KeyValueEngine> {
    const known = this.#engines.get(root)
    if (known) return known
    const opening = this.#openEngine(root)
    this.#engines.set(root, opening)
    opening.catch(() => this.#engines.get(root) === opening && this.#engines.delete(root))
    return opening
  }

  async #openEngine(root: string): Promise<KeyValueEngine> {
    const { config, directories, clock, cluster, logger } = this.#options
    const [disk, folder] = [diskOf(directories, root), folderIn(root)]
    await this.#enginesClosed
    if (this.#damaged.has(root)) {
      // If a log is damaged too, the engine may be all that is left. Reading verifies the checksums.
      for (const partition of cluster.partitions.ofTopic(KV_REGIONS_TOPIC))
        if (partition.log.root === root) for await (const _ of readCommittedRecords(partition, 0));
      const text = 'the state of the key-value store is corrupt and is being rebuilt from its log'
      logger.warn({ event: 'kv-rebuilt', error: `${folder} is damaged` }, text)
      await disk.removeDirectory(folder)
      this.#damaged.delete(root)
    }
    const kind = config.value('loggerhead.offsets.engine') as EngineKind
    this.#syncs.schedule()
    return openEngine(kind, { disk, clock, folder, memoryBytes: config.value('loggerhead.kv.memory.bytes') })
  }

  /** Makes the state durable now and then, so that a start after a crash has less to repeat. */
  async #sync(): Promise<void> {
    const syncs = Array.from(this.#engines.values(), async engine => (await engine).sync())
    await Promise.all(syncs.map(sync => sync.catch(this.#syncs.reportFailure)))
  }

  /** Opens a replica again after a while. If the engine has failed, so do all replicas that share it. */
  #fail(error: Error, partition: Partition): void {
    const { logger, clock } = this.#options
    const { root } = partition.log
    if (this.#replicas.get(partition.index)?.partition !== partition) return
    const cause = error instanceof EngineFailedError ? error.cause : error
    const isDamage = cause instanceof CorruptionError && cause.file.startsWith(`${folderIn(root)}/`)
    if (isDamage) this.#damaged.add(root)
    const text = `region ${partition.index + 1} of the key-value store cannot be opened: ${String(error)}`
    logger.limited('kv-region', { event: 'kv-unavailable', error: String(error) }, text)
    const isShared = isDamage || error instanceof EngineFailedError
    const all = Array.from(this.#replicas.values(), one => one.partition)
    const failed = all.filter(one => one === partition || (isShared && one.log.root === root))
    for (const { index } of failed) this.leave(index)
    if (isShared) this.#closeEngine(root)
    const reopen = () => {
      this.#restarts.delete(timer)
      for (const one of failed) if (!this.#replicas.has(one.index)) this.open(one)
    }
    const timer = clock.after(isDamage ? 0 : RESTART_MS, reopen, 'kv-restart')
    this.#restarts.add(timer)
  }

  /** Closes an engine after the replicas that are closing. */
  #closeEngine(root: string): void {
    const engine = this.#engines.get(root)
    this.#engines.delete(root)
    const close = async () => (await engine)?.close()
    this.#enginesClosed = Promise.all([this.#enginesClosed, ...this.#closing.values()])
      .then(close)
      .catch(() => {}) // it may be the engine that has failed
  }
}

const folderIn = (root: string) => `${root}/${REGIONS_ENGINE_FOLDER}`
