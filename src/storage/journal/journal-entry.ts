/**
 * Encodes and decodes the entries of the journal. Each entry belongs to one replica of a partition. An entry
 * has either record batches or a note about the replica, such as its vote. `../frame.ts` defines the frames
 * that contain the entries, and `docs/formats/journal.md` describes the files.
 */
import { alignedTo, FRAME_HEADER_BYTES, type FrameHeader, SECTOR_BYTES } from '../frame.ts'
import { readUint64, writeUint64 } from '../int64.ts'

export const ENTRY_HEADER_BYTES = 64

/** Identifies a replica of a partition. Each replica has its own folder in the log directory. */
export interface LogIdentity {
  /** UUID of the topic, 16 bytes. */
  topicId: Buffer
  partition: number
  /**
   * Number of times that the Raft group of the partition was recovered by force. Each forced recovery begins
   * a new log, and this number distinguishes the new log from the old ones.
   */
  incarnation: number
}

/** Kinds of entries. `docs/formats/journal.md` lists the fields that each kind uses. */
export const JournalEntryKind = {
  /**
   * Record batches. At startup, these batches are written to their segment again, because the segment's file
   * may not have them yet.
   */
  BATCHES: 1,
  /** A note that the segment's file is durable up to `position`. */
  MARK: 2,
  /** The replica's current term, and the node that it voted for in this term. */
  HARD_STATE: 3,
  /** A new log start offset. */
  LOG_START: 4,
  /** A note that the replica was added to the log directory. */
  ADDED: 5,
  /**
   * A note that the replica was removed from the log directory. Files that remain in its folder can be
   * deleted.
   */
  REMOVED: 6,
  /**
   * A note that the replica was added together with existing files, which came from another log directory or
   * from Apache Kafka.
   */
  PLACED: 7,
  /**
   * A note that the log ends at `position` of its segment from now on, because another leader replaces what
   * follows. Journaled batches from before this note do not count beyond that place.
   */
  CUT: 8,
  /**
   * A note that the log has forgotten all records, and begins again at `offset`. The bytes are its new Base.
   * The replica's folder may still have files of the old log.
   */
  RESTART: 9,
  /** A note that the folder no longer has files from before the restart with the same bytes. */
  RESTARTED: 10,
} as const
export type JournalEntryKind = (typeof JournalEntryKind)[keyof typeof JournalEntryKind]

export interface JournalEntryFields {
  kind: JournalEntryKind
  /** Base offset of the segment. */
  segment: number
  /** Byte position in the segment's file. */
  position: number
  offset: number
  epoch: number
}

export interface JournalEntry extends JournalEntryFields, LogIdentity {
  bytes: Buffer
}

/**
 * Returns the length that a frame occupies in its file, including the header and the padding to a whole
 * number of sectors.
 */
export function paddedFrameBytes(payloadBytes: number): number {
  return alignedTo(SECTOR_BYTES, FRAME_HEADER_BYTES + payloadBytes)
}

/**
 * Writes the header of an entry at position `at` of the buffer. Returns the position at which the caller must
 * write the `length` bytes of the entry.
 */
export function writeEntryHeader(
  buffer: Buffer,
  at: number,
  identity: LogIdentity,
  fields: JournalEntryFields,
  length: number,
): number {
  buffer.writeUInt32BE(length, at)
  buffer.writeUInt32BE(fields.kind << 24, at + 4)
  buffer.set(identity.topicId, at + 8)
  buffer.writeUInt32BE(identity.partition, at + 24)
  buffer.writeUInt32BE(identity.incarnation, at + 28)
  writeUint64(buffer, fields.segment, at + 32)
  writeUint64(buffer, fields.position, at + 40)
  writeUint64(buffer, fields.offset + 1, at + 48) // plus one, because −1 (no vote) cannot be stored
  buffer.writeInt32BE(fields.epoch, at + 56)
  buffer.writeUInt32BE(0, at + 60)
  return at + ENTRY_HEADER_BYTES
}

/**
 * Returns the entries of one frame, which begins at position `at`. The entries are not copied: their buffers
 * are views of `bytes`.
 */
export function* journalEntriesOf(bytes: Buffer, at: number, header: FrameHeader): Iterable<JournalEntry> {
  let next = at + FRAME_HEADER_BYTES
  for (let i = 0; i < header.entries; i++) {
    const start = next + ENTRY_HEADER_BYTES
    const length = bytes.readUInt32BE(next)
    yield {
      kind: bytes[next + 4] as JournalEntryKind,
      topicId: bytes.subarray(next + 8, next + 24),
      partition: bytes.readUInt32BE(next + 24),
      incarnation: bytes.readUInt32BE(next + 28),
      segment: readUint64(bytes, next + 32),
      position: readUint64(bytes, next + 40),
      offset: readUint64(bytes, next + 48) - 1,
      epoch: bytes.readInt32BE(next + 56),
      bytes: bytes.subarray(start, start + length),
    }
    next = start + length
  }
}

/**
 * Copies the identity of a replica. The `topicId` of the original may be a view of a large buffer, and would
 * keep this buffer in memory.
 */
export function copyIdentity({ topicId, partition, incarnation }: LogIdentity): LogIdentity {
  return { topicId: Buffer.from(topicId), partition, incarnation }
}

/** Returns a string that identifies the replica, for use as the key of a map. */
export function identityKey(identity: LogIdentity): string {
  return `${identity.topicId.toString('hex')}-${identity.partition}-${identity.incarnation}`
}
