/**
 * Implements the engine's interface: reads, writes, scans and snapshots. `lsm.ts` describes how the parts of
 * the tree work together.
 *
 * Invariants:
 * - Readers see either all operations of a batch or none. `#sequence` increases only after the whole batch is
 *   in the active memtable.
 * - A batch is appended to the log before it is added to a memtable. Both get batches in the same order.
 */
import { invariant } from '../../base/assert.ts'
import { operationBytes, requireSizes } from '../engine/operation-sizes.ts'
import {
  EngineFailedError,
  type EngineOperation,
  type EngineRange,
  type EngineScan,
  type EngineSnapshot,
  type EngineStats,
  type KeyValueEngine,
  NO_VALUE,
  type ScanOptions,
} from '../engine.ts'
import type { LsmShape } from '../engine-shape.ts'
import type { BatchLog } from '../wal/batch-log.ts'
import { WalFailedError } from '../wal/wal.ts'
import type { Arena } from './arena.ts'
import { EmptyRanges } from './empty-ranges.ts'
import type { LsmContext } from './lsm-context.ts'
import { LsmMaintenance } from './lsm-maintenance.ts'
import { type LsmSettings, levelLimitsOf, tableSizesOf } from './lsm-options.ts'
import { LsmScan, type ScanSource } from './lsm-scan.ts'
import type { Memtable } from './memtable.ts'
import { Memtables } from './memtables.ts'
import { SkipListCursor } from './skip-list.ts'
import { type LsmReadPoint, SnapshotList } from './snapshot-list.ts'
import { hashKey } from './table/bloom-filter.ts'
import type { KeySpan } from './table/range-tombstones.ts'
import type { LsmVersion, SortedRun } from './version.ts'
import type { VersionSet } from './version-set.ts'
import { WriteController } from './write-controller.ts'

/** The state of the tree after the log was replayed at startup. */
export interface RecoveredLsm {
  log: BatchLog
  arena: Arena
  /** Memtables, oldest first. New writes go to the last one. */
  memtables: readonly Memtable[]
  /** Sequence number of the newest operation. */
  sequence: number
}

export class LsmEngine implements KeyValueEngine {
  readonly #settings: LsmSettings
  readonly #context: LsmContext
  readonly #levels: VersionSet
  readonly #log: BatchLog
  readonly #arena: Arena
  readonly #memtables: Memtables
  readonly #snapshots = new SnapshotList()
  readonly #empty = new EmptyRanges()
  readonly #maintenance: LsmMaintenance
  readonly #gate: WriteController
  /** Sequence number of the newest operation that readers can see. */
  #sequence: number
  #closing: Promise<void> | undefined
  #isClosed = false
  #writtenBytes = 0
  #reads = 0

  constructor(settings: LsmSettings, context: LsmContext, levels: VersionSet, recovered: RecoveredLsm) {
    const { clock, level0Tables } = settings
    this.#settings = settings
    this.#context = context
    this.#levels = levels
    this.#log = recovered.log
    this.#arena = recovered.arena
    this.#sequence = recovered.sequence
    const memtables = new Memtables(recovered.memtables)
    this.#memtables = memtables
    this.#maintenance = new LsmMaintenance({
      clock,
      context,
      levels,
      memtables,
      log: recovered.log,
      snapshots: this.#snapshots,
      sizes: tableSizesOf(settings),
      limits: levelLimitsOf(settings),
    })
    this.#gate = new WriteController({
      clock,
      memtables,
      levels,
      maintenance: this.#maintenance,
      level0Tables,
    })
    if (memtables.active.bytes >= settings.memtableBytes) memtables.rotate()
    if (memtables.fullCount > 0) this.#maintenance.start()
  }

  get(key: Buffer): Buffer | undefined | Promise<Buffer | undefined> {
    this.#requireOpen()
    return this.#find(key, undefined)
  }

  async write(batch: readonly EngineOperation[], options?: { durable?: boolean }): Promise<void> {
    this.#requireWritable()
    requireSizes(batch)
    invariant(this.#log.isKept || !options?.durable, 'without a log, sync makes durable')
    const operations = batch.length
    let bytes = 0
    for (const operation of batch) bytes += operationBytes(operation)
    const flushesSoon = this.#freesTables(batch)
    const encoded = this.#arena.encode(batch)
    const { ref, start, end } = encoded
    // The batch is applied in here, because the answer of the gate comes later. Meanwhile a batch that did
    // not have to wait could overtake this one.
    const append = async () => {
      this.#requireWritable()
      const appended = this.#log.append([ref.buffer.subarray(start, end)], options)
      const walSequence = await appended.catch(asEngineFailure)
      const { active } = this.#memtables
      this.#sequence = active.apply(encoded, this.#sequence, this.#empty.isEmpty ? undefined : this.#empty)
      active.walEnd = walSequence + 1
    }
    try {
      await (this.#gate.isOpen ? append() : this.#gate.enter(append))
    } finally {
      ref.release()
    }
    this.#writtenBytes += bytes
    if (flushesSoon || this.#memtables.active.bytes >= this.#settings.memtableBytes) this.#rotate()
    const pause = this.#gate.leave(operations)
    if (pause) await pause
  }

  async sync(): Promise<void> {
    this.#requireWritable()
    if (this.#log.isKept) await this.#log.sync().catch(asEngineFailure)
    else await this.#flushAll()
  }

  async erase(): Promise<void> {
    const sequence = this.#sequence
    const steps = [
      () => this.#log.endSegment().catch(asEngineFailure),
      () => this.#coverEmptyBatches(),
      () => this.#flushAll(),
      () => this.#log.release(this.#levels.walStart),
      () => this.#maintenance.erase(sequence),
      () => this.#maintenance.forgetReplaced(),
    ]
    // An erasure takes long, so the owner may close the engine without waiting for it.
    const requireUnclosed = () => {
      if (this.#closing) throw new Error('the storage engine was closed before the erasure was complete')
    }
    for (const step of steps) {
      requireUnclosed()
      this.#requireWritable()
      await step().finally(requireUnclosed)
    }
  }

  scan(range: EngineRange, options?: ScanOptions): EngineScan {
    this.#requireOpen()
    return this.#scan(range, options, this.#now())
  }

  snapshot(): EngineSnapshot {
    this.#requireOpen()
    const moment = this.#now()
    this.#snapshots.open(moment)
    return {
      get: key => this.#find(key, moment),
      scan: (range, options) => this.#scan(range, options, moment),
      release: () => invariant(this.#snapshots.close(moment), 'a snapshot is released once'),
    }
  }

  stats(): EngineStats {
    const { cache, counters } = this.#context
    let batchBytes = 0
    let memtableBytes = 0
    for (const memtable of this.#memtables.all) {
      batchBytes += memtable.batchBytes
      memtableBytes += memtable.memoryBytes
    }
    return {
      openSnapshots: this.#snapshots.count,
      writtenBytes: this.#writtenBytes,
      diskWrittenBytes: this.#log.counters.bytes + this.#levels.writtenBytes,
      reads: this.#reads,
      diskReads: counters.diskReads,
      diskBytes: this.#levels.diskBytes + batchBytes,
      memoryBytes: cache.bytes + this.#levels.memoryBytes + memtableBytes,
      cacheHits: cache.counters.hits,
      cacheMisses: cache.counters.misses,
      cacheEvictions: cache.counters.evictions,
      writeBacks: 0,
    }
  }

  shape(): LsmShape {
    return {
      kind: 'lsm',
      memtableBytes: this.#memtables.all.map(({ bytes }) => bytes),
      memtableBytesMax: this.#settings.memtableBytes,
      ...this.#maintenance.describeLevels(),
    }
  }

  close(): Promise<void> {
    this.#closing ??= this.#close()
    return this.#closing
  }

  async #close(): Promise<void> {
    // With everything in tables, the next start need not replay the log, and notices if a file is missing. If
    // the flush fails, the error is ignored: the batches are in the log, or the owner of a tree without a log
    // can write them again.
    if (!this.#maintenance.failure) await this.#flushAll().catch(() => {})
    this.#isClosed = true
    await this.#maintenance.close()
    await this.#log.close()
    await this.#levels.close()
  }

  #requireOpen(): void {
    invariant(!this.#isClosed, 'a closed engine is not used')
  }

  #requireWritable(): void {
    this.#requireOpen()
    if (this.#maintenance.failure) throw this.#maintenance.failure
  }

  #now(): LsmReadPoint {
    return { sequence: this.#sequence, ranges: this.#memtables.active.ranges }
  }

  #find(key: Buffer, moment: LsmReadPoint | undefined): Buffer | undefined | Promise<Buffer | undefined> {
    this.#reads++
    return findIn(this.#memtables.all, this.#levels.version, key, moment?.sequence ?? this.#sequence, moment)
  }

  #scan(range: EngineRange, options: ScanOptions | undefined, moment: LsmReadPoint): EngineScan {
    const { version } = this.#levels
    const { sequence } = moment
    const memtables = this.#memtables.all
    const runs: SortedRun[] = []
    version.retain()
    for (const memtable of memtables) {
      memtable.retain()
      const ranges = memtable.rangesAt(moment)
      runs.push({
        cursor: new SkipListCursor(memtable.entries),
        deleted: ranges.isEmpty ? undefined : ranges,
      })
    }
    runs.push(...version.runs(range, options?.fillsCache))
    const source: ScanSource = {
      runs,
      sequence,
      clock: this.#settings.clock,
      values: this.#context.values,
      empty: this.#empty,
      find: key => findIn(memtables, version, key, sequence, moment),
      mayHaveNewerPut: span => this.#mayHavePutAfter(sequence, span),
      release: () => {
        for (const memtable of memtables) this.#memtables.release(memtable)
        void version.release()
      },
      count: (entries: number) => {
        this.#reads += entries
      },
    }
    return new LsmScan(source, range, options)
  }

  /** Returns false if it is certain that no key in a span was put after a sequence number. */
  #mayHavePutAfter(sequence: number, span: KeySpan): boolean {
    if (this.#levels.lastSequence > sequence) return true
    return this.#memtables.all.some(memtable => memtable.hasPutAfter(sequence, span))
  }

  /**
   * Returns true if the memtable should be flushed early. This is the case if the batch deletes all keys of a
   * table, because the disk space of this table can be freed only after the delete is flushed. Returns false
   * if other flushes or compactions are already due.
   */
  #freesTables(batch: readonly EngineOperation[]): boolean {
    const { version, level0Tables } = this.#levels
    if (this.#memtables.fullCount > 0 || level0Tables >= this.#settings.level0Tables) return false
    return batch.some(operation => operation.type === 'deleteRange' && version.hasTableIn(operation))
  }

  /** Replaces the active memtable with an empty one, and starts to flush the full one. */
  #rotate(): void {
    this.#memtables.rotate()
    this.#empty.sweep()
    this.#maintenance.start()
  }

  /** A memtable with only empty batches is never flushed, so they would keep their segment of the log. */
  async #coverEmptyBatches(): Promise<void> {
    const { batchBytes, walEnd } = this.#memtables.active
    if (batchBytes > 0 || walEnd === this.#levels.walStart) return
    await this.write([{ type: 'deleteRange', from: NO_VALUE, to: NO_VALUE }])
  }

  /** Flushes all entries that are in memory at the time of the call. */
  async #flushAll(): Promise<void> {
    // On a full disk, each try would otherwise add a full memtable, until the gate refuses all writes.
    if (this.#memtables.fullCount > 1) await this.#flushFull()
    if (this.#memtables.active.batchBytes > 0) this.#rotate()
    await this.#flushFull()
  }

  async #flushFull(): Promise<void> {
    const newestFull = this.#memtables.all[1]
    if (!newestFull) return
    const { lastSequence } = newestFull
    while (this.#levels.lastSequence < lastSequence) await this.#maintenance.nextProgress()
  }
}

/**
 * Returns the value that a key had when `sequence` was the newest sequence number. If that is in the past,
 * `moment` must be given. Searches memtables and tables from newest to oldest, and stops at the first match.
 * This is the hot path of every `get`.
 */
function findIn(
  memtables: readonly Memtable[],
  version: LsmVersion,
  key: Buffer,
  sequence: number,
  moment?: LsmReadPoint,
): Buffer | undefined | Promise<Buffer | undefined> {
  const hash = hashKey(key)
  for (let i = 0; i < memtables.length; i++) {
    const memtable = memtables[i]!
    const cover = (moment ? memtable.rangesAt(moment) : memtable.ranges).cover(key)
    if (memtable.find(key, hash, sequence))
      return memtable.foundSequence < cover ? undefined : memtable.foundValue()
    if (cover > 0) return undefined
  }
  return version.find(key, hash, sequence)
}

function asEngineFailure(error: unknown): never {
  throw error instanceof WalFailedError ? new EngineFailedError(error) : error
}
