/**
 * Recognizes the usual piece of a segment quickly: intact batches of one leader epoch.
 *
 * For batches of a few kilobytes, a call of the native checksum for each takes longer than the checksum
 * itself. So one call covers the whole piece. For that call, the bytes that no checksum covers are replaced
 * by a link, which resets the running checksum if it is the stored one of the previous batch:
 *
 *   stored: │ base offset, length, epoch             │ magic │ checksum   │ covered bytes │
 *   link:   │ reset word of previous batch, 12 zeros │ magic │ `LINK_END` │ covered bytes │
 *
 * The result must then be the checksum of the last batch. A difference, once there, is carried to the end. So
 * one damaged batch is found exactly when its own checksum would show it, and several hide each other only
 * with a CRC's usual chance of 2^-32.
 *
 * Invariants:
 * - Accepts only what `checkBatches` would accept batch by batch.
 * - The buffer is unchanged afterwards.
 */
import { crc32c, crc32cResetWord } from '../../base/crc32c.ts'
import {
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

const LINK_END = crc32cResetWord(crc32c(Buffer.alloc(CRC_AT).fill(BATCH_MAGIC, MAGIC_AT), 4, CRC_AT))
const LINK_WORDS = 5
/** Enough for 1 MiB of the smallest batches with a record. */
const LINKS_MAX = 16 << 10

/** The words that the links of a call have replaced. */
const replaced = new Int32Array(LINKS_MAX * LINK_WORDS)

/** The end of the whole batches with which a buffer begins. */
export interface WholeBatches {
  bytes: number
  nextOffset: number
}

/**
 * Returns the batches with which a buffer begins, as far as they are certainly intact. The rest must be
 * checked one by one. `first` is the expected offset, or −1. No other thread may use the buffer meanwhile.
 *
 * Hot path: a `DataView` reads the headers in half the time of the usual accessors.
 */
export function findIntactBatches(
  epochs: LeaderEpochs,
  buffer: Buffer,
  mayHaveGaps: boolean,
  first: number,
): WholeBatches | undefined {
  if (first < 0) return undefined
  const { length } = buffer
  const view = new DataView(buffer.buffer, buffer.byteOffset, length)
  const { epoch, endOffset } = epochs.spanAt(first)
  let saved = 0
  let expected = 0
  let next = first
  let at = 0
  while (at + BATCH_HEADER_BYTES <= length && saved < replaced.length) {
    const high = view.getInt32(at)
    const low = view.getInt32(at + 4)
    const batchLength = view.getInt32(at + BATCH_LENGTH_AT)
    const batchEpoch = view.getInt32(at + LEADER_EPOCH_AT)
    const checksum = view.getInt32(at + CRC_AT)
    const delta = view.getInt32(at + LAST_OFFSET_DELTA_AT)
    const bytes = BATCH_LENGTH_END + batchLength
    if (bytes < BATCH_HEADER_BYTES || at + bytes > length) break
    const base = high * 2 ** 32 + (low >>> 0)
    const follows = mayHaveGaps ? base >= next : base === next && batchEpoch === epoch
    if (!follows || delta < 0 || view.getInt8(at + MAGIC_AT) !== BATCH_MAGIC) break
    replaced[saved] = high
    replaced[saved + 1] = low
    replaced[saved + 2] = batchLength
    replaced[saved + 3] = batchEpoch
    replaced[saved + 4] = checksum
    view.setInt32(at, crc32cResetWord(expected), true)
    view.setInt32(at + 4, 0)
    view.setFloat64(at + BATCH_LENGTH_AT, 0, true) // also the epoch
    view.setInt32(at + CRC_AT, LINK_END, true)
    expected = checksum
    saved += LINK_WORDS
    next = base + delta + 1
    at += bytes
  }
  const actual = crc32c(buffer, 0, at) | 0
  removeLinks(view, at)
  const isIntact = actual === expected && Number.isSafeInteger(next) && (mayHaveGaps || next <= endOffset)
  return isIntact ? { bytes: at, nextOffset: next } : undefined
}

function removeLinks(view: DataView, end: number): void {
  for (let at = 0, saved = 0; at < end; saved += LINK_WORDS) {
    const length = replaced[saved + 2]!
    view.setInt32(at, replaced[saved]!)
    view.setInt32(at + 4, replaced[saved + 1]!)
    view.setInt32(at + BATCH_LENGTH_AT, length)
    view.setInt32(at + LEADER_EPOCH_AT, replaced[saved + 3]!)
    view.setInt32(at + CRC_AT, replaced[saved + 4]!)
    at += BATCH_LENGTH_END + length
  }
}
