/**
 * A write-ahead log, which stores numbered entries in segments. `docs/formats/wal.md` describes the files.
 *
 * Entries that wait at the same time are written together (group commit). Such a group of entries is called a
 * round, and is stored as one frame. If an entry of the round has to be durable, one sync is usually enough
 * for the whole round.
 *
 * Invariants:
 * - One round is written at a time, so entries become durable in order.
 * - `durableEnd` ≤ `end`. No crash loses an entry below `durableEnd`, or changes its sequence number.
 * - After a failed write or sync, every append rejects with `WalFailedError` until the log is opened again. A
 *   full disk does not count as a failure: only the appends of the current round are rejected, and later ones
 *   may succeed.
 * - A segment is removed only if all of its entries are in a checkpoint or in the engine's own files.
 */
import { BufferPool } from '../../base/buffer-pool.ts'
import type { Clock, Timer } from '../../base/clock.ts'
import { type Disk, type File, hasCode, parentOf } from '../../base/disk.ts'
import { FRAME_HEADER_BYTES, sealFrame } from '../frame.ts'
import type { BatchLog } from './batch-log.ts'
import {
  readWalCheckpoint,
  removeOldCheckpoints,
  type WalCheckpoint,
  writeWalCheckpoint,
} from './checkpoint.ts'
import { InlineWritePolicy } from './inline-write-policy.ts'
import { readWalEntries, type WalEntry, WalGapError } from './reader.ts'
import { recoverWal, type WalReplay, type WalTornWrite } from './recovery.ts'
import { WalSegmentIndex } from './segment-index.ts'
import type { SyncPolicy } from './sync-policy.ts'
import { WAL_ENTRY_HEADER_BYTES, walFrameBytes, writeWalEntry } from './wal-entry.ts'
import { removeWalSegment, WalSegment, walSegmentName } from './wal-segment.ts'
import { formatWitness, type WalWitness } from './witness.ts'

const SEGMENT_BYTES = 64 << 20
const ROUND_BYTES_MAX = 4 << 20

export interface WalOptions {
  disk: Disk
  clock: Clock
  folder: string
  /**
   * Maximum size of a segment in bytes. A segment may be larger if it has a single frame, or because of the
   * frame that ends the log.
   */
  segmentBytes?: number
  sync?: SyncPolicy
  /**
   * Sequence number of the first entry that is not in the engine's own files. Replay begins with this entry,
   * unless the newest checkpoint already covers it.
   */
  start?: number
  pool?: BufferPool
  /** What an earlier run has written to `Wal.witnessFile`. A log that ends before it is damaged. */
  witness?: WalWitness | undefined
}

export interface OpenedWal {
  wal: Wal
  /** The newest checkpoint; undefined if there is none. Entries that it covers are not replayed. */
  checkpoint: WalCheckpoint | undefined
  /** The torn write that was removed from the end of the log; undefined if there was none. */
  cut: WalTornWrite | undefined
}

/** The error with which every append is rejected after a write or a sync has failed. */
export class WalFailedError extends Error {
  override name = 'WalFailedError'
  constructor(cause: Error) {
    super(`the write-ahead log failed: ${cause.message}`, { cause })
  }
}

interface Append {
  parts: readonly Uint8Array[]
  bytes: number
  durable: boolean
  resolve: (sequence: number) => void
  reject: (error: Error) => void
}

/**
 * Opens the log in a folder, or creates it there. Replays the entries that are neither in the newest
 * checkpoint nor in the engine's own files. Before the first entry is replayed, `onCheckpoint` is called with
 * the newest checkpoint, if there is one.
 *
 * Throws `CorruptionError` if the log is damaged, and `UnknownVersionError` if one of its files has an
 * unknown format version.
 */
export async function openWal(
  options: WalOptions,
  replay: WalReplay = () => {},
  onCheckpoint: (checkpoint: WalCheckpoint) => void = () => {},
): Promise<OpenedWal> {
  const { disk, folder } = options
  await disk.makeDirectory(folder)
  await disk.syncDirectory(parentOf(folder))
  const checkpoint = await readWalCheckpoint(disk, folder)
  if (checkpoint) onCheckpoint(checkpoint)
  const start = Math.max(options.start ?? 0, checkpoint?.sequence ?? 0)
  const { current, sealed, end, recordedEnd, cut } = await recoverWal(
    disk,
    folder,
    start,
    replay,
    options.witness,
  )
  const wal = new Wal(options, current, sealed, end, recordedEnd)
  await removeOldCheckpoints(disk, folder)
  await wal.release(start)
  return { wal, checkpoint, cut }
}

export class Wal implements BatchLog {
  readonly isKept = true
  readonly #options: WalOptions
  readonly #pool: BufferPool
  readonly #policy: SyncPolicy
  readonly #segmentBytes: number
  #current: WalSegment
  /**
   * Full segments, oldest first. If a segment is not synced yet, `unsynced` keeps it open until it is synced.
   */
  #sealed: { base: number; unsynced: WalSegment | undefined }[]
  #waiting: Append[] = []
  #syncWaiters: Append[] = []
  #isRunning = false
  readonly #ownWrites: InlineWritePolicy
  #isClosed = false
  #failure: WalFailedError | undefined
  #end: number
  #durableEnd: number
  /** All entries below this sequence number are durable according to a frame in the log. */
  #recordedEnd: number
  /** A segment that begins below this sequence number gets no more frames. */
  #baseMin = 0
  #timer: Timer | undefined
  #background: Promise<unknown> = Promise.resolve()
  #idle: (() => void)[] = []
  /** Gets `durableEnd` after each sync, before the appends resolve. The owner of the log closes it. */
  witnessFile: File | undefined
  readonly counters = { rounds: 0, syncs: 0, entries: 0, bytes: 0 }

  constructor(
    options: WalOptions,
    current: WalSegment,
    sealed: readonly number[],
    end: number,
    recordedEnd: number,
  ) {
    this.#options = options
    this.#ownWrites = new InlineWritePolicy(options.disk, options.clock)
    this.#pool = options.pool ?? new BufferPool()
    this.#policy = options.sync ?? { when: 'asked' }
    this.#segmentBytes = options.segmentBytes ?? SEGMENT_BYTES
    this.#current = current
    this.#sealed = sealed.map(base => ({ base, unsynced: undefined }))
    this.#end = end
    this.#durableEnd = end
    this.#recordedEnd = recordedEnd
  }

  /** Sequence number of the next entry that will be appended. */
  get end(): number {
    return this.#end
  }

  /** All entries below this sequence number are durable. */
  get durableEnd(): number {
    return this.#durableEnd
  }

  /** Sequence number of the oldest entry that can still be read. */
  get start(): number {
    return this.#sealed[0]?.base ?? this.#current.base
  }

  get failure(): Error | undefined {
    return this.#failure
  }

  /**
   * Appends an entry that consists of the given parts. Resolves with the sequence number of the entry, as
   * soon as the entry is written or, with `durable`, synced. Until then, the caller must not change the
   * parts.
   *
   * Rejects with ENOSPC if the disk is full. In that case the entry is not in the log. Rejects with
   * `WalFailedError` if the log has failed. It is then unknown whether the entry is in the log.
   */
  append(parts: readonly Uint8Array[], { durable = false }: { durable?: boolean } = {}): Promise<number> {
    if (this.#failure) return Promise.reject(this.#failure)
    if (this.#isClosed) return Promise.reject(new Error('the write-ahead log is closed'))
    let bytes = WAL_ENTRY_HEADER_BYTES
    for (const part of parts) bytes += part.length
    return new Promise((resolve, reject) => {
      this.#waiting.push({ parts, bytes, durable, resolve, reject })
      this.#start()
    })
  }

  /**
   * Makes all entries durable that were appended before this call. Resolves with the new value of
   * `durableEnd`.
   */
  sync(): Promise<number> {
    if (this.#failure) return Promise.reject(this.#failure)
    return new Promise((resolve, reject) => {
      this.#syncWaiters.push({ parts: [], bytes: 0, durable: true, resolve, reject })
      this.#start()
    })
  }

  async endSegment(): Promise<void> {
    this.#baseMin = this.#end
    await this.sync().catch(error => {
      this.#baseMin = 0 // on a full disk, deletions may still fit into the current segment
      throw error
    })
    await this.#background // or the index could be saved after its segment was removed
  }

  /**
   * Returns the entries from the sequence number `from` up to the newest entry at the time when reading
   * begins. Throws `WalGapError` if one of these entries has been removed from the log.
   */
  read(from: number): AsyncIterable<WalEntry> {
    return readWalEntries(this.#options.disk, this.#options.folder, this, from)
  }

  /** Returns the segment that contains the entry with this sequence number. Only readers call this method. */
  segmentOf(sequence: number): {
    base: number
    index: WalSegmentIndex | Promise<WalSegmentIndex | undefined>
  } {
    if (sequence < this.start) throw new WalGapError(sequence, this.start)
    if (sequence >= this.#current.base) return this.#current
    const { base } = this.#sealed.findLast(segment => segment.base <= sequence)!
    return { base, index: WalSegmentIndex.load(this.#options.disk, this.#path(base)) }
  }

  /**
   * Stores the state that results from all entries below `sequence`, and removes the segments that are no
   * longer needed. If this is interrupted by a crash, the log has either this checkpoint, or the previous one
   * with all entries after it.
   */
  async checkpoint(sequence: number, state: Uint8Array): Promise<void> {
    const { disk, folder } = this.#options
    if (sequence > this.#durableEnd) await this.sync()
    if (sequence > this.#durableEnd)
      throw new RangeError(`there is no entry ${sequence - 1} to make a checkpoint of`)
    await writeWalCheckpoint(disk, folder, { sequence, state })
    await removeOldCheckpoints(disk, folder)
    await this.release(sequence)
  }

  /**
   * Removes the segments that contain only entries below `sequence`. The caller guarantees that these entries
   * are in a checkpoint or in the engine's own files.
   */
  async release(sequence: number): Promise<void> {
    while (this.#sealed.length > 0 && (this.#sealed[1]?.base ?? this.#current.base) <= sequence) {
      const { base, unsynced } = this.#sealed.shift()!
      await unsynced?.close()
      await removeWalSegment(this.#options.disk, this.#path(base))
    }
  }

  /**
   * Writes and syncs all waiting entries, and then closes the files. An empty frame at the end records that
   * everything is durable. Without it, damage to the last frames would look like a torn write.
   */
  async close(): Promise<void> {
    this.#timer?.cancel()
    if (!this.#failure && this.#durableEnd < this.#end + this.#waiting.length)
      await this.sync().catch(() => {})
    this.#isClosed = true
    while (this.#isRunning) await new Promise<void>(resolve => this.#idle.push(resolve))
    const isRecorded = this.#recordedEnd === this.#end
    if (!this.#failure && !isRecorded && this.#durableEnd === this.#end)
      await this.#writeFrame(EMPTY_ROUND).catch(() => {}) // the log is complete without it
    await this.#background
    for (const { unsynced } of this.#sealed) await unsynced?.close()
    await this.#current.close()
  }

  /**
   * Begins to write in the next turn of the event loop, so that all appends of the current turn are written
   * together.
   */
  #start(): void {
    if (this.#isRunning) return
    this.#isRunning = true
    void this.#ownWrites.nextTurn().then(() => this.#run())
  }

  async #run(): Promise<void> {
    while (!this.#failure && (this.#waiting.length > 0 || this.#syncWaiters.length > 0)) {
      const round = this.#gather()
      try {
        await this.#write(round)
      } catch (error) {
        // If the disk is full, the log can still be used, and callers can repeat the refused appends. After
        // any other error, the log has failed.
        if (!hasCode(error, 'ENOSPC') || this.#failure) this.#fail(error as Error)
        for (const append of round.appends) append.reject(this.#failure ?? (error as Error))
        for (const waiter of round.waiters) waiter.reject(this.#failure ?? (error as Error))
      }
      if (this.#ownWrites.isTurnOver) await this.#ownWrites.nextTurn()
    }
    this.#isRunning = false
    for (const wake of this.#idle.splice(0)) wake()
  }

  #gather(): Round {
    const round: Round = { appends: [], waiters: [], payloadBytes: 0, sync: false }
    const max = this.#policy.when === 'each' ? 1 : this.#waiting.length
    while (round.appends.length < max && round.payloadBytes < ROUND_BYTES_MAX) {
      const append = this.#waiting[round.appends.length]!
      round.appends.push(append)
      round.payloadBytes += append.bytes
      round.sync ||= append.durable
    }
    this.#waiting.splice(0, round.appends.length)
    // A call of `sync` has to make all earlier appends durable. So it waits for this round, which is a group
    // of appends, only if no earlier append is left for the next round.
    if (this.#waiting.length === 0) round.waiters = this.#syncWaiters.splice(0)
    round.sync ||= round.waiters.length > 0 || this.#policyAsksForSync(round.appends.length)
    return round
  }

  #policyAsksForSync(entries: number): boolean {
    const policy = this.#policy
    if (policy.when === 'always' || policy.when === 'each') return true
    return policy.when === 'entries' && this.#end + entries - this.#durableEnd >= policy.count
  }

  async #write(round: Round): Promise<void> {
    if (this.#current.base < this.#baseMin) await this.#roll()
    if (round.appends.length > 0) await this.#writeFrame(round)
    else await this.#syncAll()
    const first = this.#end
    this.#end += round.appends.length
    if (round.sync) this.#durableEnd = this.#end
    else this.#syncLater()
    // The entries are durable even if this fails, and the next sync tries again.
    if (round.sync && this.witnessFile) await this.#writeWitness(this.witnessFile).catch(() => {})
    for (const [i, append] of round.appends.entries()) append.resolve(first + i)
    for (const waiter of round.waiters) waiter.resolve(this.#durableEnd)
  }

  async #writeWitness(file: File): Promise<void> {
    const bytes = formatWitness(this.#durableEnd)
    if (this.#ownWrites.mayWrite(bytes.length)) this.#ownWrites.run(() => file.writeNow(0, bytes))
    else await file.write(0, [bytes])
  }

  async #writeFrame(round: Round): Promise<void> {
    const header = {
      payloadBytes: round.payloadBytes,
      entries: round.appends.length,
      sequence: this.#end,
      durable: this.#durableEnd - 1,
    }
    const bytes = walFrameBytes(header)
    // A segment may have only the empty frame of `close`. The next segment would then get the same name.
    const isFull = this.#end > this.#current.base && this.#current.position + bytes > this.#segmentBytes
    if (isFull && header.entries > 0) await this.#roll()
    if (round.sync && !this.#current.isAllocated(bytes)) {
      await this.#current.extend(bytes, this.#segmentBytes)
      await this.#current.sync().catch(error => this.#failAndThrow(error))
    }
    const { owner, position } = this.#current
    const ref = this.#pool.acquire(bytes)
    try {
      const frame = ref.buffer.subarray(0, bytes)
      let at = FRAME_HEADER_BYTES
      for (const { parts } of round.appends) at = writeWalEntry(frame, at, parts)
      sealFrame(frame, header, owner, position)
      if (round.sync) await this.#writeSynced(frame)
      else if (this.#ownWrites.mayWrite(bytes)) this.#ownWrites.run(() => this.#current.writeNow(frame))
      else await this.#current.write(frame)
    } finally {
      ref.release()
    }
    this.#recordedEnd = header.durable + 1
    this.#current.index.add(header.sequence, position)
    this.counters.rounds++
    this.counters.entries += header.entries
    this.counters.bytes += bytes
  }

  async #writeSynced(frame: Uint8Array): Promise<void> {
    await this.#syncSealed()
    // A failed sync makes the log fail, even if the error is ENOSPC.
    await this.#current.writeSynced(frame).catch(error => this.#failAndThrow(error))
    this.counters.syncs++
  }

  async #syncAll(): Promise<void> {
    await this.#syncSealed()
    if (!this.#current.hasUnsynced) return
    await this.#current.sync().catch(error => this.#failAndThrow(error))
    this.counters.syncs++
  }

  async #syncSealed(): Promise<void> {
    for (const segment of this.#sealed) {
      if (!segment.unsynced) continue
      await segment.unsynced.sync().catch(error => this.#failAndThrow(error))
      await segment.unsynced.close()
      segment.unsynced = undefined
    }
  }

  async #roll(): Promise<void> {
    const { disk, folder } = this.#options
    const next = await WalSegment.open(disk, folder, this.#end)
    const full = this.#current
    this.#sealed.push({ base: full.base, unsynced: full.hasUnsynced ? full : undefined })
    this.#current = next
    if (!full.hasUnsynced) await full.close()
    // The index only makes reading faster, and a segment can also be read without it. So no append waits
    // until the index is saved.
    this.#background = this.#background.then(() => full.index.save(disk, full.path)).catch(() => {})
  }

  #syncLater(): void {
    if (this.#policy.when !== 'interval' || this.#timer || this.#durableEnd === this.#end) return
    this.#timer = this.#options.clock.after(
      this.#policy.ms,
      () => {
        this.#timer = undefined
        this.sync().catch(() => {}) // the next append reports the failure
      },
      'wal-sync',
    )
  }

  #failAndThrow(error: Error): never {
    this.#fail(error)
    throw error
  }

  #fail(error: Error): void {
    this.#failure ??= new WalFailedError(error)
    for (const append of [...this.#waiting.splice(0), ...this.#syncWaiters.splice(0)])
      append.reject(this.#failure)
  }

  #path(base: number): string {
    return `${this.#options.folder}/${walSegmentName(base)}`
  }
}

interface Round {
  appends: Append[]
  /** Calls of `sync` that resolve when this round, which is a group of appends, is synced. */
  waiters: Append[]
  payloadBytes: number
  sync: boolean
}

const EMPTY_ROUND: Round = { appends: [], waiters: [], payloadBytes: 0, sync: false }
