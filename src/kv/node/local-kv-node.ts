/**
 * The parts of a broker's key-value store.
 *
 * The first client of the cluster creates the store: then the topic `__kv` is created, whose single partition
 * is the log of the store. Every broker of the cluster has a replica, and applies the commands to an engine
 * in the log directory. The log can restore the whole state, so an engine that is lost or damaged is filled
 * again.
 */

import type { BackgroundTask } from '../../base/background-tasks.ts'
import { pause, type Timer } from '../../base/clock.ts'
import { CorruptionError } from '../../base/disk.ts'
import { Subscribers } from '../../base/subscribers.ts'
import type { Partition } from '../../cluster/partitions/partition.ts'
import { logIdentityOf } from '../../cluster/partitions/partitions.ts'
import { KafkaError } from '../../protocol/errors.ts'
import { KV_TOPIC } from '../../protocol/internal/topic-names.ts'
import { kvTopic } from '../../state-machines/broker-topics.ts'
import { readCommittedRecords } from '../../state-machines/committed-records.ts'
import type { PartitionReplicatedLog } from '../../state-machines/partition-replicated-log.ts'
import { type EngineKind, KV_ENGINE_FOLDER, openEngine } from '../../storage/directory/engine-folder.ts'
import { diskOf } from '../../storage/directory/log-directory.ts'
import { EngineFailedError, type KeyValueEngine } from '../../storage/engine.ts'
import { KvAuthorizer } from '../access/kv-authorizer.ts'
import { isKvError, KvError } from '../errors.ts'
import type { KvLimits } from '../limits.ts'
import { memberIdOf } from '../member-id.ts'
import { Regions, type RegionsOptions } from '../regions/regions.ts'
import { AutoCompaction, longerRetention } from '../replica/auto-compaction.ts'
import { HistoryHolds } from '../replica/history-holds.ts'
import { RegionReplica } from '../replica/region-replica.ts'
import { KvActivity } from '../server/kv-activity.ts'
import { KvSpaceMonitor } from '../server/kv-space-monitor.ts'
import { type KvStats, kvStatsOf } from '../server/kv-stats.ts'
import { KvStore } from '../server/kv-store.ts'
import { ClusterKvAccounts } from './cluster-kv-accounts.ts'
import { ClusterRegionNetwork } from './cluster-region-network.ts'
import { KvEraser } from './kv-eraser.ts'
import { kvLimitsOf, kvRetentionOf } from './kv-limits.ts'
import type { KvNode, KvReplica } from './kv-node.ts'
import type { KvNodeOptions } from './kv-node-options.ts'
import { PartitionRegionLog } from './partition-region-log.ts'
import { RegionReplicas } from './region-replicas.ts'

const SYNC_MS = 60_000
const POLL_MS = 20

interface OpenStore {
  readonly replica: KvReplica
  readonly store: KvStore
  readonly engine: KeyValueEngine
  readonly log: PartitionReplicatedLog
  readonly space: KvSpaceMonitor
  readonly eraser: KvEraser
  readonly compaction: AutoCompaction | undefined
}

export class LocalKvNode implements KvNode {
  readonly #options: KvNodeOptions
  readonly #limits: KvLimits
  /** The users of the cluster, who may use the store as their roles say. */
  readonly accounts: ClusterKvAccounts
  readonly authorizer: KvAuthorizer
  readonly holds: HistoryHolds
  #opening: Promise<OpenStore> | undefined
  /** The replica on which the store was opened last. */
  #partition: Partition | undefined
  #syncs: BackgroundTask | undefined
  /** Why the engine must not be used again. */
  #damage: Error | undefined
  /** Exists after a failure, until the store is opened again. */
  #restart: Timer | undefined
  #isReopening = false
  /** Aborted when that replica is replaced. The store may still be opening, and wait for its old log. */
  #replaced = new AbortController()
  /** Aborted when the broker stops. */
  readonly #closing = new AbortController()

  readonly activity = new KvActivity()
  readonly onOpen = new Subscribers<[KvReplica]>()
  replica: KvReplica | undefined
  readonly network: ClusterRegionNetwork
  /** The replicas of the other regions, while the root is open. */
  regionReplicas: RegionReplicas | undefined
  #regions: Regions | undefined

  constructor(options: KvNodeOptions) {
    this.#options = options
    this.#limits = kvLimitsOf(options.config, options.limitHits)
    this.network = new ClusterRegionNetwork(options, this.#closing.signal)
    this.network.serve(region => this.#regions?.serverOf(region))
    this.accounts = new ClusterKvAccounts(options)
    this.authorizer = new KvAuthorizer(this.accounts)
    this.holds = new HistoryHolds(options.clock, () =>
      options.agreement.largest('loggerhead.kv.compaction.delay.ms'),
    )
  }

  get isUsed(): boolean {
    return this.#options.cluster.metadata.findTopic(KV_TOPIC) !== undefined
  }

  /** The warning for health, if there is one. */
  get problem(): string | undefined {
    return this.#regions?.problem
  }

  /** The state of the store in numbers. Undefined until it is open. */
  get stats(): KvStats | undefined {
    return this.replica && kvStatsOf(this.replica.store)
  }

  async open(): Promise<KvReplica> {
    await this.#options.internalTopics.require(kvTopic)
    if (!this.#opening) await this.#awaitReplica()
    return (await this.#open()).replica
  }

  /** An observer gets its replica a moment after the topic was created, or after its broker has joined. */
  async #awaitReplica(): Promise<void> {
    const { cluster, clock } = this.#options
    const deadline = clock.mono() + TIMEOUT_MS
    const isDue = () => !cluster.partitions.find(KV_TOPIC, 0) && cluster.metadata.brokers.has(cluster.nodeId)
    while (isDue() && clock.mono() < deadline && !this.#closing.signal.aborted)
      await pause(clock, POLL_MS, 'kv-replica')
  }

  /** Opens the store, whose topic exists, so that leases end although no client asks this broker. */
  start(): void {
    const present = this.#options.cluster.partitions.find(KV_TOPIC, 0)
    if (this.#partition && this.#partition !== present) {
      // The replica was replaced. The store would wait forever for commands in the old log.
      this.#restart?.cancel()
      this.#restart = undefined
      this.#reopenAfter(0)
      this.#partition = undefined
      this.#replaced.abort(new KvError('NO_LEADER'))
    } else
      this.#open()
        .then(({ log }) => log.jumpIfDue())
        .catch(() => {}) // the next request tries again
  }

  /** Returns the log, once it can serve the requests of other brokers. */
  async openLog(): Promise<PartitionReplicatedLog> {
    return (await this.#open()).log
  }

  async close(): Promise<void> {
    // The store may still be opening, and waits as long as the disk is full.
    this.#closing.abort(new KvError('STOPPED'))
    this.#restart?.cancel()
    await this.#end()
  }

  /** Closes the store, if it is open. */
  async #end(): Promise<void> {
    const open = await this.#opening?.catch(() => undefined)
    this.#syncs?.stop()
    open?.space.close()
    open?.eraser.close()
    open?.compaction?.close()
    await open?.store.close()
    open?.log.close()
    await this.regionReplicas?.close()
    await open?.engine.close()
  }

  /** Notes that the store has stopped, and opens it again. */
  #recordFailure(error: Error, partition: Partition): void {
    const cause = error instanceof EngineFailedError ? error.cause : error
    const isDamage = cause instanceof CorruptionError && cause.file.startsWith(`${folderOf(partition)}/`)
    if (isDamage) this.#damage = cause
    this.#reopenAfter(isDamage ? 0 : RESTART_MS)
    const restart = this.#restart
    void partition.log.damagedSegments.whenRepaired()?.then(() => this.#reopenAtOnce(restart))
  }

  /** Ends the wait for a restart, unless that restart has begun. */
  #reopenAtOnce(restart: Timer | undefined): void {
    if (!restart || restart !== this.#restart || this.#isReopening) return
    restart.cancel()
    this.#restart = undefined
    this.#reopenAfter(0)
  }

  #reopenAfter(delayMs: number): void {
    if (this.#closing.signal.aborted) return
    this.#restart ??= this.#options.clock.after(delayMs, () => void this.#reopen(), 'kv-restart')
  }

  async #reopen(): Promise<void> {
    this.#isReopening = true
    await this.#end().catch(() => {}) // if the disk has failed, the next attempt reports it
    this.#isReopening = false
    this.#restart = undefined
    if (this.#closing.signal.aborted) return
    this.#opening = undefined
    this.#open().then(
      () => this.start(),
      () => this.#reopenAfter(RESTART_MS),
    )
  }

  #open(): Promise<OpenStore> {
    this.#opening ??= this.#openRegion().catch(error => {
      this.#opening = undefined
      const text = `the key-value store cannot be opened: ${String(error)}`
      if (!this.#closing.signal.aborted && !this.#replaced.signal.aborted)
        this.#options.logger.limited('kv', { event: 'kv-unavailable', error: String(error) }, text)
      throw error
    })
    return this.#opening
  }

  async #openRegion(): Promise<OpenStore> {
    if (this.#closing.signal.aborted) throw new Error('the broker is shutting down')
    const { cluster, config, internalTopics } = this.#options
    const partition = cluster.partitions.require(KV_TOPIC, 0)
    this.#partition = partition
    this.#replaced = new AbortController()
    const signal = AbortSignal.any([this.#closing.signal, this.#replaced.signal])
    const engine = await this.#openEngine(partition)
    const log = internalTopics.logOf(partition, {
      serve: async question => (await this.#open()).store.answer(question).catch(askNextLeader),
      jump: async () => (await this.#open()).store.region.skipLostRevisions(),
    })
    const engines = async () => [engine, ...((await this.regionReplicas?.engines()) ?? [])]
    const eraser = new KvEraser({ ...this.#options, engines })
    try {
      const logBytesMin = config.value('loggerhead.kv.log.bytes')
      const options = {
        ...this.#options,
        log: new PartitionRegionLog(log),
        engine,
        timeoutMs: TIMEOUT_MS,
        logBytesMin,
      }
      const onFailed = (error: Error) => this.#recordFailure(error, partition)
      const region = await RegionReplica.open({ ...options, onFailed }, signal)
      this.#startSyncs(engine)
      eraser.add(region, partition.log)
      const space = this.#watchSpace(region, partition)
      const regions = this.#openRegions(eraser, {
        root: region,
        rootLog: options.log,
        rootHasRoom: bytes => space.size.add(bytes),
        rootShares: space.size.shares,
      })
      const store = new KvStore({
        ...this.#options,
        region,
        regions,
        limits: this.#limits,
        space,
        defragment: () => eraser.eraseNow(),
      })
      const replica = replicaOf(store, partition, this.#options)
      region.observe(this.activity)
      const compaction = this.#compactByItself(store)
      this.replica = replica
      this.onOpen.notify(replica)
      return { replica, store, engine, log, space, eraser, compaction }
    } catch (error) {
      if (Error.isError(error)) this.#recordFailure(error, partition)
      this.#syncs?.stop()
      eraser.close()
      log.close()
      await engine.close().catch(() => {}) // it may be the engine that has failed
      throw error
    }
  }

  #compactByItself(store: KvStore): AutoCompaction | undefined {
    const { config, agreement, clock } = this.#options
    const retention = () => agreement.all.map(kvRetentionOf).reduce(longerRetention)
    return (
      kvRetentionOf(config) &&
      new AutoCompaction({ store, clock, tasks: this.#options.tasks, retention, holds: this.holds })
    )
  }

  #openRegions(
    eraser: KvEraser,
    root: Pick<RegionsOptions, 'root' | 'rootLog' | 'rootHasRoom' | 'rootShares'>,
  ): Regions {
    const { network, activity } = this
    const isAutomatic = this.#options.config.value('loggerhead.kv.regions.mode') === 'auto'
    const regions = new Regions({ ...this.#options, ...root, network, isAutomatic })
    this.#regions = regions
    this.regionReplicas = new RegionReplicas({
      ...this.#options,
      regions,
      activity,
      eraser,
      quota: this.#limits.max.quota,
      timeoutMs: TIMEOUT_MS,
    })
    return regions
  }

  #watchSpace(region: RegionReplica, { log }: Partition): KvSpaceMonitor {
    const { clock, cluster, space, limitHits } = this.#options
    return new KvSpaceMonitor({
      region,
      limits: this.#limits,
      clock,
      tasks: this.#options.tasks,
      memberId: BigInt(memberIdOf(cluster.nodeId)),
      isDiskFull: () => space.refusalOf(log.root) !== undefined,
      onDiskFull: () => limitHits.record('loggerhead.disk.reserve.bytes'),
    })
  }

  /** Opens the engine. If it is damaged, it is removed, and filled again from the log. */
  async #openEngine(partition: Partition): Promise<KeyValueEngine> {
    const { config, directories, clock } = this.#options
    const disk = diskOf(directories, partition.log.root)
    const folder = folderOf(partition)
    const kind = config.value('loggerhead.offsets.engine') as EngineKind
    const memoryBytes = config.value('loggerhead.kv.memory.bytes')
    const open = () => openEngine(kind, { disk, clock, folder, memoryBytes })
    if (this.#damage) await this.#discardEngine(partition, this.#damage)
    try {
      return await open()
    } catch (error) {
      if (!(error instanceof CorruptionError)) throw error
      await this.#discardEngine(partition, error)
      return open()
    }
  }

  /** Removes a damaged engine. Throws if the log is damaged, too: then the engine may be all that is left. */
  async #discardEngine(partition: Partition, damage: Error): Promise<void> {
    const { directories, logger } = this.#options
    for await (const _ of readCommittedRecords(partition, 0)); // this verifies the checksums
    const text = 'the state of the key-value store is corrupt and is being rebuilt from its log'
    logger.warn({ event: 'kv-rebuilt', error: damage.message }, text)
    await diskOf(directories, partition.log.root).removeDirectory(folderOf(partition))
    this.#damage = undefined
  }

  /** Makes the state durable now and then, so that a start after a crash has less to repeat. */
  #startSyncs(engine: KeyValueEngine): void {
    const { clock, tasks } = this.#options
    this.#syncs = tasks.start('kv-sync', { everyMs: SYNC_MS, signal: this.#closing.signal }, async () => {
      const began = clock.mono()
      await engine.sync().finally(() => this.activity.syncSeconds.observe((clock.mono() - began) / 1_000))
    })
  }
}

const TIMEOUT_MS = 7_000
/** Time until a store that has failed is opened again, unless only its engine was damaged. */
const RESTART_MS = 30_000

function replicaOf(store: KvStore, partition: Partition, options: KvNodeOptions): KvReplica {
  const { cluster, directories } = options
  const findTopic = () => cluster.metadata.findTopicById(partition.topicId)
  return {
    store,
    get term() {
      return partition.leaderEpoch
    },
    get leaderId() {
      const topic = findTopic()
      return topic ? cluster.leadershipOf(topic, 0).leaderId : -1
    },
    get journalSyncSeconds() {
      return directories.find(({ root }) => root === partition.log.root)?.journal.syncSeconds
    },
    transferLeadership(nodeId) {
      const topic = findTopic()
      const { leaders, transfers } = cluster.quorum?.replicas ?? {}
      const claim = topic && leaders?.find(logIdentityOf(topic, 0))
      if (claim) transfers?.ask([claim], nodeId)
    },
  }
}

/** Returns the folder of the engine. */
function folderOf({ log }: Partition): string {
  return `${log.root}/${KV_ENGINE_FOLDER}`
}

/** A store that has closed may still lead for a moment. Its caller then tries again. */
function askNextLeader(error: unknown): never {
  throw isKvError(error, 'STOPPED') ? new KafkaError('NOT_COORDINATOR') : error
}
