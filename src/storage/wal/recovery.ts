/**
 * Reads a write-ahead log when it is opened, and repairs the end of the log, so that new entries can be
 * appended.
 *
 * The log consists of frames, which are groups of entries that were written together. It ends at the first
 * frame that cannot be read. `../frame.ts` explains how a torn write is distinguished from corruption.
 *
 * Invariants:
 * - Everything after a torn write is removed before a new frame is written. Otherwise, after the next crash,
 *   old frames could look like the continuation of the new ones.
 * - Frames are written and synced again if no later frame records that they were durable. After a failed
 *   sync, the operating system may still return such frames from its cache, although it will never write them
 *   to the disk.
 */

import { CorruptionError, type Disk, readWhole } from '../../base/disk.ts'
import { isAllZeros } from '../../base/zero-bytes.ts'
import { alignedTo, findLostFrame, framesIn, requireKnownVersion, SECTOR_BYTES } from '../frame.ts'
import { FrameWalk } from './frame-walk.ts'
import { FRAME_ALIGNMENT, frameOwnerOf, walEntriesOf } from './wal-entry.ts'
import { listWalSegments, removeWalSegment, WalSegment, walSegmentName } from './wal-segment.ts'
import type { WalWitness } from './witness.ts'

/** A function that is called for each entry, in order. The bytes are valid only during the call. */
export type WalReplay = (sequence: number, bytes: Buffer) => void

/** A torn write at the end of the log. Its entries were never acknowledged as durable. */
export interface WalTornWrite {
  file: string
  position: number
  /** Sequence number of the first entry that was lost. */
  sequence: number
}

export interface RecoveredWal {
  /** The segment to which the next frame is written. */
  current: WalSegment
  /** Sequence number of the first entry in each full segment, oldest segment first. */
  sealed: number[]
  /** Sequence number of the next entry that will be appended. */
  end: number
  /** All entries below this sequence number are durable according to a frame in the log. */
  recordedEnd: number
  cut: WalTornWrite | undefined
}

/**
 * Replays all entries from the sequence number `start` on, and removes a torn write from the end of the log.
 * Entries below `start` are not needed, because a checkpoint or the engine's own files contain them.
 */
export async function recoverWal(
  disk: Disk,
  folder: string,
  start: number,
  replay: WalReplay,
  witness?: WalWitness,
): Promise<RecoveredWal> {
  const bases = await listWalSegments(disk, folder)
  if (bases.length === 0) return await beginLog(disk, folder, start)
  const recovery = new Recovery(disk, folder, start, replay)
  const [read, unread] = await recovery.readSegments(bases)
  const cut = await recovery.findCut(unread, witness)
  if (cut) await recovery.removeCut(cut, unread)
  // A crash may have destroyed the end of the log, although the engine already has newer entries in its own
  // files. In this case the engine needs nothing from the log, so the log is replaced by an empty one.
  // The caller releases the old segments afterwards, because a log without any segment looks lost.
  if (recovery.end < start) return { ...(await beginLog(disk, folder, start)), sealed: read }
  const current = await recovery.openLast()
  return { current, sealed: read.slice(0, -1), end: recovery.end, recordedEnd: recovery.durableEnd, cut }
}

/**
 * Returns the torn write that `recoverWal` would remove, but changes nothing. Returns undefined if there is
 * none. Throws `CorruptionError` if the log is corrupted.
 */
export async function inspectWal(
  disk: Disk,
  folder: string,
  start: number,
  witness?: WalWitness,
): Promise<WalTornWrite | undefined> {
  const bases = await listWalSegments(disk, folder)
  if (bases.length === 0) return undefined
  const recovery = new Recovery(disk, folder, start, () => {})
  const [, unread] = await recovery.readSegments(bases)
  return await recovery.findCut(unread, witness)
}

async function beginLog(disk: Disk, folder: string, start: number): Promise<RecoveredWal> {
  const current = await WalSegment.open(disk, folder, start)
  return { current, sealed: [], end: start, recordedEnd: start, cut: undefined }
}

/** The place of a frame that is not known to be durable. */
interface DoubtfulFrame {
  /** Sequence number of the first entry in the segment that contains the frame. */
  base: number
  position: number
  sequence: number
}

class Recovery {
  readonly #disk: Disk
  readonly #folder: string
  readonly #start: number
  readonly #replay: WalReplay
  /**
   * Sequence number of the next entry to read. When the whole log has been read, the next appended entry gets
   * this number.
   */
  end = 0
  /** All entries below this sequence number are known to be durable. */
  durableEnd = 0
  #doubtful: DoubtfulFrame[] = []
  /**
   * The last segment that was read: the sequence number of its first entry, and the position after its last
   * intact frame.
   */
  #base = 0
  #position = 0

  constructor(disk: Disk, folder: string, start: number, replay: WalReplay) {
    this.#disk = disk
    this.#folder = folder
    this.#start = start
    this.#replay = replay
  }

  /**
   * Reads segments in order, beginning with the segment that contains the entry `#start`. Stops before a
   * segment that does not continue the previous one. Returns two lists: all segments up to the last one that
   * was read, and the segments after it.
   */
  async readSegments(bases: readonly number[]): Promise<[read: number[], unread: number[]]> {
    let at = bases.findLastIndex(base => base <= this.#start)
    if (at < 0) throw missingSegment(this.#folder, this.#start, bases[0]!)
    await this.#readSegment(bases[at]!)
    while (bases[at + 1] === this.end) await this.#readSegment(bases[++at]!)
    return [bases.slice(0, at + 1), bases.slice(at + 1)]
  }

  /**
   * Reads the frames of a segment up to the first one that is missing or unreadable, and replays their
   * entries.
   */
  async #readSegment(base: number): Promise<void> {
    const path = this.#path(base)
    const file = await this.#disk.open(path, { mode: 'read' })
    try {
      const magic = Buffer.alloc(4)
      await file.read(0, magic)
      requireKnownVersion(magic, path)
      const walk = new FrameWalk(file, base, await file.size())
      this.end = base
      for (let frame = await walk.next(base); frame; frame = await walk.next(this.end)) {
        this.durableEnd = Math.max(this.durableEnd, frame.durable + 1)
        this.#doubtful.push({ base, position: frame.position, sequence: frame.sequence })
        for (const bytes of walEntriesOf(frame.bytes, 0, frame)) {
          if (this.end >= this.#start) this.#replay(this.end, bytes)
          this.end++
        }
        this.#forgetDurable()
      }
      this.#base = base
      this.#position = walk.position
    } finally {
      await file.close()
    }
  }

  /**
   * Looks for data after the end of the log. Returns the place where this data begins, or undefined if there
   * is none. Throws `CorruptionError` if the data or the witness shows that durable entries are missing.
   */
  async findCut(
    unread: readonly number[],
    witness: WalWitness | undefined,
  ): Promise<WalTornWrite | undefined> {
    const path = this.#path(this.#base)
    const rest = (await readWhole(this.#disk, path)).subarray(this.#position)
    const isClean = unread.length === 0 && isAllZeros(rest)
    if (!isClean) this.#requireTornRest(rest)
    for (const base of unread) this.#requireTorn(await readWhole(this.#disk, this.#path(base)), base, 0)
    if (witness && witness.durableEnd > Math.max(this.end, this.#start)) {
      const reason =
        `the log ends here, but entries ${this.end} to ${witness.durableEnd - 1} were durable; ` +
        `put its files back, or remove ${witness.path} to open the store without these writes`
      throw new CorruptionError(path, this.#position, reason)
    }
    return isClean ? undefined : { file: path, position: this.#position, sequence: this.end }
  }

  /** Throws unless the bytes after the last intact frame are a torn write. */
  #requireTornRest(rest: Buffer): void {
    // A newer version of the program may have appended frames of its own format to this segment. They must
    // not be mistaken for a torn write, which would be removed.
    const nextSector = alignedTo(SECTOR_BYTES, this.#position) - this.#position
    for (const at of [0, nextSector]) requireKnownVersion(rest.subarray(at), this.#path(this.#base))
    this.#requireTorn(rest, this.#base, this.#position)
  }

  /** Removes everything after the end of the log, newest segments first. */
  async removeCut({ file: path, position }: WalTornWrite, unread: readonly number[]): Promise<void> {
    for (const base of unread.toReversed()) await removeWalSegment(this.#disk, this.#path(base))
    await this.#disk.syncDirectory(this.#folder)
    const file = await this.#disk.open(path, { mode: 'write' })
    try {
      await file.truncate(position)
      await file.sync()
    } finally {
      await file.close()
    }
  }

  /** Makes everything in the log durable, and then opens the last segment for writing. */
  async openLast(): Promise<WalSegment> {
    for (const base of new Set(this.#doubtful.map(frame => frame.base))) await this.#rewriteDoubtful(base)
    const segment = await WalSegment.open(this.#disk, this.#folder, this.#base, this.#position)
    await segment.sync()
    await this.#disk.syncDirectory(this.#folder)
    return segment
  }

  #forgetDurable(): void {
    const firstDoubtful = this.#doubtful.findIndex(({ sequence }) => sequence >= this.durableEnd)
    this.#doubtful.splice(0, firstDoubtful < 0 ? this.#doubtful.length : firstDoubtful)
  }

  /** Writes a segment again, beginning with its first frame that is not known to be durable, and syncs it. */
  async #rewriteDoubtful(base: number): Promise<void> {
    const { position } = this.#doubtful.find(frame => frame.base === base)!
    const file = await this.#disk.open(this.#path(base), { mode: 'write' })
    try {
      const bytes = Buffer.allocUnsafeSlow((await file.size()) - position)
      const length = await file.read(position, bytes)
      await file.write(position, [bytes.subarray(0, length)])
      await file.sync()
    } finally {
      await file.close()
    }
  }

  /**
   * Throws `CorruptionError` if any frame in a part of a segment records that a missing entry was durable.
   * `start` is the position of this part in the segment.
   */
  #requireTorn(bytes: Buffer, base: number, start: number): void {
    const missing = {
      // Entries below `#start` need not be in the log, because a checkpoint or the engine's own files contain
      // them.
      sequence: Math.max(this.end, this.#start),
      file: this.#path(this.#base),
      position: this.#position,
    }
    for (const { header, at } of framesIn(bytes, {
      alignment: FRAME_ALIGNMENT,
      owner: frameOwnerOf(base),
      start,
    })) {
      const damage = findLostFrame(missing, header, this.#path(base), start + at)
      if (damage) throw damage
    }
  }

  #path(base: number): string {
    return `${this.#folder}/${walSegmentName(base)}`
  }
}

function missingSegment(folder: string, from: number, to: number): CorruptionError {
  return new CorruptionError(
    `${folder}/${walSegmentName(from)}`,
    0,
    `entries ${from} to ${to - 1} are in no segment and no checkpoint`,
  )
}
