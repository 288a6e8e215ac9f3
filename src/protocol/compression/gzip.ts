/**
 * Finds out whether an input is one gzip member (RFC 1952). Node joins the contents of several, but
 * librdkafka reads only the first. Also finds the headers that Go refuses.
 *
 *   member: 1f 8b 08, flags, 6 bytes, [extra field], [name], [comment], [CRC-16], blocks, CRC-32, content
 *   size
 */
const Flag = { HEADER_CRC: 2, EXTRA: 4, NAME: 8, COMMENT: 16 } as const
const MEMBER_MAGIC = Buffer.from('1f8b08', 'hex')
/** The longest name or comment that Go reads. */
const TEXT_BYTES_MAX = 511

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
  let at = 10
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
