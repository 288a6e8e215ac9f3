/**
 * Verifies a whole segment of an open log, while the log is in use.
 *
 * The batches get the checks of a read (`checked-batches.ts`). The indexes and the guard are derived from the
 * batches. If these are whole, wrong indexes and a damaged guard are therefore written again, without a peer.
 * The exception is a guard that would vouch for a gap at the segment's end: the peers must be asked first.
 */
import { CorruptionError, type Disk, readIfExists } from '../../base/disk.ts'
import { batchBytesOf, lastOffsetOf, maxTimestampOf } from '../../protocol/record-batch.ts'
import { isStorageDamage } from './damaged-segments.ts'
import type { LogEnvironment } from './log-environment.ts'
import { type LogSegment, SegmentGoneError } from './log-segment.ts'
import { OffsetIndex } from './offset-index.ts'
import type { PartitionLog } from './partition-log.ts'
import { warnOfUnprovenGap } from './segment-guard.ts'
import { validateBatchEpoch, type WalkedBatch, walkSegment } from './segment-walk.ts'
import { TimeIndex } from './time-index.ts'

/** A boundary between two batches: its position in the file, and the first offset after it. */
export interface BatchBoundary {
  readonly position: number
  readonly offset: number
}

/** The boundary after the last good batch of a segment, and what is wrong with the bytes that follow. */
export interface SegmentDamage extends BatchBoundary {
  readonly reason: string
  /** True if a whole read has failed. The damage may then be in a later batch. */
  readonly isApproximate?: boolean
  /** True if the batches are whole, but end early, and no guard says that compaction has removed the rest. */
  readonly isUnprovenGap?: boolean
  /** True if the file was deleted, but is still open and readable. It can be restored without a peer. */
  readonly isUnlinked?: boolean
}

/** Called before each read with its size in bytes. It delays the read, or throws to end the work. */
export type ReadThrottle = (bytes: number) => Promise<void> | undefined

/** The batches that a walk expects. */
export interface ExpectedBatches {
  readonly from: BatchBoundary
  readonly to: BatchBoundary
  read(position: number, length: number): Promise<Buffer>
  visit?(batch: WalkedBatch): void
}

interface VerifyOptions {
  /** True if a guard of version 1 is written again with its end offset. */
  upgradesGuard?: boolean
  /**
   * Lets a damaged guard before a gap be written again. `compacted`: a peer has proved that compaction left
   * the gap. `unproven`: no peer has a batch there, which is only logged.
   */
  acceptsGap?: 'compacted' | 'unproven'
}

/** With the smallest batches, the check of this many bytes takes about 10 ms of the event loop. */
const CHUNK_BYTES = 256 << 10

/**
 * Returns the first damage in the part of a segment that has landed, or undefined if there is none. Throws
 * SegmentGoneError if the segment leaves the log in the meantime.
 */
export async function verifySegment(
  log: PartitionLog,
  environment: LogEnvironment,
  segment: LogSegment,
  pace: ReadThrottle,
  { upgradesGuard, acceptsGap }: VerifyOptions = {},
): Promise<SegmentDamage | undefined> {
  const to = landedEndOf(log, segment)
  const isSealed = segment !== log.active && !log.unsealed.some(one => one.segment === segment)
  await log.writeOut()
  const isMissing = to.position > 0 && (await isFileLost(environment.disk, segment))
  const indexes = isSealed ? await IndexCheck.open(environment.disk, segment) : undefined
  let batchesEnd = segment.baseOffset
  const damage = await findFirstDamage(log, segment, {
    from: { position: 0, offset: segment.baseOffset },
    to,
    read: async (position, length) => {
      await pace(length)
      return segment.read(position, length)
    },
    visit: batch => {
      batchesEnd = lastOffsetOf(batch.buffer, batch.at) + 1
      indexes?.visit(batch)
    },
  })
  const gap =
    damage || acceptsGap ? undefined : await log.damagedSegments.findUnprovenGap(segment, batchesEnd)
  if (segment.isDeleted || log.isClosed) throw new SegmentGoneError(segment.path)
  if (isMissing)
    return {
      position: 0,
      offset: segment.baseOffset,
      reason: 'the file is missing',
      isUnlinked: !damage?.isApproximate,
    }
  if (gap) return { position: gap.position, offset: batchesEnd, reason: gap.reason, isUnprovenGap: true }
  if (damage || log.isPinned) return damage
  if (!indexes) {
    if (segment === log.active && segment.lacksIndexes) log.roll() // only a closed segment gets new ones
    return undefined
  }
  const needsIndexes = !indexes.isRight() || segment.lacksIndexes
  const needsGuard = await (upgradesGuard ? segment.hasOpenEnd() : segment.hasDamagedGuard())
  if (!needsIndexes && !needsGuard) return undefined
  await log.takeTurn(async () => {
    if (segment.isDeleted) return
    if (needsIndexes) await segment.restoreIndexes('an index does not match the batches')
    if (needsGuard) await segment.writeGuard()
    if (needsGuard && acceptsGap !== 'compacted') warnOfUnprovenGap(environment, segment, batchesEnd)
  })
  return undefined
}

/** Returns whether the next start would miss a segment. An open file is readable even if it was deleted. */
export async function isFileLost(disk: Disk, { path }: LogSegment): Promise<boolean> {
  try {
    return !(await disk.exists(path))
  } catch (error) {
    if (isStorageDamage(error)) return true
    throw error
  }
}

/** Verifies a segment, and reports any damage to its log. Skips one that has left the log, or is reported. */
export async function scrubSegment(
  log: PartitionLog,
  environment: LogEnvironment,
  segment: LogSegment,
  pace: ReadThrottle,
  options?: VerifyOptions,
): Promise<void> {
  if (!isSegmentLive(log, segment) || log.damagedSegments.has(segment)) return
  try {
    if (await verifySegment(log, environment, segment, pace, options)) log.damagedSegments.add(segment)
  } catch (error) {
    if (!(error instanceof SegmentGoneError)) throw error
  }
}

/** Returns whether a segment belongs to a usable log, and has offsets that are not below the log start. */
export function isSegmentLive(log: PartitionLog, { isDeleted, baseOffset, endOffset }: LogSegment): boolean {
  return log.isUsable && !isDeleted && (endOffset ?? log.endOffset) > Math.max(baseOffset, log.startOffset)
}

/** Returns the end of the batches of a segment that have landed. */
export function landedEndOf(
  log: PartitionLog,
  { baseOffset, endOffset, sizeBytes }: LogSegment,
): BatchBoundary {
  if (endOffset !== undefined && endOffset <= log.durableEnd)
    return { position: sizeBytes, offset: endOffset }
  const place = log.durablePlace
  if (baseOffset !== place.segment) return { position: 0, offset: baseOffset }
  return { position: place.position, offset: place.endOffset }
}

/** Checks the checksums, offsets and epochs of some bytes of a segment, wherever they are stored. */
export async function findFirstDamage(
  { epochs }: PartitionLog,
  segment: LogSegment,
  { from, to, read, visit }: ExpectedBatches,
): Promise<SegmentDamage | undefined> {
  let { position, offset } = from
  const readAll = async (at: number, length: number) => {
    const bytes = await read(at, length)
    // Zeros stand for the missing end of a file. The batches before them are still good.
    return bytes.length < length ? Buffer.concat([bytes], length) : bytes
  }
  try {
    const mayHaveGaps = await segment.mayHaveGaps()
    const check = (batch: WalkedBatch) => {
      const lastOffset = lastOffsetOf(batch.buffer, batch.at)
      if (lastOffset >= to.offset) return `offset ${lastOffset} belongs to a later segment`
      const wrongEpoch = mayHaveGaps ? undefined : validateBatchEpoch(batch, one => epochs.epochAt(one))
      if (wrongEpoch) return wrongEpoch
      visit?.(batch)
      position = batch.position + batchBytesOf(batch.buffer, batch.at)
      offset = lastOffset + 1
      return undefined
    }
    const walk = {
      ...from,
      baseOffset: segment.baseOffset,
      sizeBytes: to.position,
      mayHaveGaps,
      chunkBytes: CHUNK_BYTES,
      visit: check,
    }
    const { reason } = await walkSegment({ read: readAll }, walk)
    if (reason) return { position, offset, reason }
    const lostEnd = await segment.findLostEnd(offset, to.offset)
    return lostEnd && { position, offset, reason: 'the file ends early' }
  } catch (error) {
    if (!isStorageDamage(error)) throw error
    const reason = error instanceof CorruptionError ? error.reason : error.message
    return { position, offset, reason, isApproximate: true }
  }
}

/** Compares the index files of a sealed segment with its batches, which the caller passes in order. */
class IndexCheck {
  readonly #offsets: Iterator<{ offset: number; position: number }, undefined>
  readonly #times: Iterator<{ offset: number; timestamp: number }, undefined>
  #offset: { offset: number; position: number } | undefined
  #time: { offset: number; timestamp: number } | undefined
  #largestTimestamp = -1
  #indexedTimestamp = -1
  #isWrong: boolean

  private constructor(offsets: OffsetIndex, times: TimeIndex, isWrong: boolean) {
    this.#offsets = offsets.entries()
    this.#times = times.entries()
    this.#offset = this.#offsets.next().value
    this.#time = this.#times.next().value
    this.#isWrong = isWrong
  }

  static async open(disk: Disk, segment: LogSegment): Promise<IndexCheck> {
    const { baseOffset, sizeBytes: logBytes, path: file } = segment
    try {
      const offsets = await readIfExists(disk, segment.file('.index'))
      const times = await readIfExists(disk, segment.file('.timeindex'))
      if (offsets && times) {
        return new IndexCheck(
          OffsetIndex.parse(offsets, { baseOffset, logBytes, file }),
          TimeIndex.parse(times, { baseOffset, endOffset: Number.MAX_SAFE_INTEGER, file }),
          false,
        )
      }
    } catch (error) {
      if (!isStorageDamage(error)) throw error
    }
    return new IndexCheck(new OffsetIndex(baseOffset), new TimeIndex(baseOffset), true)
  }

  visit({ buffer, at, position }: WalkedBatch): void {
    const lastOffset = lastOffsetOf(buffer, at)
    const timestamp = maxTimestampOf(buffer, at)
    this.#largestTimestamp = Math.max(this.#largestTimestamp, timestamp)
    // An entry that matches no batch is never passed, and `isRight` finds it.
    if (this.#offset?.position === position && this.#offset.offset === lastOffset)
      this.#offset = this.#offsets.next().value
    if (!this.#time || this.#time.offset > lastOffset) return
    this.#isWrong ||= this.#time.timestamp !== timestamp
    this.#indexedTimestamp = this.#time.timestamp
    this.#time = this.#times.next().value
  }

  isRight(): boolean {
    const isUsedUp = !this.#offset && !this.#time
    return !this.#isWrong && isUsedUp && this.#indexedTimestamp === this.#largestTimestamp
  }
}
