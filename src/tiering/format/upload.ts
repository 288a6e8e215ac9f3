/**
 * Copies batches from a log to the store, one piece at a time.
 *
 * Only decided batches leave: those below the last stable offset. They are the same on every replica, and
 * are never truncated. So even a deposed leader uploads the right bytes, and the end of every transaction in
 * a piece is known.
 */

import { assert } from '../../base/assert.ts'
import type { BufferRef } from '../../base/buffer-pool.ts'
import type { AgeOf } from '../../base/retention-clock.ts'
import type { SchedulingGroup } from '../../base/scheduling/scheduling-group.ts'
import {
  baseOffsetOf,
  batchBytesOf,
  isControl,
  isTransactional,
  producerEpochOf,
  producerIdOf,
} from '../../protocol/record-batch.ts'
import { findAborted } from '../../storage/log/aborted-index.ts'
import { isGap } from '../../storage/log/offset-gaps.ts'
import type { PartitionLog } from '../../storage/log/partition-log.ts'
import { readLargestTimestamp } from '../../storage/log/retention.ts'
import { segmentsFrom } from '../../storage/log/segment-search.ts'
import type { ManifestTransaction } from './manifest.ts'
import type { ManifestBuilder } from './manifest-builder.ts'
import { PieceBuilder, type PieceIndex } from './piece.ts'

const READ_BYTES = 1 << 20
/** A record may seem this much newer than the broker's last reading of its clock. */
const CLOCK_SKEW_MS = 60_000

export interface UploadRange {
  readonly startOffset: number
  /** The piece ends here at the latest. It must not be above the last stable offset. */
  readonly limit: number
  /** The piece ends before the batch that would make it larger, unless that is its first one. */
  readonly bytesMax: number
}

/**
 * Uploads the next piece, and appends it to the draft. A gap up to the limit becomes an empty piece. Returns
 * false if the range is no gap and has no whole batch, or if the log has removed some of it in the meantime.
 */
export async function uploadPiece(
  draft: ManifestBuilder,
  log: PartitionLog,
  { startOffset, limit, bytesMax }: UploadRange,
  turns: SchedulingGroup,
): Promise<boolean> {
  const built = new PieceBuilder(startOffset)
  const producers = new Producers(draft.fields)
  const refs: BufferRef[] = []
  const { replacements } = log
  try {
    while (built.endOffset < limit && startOffset >= log.startOffset) {
      const room = Math.min(READ_BYTES, bytesMax - built.bytes)
      const needsOne = built.bytes === 0 || bytesMax - built.bytes >= READ_BYTES
      const slice = await log.read(built.endOffset, room, limit, needsOne)
      for (const ref of slice.refs) refs.push(ref)
      if (slice.bytes === 0 || (built.bytes > 0 && built.bytes + slice.bytes > bytesMax)) break
      for (const part of slice.parts) {
        built.add(part)
        producers.track(part)
      }
      await turns.pause()
    }
    if (built.bytes === 0) {
      if (startOffset < log.startOffset || !(await isGap(log, startOffset, limit))) return false
      built.endOffset = limit
    }
    assert(built.endOffset <= limit, 'only decided batches are uploaded')
    const aborted = await findAborted(log, startOffset, built.endOffset)
    // The log forgets the aborted transactions of the segments that it removes or replaces.
    if (startOffset < log.startOffset || log.replacements !== replacements) return false
    const epochs = epochsUpTo(built, draft.fields.epochs, log)
    draft.append(await draft.put(built, aborted))
    Object.assign(draft.fields, producers.at(built.endOffset, aborted), { epochs })
    return true
  } finally {
    for (const ref of refs) ref.release()
  }
}

/** Returns the offset at which `remote.copy.lag.ms` and `.bytes` stop an upload that begins at `offset`. */
export async function copyLagLimit(log: PartitionLog, offset: number, ageOf: AgeOf): Promise<number> {
  const lag = log.settings.tier?.copyLag
  if (!lag) return Infinity
  const segments = [...log.segments]
  let bytesAfter = log.sizeBytes
  for (const [slot, segment] of segments.entries()) {
    bytesAfter -= segment.sizeBytes
    const endOffset = segments[slot + 1]?.baseOffset ?? log.endOffset
    if (endOffset <= offset || bytesAfter >= lag.bytes) continue
    const ageMs = ageOf((await readLargestTimestamp(log, segment)) ?? -1)
    // A timestamp in the future must not hold back this segment and all later ones.
    if (ageMs < lag.ms && ageMs > -CLOCK_SKEW_MS) return segment.baseOffset
  }
  return Infinity
}

/** Returns the number of bytes that a log has from the batch with this offset on. */
export async function bytesFrom(log: PartitionLog, offset: number): Promise<number> {
  if (offset >= log.endOffset) return 0
  const segments = segmentsFrom(log.segments, offset)
  const entry = await segments[0]!.entryBefore(offset)
  // The index is sparse. The batches between its entry and the offset are read to be counted.
  let bytesBefore = entry.position
  for (let next = entry.offset ?? segments[0]!.baseOffset; next < offset;) {
    const slice = await log.read(next, 16 << 10, offset, true)
    for (const ref of slice.refs) ref.release()
    if (slice.bytes === 0) break
    bytesBefore += slice.bytes
    next = slice.nextOffset
  }
  return segments.reduce((bytes, { sizeBytes }) => bytes + sizeBytes, -bytesBefore)
}

/** Adds the epochs of a piece to those before it. The log itself forgets them with its segments. */
function epochsUpTo(
  { startOffset, endOffset }: PieceBuilder,
  known: ManifestBuilder['fields']['epochs'],
  log: PartitionLog,
) {
  const epochs = [...known]
  for (let offset = startOffset; offset < endOffset;) {
    const { epoch, endOffset: next } = log.epochs.spanAt(offset)
    if (epoch > (epochs.at(-1)?.epoch ?? -1)) epochs.push({ epoch, startOffset: offset })
    offset = next
  }
  return epochs
}

/** Follows the producers through the batches of a piece, for a restore. */
class Producers {
  readonly #open: Map<number, ManifestTransaction>
  #largestId: number

  constructor({ transactions, largestProducerId }: ManifestBuilder['fields']) {
    this.#open = new Map(transactions.map(one => [one.producerId, one]))
    this.#largestId = largestProducerId
  }

  track(batches: Buffer): void {
    for (let at = 0; at < batches.length; at += batchBytesOf(batches, at)) {
      const producerId = producerIdOf(batches, at)
      this.#largestId = Math.max(this.#largestId, producerId)
      if (!isTransactional(batches, at)) continue
      if (isControl(batches, at)) this.#open.delete(producerId)
      else if (!this.#open.has(producerId)) {
        const [producerEpoch, firstOffset] = [producerEpochOf(batches, at), baseOffsetOf(batches, at)]
        this.#open.set(producerId, { producerId, producerEpoch, firstOffset, isAborted: false })
      }
    }
  }

  /** Returns the manifest's fields for the end of the piece, whose aborted transactions are `aborted`. */
  at(endOffset: number, aborted: PieceIndex['aborted']) {
    for (const { producerId, lastOffset } of aborted) {
      const open = lastOffset >= endOffset && this.#open.get(producerId)
      if (open) this.#open.set(producerId, { ...open, isAborted: true })
    }
    return { transactions: [...this.#open.values()], largestProducerId: this.#largestId }
  }
}
