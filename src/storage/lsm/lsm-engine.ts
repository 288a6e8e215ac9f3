/**
 * Implements the engine's interface: reads, writes, scans and snapshots. `lsm.ts` describes how the parts of
 * the tree work together.
 *
 * Invariants:
 * - Readers see either all operations of a batch or none. `#sequence` increases only after the whole batch is
 *   in the active memtable.
 * - A batch is appended to the log before it is added to a memtable. Both get batches in the same order.
 */
import { assert } from '../../base/assert.ts'
import { operationBytes, requireSizes } from '../engine/operation-sizes.ts'
import {
  EngineFailedError,
  type EngineStats,
  type KeyRange,
  type KeyValueEngine,
  type Operation,
  type Scan,
  type ScanOptions,
  type Snapshot,
} from '../engine.ts'
import type { BatchLog } from '../wal/batch-log.ts'
import { WalFailedError } from '../wal/wal.ts'
import type { Arena } from './arena.ts'
import type { Levels } from './levels.ts'
import type { LsmContext } from './lsm-context.ts'
import { type LsmSettings, levelLimitsOf, tableSizesOf } from './lsm-options.ts'
import { LsmScan } from './lsm-scan.ts'
import { Maintenance } from './maintenance.ts'
import type { Memtable } from './memtable.ts'
import { Memtables } from './memtables.ts'
import { SkipListCursor } from './skip-list.ts'
import { Snapshots } from './snapshots.ts'
import { hashKey } from './table/bloom-filter.ts'
import { WriteGate } from './write-gate.ts'

/** The state of the tree after the log was replayed at startup. */
export interface Recovered {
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
  readonly #levels: Levels
  readonly #log: BatchLog
  readonly #arena: Arena
  readonly #memtables: Memtables
  readonly #snapshots = new Snapshots()
  readonly #maintenance: Maintenance
  readonly #gate: WriteGate
  /** Sequence number of the newest operation that readers can see. */
  #sequence: number
  #closing: Promise<void> | undefined
  #isClosed = false
  #writtenBytes = 0
  #reads = 0

  constructor(settings: LsmSettings, context: LsmContext, levels: Levels, recovered: Recovered) {
    const { clock, level0Tables } = settings
    this.#settings = settings
    this.#context = context
    this.#levels = levels
    this.#log = recovered.log
    this.#arena = recovered.arena
    this.#sequence = recovered.sequence
    const memtables = new Memtables(recovered.memtables)
    this.#memtables = memtables
    this.#maintenance = new Maintenance({
      clock,
      context,
      levels,
      memtables,
      log: recovered.log,
      snapshots: this.#snapshots,
      sizes: tableSizesOf(settings),
      limits: levelLimitsOf(settings),
    })
    this.#gate = new WriteGate({ clock, memtables, levels, maintenance: this.#maintenance, level0Tables })
    if (memtables.active.bytes >= settings.memtableBytes) memtables.rotate()
    if (memtables.fullCount > 0) this.#maintenance.start()
  }

  get(key: Buffer): Buffer | undefined | Promise<Buffer | undefined> {
    this.#requireOpen()
    return this.#find(key, this.#sequence)
  }

  async write(batch: readonly Operation[], options?: { durable?: boolean }): Promise<void> {
    this.#requireWritable()
    requireSizes(batch)
    assert(this.#log.isKept || !options?.durable, 'without a log, sync makes durable')
    let bytes = 0
    for (const operation of batch) bytes += operationBytes(operation)
    const flushesSoon = this.#freesTables(batch)
    const encoded = this.#arena.encode(batch)
    const { lease, start, end } = encoded
    // The batch is applied in here, because the answer of the gate comes later. Meanwhile a batch that did
    // not have to wait could overtake this one.
    const append = async () => {
      this.#requireWritable()
      const appended = this.#log.append([lease.buffer.subarray(start, end)], options)
      const walSequence = await appended.catch(asEngineFailure)
      const { active } = this.#memtables
      this.#sequence = active.apply(encoded, this.#sequence)
      active.walEnd = walSequence + 1
    }
    try {
      await (this.#gate.isOpen ? append() : this.#gate.enter(append))
    } finally {
      lease.release()
    }
    this.#writtenBytes += bytes
    if (flushesSoon || this.#memtables.active.bytes >= this.#settings.memtableBytes) this.#rotate()
  }

  async sync(): Promise<void> {
    this.#requireWritable()
    if (this.#log.isKept) await this.#log.sync().catch(asEngineFailure)
    else await this.#flushAll()
  }

  scan(range: KeyRange, options?: ScanOptions): Scan {
    this.#requireOpen()
    return this.#scan(range, options, this.#sequence)
  }

  snapshot(): Snapshot {
    this.#requireOpen()
    const sequence = this.#sequence
    let isReleased = false
    this.#snapshots.open(sequence)
    return {
      get: key => this.#find(key, sequence),
      scan: (range, options) => this.#scan(range, options, sequence),
      release: () => {
        assert(!isReleased, 'a snapshot is released once')
        isReleased = true
        this.#snapshots.close(sequence)
      },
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
    assert(!this.#isClosed, 'a closed engine is not used')
  }

  #requireWritable(): void {
    this.#requireOpen()
    if (this.#maintenance.failure) throw this.#maintenance.failure
  }

  /**
   * Returns the value that a key had when `sequence` was the newest sequence number. Searches memtables and
   * tables from newest to oldest, and stops at the first match. This is the hot path of every `get`.
   */
  #find(key: Buffer, sequence: number): Buffer | undefined | Promise<Buffer | undefined> {
    this.#reads++
    const hash = hashKey(key)
    const memtables = this.#memtables.all
    for (let i = 0; i < memtables.length; i++) {
      const memtable = memtables[i]!
      const { tombstones } = memtable
      const cover = tombstones.isEmpty ? 0 : tombstones.cover(key, sequence)
      if (memtable.find(key, hash, sequence))
        return memtable.foundSequence < cover ? undefined : memtable.foundValue()
      if (cover > 0) return undefined
    }
    return this.#levels.version.find(key, hash, sequence)
  }

  #scan(range: KeyRange, options: ScanOptions | undefined, sequence: number): Scan {
    const { version } = this.#levels
    const memtables = this.#memtables.all
    const { cursors, tombstones } = version.runs(range)
    version.retain()
    for (const memtable of memtables) {
      memtable.retain()
      cursors.push(new SkipListCursor(memtable.entries))
      if (!memtable.tombstones.isEmpty) tombstones.push(memtable.tombstones)
    }
    const source = {
      cursors,
      tombstones,
      values: this.#context.values,
      sequence,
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

  /**
   * Returns true if the memtable should be flushed early. This is the case if the batch deletes all keys of a
   * table, because the disk space of this table can be freed only after the delete is flushed. Returns false
   * if other flushes or compactions are already due.
   */
  #freesTables(batch: readonly Operation[]): boolean {
    const { version, level0Tables } = this.#levels
    if (this.#memtables.fullCount > 0 || level0Tables >= this.#settings.level0Tables) return false
    return batch.some(operation => operation.type === 'deleteRange' && version.hasTableIn(operation))
  }

  /** Replaces the active memtable with an empty one, and starts to flush the full one. */
  #rotate(): void {
    this.#memtables.rotate()
    this.#maintenance.start()
  }

  /** Flushes all entries that are in memory at the time of the call. */
  async #flushAll(): Promise<void> {
    if (this.#memtables.active.batchBytes > 0) this.#rotate()
    const newestFull = this.#memtables.all[1]
    if (!newestFull) return
    const { lastSequence } = newestFull
    while (this.#levels.lastSequence < lastSequence) await this.#maintenance.nextProgress()
  }
}

function asEngineFailure(error: unknown): never {
  throw error instanceof WalFailedError ? new EngineFailedError(error) : error
}
