/**
 * Reads the history of tiered partitions, on leaders and on followers. A read never waits for the store: it
 * returns what the caches have, or begins a load and says when to try again. So a slow store holds neither
 * response memory nor the other partitions of a request.
 *
 * Invariants:
 * - A load goes on when nobody waits for it any more, so a slow store still makes progress.
 * - A missing or damaged object is KAFKA_STORAGE_ERROR and a problem for the health check. It is never
 *   OFFSET_OUT_OF_RANGE, after which clients would skip or repeat records. The same holds for records that
 *   another cluster has removed, and that cluster's own records are never served.
 * - A load that has failed is tried again only after a back-off, however often clients ask.
 */
import type { Clock, Timer } from '../../base/clock.ts'
import { CorruptionError } from '../../base/disk.ts'
import type { Logger } from '../../base/logger.ts'
import { isObjectMissing, ObjectStoreError } from '../../base/objects/object-store.ts'
import { Semaphore } from '../../base/semaphore.ts'
import {
  emptySlice,
  type PartitionSlice,
  type PendingRemoteRead,
  type ReadableTier,
  type ReadBounds,
  type RemoteReader,
  type TieredReplica,
} from '../../cluster/partitions/remote-reader.ts'
import { KafkaError } from '../../protocol/errors.ts'
import type { RecordSource, TimestampedOffset } from '../../storage/log/timestamp-search.ts'
import {
  blockRangesFrom,
  isFirstBlockIntact,
  manifestOf,
  type RemoteHistory,
  type RemoteSlice,
  readBlockRange,
} from '../format/chunks.ts'
import type { PieceCache } from '../format/piece-cache.ts'
import type { RemotePartition } from '../format/remote-partition.ts'
import { RemoteReadAhead } from '../format/remote-read-ahead.ts'
import { findRemoteAt, findRemoteLargest, type RemoteSearch } from '../format/remote-search.ts'
import { findSuccessor, type SuccessorManifest } from './successor-manifest.ts'

export interface RemoteLogReaderOptions {
  readonly cache: PieceCache
  readonly clock: Clock
  readonly logger: Logger
  archiveOf(partition: TieredReplica): RemotePartition
}

interface Problem {
  readonly problem: string
  readonly atMs: number
  /** The load whose success ends the problem. Undefined if the store has failed, which any success ends. */
  readonly key: string | undefined
}

type Found = TimestampedOffset | undefined

const CONCURRENT_LOADS = 32
/** The number of loads that run, wait for their turn, or rest after a failure. */
const LOADS_MAX = 1_000
const SEARCHES_MAX = 20_000
const PLACES_PER_READ = 64
const BACK_OFF_MS = 1_000
/** The time for which a failed read stays a problem, if nobody tries it again. */
const PROBLEM_MS = 600_000

export class RemoteLogReader implements RemoteReader {
  /** Totals since the start, for metrics. */
  readonly counters = { failures: 0 }
  readonly cache: PieceCache
  readonly #options: RemoteLogReaderOptions
  readonly #readAhead: RemoteReadAhead
  readonly #slots = new Semaphore(CONCURRENT_LOADS)
  readonly #loads = new Map<string, PendingRemoteRead>()
  readonly #backOffs = new Set<Timer>()
  readonly #problems = new Map<ReadableTier, Problem>()
  /** The manifests that are read because another cluster has replaced those of these tier records. */
  readonly #successors = new WeakMap<object, SuccessorManifest>()
  #searches = 0
  #isClosed = false

  constructor(options: RemoteLogReaderOptions) {
    this.#options = options
    this.cache = options.cache
    this.#readAhead = new RemoteReadAhead(options.cache)
  }

  /** The partitions whose last reads have failed. */
  get problems(): { subject: string; problem: string }[] {
    this.#forgetOldProblems()
    return Array.from(this.#problems, ([tier, { problem }]) => ({
      subject: tier.partition.log.folder,
      problem,
    }))
  }

  async read(tier: ReadableTier, offset: number, wanted: ReadBounds): Promise<PartitionSlice> {
    const history = this.#historyOf(tier)
    const bounds = { ...wanted, limit: this.#limitOf(tier, wanted.limit) }
    const load = () => {
      const pending = this.#load(tier, String(offset), () => this.#loadAt(tier, offset))
      return { ...emptySlice(offset), pending }
    }
    if (mustCatchUp(tier) || offset < this.#intactFrom(tier)) return load()
    // This broker's record may be older than its local start.
    if (offset >= Math.min(history.endOffset, bounds.limit)) return emptySlice(offset)
    const slice: RemoteSlice = { ...emptySlice(offset), aborted: [] }
    let count = 0
    for (const step of blockRangesFrom(history, offset, this.cache)) {
      count++
      if (!('load' in step) && this.cache.has(step.chunk))
        await readBlockRange(this.cache, step, slice, bounds)
      if (slice.bytes === 0 && ('load' in step || !this.cache.has(step.chunk))) return load()
      if ('load' in step || slice.nextOffset < step.endOffset || count === PLACES_PER_READ) break
    }
    // Compaction has removed all that follows in the bucket. The next read begins in the log.
    if (count === 0) slice.nextOffset = history.endOffset
    if (slice.bytes > 0) this.#readAhead.onRead(history, offset, slice.nextOffset)
    return bounds.listsAborted ? slice : { ...slice, aborted: undefined }
  }

  epochs(tier: ReadableTier) {
    const manifest = manifestOf(this.#historyOf(tier))
    if (mustCatchUp(tier)) return this.#load(tier, 'catch-up', async () => tier.catchUp())
    if (!('load' in manifest))
      return manifest.epochs.filter(({ startOffset }) => startOffset < tier.record.endOffset)
    return this.#load(tier, 'epochs', () => {
      const history = this.#historyOf(tier) // a second attempt needs a newer manifest
      return history.archive.manifest(history.manifest)
    })
  }

  findAt(tier: ReadableTier, records: RecordSource, limit: number, timestamp: number): Promise<Found> {
    return this.#search(tier, records, limit, search => findRemoteAt(search, timestamp))
  }

  findLargest(tier: ReadableTier, records: RecordSource, limit: number, best: Found): Promise<Found> {
    return this.#search(tier, records, limit, search => findRemoteLargest(search, best))
  }

  close(): Promise<void> {
    this.#isClosed = true
    for (const timer of this.#backOffs) timer.cancel()
    return this.cache.close()
  }

  #historyOf({ partition, record, localStart }: ReadableTier): RemoteHistory {
    const endOffset = Math.min(localStart, record.endOffset)
    const manifest = this.#successors.get(record)?.id ?? record.manifest
    return { archive: this.#options.archiveOf(partition), manifest, endOffset }
  }

  /** A successor may have merged a piece with records of its own. */
  #limitOf(tier: ReadableTier, limit: number): number {
    return this.#successors.has(tier.record) ? Math.min(limit, this.#historyOf(tier).endOffset) : limit
  }

  #intactFrom({ record }: ReadableTier): number {
    return this.#successors.get(record)?.intactFrom ?? 0
  }

  #requireIntact(tier: ReadableTier, offset: number): void {
    const intactFrom = this.#intactFrom(tier)
    if (offset < tier.record.startOffset || offset >= intactFrom) return
    throw new Error(
      `another cluster has deleted or compacted the offsets before ${intactFrom}. If it is permanently gone, run: loggerhead remote adopt`,
    )
  }

  async #follow(tier: ReadableTier, missing: string): Promise<void> {
    const { archive, manifest } = this.#historyOf(tier)
    const { record, partition } = tier
    if (manifest !== missing || partition.log.settings.tier?.source) return
    const successor = await findSuccessor(archive, tier, manifest)
    if (!successor) return
    this.#successors.set(record, successor)
    tier.verifiedEnd = undefined
  }

  /** Loads the objects that lead to the batch at an offset, and the chunk that has it. */
  async #loadAt(tier: ReadableTier, offset: number): Promise<void> {
    if (tier.partition.replica.isServing) await tier.catchUp()
    this.#requireIntact(tier, offset)
    const history = this.#historyOf(tier)
    while (offset >= tier.record.startOffset && offset < history.endOffset) {
      const [step] = blockRangesFrom(history, offset, this.cache)
      if (!step) return
      if ('load' in step) {
        await step.load()
        continue
      }
      await this.cache.load(step.chunk)
      // A read that finds damage only drops the chunk, because the cache may be at fault. Here it is the
      // store.
      const bytes = this.cache.peek(step.chunk)
      if (!bytes || isFirstBlockIntact(step, bytes)) return
      this.cache.drop(step.chunk)
      const [url, { position }] = [
        `${step.chunk.store.url}/${step.chunk.name}`,
        step.index.blocks[step.first]!,
      ]
      throw new CorruptionError(url, position, 'block checksum mismatch')
    }
  }

  /** Begins a load, unless it is under way or has just failed. At the limit, the caller waits for another. */
  #load(tier: ReadableTier, what: string, run: () => Promise<unknown>): PendingRemoteRead {
    const key = `${tier.partition.topicId} ${tier.partition.index} ${what}`
    const known = this.#loads.get(key)
    if (known) return known
    if (this.#loads.size >= LOADS_MAX) return { retry: this.#loads.values().next().value!.retry }
    const retry = this.#attempt(tier, key, () => this.#slots.run(run)).then(
      () => void this.#loads.delete(key),
      error => this.#backOff(key, error),
    )
    this.#loads.set(key, { retry })
    return { retry }
  }

  #backOff(key: string, error: KafkaError): void {
    const { promise: retry, resolve } = Promise.withResolvers<void>()
    this.#loads.set(key, { retry, error })
    if (this.#isClosed) return
    const end = () => {
      this.#backOffs.delete(timer)
      this.#loads.delete(key)
      resolve()
    }
    const timer = this.#options.clock.after(BACK_OFF_MS, end, 'remote-read-back-off')
    this.#backOffs.add(timer)
  }

  async #search(
    tier: ReadableTier,
    records: RecordSource,
    limit: number,
    run: (search: RemoteSearch) => Promise<Found>,
  ) {
    if (this.#searches >= SEARCHES_MAX)
      throw new KafkaError('OFFSET_NOT_AVAILABLE', 'too many offset lookups are waiting for the object store')
    this.#searches++
    const request = <T>(get: () => Promise<T>) => this.#slots.run(get)
    try {
      return await this.#attempt(tier, 'search', () => {
        this.#requireIntact(tier, tier.record.startOffset)
        return run({ history: this.#historyOf(tier), records, limit: this.#limitOf(tier, limit), request })
      })
    } finally {
      this.#searches--
    }
  }

  /** Runs work that needs the store, and again if an old tier record has made it fail. */
  async #attempt<T>(tier: ReadableTier, key: string, work: () => Promise<T>): Promise<T> {
    for (;;) {
      const [{ manifest }, { startOffset }] = [this.#historyOf(tier), tier.record]
      try {
        const result = await work()
        if ((this.#problems.get(tier)?.key ?? key) === key) this.#problems.delete(tier)
        return result
      } catch (error) {
        if (isObjectMissing(error)) await tier.refresh().catch(() => {})
        if (isObjectMissing(error)) await this.#follow(tier, manifest).catch(() => {})
        const isStale = this.#historyOf(tier).manifest !== manifest || tier.record.startOffset !== startOffset
        if (!isObjectMissing(error) || !isStale) throw this.#report(tier, key, error as Error)
      }
    }
  }

  /** Returns the error for the client, which names no object. */
  #report(tier: ReadableTier, key: string, error: Error): KafkaError {
    const { clock, logger } = this.#options
    const { log } = tier.partition
    if (this.#isClosed || log.isClosed)
      return new KafkaError('NOT_LEADER_OR_FOLLOWER', `${log.folder} is closed`)
    // Without a controller, a new leader cannot catch up. Consumers give up on REQUEST_TIMED_OUT in a fetch.
    if (error instanceof KafkaError)
      return error.error === 'KAFKA_STORAGE_ERROR' || error.error === 'INVALID_RECORD'
        ? error
        : new KafkaError('OFFSET_NOT_AVAILABLE', error.message)
    const isOutage = error instanceof ObjectStoreError && !isObjectMissing(error)
    const problem = `cannot read records from the bucket: ${error.message}`
    this.counters.failures++
    this.#problems.delete(tier)
    this.#problems.set(tier, { problem, atMs: clock.mono(), key: isOutage ? undefined : key })
    this.#forgetOldProblems()
    const fields = { event: 'remote-read-failed', partition: log.folder, error: error.message }
    logger.limited(
      `remote-read-failed ${isOutage}`,
      fields,
      `${log.folder}: ${problem}`,
      isOutage ? 'warn' : 'error',
    )
    return new KafkaError('KAFKA_STORAGE_ERROR', 'cannot read the records from the object store')
  }

  #forgetOldProblems(): void {
    for (const [tier, { atMs }] of this.#problems) {
      if (this.#options.clock.mono() - atMs < PROBLEM_MS) return
      this.#problems.delete(tier)
    }
  }
}

/** Returns whether the tier record of a leader may still be too old for its clients. */
function mustCatchUp(tier: ReadableTier): boolean {
  const catchingUp = tier.partition.replica.isServing ? tier.catchUp() : undefined
  catchingUp?.catch(() => {}) // the load that waits for it reports a failure
  return catchingUp !== undefined
}
