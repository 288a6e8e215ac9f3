/**
 * Rewrites segments without some of their records, and swaps the result in. The caller decides what stays:
 * `cleaner-run` by Kafka's rules, and `blob-garbage-collector` by an index.
 *
 * A rewrite needs room for its result before it frees anything. On a full disk, the caller therefore splits a
 * large segment first. A split needs room for one piece only, because it cuts each piece off the file's end.
 *
 * Invariants:
 * - Every batch is checked before it is copied, and keeps its offsets.
 * - The last committed batch of the log stays, if need be without records, whatever `keep` returns for it.
 * - After a crash or a full disk, the log has either the old segments or the new one; see `cleaner-swap`.
 */
import { lastingCopyOf } from '../../../base/buffer-pool.ts'
import { CorruptionError, type File, removeIfExists } from '../../../base/disk.ts'
import { baseOffsetOf, batchBytesOf, isControl, lastOffsetOf } from '../../../protocol/record-batch.ts'
import { findCorruption } from '../../../protocol/record-batch-check.ts'
import type { SegmentTimes } from '../../journal/flight.ts'
import { findAborted } from '../aborted-index.ts'
import { GuardBuilder } from '../guard.ts'
import type { LogEnvironment } from '../log-environment.ts'
import { LogSegment } from '../log-segment.ts'
import type { PartitionLog } from '../partition-log.ts'
import { type AbortedTransaction, AbortedTransactions } from '../producers/aborted-transactions.ts'
import { SEGMENT_SUFFIXES, segmentName } from '../segment-names.ts'
import type { BatchBoundary } from '../segment-verification.ts'
import { validateBatchEpoch, type WalkedBatch } from '../segment-walk.ts'
import { emptyBatch } from './cleaner-batch.ts'
import { commitSwap, finishSwap } from './cleaner-swap.ts'

export interface RewriteOptions {
  /**
   * Called after each batch with the batch's size in bytes. If it returns a promise, compaction waits for
   * this promise before it reads the next batch.
   */
  pause: (bytes: number) => Promise<void> | undefined
  /** Returns true if the broker is stopping. The compaction then ends early. */
  isStopped: () => boolean
}

/** Returns what stays of the batch at a position: itself, a smaller one, or nothing. */
export type KeepBatch = (buffer: Buffer, at: number) => Buffer | undefined | Promise<Buffer | undefined>

/** Thrown if the log is closed or must be truncated, or the broker stops, during a compaction. */
export class CleaningStoppedError extends Error {
  override name = 'CleaningStoppedError'
}

/** Thrown if the result of a rewrite would take too much of the disk. The log is unchanged. */
export class NoRoomError extends Error {
  override name = 'NoRoomError'
}

type Batches = AsyncIterable<Pick<WalkedBatch, 'buffer' | 'at'>>

export interface SegmentRewrite {
  readonly keep: KeepBatch
  /** Returns the aborted transactions of the batches that were kept. */
  readonly takeAborted?: () => readonly AbortedTransaction[]
  /** The checked batches that `keep` gets. Default: all batches of the segments. */
  readonly batches?: Batches
  readonly bytesMax?: number
}

/** A place at which a segment is split, with the guard and the timestamps of the batches before it. */
interface Cut extends BatchBoundary {
  readonly guard: Buffer
  readonly times: SegmentTimes
}

const WRITE_BYTES = 1 << 20
/** Each piece of a split costs four files and a dozen syncs. */
const PIECE_BYTES_MIN = 32 << 10
const PIECES_MAX = 1_000

export class SegmentRewriter {
  readonly #log: PartitionLog
  readonly #environment: LogEnvironment
  readonly #options: RewriteOptions

  constructor(log: PartitionLog, environment: LogEnvironment, options: RewriteOptions) {
    this.#log = log
    this.#environment = environment
    this.#options = options
  }

  /** Returns how many bytes a rewrite may take now. The other half of the free space is left to appends. */
  async room(): Promise<number> {
    const { disk, root } = this.#environment
    const space = await disk.space(root).catch(() => undefined)
    return (space?.availableBytes ?? Infinity) / 2
  }

  /** Replaces adjacent segments with one, and returns it. */
  async rewrite(group: readonly LogSegment[], rewrite: SegmentRewrite): Promise<LogSegment> {
    const { disk } = this.#environment
    const { path } = this.#log
    const first = group[0]!
    const cleaned = LogSegment.create(this.#environment, path, first.baseOffset)
    try {
      const endOffset = await this.#writeCleaned(group, cleaned, rewrite)
      const aborted = rewrite.takeAborted?.() ?? []
      await this.#writeAborted(group, cleaned, aborted)
      await commitSwap(disk, path, first.baseOffset)
      await this.#replace(group, [cleaned], endOffset, aborted)
      return cleaned
    } catch (error) {
      if (!this.#log.damage) await this.#removeCleaned(first)
      throw error
    }
  }

  /**
   * Splits a segment into pieces for whose rewrite there is room, and returns them. Returns the segment
   * itself if it is small enough, or if there is no room even for a piece.
   */
  async split(segment: LogSegment): Promise<LogSegment[]> {
    const room = await this.room()
    const pieceBytes = Math.max(room / 2, PIECE_BYTES_MIN, segment.sizeBytes / PIECES_MAX)
    if (segment.sizeBytes <= room || pieceBytes > room) return [segment]
    const guard = new GuardBuilder(segment.baseOffset)
    const indexes = LogSegment.create(this.#environment, this.#log.path, segment.baseOffset)
    const cuts: Cut[] = []
    for await (const { buffer, at, position } of this.batchesOf(segment)) {
      const [offset, bytes] = [baseOffsetOf(buffer, at), batchBytesOf(buffer, at)]
      if (position > 0 && position + bytes - (cuts.at(-1)?.position ?? 0) > pieceBytes)
        cuts.push({ position, offset, guard: guard.format(offset), times: indexes.times })
      guard.add(buffer.subarray(at, at + bytes))
      indexes.indexBatch(buffer, at, position, this.#log.settings.indexIntervalBytes)
    }
    const pieces = [segment]
    for (const cut of cuts.reverse()) pieces.splice(0, 1, ...(await this.#cutOff(pieces[0]!, cut, indexes)))
    return pieces
  }

  /** Moves the batches after a cut to a new segment. Returns both parts. */
  async #cutOff(segment: LogSegment, cut: Cut, indexes: LogSegment): Promise<LogSegment[]> {
    const { path } = this.#log
    const head = new LogSegment(this.#environment, path, segment.baseOffset)
    head.sizeBytes = cut.position
    head.endOffset = cut.offset
    const tail = LogSegment.create(this.#environment, path, cut.offset)
    const aborted = await findAborted(this.#log, segment.baseOffset, segment.endOffset!)
    try {
      const endOffset = await this.#writeCleaned([segment], tail, {
        batches: this.batchesOf(segment, cut),
        keep: (buffer, at) => buffer.subarray(at, at + batchBytesOf(buffer, at)),
      })
      indexes.truncate(cut.offset, cut.position, cut.times)
      await indexes.writeIndexes({ final: true, stage: '.cleaned' })
      await this.#writeSynced(`${head.file('.guard')}.cleaned`, cut.guard)
      for (const part of [head, tail]) await this.#writeAborted([segment], part, aborted)
      await commitSwap(this.#environment.disk, path, tail.baseOffset)
      await this.#replace([segment], [head, tail], endOffset, aborted)
      return [head, tail]
    } catch (error) {
      if (!this.#log.damage) for (const part of [tail, head]) await this.#removeCleaned(part)
      throw error
    }
  }

  /**
   * Writes and syncs the files of the compacted segment, whose names end with `.cleaned`. Returns the first
   * offset after the last batch that was written.
   */
  async #writeCleaned(
    group: readonly LogSegment[],
    cleaned: LogSegment,
    rewrite: SegmentRewrite,
  ): Promise<number> {
    const { keep, batches, bytesMax = Infinity } = rewrite
    const { disk } = this.#environment
    const guard = new GuardBuilder(cleaned.baseOffset)
    let endOffset = cleaned.baseOffset + 1
    const file = await disk.open(`${cleaned.path}.cleaned`, { mode: 'replace' })
    try {
      const writer = new CleanedWriter(file, guard)
      for (const source of batches ? [batches] : group.map(segment => this.batchesOf(segment))) {
        for await (const { buffer, at } of source) {
          const kept = (await keep(buffer, at)) ?? this.#keepIfLast(buffer, at)
          if (!kept) continue
          if (writer.end + kept.length > bytesMax) throw new NoRoomError(cleaned.path)
          cleaned.indexBatch(kept, 0, writer.end, this.#log.settings.indexIntervalBytes)
          endOffset = lastOffsetOf(kept, 0) + 1
          await writer.add(kept)
        }
      }
      await writer.flush()
      await file.sync()
    } finally {
      await file.close()
    }
    await cleaned.writeIndexes({ final: true, stage: '.cleaned' })
    cleaned.endOffset = group.at(-1)!.endOffset
    const bytes = guard.format(cleaned.endOffset)
    await this.#writeSynced(`${cleaned.file('.guard')}.cleaned`, bytes)
    return endOffset
  }

  /**
   * Returns what stays of a removed batch at the end of the log. Without it, a new replica could not catch up
   * before the next record is written.
   */
  #keepIfLast(buffer: Buffer, at: number): Buffer | undefined {
    if (lastOffsetOf(buffer, at) + 1 < this.#log.committedEnd) return undefined
    return isControl(buffer, at) ? buffer.subarray(at, at + batchBytesOf(buffer, at)) : emptyBatch(buffer, at)
  }

  /**
   * Writes the compacted segment's index of aborted transactions. The index is written even if it is empty,
   * because it replaces that of the old segment.
   */
  async #writeAborted(
    group: readonly LogSegment[],
    cleaned: LogSegment,
    transactions: readonly AbortedTransaction[],
  ): Promise<void> {
    if (!this.#log.aborted.hasAny(group)) return
    const index = new AbortedTransactions()
    for (const transaction of endingIn(cleaned, transactions)) index.append(transaction)
    await this.#writeSynced(`${cleaned.file('.txnindex')}.cleaned`, index.format())
  }

  /** Replaces the old segments with the new ones, in memory and on the disk. */
  async #replace(
    group: readonly LogSegment[],
    next: readonly LogSegment[],
    endOffset: number,
    aborted: readonly AbortedTransaction[],
  ): Promise<void> {
    const { disk, handles } = this.#environment
    const { path } = this.#log
    for (const segment of next) segment.isGuarded = true
    await this.#log.replaceSegments(group, next, async () => {
      await finishSwap(disk, path, next.at(-1)!.baseOffset, endOffset)
      // A `.log` file that outlived its guard in a power cut would seem to have lost batches.
      for (const segment of group.slice(1)) await removeIfExists(disk, segment.path)
      if (group.length > 1) await disk.syncDirectory(path)
      for (const segment of group.slice(1)) {
        for (const suffix of SEGMENT_SUFFIXES) await removeIfExists(disk, segment.file(suffix))
      }
      for (const segment of next) {
        if (endingIn(segment, aborted).length === 0 && this.#log.aborted.hasAny(group))
          await removeIfExists(disk, segment.file('.txnindex'))
        await handles.close(segment.path)
      }
      if (group.length > 1) await disk.syncDirectory(path)
      for (const [index, segment] of next.entries())
        this.#log.aborted.replace(index === 0 ? group : [], segment.baseOffset, endingIn(segment, aborted))
    })
  }

  async #removeCleaned({ baseOffset }: LogSegment): Promise<void> {
    const { disk, logger } = this.#environment
    const { path } = this.#log
    for (const suffix of SEGMENT_SUFFIXES) {
      for (const stage of ['.swap', '.cleaned'] as const) {
        const name = segmentName(baseOffset, suffix, stage)
        await removeIfExists(disk, `${path}/${name}`).catch(error =>
          logger.limited(
            `cleaned ${path}`,
            { event: 'cleaned-file-left', name, error: String(error) },
            'could not remove a file',
          ),
        )
      }
    }
    await disk.syncDirectory(path).catch(() => {})
  }

  async #writeSynced(path: string, bytes: Buffer): Promise<void> {
    const file = await this.#environment.disk.open(path, { mode: 'replace' })
    try {
      await file.write(0, [bytes])
      await file.sync()
    } finally {
      await file.close()
    }
  }

  /**
   * Yields the batches of a segment, and throws if one is damaged. Without this check, compaction would write
   * wrong records, offsets or epochs to a new segment with valid checksums.
   */
  async *batchesOf(segment: LogSegment, from?: BatchBoundary): AsyncGenerator<WalkedBatch> {
    const hasGuard = await segment.mayHaveGaps()
    let next = from?.offset ?? segment.baseOffset
    for await (const batch of segment.batches(from?.position)) {
      this.#requireRunning()
      const { buffer, at, position } = batch
      const reason =
        findCorruption(buffer, at, buffer.length) ?? (hasGuard ? undefined : this.#findBreak(batch, next))
      if (reason) throw new CorruptionError(segment.path, position, reason)
      next = lastOffsetOf(buffer, at) + 1
      yield batch
      await this.#options.pause(batchBytesOf(buffer, at))
    }
    const end = await segment.expectedEnd(next)
    if (Math.max(end, this.#log.startOffset) < (segment.endOffset ?? 0))
      throw new CorruptionError(segment.path, segment.sizeBytes, `offset ${end} is missing`)
    const gap = await this.#log.damagedSegments.findUnprovenGap(
      segment,
      Math.max(next, this.#log.startOffset),
    )
    if (gap) throw gap
  }

  /**
   * Yields the batches that have these ascending offsets. It finds them as a reader does, so damage in other
   * batches does not matter.
   */
  async *batchesAt(offsets: Iterable<number>): Batches {
    let next = 0
    for (const offset of offsets) {
      if (offset < next) continue
      this.#requireRunning()
      const { parts, refs, nextOffset } = await this.#log.read(offset, 1, this.#log.committedEnd, true)
      const buffer = Buffer.concat(parts)
      for (const ref of refs) ref.release()
      if (buffer.length === 0 || baseOffsetOf(buffer, 0) > offset)
        throw new CorruptionError(this.#log.path, 0, `offset ${offset} is missing`)
      next = nextOffset
      yield { buffer, at: 0 }
      await this.#options.pause(buffer.length)
    }
  }

  #requireRunning(): void {
    if (this.#log.isClosed || this.#log.isTruncating || this.#options.isStopped())
      throw new CleaningStoppedError('the log is closed, or must be truncated')
  }

  /** Checks the fields of a batch that its checksum does not cover. */
  #findBreak(batch: WalkedBatch, next: number): string | undefined {
    const baseOffset = baseOffsetOf(batch.buffer, batch.at)
    if (baseOffset !== next) return `offset ${baseOffset} instead of ${next}`
    return validateBatchEpoch(batch, offset => this.#log.epochs.epochAt(offset))
  }
}

/** Returns the transactions whose markers are in a segment. */
function endingIn({ baseOffset, endOffset }: LogSegment, transactions: readonly AbortedTransaction[]) {
  return transactions.filter(({ lastOffset }) => lastOffset >= baseOffset && lastOffset < endOffset!)
}

/** Collects the batches that are kept, and writes them in large pieces. */
class CleanedWriter {
  /** Position in the file at which the next batch begins. */
  end = 0
  readonly #file: File
  readonly #guard: GuardBuilder
  #parts: Buffer[] = []
  #bytes = 0

  constructor(file: File, guard: GuardBuilder) {
    this.#file = file
    this.#guard = guard
  }

  /** Copies the batch, because its memory is reused when the next one is read. */
  async add(batch: Buffer): Promise<void> {
    this.#parts.push(lastingCopyOf(batch))
    this.#bytes += batch.length
    this.end += batch.length
    if (this.#bytes >= WRITE_BYTES) await this.flush()
  }

  async flush(): Promise<void> {
    const parts = this.#parts
    const position = this.end - this.#bytes
    this.#parts = []
    this.#bytes = 0
    for (const part of parts) this.#guard.add(part)
    if (parts.length > 0) await this.#file.write(position, parts)
  }
}
