/**
 * The envelope of small files in Loggerhead's own formats: magic, checksum, version and body.
 *
 * ```txt
 * ┌─────────────┬─────────────────┬───────────┬─────────────┬─────────────┬──────┐
 * │ magic (4 B) │ checksum (4 B)  │ ver (2 B) │ zeros (2 B) │ length (4 B)│ body │
 * └─────────────┴─────────────────┴───────────┴─────────────┴─────────────┴──────┘
 *                                 └──────────── checksum covers this ────────────┘
 * ```
 *
 * Invariants:
 * - A file that is incomplete or changed is reported as damage (`CorruptionError`).
 * - An intact file with an unknown version is not reported as damage, but with an `UnknownVersionError`. The
 *   program then refuses to start, and never repairs or deletes the file.
 * - The checksum is verified before the version, so that a flipped bit is never mistaken for a newer version.
 * - The envelope is the same in all versions.
 *
 * `docs/formats/sealed-file.md` has the byte table.
 */
import { invariant } from '../base/assert.ts'
import { crc32c } from '../base/crc32c.ts'
import { CorruptionError } from '../base/disk.ts'

const HEADER_BYTES = 16
const CHECKED_FROM = 8

/** Thrown if a file was written by another, probably newer, version of the program. */
export class UnknownVersionError extends Error {
  override name = 'UnknownVersionError'
  readonly file: string
  readonly version: number
  constructor(file: string, version: number, known: number) {
    super(
      `${file} has format version ${version}, but this version of Loggerhead supports versions up to ` +
        `${known}`,
    )
    this.file = file
    this.version = version
  }
}

/** Returns the bytes of a file with this magic, version and body. The magic has four characters. */
export function sealFile(magic: string, version: number, body: Uint8Array): Buffer {
  invariant(magic.length === 4, 'a magic has four characters')
  const bytes = Buffer.alloc(HEADER_BYTES + body.length)
  bytes.write(magic, 0, 'latin1')
  bytes.writeUInt16BE(version, 8)
  bytes.writeUInt32BE(body.length, 12)
  bytes.set(body, HEADER_BYTES)
  bytes.writeUInt32BE(crc32c(bytes, CHECKED_FROM, bytes.length), 4)
  return bytes
}

/**
 * Verifies the bytes of a file, and returns its version and body. The body is a part of `bytes`, not a copy.
 */
export function openSealedFile(
  magic: string,
  newestVersion: number,
  bytes: Buffer,
  file: string,
): { version: number; body: Buffer } {
  if (bytes.length < HEADER_BYTES) throw new CorruptionError(file, bytes.length, 'its header is truncated')
  if (bytes.toString('latin1', 0, 4) !== magic)
    throw new CorruptionError(file, 0, `it does not start with ${magic}`)
  if (crc32c(bytes, CHECKED_FROM, bytes.length) !== bytes.readUInt32BE(4)) {
    throw new CorruptionError(file, 4, 'its checksum does not match')
  }
  const version = bytes.readUInt16BE(8)
  if (version === 0 || version > newestVersion) throw new UnknownVersionError(file, version, newestVersion)
  const length = bytes.readUInt32BE(12)
  if (length !== bytes.length - HEADER_BYTES) {
    const reason = `its header declares ${length} bytes, but ${bytes.length - HEADER_BYTES} follow`
    throw new CorruptionError(file, 12, reason)
  }
  return { version, body: bytes.subarray(HEADER_BYTES) }
}
