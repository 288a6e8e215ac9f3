/**
 * Recognizes the usual piece of a segment quickly: intact batches of one leader epoch.
 *
 * For batches of a few kilobytes, a call of the native checksum for each takes longer than the checksum
 * itself. So one call covers the whole piece, and is compared with the combination of the stored checksums.
 * Each step of that can be reversed. So one damaged batch is found exactly when its own checksum would show
 * it, and several hide each other only with a CRC's usual chance of 2^-32.
 *
 * Invariant: accepts only what `checkBatches` would accept batch by batch.
 */
import { crc32c, crc32cByTable, crc32cCombine } from '../../base/crc32c.ts'
import {
  ATTRIBUTES_AT,
  BATCH_HEADER_BYTES,
  BATCH_LENGTH_AT,
  BATCH_LENGTH_END,
  BATCH_MAGIC,
  CRC_AT,
  LAST_OFFSET_DELTA_AT,
  LEADER_EPOCH_AT,
  MAGIC_AT,
} from '../../protocol/record-batch.ts'
import type { LeaderEpochs } from './leader-epochs.ts'

/** The end of the whole batches with which a buffer begins. */
export interface WholeBatches {
  bytes: number
  nextOffset: number
}

/**
 * Returns undefined if the batches must be checked one by one. `first` is the expected offset, or −1.
 *
 * Hot path: the checksum comes first, because it brings the headers into the processor's cache. A `DataView`
 * reads them in half the time of the usual accessors.
 */
export function findIntactBatches(
  epochs: LeaderEpochs,
  buffer: Buffer,
  mayHaveGaps: boolean,
  first: number,
): WholeBatches | undefined {
  if (first < 0) return undefined
  const { length } = buffer
  const actual = crc32c(buffer, 0, length)
  const view = new DataView(buffer.buffer, buffer.byteOffset, length)
  const { epoch, endOffset } = epochs.spanAt(first)
  let expected = 0
  let next = first
  let at = 0
  while (at + BATCH_HEADER_BYTES <= length) {
    const bytes = BATCH_LENGTH_END + view.getInt32(at + BATCH_LENGTH_AT)
    if (bytes < BATCH_HEADER_BYTES || at + bytes > length) break
    const base = view.getUint32(at) * 2 ** 32 + view.getUint32(at + 4)
    const delta = view.getInt32(at + LAST_OFFSET_DELTA_AT)
    const follows = mayHaveGaps
      ? base >= next
      : base === next && view.getInt32(at + LEADER_EPOCH_AT) === epoch
    if (!follows || delta < 0 || buffer[at + MAGIC_AT] !== BATCH_MAGIC) return undefined
    expected = crc32cByTable(buffer, at, at + ATTRIBUTES_AT, expected)
    expected = crc32cCombine(expected, view.getInt32(at + CRC_AT), bytes - ATTRIBUTES_AT)
    next = base + delta + 1
    at += bytes
  }
  if (!Number.isSafeInteger(next) || (!mayHaveGaps && next > endOffset)) return undefined
  if (crc32c(buffer, at, length, expected) !== actual) return undefined
  return { bytes: at, nextOffset: next }
}
