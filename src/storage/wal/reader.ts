/**
 * Reads the entries of a log, beginning with a given sequence number, even while other entries are being
 * appended. The reader opens the segment files itself, so it can finish reading a segment that is removed in
 * the meantime.
 */
import { CorruptionError, type Disk } from '../../base/disk.ts'
import { FrameWalk } from './frame-walk.ts'
import type { WalSegmentIndex } from './segment-index.ts'
import { walEntriesOf } from './wal-entry.ts'
import { walSegmentName } from './wal-segment.ts'

export interface WalEntry {
  sequence: number
  bytes: Buffer
}

/** Thrown if the requested entries are no longer in the log, because their segment has been removed. */
export class WalGapError extends Error {
  override name = 'WalGapError'
  constructor(sequence: number, firstSequence: number) {
    super(`entry ${sequence} is no longer in the log, which starts at ${firstSequence}`)
  }
}

/**
 * The part of a log that readers use. A reader looks up each segment only after it has read the previous one,
 * because old segments may be removed while it reads.
 */
export interface ReadableWal {
  /** Sequence number of the next entry that will be appended. */
  readonly end: number
  /**
   * Returns the segment that contains the entry with this sequence number. Throws `WalGapError` if that
   * segment has been removed.
   */
  segmentOf(sequence: number): { base: number; index: WalSegmentIndex | Promise<WalSegmentIndex | undefined> }
}

export async function* readWalEntries(
  disk: Disk,
  folder: string,
  wal: ReadableWal,
  from: number,
): AsyncIterable<WalEntry> {
  const end = wal.end
  let sequence = from
  while (sequence < end) {
    const { base, index } = wal.segmentOf(sequence)
    const file = await disk.open(`${folder}/${walSegmentName(base)}`, { mode: 'read' })
    try {
      const position = (await index)?.find(sequence) ?? 0
      const walk = new FrameWalk(file, base, await file.size(), position)
      const before = sequence
      let next: number | undefined
      for (let frame = await walk.next(next); frame && sequence < end; frame = await walk.next(next)) {
        // The bytes are copied, because `FrameWalk` reuses its buffer, and the caller may keep the entries.
        const bytes = Buffer.from(frame.bytes)
        next = frame.sequence
        for (const entry of walEntriesOf(bytes, 0, frame)) {
          if (next++ === sequence) yield { sequence: sequence++, bytes: entry }
        }
      }
      if (sequence === before) throw unreadable(file.path, walk.position, sequence)
    } finally {
      await file.close()
    }
  }
}

function unreadable(path: string, position: number, sequence: number): CorruptionError {
  return new CorruptionError(path, position, `entry ${sequence} is unreadable`)
}
