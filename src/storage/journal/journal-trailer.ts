/**
 * The trailer of a journal file: its last two sectors, which tell a file that has lost frames from one that a
 * crash has left.
 *
 *     │ frames … │ zeros, or old frames │ witness │ end mark │
 *
 * - The end mark is synced before the checkpoint lists the file, and never written again. So no crash leaves
 *   a listed file without it, but a truncation does, and so do zeros over the file's tail.
 * - The witness is a frame without entries and with sequence number 0. It says which frames were durable a
 *   moment ago, also if no other frame follows them. It may be missing or torn, and then proves nothing.
 */
import { CorruptionError } from '../../base/disk.ts'
import { SECTOR_BYTES, sealFrame } from '../frame.ts'

export const TRAILER_BYTES = 2 * SECTOR_BYTES
const END_TEXT = 'end of the file\n'
/** The text is repeated, so that a flipped bit does not look like a lost tail. */
export const END_MARK: Buffer = Buffer.alloc(SECTOR_BYTES, END_TEXT)

/** The sizes in bytes of the files that have an end mark, by name. Only these files get frames. */
export type JournalSizes = Readonly<Record<string, number>>

/** Returns the witness for a position in a file. `durable` is the sequence number of a durable frame. */
export function witnessOf(durable: number, directoryTag: Buffer, position: number): Buffer {
  const frame = Buffer.alloc(SECTOR_BYTES)
  sealFrame(frame, { payloadBytes: 0, entries: 0, sequence: 0, durable }, directoryTag, position)
  return frame
}

/**
 * Returns the damage of a file that was made with `sizeBytes` bytes, or undefined if it still has its end.
 */
export function findLostEnd(file: string, bytes: Buffer, sizeBytes: number): CorruptionError | undefined {
  if (bytes.length < sizeBytes)
    return new CorruptionError(file, bytes.length, `it is shorter than ${sizeBytes} bytes`)
  const position = sizeBytes - END_MARK.length
  if (bytes.subarray(position, sizeBytes).includes(END_TEXT)) return undefined
  return new CorruptionError(file, position, 'its end was overwritten')
}
