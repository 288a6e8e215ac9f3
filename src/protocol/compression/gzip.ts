/**
 * Finds out whether an input is one gzip member (RFC 1952). Node joins the contents of several, but
 * librdkafka reads only the first. Also finds the headers that Go refuses, and decompresses usual members.
 *
 *   member: 1f 8b 08, flags, 6 bytes, [extra field], [name], [comment], [CRC-16], blocks, CRC-32, content
 *   size
 */
import { loadNativeChecksums } from '../../base/crc32c.ts'
import type { ZlibContext } from './zlib-context.ts'

const Flag = { HEADER_CRC: 2, EXTRA: 4, NAME: 8, COMMENT: 16 } as const
const MEMBER_MAGIC = Buffer.from('1f8b08', 'hex')
/** The longest name or comment that Go reads. */
const TEXT_BYTES_MAX = 511
/** The magic, followed by no flags. */
const PLAIN_HEADER = 0x1f8b0800
const HEADER_BYTES = 10
const TRAILER_BYTES = 8

/**
 * See `Codec.decompressTransient`. Takes only one member without optional fields, as all clients write it.
 * `inflater` reads the bare blocks, because zlib's own CRC-32 would take a quarter of the time.
 */
export function decompressGzipTransient(
  inflater: ZlibContext,
  bytes: Buffer,
  outputBytesMax: number,
): Buffer | undefined {
  const trailerAt = bytes.length - TRAILER_BYTES
  const crc32 = loadNativeChecksums()?.crc32
  if (!crc32 || trailerAt < HEADER_BYTES || bytes.readUInt32BE(0) !== PLAIN_HEADER) return undefined
  const content = inflater.decompress(bytes.subarray(HEADER_BYTES, trailerAt), outputBytesMax)
  if (content?.length !== lastGzipMemberBytes(bytes)) return undefined
  return crc32(content, 0) === bytes.readUInt32LE(trailerAt) ? content : undefined
}

/** Returns the content size with which the input ends. */
export function lastGzipMemberBytes(bytes: Buffer): number {
  return bytes.length < 4 ? 0 : bytes.readUInt32LE(bytes.length - 4)
}

/**
 * `bytes` must consist of whole members, which have `contentBytes` together. If the last one has all of that,
 * any others are empty. `hasContent` tells whether some blocks begin with content; it is rarely asked.
 */
export function isOneGzipMember(
  bytes: Buffer,
  contentBytes: number,
  hasContent: (blocks: Buffer) => boolean,
): boolean {
  if (lastGzipMemberBytes(bytes) !== contentBytes) return false
  return !bytes.includes(MEMBER_MAGIC, 1) || hasContent(bytes.subarray(measureHeader(bytes).bytes))
}

/** Returns whether the name or the comment of a well-formed member is too long for Go. */
export function hasLongGzipText(member: Buffer): boolean {
  return measureHeader(member).longestText > TEXT_BYTES_MAX
}

function measureHeader(member: Buffer) {
  const flags = member[3]!
  let at = HEADER_BYTES
  if (flags & Flag.EXTRA) at += 2 + member.readUInt16LE(at)
  let longestText = 0
  for (const flag of [Flag.NAME, Flag.COMMENT]) {
    if (!(flags & flag)) continue
    const end = member.indexOf(0, at)
    longestText = Math.max(longestText, end - at)
    at = end + 1
  }
  return { bytes: flags & Flag.HEADER_CRC ? at + 2 : at, longestText }
}
