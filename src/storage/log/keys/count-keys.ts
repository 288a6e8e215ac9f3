/**
 * Counts the different keys in a part of a segment. The task reads the segment's file itself, so it can run
 * in a thread, and the event loop never sees the records.
 *
 * Records without a key and control records do not count. Tombstones do, as long as they are in the log.
 */
import { HyperLogLog } from '../../../base/collections/hyper-log-log.ts'
import type { DiskTask } from '../../../base/disk.ts'
import type { DecompressionLimits } from '../../../protocol/compression.ts'
import { openRecords } from '../../../protocol/record.ts'
import { isControl, lastOffsetOf } from '../../../protocol/record-batch.ts'
import { SegmentBytes, type WalkedBatch, walkSegment } from '../segment-walk.ts'

/** The part of a segment to count, as plain data that can be sent to a thread. */
export interface KeyCountInput {
  path: string
  baseOffset: number
  /** Positions of the first batch, and of the end of the last one. */
  position: number
  end: number
  /** First offset that counts. The first batch may have older records. */
  from: number
  /** Number of bytes, stored or decompressed, after which the task ends, even if there are more. */
  bytesMax: number
  decompressionLimits: DecompressionLimits
}

export interface CountedKeys {
  /** The sketch of the keys; see `HyperLogLog.toBytes`. */
  sketch: Buffer
  /** Position and offset after the last batch that was counted. */
  position: number
  endOffset: number
  /** Reason why the batch at `position` cannot be read. Undefined if it can. */
  damage?: string | undefined
}

export const countKeys: DiskTask<KeyCountInput, CountedKeys> = {
  name: 'count keys',

  async run({ disk }, { path, end, bytesMax, from, decompressionLimits, ...place }, signal) {
    const sketch = new HyperLogLog()
    let isEnough = false
    let walkedBytes = 0
    const file = await disk.open(path, { mode: 'read' })
    try {
      const { position, offset, reason } = await walkSegment(new SegmentBytes(file), {
        ...place,
        sizeBytes: end,
        offset: place.baseOffset,
        mayHaveGaps: true,
        visit(batch) {
          isEnough = signal.aborted || Math.max(batch.position - place.position, walkedBytes) >= bytesMax
          if (isEnough) return 'the rest is counted later'
          walkedBytes += addKeys(sketch, batch, from, decompressionLimits)
          return undefined
        },
      })
      return { sketch: sketch.toBytes(), position, endOffset: offset, damage: isEnough ? undefined : reason }
    } finally {
      await file.close()
    }
  },
}

/** Returns the size of the records that it has read. */
function addKeys(
  sketch: HyperLogLog,
  { buffer, at }: WalkedBatch,
  from: number,
  limits: DecompressionLimits,
): number {
  if (isControl(buffer, at) || lastOffsetOf(buffer, at) < from) return 0
  const { cursor, count, baseOffset } = openRecords(buffer, at, limits)
  const start = cursor.position
  for (let index = 0; index < count; index++) {
    cursor.next()
    const { key } = cursor
    if (key && baseOffset + cursor.offsetDelta >= from) sketch.add(key)
  }
  return cursor.position - start
}
