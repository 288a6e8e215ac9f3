/**
 * Estimates how many different keys the records of a log have, as the log is now.
 *
 * Sketches cannot forget keys. So each segment has a sketch of its own, and the keys of the log are their
 * union. If retention, compaction or a client removes records, the union is made again from the sketches of
 * the segments that remain.
 *
 * Invariants:
 * - A finished segment is counted once. Its sketch is then in a file beside the segment (`key-file.ts`), and
 *   not in memory. The sketch of the active segment is only in memory.
 * - Only committed records count, because the others may still be removed.
 * - Nothing is read before somebody asks.
 */
import type { Clock } from '../../../base/clock.ts'
import { EMPTY_SKETCH, HyperLogLog } from '../../../base/collections/hyper-log-log.ts'
import { CorruptionError, type Disk, readIfExists } from '../../../base/disk.ts'
import { storedBatchLimits } from '../../../protocol/compression.ts'
import { waitForReplacement } from '../log-reader.ts'
import type { LogSegment } from '../log-segment.ts'
import type { PartitionLog } from '../partition-log.ts'
import { type CountedKeys, countKeys, type KeyCountInput } from './count-keys.ts'
import { formatKeyFile, parseKeyFile } from './key-file.ts'

/** Number of bytes from which a thread counts. It takes longer to start the thread than to count fewer. */
const THREAD_BYTES_MIN = 256 << 10
/** Number of bytes that are counted in one step. */
const STEP_BYTES = 8 << 20

/** The counted part of a segment. */
interface Count {
  /** The first offset that counts. It is above the base offset if the log begins within the segment. */
  readonly from: number
  /** End of what is counted, as a position in the file and as an offset. */
  readonly position: number
  readonly endOffset: number
  /** The sketch of the keys; see `HyperLogLog.toBytes`. */
  readonly sketch: Buffer
  readonly isStored: boolean
}

export class LogKeys {
  readonly #log: PartitionLog
  readonly #world: { disk: Disk; clock: Clock }
  /** The sketches that are in no file. */
  readonly #counts = new WeakMap<LogSegment, Count>()
  /** The first segments of the log, if they are finished and `#union` has their keys. */
  #joined: LogSegment[] = []
  #union = EMPTY_SKETCH
  /** Start offset of the log for which `#union` was made. */
  #startOffset = -1
  #step: Promise<boolean> | undefined

  constructor(log: PartitionLog, world: { disk: Disk; clock: Clock }) {
    this.#log = log
    this.#world = world
  }

  /** The keys of all records below this offset are counted. */
  get countedEnd(): number {
    this.#forgetRemoved()
    const joinedEnd = this.#joined.at(-1)?.endOffset ?? this.#startOffset
    return Math.max(joinedEnd, this.#countOfNext()?.endOffset ?? 0)
  }

  /** Adds the keys that are counted to a sketch. */
  addTo(sketch: HyperLogLog): void {
    this.#forgetRemoved()
    sketch.mergeBytes(this.#union)
    const next = this.#countOfNext()
    if (next) sketch.mergeBytes(next.sketch)
  }

  /**
   * Counts a few more megabytes. Callers at the same time share one step. Returns false if there was nothing
   * to count. Rejects if the log cannot be read.
   */
  countMore(signal: AbortSignal): Promise<boolean> {
    this.#step ??= this.#log.usingFiles(this.#takeStep(signal)).finally(() => {
      this.#step = undefined
    })
    return this.#step
  }

  get #next(): LogSegment | undefined {
    return this.#log.segments[this.#joined.length]
  }

  #countOfNext(): Count | undefined {
    const segment = this.#next
    const count = segment && this.#counts.get(segment)
    return count?.from === this.#firstOffsetOf(segment) ? count : undefined
  }

  #firstOffsetOf(segment: LogSegment | undefined): number {
    return Math.max(segment?.baseOffset ?? 0, this.#log.startOffset)
  }

  /** Begins a new union if the log no longer has all records of the old one. */
  #forgetRemoved(): void {
    const { segments, startOffset } = this.#log
    if (startOffset === this.#startOffset && this.#joined.every((one, at) => one === segments[at])) return
    this.#startOffset = startOffset
    this.#joined = []
    this.#union = EMPTY_SKETCH
  }

  async #takeStep(signal: AbortSignal): Promise<boolean> {
    await waitForReplacement(this.#log, this.#log.startOffset)
    this.#forgetRemoved()
    const segment = this.#next
    if (!segment) return false
    try {
      const before = this.#countOfNext()
      const count = await this.#countPart(segment, before ?? (await this.#begin(segment)), signal)
      if (segment.isDeleted) return true
      this.#counts.set(segment, count)
      if (!this.#isFinished(segment) || count.position < segment.sizeBytes) return count !== before
      await this.#join(segment, count)
      return true
    } catch (error) {
      if (segment.isDeleted) return true // the next step continues with the segment that has replaced it
      this.#log.damagedSegments.report(error)
      throw error
    }
  }

  #isFinished({ endOffset }: LogSegment): boolean {
    return endOffset !== undefined && endOffset <= this.#log.committedEnd
  }

  async #begin(segment: LogSegment): Promise<Count> {
    const from = this.#firstOffsetOf(segment)
    const { baseOffset, endOffset, sizeBytes } = segment
    const none = { from, sketch: EMPTY_SKETCH, isStored: false }
    if (endOffset !== undefined && from >= endOffset) return { ...none, position: sizeBytes, endOffset }
    if (from > baseOffset) {
      const { position } = await segment.entryBefore(from)
      return { ...none, position, endOffset: from }
    }
    const stored = this.#isFinished(segment) ? await this.#readFile(segment) : undefined
    return stored ?? { ...none, position: 0, endOffset: baseOffset }
  }

  async #countPart(segment: LogSegment, count: Count, signal: AbortSignal): Promise<Count> {
    const place = this.#log.committedPlace
    const isBefore = segment.baseOffset < place.segment
    const end = isBefore ? segment.sizeBytes : place.position
    if (count.position >= end) return count
    await this.#log.writeOut()
    const { path, baseOffset } = segment
    const decompressionLimits = storedBatchLimits(this.#log.decompressor.limits)
    const { from, position } = count
    const part = { path, baseOffset, position, end, from, bytesMax: STEP_BYTES, decompressionLimits }
    const counted = await this.#run(part, signal)
    if (counted.damage) throw new CorruptionError(path, counted.position, counted.damage)
    const union = new HyperLogLog()
    union.mergeBytes(count.sketch)
    union.mergeBytes(counted.sketch)
    const endOffset =
      counted.position < end ? counted.endOffset : isBefore ? segment.endOffset! : place.endOffset
    return { ...count, position: counted.position, endOffset, sketch: union.toBytes() }
  }

  #run(part: KeyCountInput, signal: AbortSignal): Promise<CountedKeys> {
    const { disk } = this.#world
    const isLong = part.end - part.position >= THREAD_BYTES_MIN
    return isLong && disk.offload
      ? disk.offload(countKeys, part, signal)
      : countKeys.run(this.#world, part, signal)
  }

  /** Adds a finished segment to the union. */
  async #join(segment: LogSegment, count: Count): Promise<void> {
    const isStored = count.isStored || (await this.#writeFile(segment, count))
    this.#forgetRemoved()
    if (this.#next !== segment || count.from !== this.#firstOffsetOf(segment)) return
    const union = new HyperLogLog()
    union.mergeBytes(this.#union)
    union.mergeBytes(count.sketch)
    this.#union = union.toBytes()
    this.#joined.push(segment)
    if (isStored) this.#counts.delete(segment)
  }

  async #readFile(segment: LogSegment): Promise<Count | undefined> {
    const { baseOffset, endOffset, sizeBytes } = segment
    const path = segment.file('.keys')
    try {
      const bytes = await readIfExists(this.#world.disk, path)
      const keys = bytes && parseKeyFile(bytes, path)
      const isRight =
        keys?.baseOffset === baseOffset && keys.endOffset === endOffset && keys.segmentBytes === sizeBytes
      if (!isRight) return undefined
      return { from: baseOffset, position: sizeBytes, endOffset, sketch: keys.sketch, isStored: true }
    } catch {
      return undefined // the segment is counted again
    }
  }

  /**
   * Writes the file of a segment. Returns false if that is impossible, as on a full disk. The file is not
   * synced, because a checksum shows whether it is whole.
   */
  async #writeFile(segment: LogSegment, { from, sketch }: Count): Promise<boolean> {
    const { baseOffset, endOffset, sizeBytes: segmentBytes } = segment
    if (from > baseOffset) return false
    const { disk } = this.#world
    const path = segment.file('.keys')
    try {
      const file = await disk.open(path, { mode: 'replace' })
      try {
        await file.write(0, [formatKeyFile({ baseOffset, endOffset: endOffset!, segmentBytes, sketch })])
      } finally {
        await file.close()
      }
      // The other files of the segment may have been removed in the meantime.
      if (segment.isDeleted) await disk.remove(path)
      return !segment.isDeleted
    } catch {
      return false
    }
  }
}
