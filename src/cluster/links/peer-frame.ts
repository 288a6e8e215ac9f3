/**
 * The frames that brokers send to each other.
 *
 *     size uint32 │ checksum uint32 │ header end uint32 │ kind uint8 │ header … │ record batches …
 *
 * The checksum covers everything from `header end` to the end of the header. Record batches have checksums of
 * their own, which the receiving replica verifies once.
 *
 * A frame of kind GROUPS has the messages of many groups. Their header is written by hand, because these
 * messages carry all records; the other kinds use schemas (`peer-messages`).
 */
import { type BufferPool, type BufferRef, joinInto } from '../../base/buffer-pool.ts'
import { crc32c } from '../../base/crc32c.ts'
import { CorruptionError } from '../../base/disk.ts'
import { encoderOf } from '../../protocol/codec.ts'
import { internedKey } from '../../protocol/interned-strings.ts'
import { Reader } from '../../protocol/reader.ts'
import type { Encodable, Fields, Message as SchemaMessage } from '../../protocol/schema.ts'
import { Writer } from '../../protocol/writer.ts'
import type { LogIdentity } from '../../storage/journal/journal-entry.ts'
import type { RaftMessage, TermStart } from '../raft/raft-message.ts'
import type { ReplicaId, Voters } from '../raft/voters.ts'

export const FrameKind = {
  HELLO: 1,
  WELCOME: 2,
  PROOF: 3,
  HEARTBEAT: 4,
  GROUPS: 5,
  INTRODUCTION: 6,
  LEADERS: 7,
  CONFIRM: 8,
  CONFIRMED: 9,
  REQUEST: 10,
  RESPONSE: 11,
  TRANSFER_LEADERSHIP: 12,
  VOTERS_READY: 15,
  READERS: 16,
  COMMITTED: 17,
  DAMAGED: 20,
  PING: 23,
  PONG: 24,
  FRAGMENT: 25,
  POSITIONS: 26,
  GOSSIP: 31,
  CLAIMS_DIGEST: 32,
  RELAYED_CLAIMS: 33,
  DISKS: 34,
} as const
export type FrameKind = (typeof FrameKind)[keyof typeof FrameKind]

/** Bytes that belong to a message: record batches, or the state at the beginning of a log. */
export interface FrameAttachment {
  readonly parts: readonly Buffer[]
  /** References to the memory of `parts`, which are released when the bytes have been sent. */
  readonly refs: readonly BufferRef[]
}

/** A message of one group on its way to another broker. */
export interface OutgoingRaftMessage {
  readonly group: LogIdentity
  readonly message: RaftMessage
  readonly attachment: FrameAttachment | null
}

/** A message of one group as it arrives. */
export interface IncomingRaftMessage {
  /** Identifies the group, as `groupKey` returns it. */
  readonly key: string
  readonly message: RaftMessage
  /** The attached bytes: a view of the received frame. */
  readonly bytes: Buffer
}

export interface PeerFrame {
  readonly kind: FrameKind
  /** Positioned at the header of the message. */
  readonly reader: Reader
  /** The record batches of all messages, one after another. */
  readonly records: Buffer
}

export const SIZE_BYTES = 4
const PREFIX_BYTES = 13
const GROUP_BYTES = 24
const NO_BYTES: Buffer = Buffer.alloc(0)
const types = ['vote request', 'vote response', 'append request', 'append response', 'timeout now'] as const

/** Encodes a frame. `write` writes the header, and `records` follow it without being copied. */
export function encodeFrame(
  kind: FrameKind,
  write: (writer: Writer) => void,
  records: readonly Buffer[] = [],
): Buffer[] {
  const writer = beginFrame(kind)
  write(writer)
  const headerEnd = writer.length - SIZE_BYTES
  writer.batches(records)
  const parts = writer.finish()
  sealHeader(parts[0]!, headerEnd)
  return parts
}

function beginFrame(kind: FrameKind): Writer {
  const writer = new Writer(true)
  writer.uint32(0)
  writer.uint32(0)
  writer.int8(kind)
  return writer
}

function sealHeader(frame: Buffer, headerEnd: number): void {
  frame.writeUInt32BE(headerEnd, 8)
  frame.writeUInt32BE(crc32c(frame, 8, headerEnd + SIZE_BYTES), 4)
}

/** Encodes a message that has a schema as a frame. One with `records` needs `encodeInPool`. */
export function encodePeerMessage<F extends Fields>(
  kind: FrameKind,
  schema: SchemaMessage<F>,
  value: Encodable<F>,
): Buffer[] {
  return encodeFrame(kind, writer => encoderOf(schema, 0)(writer, value))
}

/**
 * Encodes a message that has a field of the type `records`. A large one is copied into pooled memory, which
 * `onSent` releases: the frame may still wait for its link when the owner of the bytes has given up.
 */
export function encodeInPool<F extends Fields>(
  pool: BufferPool,
  kind: FrameKind,
  schema: SchemaMessage<F>,
  value: Encodable<F>,
): { parts: Buffer[]; onSent: (() => void) | undefined } {
  const writer = beginFrame(kind)
  encoderOf(schema, 0)(writer, value)
  const parts = writer.finish()
  const ref = parts.length > 1 ? pool.acquire(peerFrameBytes(parts)) : undefined
  const frame = ref ? ref.buffer.subarray(0, joinInto(ref.buffer, parts)) : parts[0]!
  sealHeader(frame, frame.length - SIZE_BYTES)
  return { parts: [frame], onSent: ref && (() => ref.release()) }
}

/** Returns the size of an encoded frame, which its first part contains. */
export function peerFrameBytes([first]: readonly Buffer[]): number {
  return SIZE_BYTES + first!.readUInt32BE(0)
}

/** Returns the kind of an encoded frame. */
export function frameKindOf([first]: readonly Buffer[]): FrameKind {
  return first![PREFIX_BYTES - 1] as FrameKind
}

/** Opens a received frame, without its size. Throws CorruptionError if the checksum is wrong. */
export function openFrame(frame: Buffer): PeerFrame {
  const headerEnd = frame.length < PREFIX_BYTES - SIZE_BYTES ? -1 : frame.readUInt32BE(4)
  const isWhole = headerEnd >= PREFIX_BYTES - SIZE_BYTES && headerEnd <= frame.length
  if (!isWhole || crc32c(frame, 4, headerEnd) !== frame.readUInt32BE(0))
    throw new CorruptionError('a frame from another broker', 0, 'its checksum does not match')
  return {
    kind: frame[8] as FrameKind,
    reader: new Reader(frame, PREFIX_BYTES - SIZE_BYTES, headerEnd),
    records: frame.subarray(headerEnd),
  }
}

/** Returns a string that identifies the group, for use as the key of a map. */
export function groupKey({ topicId, partition, incarnation }: LogIdentity): string {
  const bytes = Buffer.allocUnsafe(GROUP_BYTES)
  topicId.copy(bytes)
  bytes.writeUInt32BE(partition, 16)
  bytes.writeUInt32BE(incarnation, 20)
  return bytes.toString('latin1', 0, GROUP_BYTES)
}

/** Encodes the messages of many groups as one frame. */
export function encodeGroups(messages: readonly OutgoingRaftMessage[]): Buffer[] {
  const records: Buffer[] = []
  const write = (writer: Writer) => {
    for (const { group, message, attachment } of messages) {
      let bytes = 0
      for (const part of attachment?.parts ?? []) {
        records.push(part)
        bytes += part.length
      }
      writer.raw(group.topicId)
      writer.uint32(group.partition)
      writer.uint32(group.incarnation)
      writer.uint32(bytes)
      writeMessage(writer, message)
    }
  }
  return encodeFrame(FrameKind.GROUPS, write, records)
}

/** Returns the messages of a frame that `encodeGroups` has encoded. */
export function decodeGroups({ reader, records }: PeerFrame): IncomingRaftMessage[] {
  const messages: IncomingRaftMessage[] = []
  for (let at = 0; reader.remaining > 0;) {
    if (reader.remaining < GROUP_BYTES) reader.fail('group', 'the frame ends in its key', 0)
    const key = internedKey(reader.buffer, reader.position, GROUP_BYTES)
    reader.position += GROUP_BYTES
    const length = reader.uint32('bytes')
    const bytes = length === 0 ? NO_BYTES : records.subarray(at, at + length)
    messages.push({ key, message: readMessage(reader), bytes })
    at += length
  }
  return messages
}

function writeMessage(writer: Writer, message: RaftMessage): void {
  writer.int8(types.indexOf(message.type))
  writer.string(message.from)
  writer.string(message.to)
  writer.int32(message.term)
  writeVoters(writer, message.voters)
  switch (message.type) {
    case 'vote request':
      writer.bool(message.isPreVote)
      writer.bool(message.isTransfer)
      writer.int32(message.newestTerm)
      writer.int64(message.endOffset)
      break
    case 'vote response':
      writer.bool(message.isPreVote)
      writer.bool(message.isGranted)
      writer.int64(message.startOffset)
      break
    case 'append request':
      writer.int64(message.previousOffset)
      writer.int32(message.previousTerm)
      writer.int64(message.endOffset)
      writer.uint16(message.terms.length)
      for (const { term, offset } of message.terms) {
        writer.int32(term)
        writer.int64(offset)
      }
      writer.int64(message.termStart)
      writer.int64(message.committedEnd)
      writer.int64(message.heldByAllEnd)
      writer.int64(message.startOffset)
      writer.bool(message.isBase)
      break
    case 'append response':
      writer.bool(message.isMatch)
      writer.int64(message.endOffset)
      writer.int64(message.startOffset)
      break
  }
}

/** Hot path: here and below, spread syntax and `Array.from` would take longer than all the rest. */
function readMessage(reader: Reader): RaftMessage {
  const type = types[reader.int8('type')]
  const from = reader.string('from')
  const to = reader.string('to')
  const term = reader.int32('term')
  const voters = readVoters(reader)
  switch (type) {
    case 'vote request':
      return {
        type,
        from,
        to,
        term,
        voters,
        isPreVote: reader.bool(),
        isTransfer: reader.bool(),
        newestTerm: reader.int32(),
        endOffset: reader.int64(),
      }
    case 'vote response':
      return {
        type,
        from,
        to,
        term,
        voters,
        isPreVote: reader.bool(),
        isGranted: reader.bool(),
        startOffset: reader.int64(),
      }
    case 'append request':
      return {
        type,
        from,
        to,
        term,
        voters,
        previousOffset: reader.int64(),
        previousTerm: reader.int32(),
        endOffset: reader.int64(),
        terms: readTerms(reader),
        termStart: reader.int64(),
        committedEnd: reader.int64(),
        heldByAllEnd: reader.int64(),
        startOffset: reader.int64(),
        isBase: reader.bool(),
      }
    case 'append response':
      return {
        type,
        from,
        to,
        term,
        voters,
        isMatch: reader.bool(),
        endOffset: reader.int64(),
        startOffset: reader.int64(),
      }
    case 'timeout now':
      return { type, from, to, term, voters }
    default:
      throw new CorruptionError(
        'a frame from another broker',
        reader.position,
        'a message has an unknown type',
      )
  }
}

function readTerms(reader: Reader): TermStart[] {
  const terms: TermStart[] = []
  for (let left = reader.uint16('terms'); left > 0; left--)
    terms.push({ term: reader.int32(), offset: reader.int64() })
  return terms
}

function writeVoters(writer: Writer, { version, members, learners }: Voters): void {
  writer.int32(version)
  writeIds(writer, members)
  writeIds(writer, learners)
}

function writeIds(writer: Writer, ids: readonly ReplicaId[]): void {
  writer.uint16(ids.length)
  for (const id of ids) writer.string(id)
}

function readVoters(reader: Reader): Voters {
  return { version: reader.int32('version'), members: readIds(reader), learners: readIds(reader) }
}

function readIds(reader: Reader): ReplicaId[] {
  const ids: ReplicaId[] = []
  for (let left = reader.uint16('voters'); left > 0; left--) ids.push(reader.string('voter'))
  return ids
}
