/** Connects the parts of tiered storage with each other, with the store and with the broker's settings. */
import type { BufferPool } from '../../base/buffer-pool.ts'
import type { ObjectStore } from '../../base/objects/object-store.ts'
import type { RetentionClock } from '../../base/retention-clock.ts'
import type { World } from '../../base/world.ts'
import { BucketReader } from '../../cluster/tier/bucket-reader.ts'
import { Tiers } from '../../cluster/tier/tiers.ts'
import { UploadQuota } from '../../cluster/tier/upload-quota.ts'
import { PieceCache } from '../../storage/remote/piece-cache.ts'
import type { BrokerContext } from '../context.ts'
import type { HealthCheck } from '../metrics/health.ts'
import { openStore } from './open-store.ts'
import { StoreCheck } from './store-check.ts'

export interface TieringOptions {
  world: World
  time: RetentionClock
  pool: BufferPool
  context: BrokerContext
}

export class RunningTiering {
  readonly store: ObjectStore
  readonly tiers: Tiers
  readonly #check: StoreCheck
  readonly reader: BucketReader

  constructor({ world, time, pool, context }: TieringOptions) {
    const { config, cluster, clock, logger, turnBudget: turns } = context
    const settings = {
      taskIntervalMs: config.value('remote.log.manager.task.interval.ms'),
      uploadIntervalMs: config.value('loggerhead.remote.upload.interval.ms'),
      pieceBytes: config.value('loggerhead.remote.piece.bytes'),
      deleteDelayMs: config.value('loggerhead.remote.delete.delay.ms'),
      isCleanerEnabled: config.value('log.cleaner.enable'),
      keyBytesMax: () => context.settings.value('log.cleaner.dedupe.buffer.size'),
    }
    const store = openStore(config, world, undefined, () => !cluster.metadata.tiers.hasManifests)
    const random = world.random.fork('tiering')
    const quota = new UploadQuota(clock, () =>
      context.settings.value('remote.log.manager.copy.max.bytes.per.second'),
    )
    this.store = store
    this.tiers = new Tiers({ cluster, store, quota, settings, clock, time, turns, random, logger })
    const name = `probes/${cluster.clusterId}-${cluster.nodeId}`
    const isReadOnly = () => this.tiers.whyReadOnly() !== undefined
    this.#check = new StoreCheck({ store, name, clock, logger, isReadOnly })
    const cache = openCache(world, pool, context)
    this.reader = new BucketReader({ cache, clock, logger, archiveOf: one => this.tiers.archiveOf(one) })
    cluster.tierRecords.reader = this.reader
  }

  /** A problem with the store does not make the broker unready: it serves producers and the tail. */
  health(): HealthCheck[] {
    const [first, ...others] = [...this.reader.problems, ...this.tiers.problems]
    const reason = this.#check.problem
    if (!first) return [{ name: 'remote storage', ok: true, ...(reason && { reason }) }]
    const more = others.length > 0 ? ` and ${others.length} more` : ''
    return [{ name: 'remote storage', ok: true, reason: `${first.subject}${more}: ${first.problem}` }]
  }

  async close(): Promise<void> {
    this.#check.close()
    this.tiers.close()
    const closing = this.reader.close()
    this.store.close()
    await closing
  }
}

function openCache({ disk }: World, pool: BufferPool, context: BrokerContext): PieceCache {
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
