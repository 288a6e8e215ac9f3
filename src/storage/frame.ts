/**
 * Reads and writes frames. Two logs use this format: the journal of a log directory and the write-ahead log
 * of an engine. All entries that are written together form one frame. `docs/formats/frame.md` has the byte
 * table.
 *
 *   ┌───────┬─────┬─────────┬─────────┬───┬──────────┬─────────┬───────┬─────────┬───────┐
 *   │ magic │ CRC │ payload │ entry   │ 0 │ sequence │ durable │ owner │ entries │ zeros │
 *   │       │     │ length  │ count   │   │          │         │       │         │       │
 *   └───────┴─────┴─────────┴─────────┴───┴──────────┴─────────┴───────┴─────────┴───────┘
 *
 * Invariants:
 * - Sequence numbers have no gaps. A log writes only one frame at a time.
 * - The CRC also covers the position of the frame in its file. So a frame that the disk has written to the
 *   wrong place is not accepted.
 * - Each frame names its owner, which is the log or segment that it was written for. So frames of another log
 *   are not accepted, for example if a record contains a copy of a log file.
 * - The first frame after a sync begins in a new sector. So a torn write cannot damage frames that are
 *   already synced.
 *
 * **Torn or corrupted?** After a crash, a log ends at the first frame that cannot be read. There are two
 * possible reasons. Usually the write of this frame was torn, or it never reached the disk. Then the frame
 * was never acknowledged as durable, and can be dropped. But the frame may also have been synced and
 * corrupted later. Dropping it would lose acknowledged data, so the log must refuse to open.
 *
 * Each frame therefore records the last sequence number that was durable when the frame was written. If any
 * frame after the unreadable one shows that the unreadable frame was durable, the reason is corruption
 * (`findLostFrame`). No frame follows the last synced one, so each log also keeps this number in a place of
 * its own, its witness.
 */
import { crc32c } from '../base/crc32c.ts'
import { CorruptionError } from '../base/disk.ts'
import { readUint64, writeStoredInt64, writeUint64 } from './int64.ts'
import { UnknownVersionError } from './sealed-file.ts'

export const FRAME_HEADER_BYTES = 48
/** Size of a sector in bytes. A disk writes a sector completely or not at all. */
export const SECTOR_BYTES = 512

const MAGIC = 0x4c484a31 // "LHJ1"
const VERSION = 1
const CRC_AT = 4
const CHECKED_FROM = 8
const DURABLE_AT = 32
const OWNER_AT = 40
const OWNER_BYTES = 8

export interface FrameHeader {
  /** Length of all entries in bytes, without the frame's header and the zeros at its end. */
  payloadBytes: number
  /** Number of entries in the frame. */
  entries: number
  sequence: number
  /** Last sequence number that was durable when the frame was written; −1 if there was none. */
  durable: number
}

/** Rounds `bytes` up to a multiple of `step`. */
export function alignedTo(step: number, bytes: number): number {
  return Math.ceil(bytes / step) * step
}

/**
 * Writes the header of a frame and the zeros at its end. The caller has already written the entries,
 * beginning at `FRAME_HEADER_BYTES`. All the rest of the buffer is set to zero. `position` is
 * the position in the file at which the frame will be written.
 */
export function sealFrame(frame: Buffer, header: FrameHeader, owner: Buffer, position: number): void {
  const end = FRAME_HEADER_BYTES + header.payloadBytes
  frame.writeUInt32BE(MAGIC, 0)
  frame.writeUInt32BE(header.payloadBytes, 8)
  frame.writeUInt32BE(header.entries, 12)
  writeUint64(frame, 0, 16)
  writeUint64(frame, header.sequence, 24)
  writeStoredInt64(frame, DURABLE_AT, header.durable)
  for (let i = 0; i < OWNER_BYTES; i++) frame[OWNER_AT + i] = owner[i]!
  frame.writeUInt32BE(checksum(frame, 0, end, position), CRC_AT)
  frame.fill(0, end)
}

/**
 * Returns the header of the frame that begins at index `at` of `bytes`. Returns undefined unless a complete,
 * intact frame of this owner begins there. `position` is the position of the frame in its file.
 */
export function findFrame(
  bytes: Buffer,
  at: number,
  owner: Buffer,
  position: number,
): FrameHeader | undefined {
  const announced = announcedBytes(bytes, at)
  if (announced === undefined || at + announced > bytes.length) return undefined
  if (bytes.compare(owner, 0, OWNER_BYTES, at + OWNER_AT, at + OWNER_AT + OWNER_BYTES) !== 0) return undefined
  if (checksum(bytes, at, at + announced, position) !== bytes.readUInt32BE(at + CRC_AT)) return undefined
  return {
    payloadBytes: announced - FRAME_HEADER_BYTES,
    entries: bytes.readUInt32BE(at + 12),
    sequence: readUint64(bytes, at + 24),
    durable: bytes.readInt32BE(at + DURABLE_AT) * 0x1_0000_0000 + bytes.readUInt32BE(at + DURABLE_AT + 4),
  }
}

/**
 * Returns the length of the frame that begins at index `at`, without the zeros at its end. Takes the length
 * from the header, and does not verify the CRC. Returns undefined if no frame begins there.
 */
export function announcedBytes(bytes: Buffer, at: number): number | undefined {
  if (at + FRAME_HEADER_BYTES > bytes.length || bytes.readUInt32BE(at) !== MAGIC) return undefined
  return FRAME_HEADER_BYTES + bytes.readUInt32BE(at + 8)
}

export interface FoundFrame {
  header: FrameHeader
  /** Index of the frame in the bytes that were searched. */
  at: number
}

/**
 * Yields all complete, intact frames in a part of a file. `start` is the position of this part in the file.
 * Frames begin at multiples of `alignment`. If `owner` is undefined, the frames of all owners are returned.
 */
export function* framesIn(
  bytes: Buffer,
  { alignment, owner, start = 0 }: { alignment: number; owner?: Buffer; start?: number },
): Iterable<FoundFrame> {
  for (let at = 0; at + FRAME_HEADER_BYTES <= bytes.length;) {
    const expected = owner ?? bytes.subarray(at + OWNER_AT, at + OWNER_AT + OWNER_BYTES)
    const header = findFrame(bytes, at, expected, start + at)
    if (header) yield { header, at }
    at += header ? alignedTo(alignment, FRAME_HEADER_BYTES + header.payloadBytes) : alignment
  }
}

/**
 * Checks that an unreadable frame is the result of a torn write. `later` is a frame after it. Returns the
 * damage if `later` shows that the unreadable frame was durable.
 */
export function findLostFrame(
  missing: { sequence: number; file: string; position: number },
  later: FrameHeader,
  laterFile: string,
  laterPosition: number,
): CorruptionError | undefined {
  if (later.durable < missing.sequence) return undefined
  const witness = `the frame at position ${laterPosition} of ${laterFile}`
  return new CorruptionError(
    missing.file,
    missing.position,
    `sequence ${missing.sequence} is unreadable, and ${witness} shows that it was durable`,
  )
}

/**
 * Throws `UnknownVersionError` if `bytes` begins with a frame of another format version. Otherwise the frame
 * would be mistaken for a torn write, and its data would be deleted. Version 0 is `LHW1`, an older format of
 * the write-ahead log, which no release has used.
 */
export function requireKnownVersion(bytes: Buffer, file: string): void {
  const magic = bytes.toString('latin1', 0, 4)
  const version = magic === 'LHW1' ? 0 : Number(/^LHJ(\d)$/.exec(magic)?.[1] ?? VERSION)
  if (version !== VERSION) throw new UnknownVersionError(file, version, VERSION)
}

/**
 * Returns the checksum of a frame. It depends on the sector in which the frame begins, so a frame in the
 * wrong place does not match its checksum. The sector number is precise enough, because disks misplace only
 * whole sectors.
 */
function checksum(bytes: Buffer, at: number, end: number, position: number): number {
  return crc32c(bytes, at + CHECKED_FROM, end, Math.floor(position / SECTOR_BYTES))
}
