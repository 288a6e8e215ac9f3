/** Connects the parts of tiered storage with each other, with the store and with the broker's settings. */

import type { BufferPool } from '../base/buffer-pool.ts'
import type { HealthCheck } from '../base/health-check.ts'
import { MeteredObjectStore, type ObjectStoreTraffic } from '../base/objects/metered-object-store.ts'
import type { RetentionClock } from '../base/retention-clock.ts'
import type { World } from '../base/world.ts'
import { LACKS_OBJECT_STORE } from '../cluster/membership/cluster-object-store.ts'
import { ConfigResourceCode } from '../cluster/metadata/metadata-image.ts'
import { MOUNT_SOURCE, REMOTE_READ_ONLY } from '../cluster/metadata/tier-table.ts'
import { ClusterSnapshotter } from './cluster-snapshotter.ts'
import { DeleteDelay } from './format/delete-delay.ts'
import { PieceCache } from './format/piece-cache.ts'
import { ArchiverScheduler } from './leader/archiver-scheduler.ts'
import { RemoteLogReader } from './leader/remote-log-reader.ts'
import { UploadQuota } from './leader/upload-quota.ts'
import { ObjectStoreCheck } from './object-store-check.ts'
import { openConfiguredObjectStore } from './open-object-store.ts'
import type { TieringContext } from './tiering-context.ts'

export interface TieringOptions {
  world: World
  time: RetentionClock
  pool: BufferPool
  context: TieringContext
}

const READ_ONLY = `uploads are paused, because ${REMOTE_READ_ONLY} is set, as it is on every copy of a cluster. Where the original cluster has uploaded newer records, consumers wait for them. If the original is permanently gone, run: loggerhead remote adopt`

export class RunningTiering {
  readonly store: MeteredObjectStore
  readonly traffic: ObjectStoreTraffic
  readonly tiers: ArchiverScheduler
  readonly #check: ObjectStoreCheck
  readonly reader: RemoteLogReader
  readonly #snapshots: ClusterSnapshotter

  constructor({ world, time, pool, context }: TieringOptions) {
    const { config, cluster, clock, logger, backgroundWork: turns } = context
    const settings = {
      taskIntervalMs: config.value('remote.log.manager.task.interval.ms'),
      uploadIntervalMs: config.value('loggerhead.remote.upload.interval.ms'),
      pieceBytes: config.value('loggerhead.remote.piece.bytes'),
      get deleteDelayMs() {
        return context.agreement.largest('loggerhead.remote.delete.delay.ms')
      },
      get isCleanerEnabled() {
        return context.agreement.isOnEverywhere('log.cleaner.enable')
      },
      keyBytesMax: () => context.settings.value('log.cleaner.dedupe.buffer.size'),
    }
    const { metadata } = cluster
    const isOwn = (topicId: string) =>
      !metadata
        .configsOf(ConfigResourceCode.TOPIC, metadata.findTopicById(topicId)?.name ?? '')
        .has(MOUNT_SOURCE)
    const store = new MeteredObjectStore(
      openConfiguredObjectStore(config, world, undefined, () => !metadata.tiers.hasManifests(isOwn)),
    )
    const openSource = (url: string) => openConfiguredObjectStore(config, world, url, () => false)
    const random = world.random.fork('tiering')
    const quota = new UploadQuota(clock, () =>
      context.settings.value('remote.log.manager.copy.max.bytes.per.second'),
    )
    this.store = store
    this.traffic = store.traffic
    const parts = { cluster, store, openSource, quota }
    this.tiers = new ArchiverScheduler({
      ...parts,
      settings,
      clock,
      tasks: context.tasks,
      time,
      turns,
      random,
      logger,
    })
    this.tiers.whyReadOnly = () => {
      if (cluster.hasOthers && metadata.findBroker(cluster.nodeId)?.lacksStore) return LACKS_OBJECT_STORE
      return context.settings.value(REMOTE_READ_ONLY) ? READ_ONLY : undefined
    }
    const name = `probes/${cluster.clusterId}-${cluster.nodeId}`
    const isReadOnly = () => this.tiers.whyReadOnly() !== undefined
    this.#check = new ObjectStoreCheck({ store, name, tasks: context.tasks, logger, isReadOnly })
    const cache = openCache(world, pool, context)
    this.reader = new RemoteLogReader({
      cache,
      clock,
      logger,
      archiveOf: one => this.tiers.archiveOf(one),
    })
    cluster.tierRecords.reader = this.reader
    const writableStore = () =>
      config.value('remote.log.storage.system.enable') && !isReadOnly() ? store : undefined
    this.#snapshots = new ClusterSnapshotter({
      broker: context,
      writableStore,
      delay: new DeleteDelay(clock, () => settings.deleteDelayMs),
    })
  }

  get problem(): string | undefined {
    const [first, ...others] = [...this.reader.problems, ...this.tiers.problems, ...this.#snapshots.problems]
    const more = others.length > 0 ? ` and ${others.length} more` : ''
    return (
      this.tiers.whyReadOnly() ?? (first ? `${first.subject}${more}: ${first.problem}` : this.#check.problem)
    )
  }

  /** A problem with the store does not make the broker unready: it serves producers and the tail. */
  health(): HealthCheck[] {
    const reason = this.problem
    return [{ name: 'remote storage', ok: true, ...(reason && { reason }) }]
  }

  async close(): Promise<void> {
    this.#check.close()
    this.#snapshots.close()
    this.tiers.close()
    const closing = this.reader.close()
    this.store.close()
    await closing
  }
}

function openCache({ disk }: World, pool: BufferPool, context: TieringContext): PieceCache {
  const { config, settings, directories, space, clock, responses } = context
  const { root } = directories[0]!
  return new PieceCache({
    disk,
    clock,
    pool,
    folder: `${root}/remote-cache`,
    folderBytes: config.value('loggerhead.remote.cache.bytes'),
    memory: responses,
    hasSpace: () => !space.find(root)?.isAlerting && space.throttleMs === 0,
    bytesPerSecond: () => settings.value('remote.log.manager.fetch.max.bytes.per.second'),
  })
}
