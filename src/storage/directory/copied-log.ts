/**
 * Finds out which part of a copied partition forms one log. Does not change any file.
 *
 * The broker kept writing during the copy, so each file is from a different moment. This explains two kinds
 * of missing data:
 *
 * - Data is missing at the end of a file, because it was not written yet. Or the file has zeros in the
 *   middle, because a later part was written first.
 * - Segments are missing at the beginning or in the middle, because retention or compaction removed them
 *   before they were copied.
 *
 * The log ends at the first gap that the journal cannot fill. There is one exception: if the gap exists
 * because retention deleted the segments in it, the log begins after the gap. All other invalid bytes are
 * damage, as in a folder that was not copied.
 */

import { type Disk, type File, readIfExists } from '../../base/disk.ts'
import { isAllZeros } from '../../base/zero-bytes.ts'
import { BATCH_HEADER_BYTES, baseOffsetOf, batchBytesOf, lastOffsetOf } from '../../protocol/record-batch.ts'
import { type JournalEntry, JournalEntryKind } from '../journal/journal-entry.ts'
import { readBase } from '../log/base-file.ts'
import { GuardBuilder, parseGuardIfIntact } from '../log/guard.ts'
import { knownPositionOf } from '../log/recovery/known-position.ts'
import { findLaterBatch } from '../log/recovery/recovery-bytes.ts'
import { applyTruncations } from '../log/recovery/truncation-entries.ts'
import { type ReplicaCheckpoint, replicaCountOf } from '../log/replica-checkpoint.ts'
import { parseSegmentName, segmentName } from '../log/segment-names.ts'
import { type JournaledBytes, SegmentBytes, type WalkEnd, walkSegment } from '../log/segment-walk.ts'

export interface CopiedRange {
  from: number
  /** First offset after the range. */
  to: number
}

export interface CopiedLog {
  startOffset: number
  /** Offset that the next record would get. */
  endOffset: number
  /** Highest end offset that the original log is known to have reached. */
  originalEnd: number
  /**
   * Offset below which every record was on the original's disk when the checkpoint and the journal were
   * copied.
   */
  safeEnd: number
  /** Base offsets of the segments that form the log. */
  segments: number[]
  /**
   * Position at which the log ends in the file of its last segment. Undefined if the log ends at the end of
   * the file.
   */
  cutAt: number | undefined
  /** Base offsets of the segments that do not belong to the log. */
  aside: number[]
  /** End of the last segment that compaction has written; 0 if there is none. */
  compactedEnd: number
  /** Missing offsets before the end of the log. */
  gaps: CopiedRange[]
  /** True if offsets are missing after a compacted segment, and no guard proves that they were dead. */
  hasUnprovenGap: boolean
  /** Batches that the journal has but the segment files lack, by the base offset of their segment. */
  patches: Map<number, JournaledBytes[]>
  /**
   * New guards (files with checksums) for compacted segments, by base offset. They replace the copied guards,
   * which may have been copied at another moment than their segments.
   */
  guards: Map<number, GuardBuilder>
  /**
   * The first invalid bytes that are real damage, and not a result of copying the files while the broker was
   * writing. Recovery reports this damage and takes the partition offline. Undefined if there is no damage.
   */
  damage: { segment: number; position: number; reason: string } | undefined
}

/** If at least this many zero bytes precede a complete batch, they are taken as an unfinished write. */
const UNWRITTEN_BYTES = 16
const READ_AHEAD_BYTES = 256 << 10

/** The kinds of journal entries whose offset is one of the log. */
const PLACES = new Set<number>([JournalEntryKind.BATCHES, JournalEntryKind.MARK, JournalEntryKind.LOG_START])

/** Returns the offsets that the original log is known to have had, but the copy lacks. */
export function missingOffsetsIn({ gaps, endOffset, originalEnd }: CopiedLog): CopiedRange[] {
  return endOffset < originalEnd ? [...gaps, { from: endOffset, to: originalEnd }] : gaps
}

export function describeRanges(ranges: readonly CopiedRange[]): string {
  const texts = ranges.map(({ from, to }) => (to - from === 1 ? `${from}` : `${from} to ${to - 1}`))
  return `${ranges.length === 1 && ranges[0]!.to - ranges[0]!.from === 1 ? 'offset' : 'offsets'} ${texts.join(', ')}`
}

export async function surveyCopy(
  disk: Disk,
  path: string,
  replica: ReplicaCheckpoint,
  entries: readonly JournalEntry[],
): Promise<CopiedLog> {
  const survey = new Survey(disk, path, replica, applyTruncations(entries))
  return survey.run().finally(() => survey.close())
}

class Survey {
  readonly #disk: Disk
  readonly #path: string
  readonly #replica: ReplicaCheckpoint
  readonly #entries: readonly JournalEntry[]
  readonly #sizes = new Map<number, number>()
  /** Base offsets of the segments that compaction has written. */
  readonly #compacted = new Set<number>()
  /** Those of them whose guards can be read. */
  readonly #guarded = new Set<number>()
  /** Those of them whose guards match, and say where they end. */
  readonly #proven = new Set<number>()
  readonly #log: CopiedLog
  /** The segment that was read last. `file` is undefined if the segment exists only in the journal. */
  #opened: { segment: number; file: File | undefined } | undefined
  #ahead: { segment: number; position: number; bytes: Buffer } | undefined

  constructor(disk: Disk, path: string, replica: ReplicaCheckpoint, entries: readonly JournalEntry[]) {
    this.#disk = disk
    this.#path = path
    this.#replica = replica
    this.#entries = entries
    const { startOffset, endOffset, known, originalEnd = 0 } = replica
    this.#log = {
      startOffset,
      endOffset: startOffset,
      originalEnd: Math.max(startOffset, endOffset, known?.endOffset ?? 0, originalEnd),
      safeEnd: knownPositionOf(replica, entries).endOffset,
      segments: [],
      cutAt: undefined,
      aside: [],
      compactedEnd: 0,
      gaps: [],
      hasUnprovenGap: false,
      patches: new Map(),
      guards: new Map(),
      damage: undefined,
    }
  }

  async run(): Promise<CopiedLog> {
    const log = this.#log
    if (await this.#disk.exists(this.#path)) await this.#readNames()
    for (const { kind, offset } of this.#entries) {
      if (kind === JournalEntryKind.LOG_START) log.startOffset = Math.max(log.startOffset, offset)
      if (PLACES.has(kind)) log.originalEnd = Math.max(log.originalEnd, offset)
    }
    for (const entry of this.#entries) if (entry.kind === JournalEntryKind.BATCHES) await this.#fill(entry)
    log.segments = [...this.#sizes.keys()].sort((a, b) => a - b)
    // Segments before the log start are not needed, and the next round of retention deletes them.
    const first = log.segments.findLastIndex(base => base <= log.startOffset)
    await this.#join(Math.max(0, first))
    log.startOffset = Math.max(log.startOffset, log.segments[0] ?? 0)
    log.endOffset = Math.max(log.endOffset, log.startOffset)
    const lastCompacted = log.segments.findLastIndex(base => this.#compacted.has(base))
    if (lastCompacted >= 0) log.compactedEnd = log.segments[lastCompacted + 1] ?? log.endOffset
    return log
  }

  async close(): Promise<void> {
    await this.#opened?.file?.close()
  }

  async #readNames(): Promise<void> {
    const log = this.#log
    const base = await readBase(this.#disk, this.#path).catch(() => undefined)
    log.startOffset = Math.max(log.startOffset, base?.logStart ?? 0)
    for (const name of await this.#disk.list(this.#path)) {
      const parsed = parseSegmentName(name)
      if (!parsed) continue
      const { baseOffset, suffix, stage } = parsed
      log.originalEnd = Math.max(log.originalEnd, baseOffset)
      if (stage) continue
      if (suffix === '.guard') this.#compacted.add(baseOffset)
      if (suffix === '.log')
        this.#sizes.set(baseOffset, await new SegmentBytes(await this.#open(baseOffset)).size())
    }
  }

  async #open(segment: number): Promise<File | undefined> {
    if (this.#opened?.segment !== segment) {
      await this.close()
      const path = `${this.#path}/${segmentName(segment, '.log')}`
      const file = (await this.#disk.exists(path)) ? await this.#disk.open(path, { mode: 'read' }) : undefined
      this.#opened = { segment, file }
    }
    return this.#opened.file
  }

  /**
   * Adds a batch from the journal if the batch begins or continues its segment, or if the segment has zeros
   * where the batch belongs. Any other batch is ignored, because compaction may have moved it to another
   * position.
   */
  async #fill({ segment, position, bytes }: JournalEntry): Promise<void> {
    const size = this.#sizes.get(segment)
    const isNew = size === undefined && position === 0 && segment > Math.max(-1, ...this.#sizes.keys())
    if (!isNew && (size === undefined || position > size)) return
    const patches = this.#log.patches.get(segment) ?? []
    if (size !== undefined && position < size) {
      const found = await this.#readFile(segment, position, Math.min(bytes.length, size - position))
      const isWritten = found.length === bytes.length && found.equals(bytes)
      if (isWritten || !found.every((byte, i) => byte === 0 || byte === bytes[i])) return
    }
    patches.push({ position, bytes })
    this.#log.patches.set(segment, patches)
    this.#sizes.set(segment, Math.max(size ?? 0, position + bytes.length))
  }

  /**
   * Reads bytes of a segment, and keeps the bytes that follow in memory for the next call. This is faster,
   * because the journal may have hundreds of thousands of small batches in a row.
   */
  async #readFile(segment: number, position: number, length: number): Promise<Buffer> {
    const ahead = this.#ahead
    const at = position - (ahead?.position ?? 0)
    if (ahead?.segment === segment && at >= 0 && at + length <= ahead.bytes.length)
      return ahead.bytes.subarray(at, at + length)
    const file = new SegmentBytes(await this.#open(segment))
    const bytes = await file.read(position, Math.max(length, READ_AHEAD_BYTES))
    this.#ahead = { segment, position, bytes }
    return bytes.subarray(0, length)
  }

  /**
   * Finds out which segments form the log, beginning with the segment at index `first`. The log ends at the
   * first gap that neither compaction nor retention explains.
   */
  async #join(first: number): Promise<void> {
    const log = this.#log
    const { segments } = log
    for (let i = first; i < segments.length; i++) {
      const base = segments[i]!
      const end = await this.#walk(base)
      log.endOffset = end.offset
      if (end.reason && !(await this.#isUnwritten(base, end))) {
        log.damage = { segment: base, position: end.position, reason: end.reason }
        return
      }
      // After the following segments were copied, compaction merged them into this segment.
      while (!end.reason && this.#compacted.has(base) && (segments[i + 1] ?? end.offset) < end.offset)
        log.aside.push(...segments.splice(i + 1, 1))
      const next = segments[i + 1]
      if (!end.reason && (next === undefined || next === end.offset)) continue
      if (!end.reason && next! > end.offset && this.#isCompactedBefore(next!)) {
        // As in the running broker, a gap without a guard counts as a loss while other replicas may fill it.
        const explained = replicaCountOf(this.#replica) > 1 ? this.#guarded : this.#compacted
        if (!explained.has(base)) log.gaps.push({ from: end.offset, to: next! })
        else if (!this.#proven.has(base)) log.hasUnprovenGap = true
        continue
      }
      if (!end.reason && this.#hasExpired(i)) {
        log.gaps.push({ from: Math.max(log.startOffset, segments[0]!), to: next! })
        log.aside.push(...segments.splice(0, i + 1))
        i = -1
        continue
      }
      if (end.reason) log.cutAt = end.position
      for (const later of segments.splice(i + 1)) {
        log.aside.push(later)
        log.originalEnd = Math.max(log.originalEnd, (await this.#walk(later)).offset)
      }
    }
  }

  async #walk(base: number): Promise<WalkEnd> {
    let due = base
    const guard = this.#compacted.has(base) ? new GuardBuilder(base) : undefined
    const end = await walkSegment(await this.#bytesOf(base), {
      baseOffset: base,
      sizeBytes: this.#sizes.get(base)!,
      offset: base,
      mayHaveGaps: true,
      visit: ({ buffer, at }) => {
        if (baseOffsetOf(buffer, at) > due) this.#compacted.add(base)
        due = lastOffsetOf(buffer, at) + 1
        guard?.add(buffer.subarray(at, at + batchBytesOf(buffer, at)))
        return undefined
      },
    })
    if (guard && !end.reason) await this.#renewGuard(base, guard)
    return end
  }

  /** Keeps a copied guard that matches its segment, unless it shows that the next segment is missing. */
  async #renewGuard(base: number, builder: GuardBuilder): Promise<void> {
    const { segments, startOffset, guards, gaps } = this.#log
    const copied = await readIfExists(this.#disk, `${this.#path}/${segmentName(base, '.guard')}`)
    const { baseOffset, endOffset } = parseGuardIfIntact(copied) ?? {}
    if (baseOffset === base) this.#guarded.add(base)
    if (endOffset !== undefined && builder.format(endOffset).equals(copied!)) {
      this.#proven.add(base)
      const [from, to = 0] = [Math.max(endOffset, startOffset), segments[segments.indexOf(base) + 1]]
      if (from >= to) return
      gaps.push({ from, to })
    }
    guards.set(base, builder)
  }

  /**
   * Returns whether the log was compacted up to the segment that begins at `next`. If so, missing offsets
   * before that segment are normal.
   */
  #isCompactedBefore(next: number): boolean {
    return (
      next <= (this.#replica.cleanedTo ?? 0) ||
      [...this.#compacted].some(base => base >= next) ||
      this.#compacted.has(this.#log.segments[this.#log.segments.indexOf(next) - 1]!)
    )
  }

  /**
   * Returns whether the invalid bytes in a segment are an unfinished write of the broker, and not damage.
   * They are an unfinished write in these cases:
   *
   * - They are at the end of the log, and no record there is known to be durable.
   * - The file ends within a batch.
   * - There are zeros before the next complete batch, or before the end of the file.
   */
  async #isUnwritten(base: number, { position, offset, otherFormat }: WalkEnd): Promise<boolean> {
    if (otherFormat) return false
    const bytes = await this.#bytesOf(base)
    const rest = await bytes.read(position, this.#sizes.get(base)! - position)
    const next = findLaterBatch(rest, offset)
    for (let at = next; at !== undefined;) {
      const endOffset = lastOffsetOf(rest, at) + 1
      this.#log.originalEnd = Math.max(this.#log.originalEnd, endOffset)
      const from = at + batchBytesOf(rest, at) - 1 // −1 because `findLaterBatch` skips the first byte
      const found = findLaterBatch(rest.subarray(from), endOffset)
      at = found === undefined ? undefined : from + found
    }
    const isTail = next === undefined && base === this.#log.segments.at(-1)
    if (isTail && offset >= this.#log.safeEnd) return true // a torn write, which was not acknowledged
    if (next === undefined && (rest.length < BATCH_HEADER_BYTES || batchBytesOf(rest, 0) > rest.length))
      return true
    return isAllZeros(rest.subarray(0, next).subarray(-UNWRITTEN_BYTES))
  }

  /**
   * Returns whether the segments up to `index` have expired, so that the log begins after them. A gap follows
   * these segments. It has one of two causes:
   *
   * - The last segment before the gap was still growing when it was copied. The log then ends at the gap.
   * - Retention deleted the segments in the gap before they could be copied. The segments before the gap have
   *   then expired too.
   *
   * If the log still ended before the gap when the checkpoint was written, the function assumes the first
   * cause. Otherwise, the files do not show which cause is the right one, because the checkpoint may be newer
   * than the copied segments. The function then compares the segments before the gap with those after it, and
   * keeps the side that has more bytes.
   */
  #hasExpired(index: number): boolean {
    const { segments } = this.#log
    if (this.#replica.segment <= segments[index]!) return false
    const bytesOf = (some: readonly number[]) => some.reduce((sum, base) => sum + this.#sizes.get(base)!, 0)
    return bytesOf(segments.slice(0, index + 1)) < bytesOf(segments.slice(index + 1))
  }

  /**
   * Returns the bytes of a segment, including the batches that are in the journal but missing in the file.
   */
  async #bytesOf(segment: number): Promise<SegmentBytes> {
    return new SegmentBytes(await this.#open(segment), this.#log.patches.get(segment))
  }
}
