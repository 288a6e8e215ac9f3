/**
 * One segment of a partition's log: a file of record batches, with an offset index and a time index.
 *
 * Invariants:
 * - `sizeBytes` includes batches that have a position but are not in the file yet.
 * - The indexes of the active segment are in memory. They are written to their files when the log starts a
 *   new segment, at each checkpoint, and when the log is closed.
 * - A sealed segment gets no more appends. Its indexes are loaded when they are first needed. If an index
 *   file is missing or wrong, both indexes are rebuilt from the batches.
 * - If damage prevents this, the segment has no index files and no timestamps until it is patched.
 * - A sealed segment reports its largest timestamp only if its batches reach the next segment. Otherwise,
 *   retention and searches would pass over the lost records, which other replicas may still have.
 */
import type { BufferRef } from '../../base/buffer-pool.ts'
import { CorruptionError, type Disk, readIfExists, removeIfExists, replaceFile } from '../../base/disk.ts'
import { KafkaError } from '../../protocol/errors.ts'
import {
  BATCH_HEADER_BYTES,
  baseOffsetOf,
  batchBytesOf,
  hasPlausibleOffset,
  lastOffsetOf,
  magicOf,
  maxTimestampOf,
} from '../../protocol/record-batch.ts'
import { findCorruption } from '../../protocol/record-batch-check.ts'
import type { SegmentTimes } from '../journal/flight.ts'
import type { SegmentGuard } from './guard.ts'
import type { LogEnvironment } from './log-environment.ts'
import type { LogSettings } from './log-settings.ts'
import { type IndexInterval, OffsetIndex } from './offset-index.ts'
import { loadGuard, writeGuard } from './segment-guard.ts'
import { SEGMENT_SUFFIXES, type SegmentStage, type SegmentSuffix, segmentName } from './segment-names.ts'
import { readLastEntry, TimeIndex } from './time-index.ts'
import { findEndIfNewest, hasNewerBatch, isTimeEntryValid } from './time-index-check.ts'

/** Maximum number of positions that a segment remembers for sequential readers; see `cacheNextPosition`. */
const NEXT_PLACES_MAX = 16
/** Largest relative offset. Index entries store offsets relative to the segment's base offset, in 31 bits. */
const RELATIVE_OFFSET_MAX = 2 ** 31 - 1

/** Number of bytes that a rebuild of the indexes checks in one turn of the event loop. */
const REBUILD_BYTES = 256 << 10
/** While this many finished segments of a log wait to be sealed, only its size begins a further one. */
export const UNSEALED_SEGMENTS_MAX = 32
/** Indexing a batch at a start takes at least as long as reading this many bytes. */
const BATCH_COST_BYTES = 1 << 10

/** Thrown by a read if compaction has replaced the segment, or retention has removed it. */
export class SegmentGoneError extends Error {
  override name = 'SegmentGoneError'
}

/** A segment that gets no more appends, but whose index files are not written yet. */
export interface UnsealedSegment {
  readonly segment: LogSegment
  /** The producers at the end of the segment, as the content of their `.snapshot` file. */
  readonly snapshot: Buffer
}

/** Where the batches of a segment end, as a checkpoint knows it. */
interface SegmentEnd {
  endOffset: number
  position: number
}

/** One file of a partition's log, with its two indexes. */
export class LogSegment {
  readonly baseOffset: number
  readonly path: string
  /** Wall clock time at which this process opened or created the segment. */
  readonly openedAtMs: number
  readonly #folder: string
  readonly #environment: LogEnvironment
  sizeBytes = 0
  /**
   * Largest timestamp in the segment, and the last offset of the batch that has this timestamp. Both are −1
   * if the segment is empty, has no timestamps, or has not been read yet.
   */
  maxTimestamp = -1
  maxTimestampOffset = -1
  /** Timestamp of the first batch. `segment.ms` counts from this time. −1 if the segment is empty. */
  firstTimestamp = -1
  /** True as soon as compaction or retention begins to remove the files; see `retire`. */
  isDeleted = false
  /**
   * Promise for the last write of this segment's indexes, and of the producer snapshot at its end. This write
   * begins after the log has started a new segment. Undefined before the write begins. The segment's files
   * are removed only after the write has ended.
   */
  sealing: Promise<void> | undefined
  /** First offset after the segment. Undefined while the segment is active. */
  endOffset: number | undefined
  /** True if the segment is known to have a guard. A missing file then counts as a damaged one. */
  isGuarded = false
  #offsets: OffsetIndex | undefined
  #times: TimeIndex | undefined
  #loading: Promise<void> | undefined
  /** The damage that has kept the indexes from being built. */
  #indexDamage: CorruptionError | undefined
  /**
   * 'known' if `maxTimestamp` covers all batches. An error is the damage that hides timestamps, although the
   * indexes may still lead to the other batches.
   */
  #timesState: 'unread' | 'known' | CorruptionError = 'unread'
  #learning: Promise<void> | undefined
  #bytesSinceEntry = 0
  /** Size of the segment when this process last synced its indexes. -Infinity if the files may not fit it. */
  #indexedBytes = -Infinity
  #unindexedBatches = 0
  /** The index that was synced then, and the sizes of both files. */
  #indexFiles: { of: OffsetIndex; offsetBytes: number; timeBytes: number } | undefined
  #truncations = 0
  #guard: Promise<SegmentGuard | undefined> | undefined
  /**
   * True if the folder was synced after the file was created. Before this sync, a power cut can remove the
   * file.
   */
  #isNamed = false
  /**
   * Positions where readers stopped. The key is the offset that the reader needs next. With the position, its
   * next read needs no search in the index.
   */
  readonly #next = new Map<number, number>()

  constructor(environment: LogEnvironment, folder: string, baseOffset: number) {
    this.#environment = environment
    this.#folder = folder
    this.baseOffset = baseOffset
    this.path = this.file('.log')
    this.openedAtMs = environment.clock.wall()
  }

  /** Creates a new, empty segment. */
  static create(environment: LogEnvironment, folder: string, baseOffset: number): LogSegment {
    const segment = new LogSegment(environment, folder, baseOffset)
    segment.startIndexes()
    return segment
  }

  /** Returns the path of one of the segment's files. */
  file(suffix: SegmentSuffix): string {
    return `${this.#folder}/${segmentName(this.baseOffset, suffix)}`
  }

  adoptIndexes(offsets: OffsetIndex, times: TimeIndex): void {
    this.#offsets = offsets
    this.#times = times
  }

  /** True if damage has left the indexes incomplete. Records can then be found only by their offset. */
  get lacksIndexes(): boolean {
    return this.#indexDamage !== undefined || this.#timesState instanceof CorruptionError
  }

  /** Returns the first indexed offset from `offset` on. Undefined if the index in memory has none. */
  indexedOffsetFrom(offset: number): number | undefined {
    return this.#offsets?.ceiling(offset)
  }

  /** Returns where the batch with this last offset is, if the index is in memory. */
  findInterval(lastOffset: number): IndexInterval | undefined {
    return this.#offsets?.intervalOf(lastOffset)
  }

  get indexBytes(): number {
    return Math.max(this.#offsets?.sizeBytes ?? 0, this.#times?.sizeBytes ?? 0)
  }

  /**
   * Adds a batch at `position` to the segment's size and timestamps. Also adds an entry to the indexes if
   * more than `indexIntervalBytes` bytes have followed the last entry.
   */
  indexBatch(buffer: Buffer, at: number, position: number, indexIntervalBytes: number): void {
    const bytes = batchBytesOf(buffer, at)
    const lastOffset = lastOffsetOf(buffer, at)
    const maxTimestamp = maxTimestampOf(buffer, at)
    if (this.firstTimestamp < 0) this.firstTimestamp = maxTimestamp
    if (maxTimestamp > this.maxTimestamp) {
      this.maxTimestamp = maxTimestamp
      this.maxTimestampOffset = lastOffset
    }
    if (this.#bytesSinceEntry > indexIntervalBytes && this.#offsets && this.#times) {
      this.#offsets.append(lastOffset, position)
      this.#times.maybeAppend(this.maxTimestamp, this.maxTimestampOffset)
      this.#bytesSinceEntry = 0
    }
    this.#bytesSinceEntry += bytes
    this.#unindexedBatches++
    this.sizeBytes = Math.max(this.sizeBytes, position + bytes)
  }

  /**
   * Returns the last index entry whose offset is not above `offset`. If there is none, returns position 0,
   * where the first batch begins.
   */
  async entryBefore(offset: number): Promise<{ offset: number | undefined; position: number }> {
    await this.loadOffsetIndex()
    return this.#offsets!.floor(offset) ?? { offset: undefined, position: 0 }
  }

  /**
   * Returns the highest position in the index that is above `from` and not above `until`, or undefined if
   * there is none. Requires `loadOffsetIndex`.
   */
  indexedPositionIn(from: number, until: number): number | undefined {
    return this.#offsets!.lastPositionIn(from, until)
  }

  /** Returns a promise unless the index is in memory already. */
  loadOffsetIndex(): Promise<void> | undefined {
    return this.#offsets ? undefined : this.#load()
  }

  /**
   * Returns the offset at which to begin the search for the first record with this timestamp or a later one.
   */
  async offsetBeforeTimestamp(timestamp: number): Promise<number> {
    if (this.#indexDamage) throw this.#indexDamage
    if (!this.#times) await this.#load()
    return this.#times!.lookup(timestamp)
  }

  get times(): SegmentTimes {
    return { first: this.firstTimestamp, max: this.maxTimestamp, maxOffset: this.maxTimestampOffset }
  }

  /**
   * Returns the largest timestamp and its offset. Reads them from the time index if they are not in memory.
   * Throws a CorruptionError if damage hides some of the timestamps.
   */
  async largestTimestamp(): Promise<{ timestamp: number; offset: number }> {
    if (this.#indexDamage) throw this.#indexDamage
    if (this.sizeBytes === 0) this.#timesState = (await this.findLostEnd(this.baseOffset)) ?? 'known'
    if (this.#timesState === 'unread') await this.#learnTimes()
    if (this.#timesState instanceof CorruptionError) throw this.#timesState
    return { timestamp: this.maxTimestamp, offset: this.maxTimestampOffset }
  }

  /** Returns the largest timestamp if it is known without a read, and a batch below `offset` has it. */
  knownTimestampBelow(offset: number): number | undefined {
    const isKnown = this.#timesState === 'known' && !this.#indexDamage
    return isKnown && this.maxTimestampOffset < offset ? this.maxTimestamp : undefined
  }

  /** Remembers a failure, so that clients cannot make the broker read a damaged segment again and again. */
  #learnTimes(): Promise<void> {
    this.#learning ??= this.#learnTimesOnce()
      .catch(error => {
        if (error instanceof CorruptionError) this.#timesState = error
        throw error
      })
      .finally(() => {
        this.#learning = undefined
      })
    return this.#learning
  }

  /**
   * Reads the largest timestamp from the last entry of the time index. Does not keep the indexes in memory,
   * because retention calls this for all old segments.
   */
  async #learnTimesOnce(): Promise<void> {
    if (this.isDeleted) throw new SegmentGoneError(this.path)
    const path = this.file('.timeindex')
    let last = this.#times
      ? this.#times.last
      : await readLastEntry(this.#environment.disk, path, this.baseOffset)
    if (!last) {
      if (!this.#times) await this.#load()
      last = this.#times!.last
    }
    const offsets = this.#offsets ?? (await this.#readOffsetIndex())
    // Either the time index or the segment may have lost its end.
    const end =
      last && offsets && (await findEndIfNewest(this, last, offsets.lookup(last.offset), this.sizeBytes))
    if (!last || end === undefined || (await this.findLostEnd(end)))
      return this.restoreIndexes('the time index does not end with the largest time of the segment')
    this.maxTimestamp = last.timestamp
    this.maxTimestampOffset = last.offset
    this.#timesState = 'known'
  }

  /** Returns undefined if the file is missing or damaged. */
  async #readOffsetIndex(): Promise<OffsetIndex | undefined> {
    const file = this.file('.index')
    const bytes = await readIfExists(this.#environment.disk, file)
    try {
      const { baseOffset, sizeBytes: logBytes } = this
      return bytes && OffsetIndex.parse(bytes, { baseOffset, logBytes, file })
    } catch (error) {
      if (error instanceof CorruptionError) return undefined
      throw error
    }
  }

  /**
   * Returns an error if batches that end at `offset` do not reach `endOffset`. A file that was cut between
   * two batches has no other sign of damage.
   */
  async findLostEnd(offset: number, endOffset = this.endOffset): Promise<CorruptionError | undefined> {
    if (endOffset === undefined || offset >= endOffset) return undefined
    const end = await this.expectedEnd(offset)
    if (end >= endOffset) return undefined
    return new CorruptionError(this.path, this.sizeBytes, `offset ${end} is missing`)
  }

  /**
   * Returns true if offsets may be missing between the segment's batches. Only compaction leaves such gaps,
   * and every compacted segment has a guard (a file with checksums).
   */
  async mayHaveGaps(): Promise<boolean> {
    return (await this.#findGuard()) !== undefined
  }

  /**
   * Returns the offset at which the next segment must begin, if the batches of this one end at `offset`.
   * Compaction may have removed the last ones. Returns Infinity if any later offset would be right.
   */
  async expectedEnd(offset: number): Promise<number> {
    const guard = await this.#findGuard()
    return guard ? Math.max(offset, guard.endOffset ?? Infinity) : offset
  }

  /** Returns whether the segment has a guard that does not say where the next one begins. */
  async hasOpenEnd(): Promise<boolean> {
    return (await this.expectedEnd(this.baseOffset)) === Infinity
  }

  async hasDamagedGuard(): Promise<boolean> {
    return (await this.#findGuard())?.isReadable === false
  }

  /** Reads bytes into pooled memory. The caller must release the returned reference. */
  async readPooled(
    position: number,
    length: number,
  ): Promise<{ buffer: Buffer; ref: BufferRef; mayHaveGaps: boolean }> {
    const guard = await this.#findGuard()
    const range = rangeToRead(guard, position, length)
    const ref = this.#environment.pool.acquire(range.end - range.start)
    try {
      const room = ref.buffer.subarray(0, range.end - range.start)
      const buffer = this.#guarded(room, await this.readUnchecked(room, range.start), range.start, guard)
      const at = position - range.start
      return { buffer: buffer.subarray(at, at + length), ref, mayHaveGaps: guard !== undefined }
    } catch (error) {
      ref.release()
      throw error
    }
  }

  /** Reads bytes without comparing them with the guard. The caller needs a checksum of its own. */
  readUnchecked(buffer: Buffer, position: number): Promise<number> {
    if (this.isDeleted) throw new SegmentGoneError(this.path)
    return this.#environment.handles.read(this.path, position, buffer)
  }

  /** Returns the first `bytes` of a buffer that was read at `position`, if they match the guard. */
  #guarded(buffer: Buffer, bytes: number, position: number, guard: SegmentGuard | undefined): Buffer {
    const read = bytes === buffer.length ? buffer : buffer.subarray(0, bytes)
    const damage = guard?.findDamage(position, read)
    if (damage !== undefined) throw new CorruptionError(this.path, damage, 'a block does not match its guard')
    return read
  }

  /**
   * Returns the segment's guard (a file with checksums), or undefined if it has none. Loads the file only
   * once, because it never changes: compaction creates a new segment.
   */
  #findGuard(): Promise<SegmentGuard | undefined> | undefined {
    if (this.endOffset === undefined) return undefined
    this.#guard ??= loadGuard(this.#environment, this).catch(error => {
      this.#guard = undefined
      throw error
    })
    return this.#guard
  }

  /**
   * Creates the missing guard (a file with checksums) of a segment whose offsets have gaps. The caller must
   * have checked the segment's batches before.
   */
  async writeGuard(): Promise<void> {
    await writeGuard(this.#environment, this)
    this.isGuarded = true
    this.#guard = undefined
  }

  /** Creates a guard that counts as damaged: it allows gaps between the batches, but confirms no end. */
  async writeEmptyGuard(): Promise<void> {
    await replaceFile(this.#environment.disk, this.file('.guard'), Buffer.alloc(0))
    this.isGuarded = true
    this.#guard = undefined
  }

  /**
   * Remembers that all batches below `offset` end at `position`. A read that begins with `offset` then needs
   * no search in the index.
   */
  cacheNextPosition(offset: number, position: number): void {
    if (this.#next.size >= NEXT_PLACES_MAX) this.#next.delete(this.#next.keys().next().value!)
    this.#next.set(offset, position)
  }

  /**
   * Returns the position that `cacheNextPosition` has remembered for `offset`, or undefined if there is none.
   */
  findNext(offset: number): number | undefined {
    return this.#next.get(offset)
  }

  /** Reads up to `length` bytes from the file. Returns fewer bytes if the rest is not written yet. */
  async read(position: number, length: number): Promise<Buffer> {
    const wanted = Math.max(0, Math.min(length, this.sizeBytes - position))
    const guard = await this.#findGuard()
    const { start, end } = rangeToRead(guard, position, wanted)
    const room = Buffer.allocUnsafeSlow(end - start)
    const buffer = this.#guarded(room, await this.readUnchecked(room, start), start, guard)
    return buffer.subarray(position - start, position - start + wanted)
  }

  sync(): Promise<void> {
    return this.#environment.handles.writers.run(() => this.#sync())
  }

  async #sync(): Promise<void> {
    if (this.isDeleted) return
    await this.#environment.handles.use(this.path, 'create', file => file.sync())
    if (this.#isNamed) return
    await this.#environment.disk.syncDirectory(this.#folder)
    this.#isNamed = true
  }

  /**
   * Prepares the segment for the removal or replacement of its files. From now on, the segment neither opens
   * nor writes its files. Reads in progress can end normally. New reads throw `SegmentGoneError`, and their
   * callers must search for the offset in the log again.
   */
  async retire(): Promise<void> {
    this.isDeleted = true
    await Promise.allSettled([this.#loading, this.#guard, this.sealing])
    await this.#environment.handles.close(this.path)
  }

  /**
   * Writes both index files. If `final` is set, first adds an entry for the largest timestamp to the time
   * index. Kafka also does this when a segment is sealed or closed. With `appends`, only new entries are
   * written, so that the work does not grow with the segment.
   */
  async writeIndexes(options: {
    final: boolean
    appends?: boolean
    stage?: SegmentStage | ''
  }): Promise<void> {
    const { final, appends, stage = '' } = options
    if (this.#indexDamage) return this.#removeIndexFiles()
    if (!this.#offsets || !this.#times) return
    if (final && this.maxTimestamp >= 0) this.#times.maybeAppend(this.maxTimestamp, this.maxTimestampOffset)
    const [offsets, times] = [this.#offsets.bytes(), this.#times.bytes()]
    const { sizeBytes } = this
    const truncations = this.#truncations
    const isPrefix = appends && this.#indexedBytes >= 0 && this.#indexFiles?.of === this.#offsets
    const kept = isPrefix ? this.#indexFiles : undefined
    const files = { of: this.#offsets, offsetBytes: offsets.length, timeBytes: times.length }
    const { disk } = this.#environment
    this.#indexedBytes = -Infinity
    this.#unindexedBatches = 0
    // The time index is first. A start looks for later times only after the last entry of the offset index.
    await writeIndexFile(disk, this.file('.timeindex') + stage, times, kept?.timeBytes)
    await writeIndexFile(disk, this.file('.index') + stage, offsets, kept?.offsetBytes)
    if (stage !== '' || truncations !== this.#truncations) return
    this.#indexedBytes = sizeBytes
    this.#indexFiles = files
  }

  /**
   * Number of bytes that the index files do not cover; tiny batches count with what they cost. Infinity
   * unless the files certainly fit the rest.
   */
  get unindexedBytes(): number {
    if (this.#indexDamage) return Infinity
    return Math.max(this.sizeBytes - this.#indexedBytes, this.#unindexedBatches * BATCH_COST_BYTES)
  }

  /** Removes index files that would otherwise seem to cover all batches at the next start. */
  async #removeIndexFiles(): Promise<void> {
    const { disk } = this.#environment
    for (const suffix of ['.index', '.timeindex'] as const) await removeIfExists(disk, this.file(suffix))
    await disk.syncDirectory(this.#folder)
  }

  /** Removes the segment's files. */
  async remove(): Promise<void> {
    await this.retire()
    for (const suffix of SEGMENT_SUFFIXES.filter(one => one !== '.snapshot')) {
      await removeIfExists(this.#environment.disk, this.file(suffix))
    }
    await this.#environment.disk.syncDirectory(this.#folder).catch(() => {}) // the folder may not exist yet
  }

  /**
   * Truncates the segment in memory to `sizeBytes`, after appends were rolled back. The next append begins
   * with `offset`.
   */
  truncate(offset: number, sizeBytes: number, times: SegmentTimes): void {
    this.#truncations++
    this.#indexedBytes = -Infinity
    this.#offsets?.truncateTo(offset)
    this.#times?.truncateTo(offset)
    this.#next.clear()
    this.sizeBytes = sizeBytes
    this.endOffset = undefined
    this.firstTimestamp = times.first
    this.maxTimestamp = times.max
    this.maxTimestampOffset = times.maxOffset
    this.#timesState = 'known'
    this.#bytesSinceEntry = sizeBytes - (this.#offsets?.lastPosition ?? 0)
  }

  /**
   * Yields every batch of the file. Throws a CorruptionError at the first bytes that are not a batch. A batch
   * is in pooled memory, and is valid only until the next one is requested or the loop ends.
   */
  async *batches(
    from = 0,
    until = this.sizeBytes,
    chunkBytes = 1 << 20,
  ): AsyncGenerator<{ buffer: Buffer; at: number; position: number }> {
    const end = Math.min(until, this.sizeBytes)
    let position = from
    while (position < until) {
      const { buffer, ref } = await this.#readChunk(position, end, chunkBytes)
      let at = 0
      try {
        while (at + BATCH_HEADER_BYTES <= buffer.length) {
          const bytes = batchBytesOf(buffer, at)
          if (bytes < BATCH_HEADER_BYTES || magicOf(buffer, at) !== 2 || !hasPlausibleOffset(buffer, at)) {
            throw new CorruptionError(this.path, position + at, 'no record batch starts here')
          }
          if (at + bytes > buffer.length) break
          yield { buffer, at, position: position + at }
          at += bytes
        }
      } finally {
        ref.release()
      }
      if (at === 0) throw new CorruptionError(this.path, position, 'a record batch is truncated')
      position += at
    }
  }

  /** Reads up to `chunkBytes` before `end`, or the first batch if that is larger. */
  async #readChunk(position: number, end: number, chunkBytes: number) {
    const chunk = await this.readPooled(position, Math.max(0, Math.min(chunkBytes, end - position)))
    const firstBytes = chunk.buffer.length < BATCH_HEADER_BYTES ? 0 : batchBytesOf(chunk.buffer, 0)
    if (firstBytes <= chunk.buffer.length || position + firstBytes > end) return chunk
    chunk.ref.release()
    return this.readPooled(position, firstBytes)
  }

  /** Rebuilds both indexes from the batches before `end`, or from all of them. */
  async rebuildIndexes(end?: SegmentEnd): Promise<void> {
    const { position: until = this.sizeBytes, endOffset = this.endOffset } = end ?? {}
    const limit = Math.min(endOffset ?? Number.MAX_SAFE_INTEGER, this.baseOffset + RELATIVE_OFFSET_MAX + 1)
    const fresh = LogSegment.create(this.#environment, this.#folder, this.baseOffset)
    let offset = this.baseOffset
    for await (const { buffer, at, position } of this.batches(0, until, REBUILD_BYTES)) {
      const damage = findCorruption(buffer, at, buffer.length)
      if (damage) throw new CorruptionError(this.path, position, damage)
      if (baseOffsetOf(buffer, at) < offset)
        throw new CorruptionError(this.path, position, 'the offsets decrease')
      // No checksum covers an offset, and no later batch contradicts that of the last one.
      if (lastOffsetOf(buffer, at) >= limit)
        throw new CorruptionError(this.path, position, 'the offsets belong to a later segment')
      fresh.indexBatch(buffer, at, position, this.#environment.indexIntervalBytes)
      offset = lastOffsetOf(buffer, at) + 1
    }
    this.#timesState = end ? 'known' : ((await this.findLostEnd(offset)) ?? 'known')
    this.#indexDamage = undefined
    this.#offsets = fresh.#offsets
    this.#times = fresh.#times
    this.#bytesSinceEntry = fresh.#bytesSinceEntry
    this.firstTimestamp = fresh.firstTimestamp
    this.maxTimestamp = fresh.maxTimestamp
    this.maxTimestampOffset = fresh.maxTimestampOffset
  }

  /**
   * Replaces the indexes with empty ones. The caller must then pass all batches of the segment to `note`,
   * beginning with the first.
   */
  startIndexes(): void {
    this.adoptIndexes(new OffsetIndex(this.baseOffset), new TimeIndex(this.baseOffset))
    this.firstTimestamp = -1
    this.maxTimestamp = -1
    this.maxTimestampOffset = -1
    this.#bytesSinceEntry = 0
    this.#timesState = 'known'
  }

  /**
   * Loads the indexes of the active segment, so that appends can continue at `position`. Removes the index
   * entries of batches at `position` or later. Resolves with false if one of the last batches is damaged.
   * Throws if damage keeps the indexes from being built. `knownTimestamp` is the largest one, which reveals
   * a time index that has lost its end. Without it, the batches after the index's last entry are read.
   */
  async loadIndexesUpTo(endOffset: number, position: number, knownTimestamp?: number): Promise<boolean> {
    if (position === 0) {
      this.startIndexes()
      return true
    }
    await this.#loadOnce({ endOffset, position })
    const { last } = this.#times!
    if (last && !(await isTimeEntryValid(this, last, this.#offsets!.lookup(last.offset), position)))
      await this.restoreIndexes('the time index does not end with the time of a batch', {
        endOffset,
        position,
      })
    const indexed = this.#offsets!.lastPosition
    this.maxTimestamp = this.#times!.lastTimestamp
    this.maxTimestampOffset = this.#times!.lastOffset
    // The time index covers only the batches up to the last entry of the offset index. The later batches are
    // read to find out whether they have a larger timestamp, and to add what checkpoints have left out.
    this.#bytesSinceEntry = 0
    let isWhole = true
    let next = indexed === 0 ? this.baseOffset : undefined
    for await (const { buffer, at, position: place } of this.batches(indexed, position, REBUILD_BYTES)) {
      isWhole &&= baseOffsetOf(buffer, at) === (next ?? baseOffsetOf(buffer, at))
      next = lastOffsetOf(buffer, at) + 1
      const isIntact = !findCorruption(buffer, at, buffer.length)
      isWhole &&= isIntact && next <= endOffset
      const isNewest = isIntact && maxTimestampOf(buffer, at) > this.maxTimestamp
      if (isWhole) {
        // A time index that has missed this batch would get its entries out of order.
        if (isNewest) this.#times!.truncateTo(next)
        this.indexBatch(buffer, at, place, this.#environment.indexIntervalBytes)
      } else if (isNewest) {
        // Retention must know the age of the records after the damage. No checksum covers their offsets.
        this.maxTimestamp = maxTimestampOf(buffer, at)
        this.maxTimestampOffset = Math.max(this.#times!.lastOffset, Math.min(next, endOffset) - 1)
      }
    }
    const from = last ? this.#offsets!.lookup(last.offset) : 0
    const lacksLargest =
      isWhole &&
      (knownTimestamp === undefined
        ? await hasNewerBatch(this, this.maxTimestamp, from, indexed)
        : knownTimestamp > this.maxTimestamp)
    if (lacksLargest)
      await this.restoreIndexes('the time index lacks the largest time of the segment', {
        endOffset,
        position,
      })
    this.firstTimestamp = maxTimestampOf(await this.read(0, BATCH_HEADER_BYTES), 0)
    this.#bytesSinceEntry = position - this.#offsets!.lastPosition
    this.#timesState = 'known'
    return isWhole
  }

  /** Works like `loadIndexesUpTo`, but goes on without indexes if damage keeps them from being built. */
  async loadIndexesDespiteDamage(
    endOffset: number,
    position: number,
    knownTimestamp?: number,
  ): Promise<boolean> {
    try {
      return await this.loadIndexesUpTo(endOffset, position, knownTimestamp)
    } catch (error) {
      // A KafkaError means that a timestamp is out of range.
      const damage = error instanceof KafkaError ? new CorruptionError(this.path, 0, error.message) : error
      if (!(damage instanceof CorruptionError)) throw error
      this.#giveUpIndexes(damage)
      return false
    }
  }

  /** Keeps the offset index if it is loaded. Otherwise, each search begins at the first batch. */
  #giveUpIndexes(damage: CorruptionError): void {
    const offsets = this.#offsets
    this.startIndexes()
    if (offsets) this.#offsets = offsets
    this.#indexDamage = damage
  }

  /** Loads or rebuilds both indexes. Concurrent callers share one load. */
  #load(): Promise<void> {
    if (this.isDeleted) return Promise.reject(new SegmentGoneError(this.path))
    this.#loading ??= this.#loadOnce()
      .catch(error => {
        if (error instanceof CorruptionError) this.#giveUpIndexes(error)
        throw error
      })
      .finally(() => {
        this.#loading = undefined
      })
    return this.#loading
  }

  /** Loads both indexes. If `cut` is set, removes the index entries of batches at `cut.position` or later. */
  async #loadOnce(cut?: SegmentEnd): Promise<void> {
    const { disk } = this.#environment
    try {
      const offsets = await readIfExists(disk, this.file('.index'))
      const times = await readIfExists(disk, this.file('.timeindex'))
      if (!offsets || !times) throw new CorruptionError(this.path, 0, 'an index is missing')
      const { baseOffset } = this
      const logBytes = cut ? Number.MAX_SAFE_INTEGER : this.sizeBytes
      const endOffset = cut ? Number.MAX_SAFE_INTEGER : (this.endOffset ?? Number.MAX_SAFE_INTEGER)
      const parsed = OffsetIndex.parse(offsets, { baseOffset, logBytes, file: this.file('.index') })
      const parsedTimes = TimeIndex.parse(times, { baseOffset, endOffset, file: this.file('.timeindex') })
      if (cut) {
        parsed.truncateTo(cut.endOffset)
        parsedTimes.truncateTo(cut.endOffset)
        if (parsed.lastPosition >= cut.position)
          throw new CorruptionError(this.path, 0, 'the index points past the end of the log')
      }
      await this.#checkLastEntry(parsed)
      this.adoptIndexes(parsed, parsedTimes)
    } catch (error) {
      if (!(error instanceof CorruptionError) || this.isDeleted) throw error
      await this.restoreIndexes(error.message, cut)
    }
  }

  /** Rebuilds both indexes, and writes their files. `reason` says in the log what was wrong with them. */
  async restoreIndexes(reason?: string, end?: SegmentEnd): Promise<void> {
    const { logger } = this.#environment
    if (reason) logger.warn({ event: 'index-rebuilt', segment: this.path, reason }, 'rebuilding the indexes')
    await this.rebuildIndexes(end)
    if (!this.isDeleted) await this.writeIndexes({ final: true })
  }

  /**
   * Checks that the last entry of the offset index points to a batch with the entry's offset. Throws
   * CorruptionError if it does not, because the index then belongs to another segment.
   */
  async #checkLastEntry({ last }: OffsetIndex): Promise<void> {
    if (!last) return
    const header = await this.read(last.position, BATCH_HEADER_BYTES)
    const isBatch = header.length === BATCH_HEADER_BYTES && hasPlausibleOffset(header, 0)
    const fits = isBatch && lastOffsetOf(header, 0) === last.offset
    if (!fits) throw new CorruptionError(this.path, last.position, 'the index belongs to another segment')
  }
}

/**
 * Whether a batch must go to a new segment. As in Kafka, this is the case if the active segment would become
 * too large, is too old, has a full index, or would span more than 2^31 offsets.
 *
 * A backfill, or a follower that catches up on a compacted log, can make a segment too old with every batch.
 * Sealing takes several syncs, and a checkpoint waits for them, so age and indexes count only while
 * sealing keeps up.
 */
export function needsRoll(
  { settings, folder, unsealed }: { settings: LogSettings; folder: string; unsealed: readonly unknown[] },
  active: LogSegment,
  batch: Buffer,
  lastOffset: number,
): boolean {
  if (active.sizeBytes === 0) return false
  const { segmentBytes, segmentMs, indexBytesMax } = settings
  if (active.sizeBytes + batch.length > segmentBytes) return true
  if (lastOffset - active.baseOffset > RELATIVE_OFFSET_MAX) return true
  if (unsealed.length >= UNSEALED_SEGMENTS_MAX) return false
  return (
    (active.firstTimestamp >= 0 &&
      maxTimestampOf(batch, 0) - active.firstTimestamp > segmentMs - jitterMs(settings, folder, active)) ||
    active.indexBytes >= indexBytesMax
  )
}

/**
 * Returns the number of milliseconds by which a segment ends earlier than `segment.ms` requires. This number
 * differs between logs. Otherwise, logs that were created together would all start new segments at the same
 * time. The number is the same after a restart.
 */
function jitterMs({ segmentJitterMs }: LogSettings, folder: string, active: LogSegment): number {
  if (segmentJitterMs === 0) return 0
  let hash = active.baseOffset | 0
  for (let i = 0; i < folder.length; i++) hash = (Math.imul(31, hash) + folder.charCodeAt(i)) | 0
  return (hash >>> 0) % segmentJitterMs
}

/**
 * Overwrites an index file, except for its first `keptBytes`. If a crash leaves the file incomplete, the next
 * load detects this, and rebuilds the index.
 */
async function writeIndexFile(disk: Disk, path: string, bytes: Buffer, keptBytes = 0): Promise<void> {
  const file = await disk.open(path, { mode: 'create' })
  try {
    // Operators delete index files, because Kafka rebuilds them.
    const from = keptBytes > 0 && (await file.size()) === keptBytes ? keptBytes : 0
    await file.write(from, [bytes.subarray(from)])
    if (from === 0) await file.truncate(bytes.length)
    await file.sync()
  } finally {
    await file.close()
  }
}

/** With a guard, the range is extended to whole blocks, because only those can be checked. */
function rangeToRead(guard: SegmentGuard | undefined, position: number, length: number) {
  return guard ? guard.rangeAround(position, length) : { start: position, end: position + length }
}
