/**
 * The regions of the store on one broker. It connects the broker's parts, which route and coordinate, with
 * the servers of its replicas. Until the first split, nothing here runs.
 *
 *     KvStore ─► RegionTransactions, RoutedView ─► RegionRouter ─► RegionServer (leader) ─► Sequencer ─► log
 */
import type { BackgroundTask, BackgroundTasks } from '../../base/background-tasks.ts'
import type { RpcCaller } from '../../base/rpc.ts'
import { KvError } from '../errors.ts'
import { resolvedRevisionOf } from '../machine/locks.ts'
import { ROOT_REGION } from '../machine/region-map.ts'
import { spanOfLease } from '../machine/root-commands.ts'
import { type KvSpan, leaseKey } from '../mvcc/keys.ts'
import { contains } from '../mvcc/spans.ts'
import type { RegionLog } from '../replica/region-log.ts'
import type { RegionReplica } from '../replica/region-replica.ts'
import { RegionMaintenance } from './region-maintenance.ts'
import { RegionOperations, type RegionOperationsOptions } from './region-operations.ts'
import { afterCommit, RegionRouter, requireRegionResult } from './region-router.ts'
import { RegionServer, type RegionServerOptions } from './region-server.ts'
import { RegionTransactions } from './region-transactions.ts'
import { type KeyListing, RoutedView } from './routed-reads.ts'
import { SplitMergePolicy } from './split-merge-policy.ts'
import { TwoPhaseCommitter } from './two-phase-committer.ts'

export interface RegionsOptions extends Omit<RegionOperationsOptions, 'commits'> {
  readonly tasks: BackgroundTasks
  readonly rootLog: RegionLog
  readonly rootHasRoom: RegionServerOptions['hasRoom']
  readonly rootShares?: RegionServerOptions['shares']
  /** Whether regions split and merge by the policy. */
  readonly isAutomatic: boolean
}

const POLICY_MS = 1_000
const DECISIONS_MS = 1_000
const LEASES_MS = 100
const REPAIR_MS = 1_000
const COMPACTION_MS = 5_000
const COMPARE_MS = 15_000

export class Regions {
  readonly router: RegionRouter
  readonly transactions: RegionTransactions
  readonly admin: RegionOperations
  readonly #options: RegionsOptions
  readonly #commits: TwoPhaseCommitter
  readonly #janitor: RegionMaintenance
  readonly #servers = new Map<number, RegionServer>()
  #policy = new SplitMergePolicy()
  readonly #closing = new AbortController()
  #hasRounds = false
  /** The regions that differed from the map at the last comparison, and those that did at the last two. */
  #differing = { once: [] as number[], twice: [] as number[] }

  constructor(options: RegionsOptions) {
    const { root, rootLog, clock, network } = options
    this.#options = options
    this.router = new RegionRouter(options)
    const commits = new TwoPhaseCommitter(this.router, clock, network.nodeId)
    this.#commits = commits
    this.transactions = new RegionTransactions(root, commits, clock)
    this.admin = new RegionOperations({ ...options, commits })
    this.#janitor = new RegionMaintenance({ root, commits, transactions: this.transactions, clock })
    this.add({
      id: ROOT_REGION,
      region: root,
      log: rootLog,
      hasRoom: options.rootHasRoom,
      shares: options.rootShares,
    })
    root.observe({ onProgress: () => this.#startRounds(), onClosed: () => this.#close() })
    this.#startRounds()
    if (options.isAutomatic)
      options.tasks.start('kv-region-policy', { everyMs: POLICY_MS, signal: this.#closing.signal }, () =>
        this.#followPolicy(),
      )
  }

  /** Whether the store has been split, as far as this broker has applied the root. */
  get isSplit(): boolean {
    return this.#options.root.machine.shard !== undefined
  }

  /** The newest revision of which this broker knows. The store must be split. */
  get revision(): number {
    this.router.observe(this.#servers.get(ROOT_REGION)?.oracleRevision ?? 0)
    return this.router.revision
  }

  /** Names the regions whose keys differ from the map. Only the leader of the root knows them. */
  get problem(): string | undefined {
    const { twice } = this.#differing
    if (twice.length === 0 || !this.isSplit || !this.#options.root.isLeading) return undefined
    return `the keys of region ${twice.join(', ')} differ from the map: see loggerhead kv region list. If a forced recovery has lost a split or a merge, restore a snapshot`
  }

  /** The regions in numbers, for the metrics of one broker. */
  get stats() {
    const led = [...this.#servers.values()].filter(({ region }) => region.isLeading).map(one => one.lockStats)
    return {
      regions: this.isSplit ? this.router.lastMap.pieces.length : 1,
      /** Regions that this broker leads. The next three figures are about those. */
      leading: led.length,
      locks: led.reduce((sum, { locks }) => sum + locks, 0),
      oldestLockMs: Math.max(0, ...led.map(one => one.oldestLockMs)),
      /** Largest number of revisions by which a lock holds back the resolved revision of a region. */
      resolvedLag: Math.max(0, ...led.map(one => one.resolvedLag)),
      /** Hand-overs that this broker has run since its start. */
      migrations: this.admin.migrations,
      retries: this.router.retries,
    }
  }

  /** Serves a replica of a region until it is closed. */
  add(replica: Pick<RegionServerOptions, 'id' | 'region' | 'log' | 'hasRoom' | 'shares'>): void {
    const { id, region } = replica
    const { clock, isAutomatic: reports } = this.#options
    const onReport: RegionServerOptions['onReport'] = report => this.#policy.onReport(report, clock.mono())
    const server = new RegionServer({
      ...this.#options,
      ...replica,
      commits: this.#commits,
      reports,
      onReport,
    })
    this.#servers.set(id, server)
    region.observe({ onClosed: () => this.#servers.get(id) === server && this.#servers.delete(id) })
  }

  /** Whether the oracle may be asked, as far as this broker knows. */
  get hasOracle(): boolean {
    return this.#options.network.leaderOf(ROOT_REGION) >= 0
  }

  /** Returns the server of a region, if this broker has an open replica. */
  serverOf(region: number): RegionServer | undefined {
    return this.#servers.get(region)
  }

  /** Returns this broker's replica of a span, and the revision up to which it can be read at once. */
  findLocal(span: KvSpan): { readonly region: RegionReplica; readonly revision: number } | undefined {
    const region = this.#servers.get(this.router.lastMap.ownerOf(span.from).region)?.region
    const { shard, revision = 0 } = region?.machine ?? {}
    if (
      !region ||
      !shard?.owned ||
      shard.generation !== this.router.generation ||
      !contains(shard.owned, span)
    )
      return undefined
    return { region, revision: resolvedRevisionOf(shard, [span], revision) }
  }

  get compactedRevision(): number {
    return this.#options.root.machine.shard?.compactedRevision ?? 0
  }

  /** Compacts the store, and returns its revision. With `isPhysical`, waits for the regions. */
  async compact(revision: number, isPhysical = false): Promise<number> {
    const { router } = this
    const result = await router.repeat(() =>
      router.propose(ROOT_REGION, { compactStore: { revision } }).then(requireRegionResult),
    )
    router.observe(result.revision)
    if (isPhysical)
      await this.#janitor.compactRegions(revision, true).catch(error => Promise.reject(afterCommit(error)))
    return result.revision
  }

  /** Compacts the whole past and ends all watches. A region has lost changes that clients have seen. */
  async forgetPast(): Promise<void> {
    const { router } = this
    await router.repeat(async () => {
      const compactStore = { revision: await router.take(1), followsLoss: true }
      requireRegionResult(await router.propose(ROOT_REGION, { compactStore }))
    })
  }

  /** Yields the keys of a lease that this broker knows. */
  async *keysOf(lease: bigint): AsyncIterable<Buffer[]> {
    const span = await this.#spanOf(lease)
    if (span) yield* new RoutedView(this.router, await this.router.now()).keysOf(lease, span)
  }

  /** Like `keysOf`, but returns a function that yields the same keys each time. */
  async listKeysOf(lease: bigint, caller: RpcCaller | undefined): Promise<KeyListing> {
    const span = await this.#spanOf(lease)
    if (!span) return () => []
    const { revision } = await this.router.now()
    return new RoutedView(this.router, { revision, keysOnly: true, caller }).listKeysOf(lease, span)
  }

  async #spanOf(lease: bigint): Promise<KvSpan | undefined> {
    const stored = await this.#options.root.machine.atOnce(async engine => engine.get(leaseKey(lease)))
    return stored && spanOfLease(stored)
  }

  #startRounds(): void {
    if (!this.isSplit) return
    this.router.map().catch(() => {}) // for `lastMap`
    if (this.#hasRounds) return
    this.#hasRounds = true
    this.#every('kv-region-decisions', DECISIONS_MS, task => this.#janitor.finishDecisions(task))
    this.#every('kv-region-leases', LEASES_MS, task => this.#janitor.endLeases(task))
    this.#every('kv-region-repair', REPAIR_MS, () => this.#janitor.repair())
    this.#every('kv-region-compaction', COMPACTION_MS, () => this.#janitor.followCompaction())
    this.#every('kv-region-map-check', COMPARE_MS, () => this.#compareWithMap())
  }

  /** A hand-over lets a region differ for a moment, so only a second finding counts. */
  async #compareWithMap(): Promise<void> {
    const answered = (await this.admin.list()).filter(({ bytes }) => bytes !== undefined)
    const once = answered.flatMap(({ id, problem }) => (problem ? id : []))
    this.#differing = { once, twice: once.filter(id => this.#differing.once.includes(id)) }
  }

  /** Runs some work again and again, whenever this broker leads the root of a split store. */
  #every(name: `kv-region-${string}`, everyMs: number, run: (task: BackgroundTask) => Promise<void>): void {
    const { tasks, root } = this.#options
    tasks.start(name, { everyMs, signal: this.#closing.signal }, async task => {
      if (root.isLeading && this.isSplit) await run(task)
    })
  }

  async #followPolicy(): Promise<void> {
    const { root, clock, logger } = this.#options
    if (!root.isLeading) {
      this.#policy = new SplitMergePolicy()
      return
    }
    const { pieces } = await this.router.map()
    // A leader reports only news, so a new leader of the root asks for the rest.
    const unknown = pieces.filter(({ region }) => !this.#policy.knows(region))
    const ask = async (region: number) =>
      this.#policy.onReport(await this.admin.describe(region), clock.mono())
    await Promise.allSettled(unknown.map(({ region }) => ask(region)))
    const step = this.#policy.next(pieces, clock.mono())
    if (!step) return
    const changed = 'split' in step ? [this.router.lastMap.ownerOf(step.split).region] : step.merge
    try {
      await ('split' in step ? this.admin.split(step.split) : this.admin.merge(...step.merge))
    } catch (error) {
      if (!(error instanceof KvError)) throw error
      const text = `the regions of the key-value store are left unchanged for now: ${error.message}`
      logger.limited('kv-policy', { event: 'kv-not-handed-over', error: error.message }, text)
    } finally {
      for (const region of changed) this.#policy.forget(region)
    }
  }

  #close(): void {
    this.router.isClosed = true
    this.#closing.abort()
  }
}
