/**
 * Encodes and decodes the parts of a table: the checksum of each part, the footer, and the list of value
 * files. The other parts are in `block.ts`, `table-index.ts` and `range-tombstones.ts`.
 * `docs/formats/table.md` has the byte tables.
 *
 * The checksum of a part also covers the number of the file and the position of the part. A part that belongs
 * to another file or another position is therefore not accepted.
 */
import { crc32c } from '../../../base/crc32c.ts'
import { CorruptionError } from '../../../base/disk.ts'
import { Compression, compress, decompress } from '../../../protocol/compression.ts'
import { readStoredInt64, writeStoredInt64 } from '../../int64.ts'
import { openSealedFile, sealFile } from '../../sealed-file.ts'
import { VARINT_BYTES_MAX, VarintReader, writeVarint } from '../../varint.ts'

const MAGIC = 'LHTB'
const VERSION = 1
const BODY_BYTES = 88
const SEALED_HEADER_BYTES = 16
export const FOOTER_BYTES = SEALED_HEADER_BYTES + BODY_BYTES
/**
 * Length of the trailer after each part: 1 byte that says whether the part is compressed, and 4 bytes for the
 * checksum.
 */
export const BLOCK_TRAILER_BYTES = 5
const RAW = 0
const LZ4 = 1
/**
 * A part is stored compressed only if this saves more than an eighth of its size. A smaller saving is not
 * worth the time for decompressing the part at each read.
 */
const WORTH = 7 / 8
/**
 * Decompression needs no limits, because the checksum has already proved that the part is undamaged. These
 * limits therefore allow every size that a buffer can have.
 */
const BLOCK_LIMITS = { outputBytesMax: 0x7fff_ffff, ratioMax: Number.POSITIVE_INFINITY }

/** The place of a part in the file. `length` does not include the trailer. */
export interface BlockHandle {
  position: number
  length: number
}

export interface TableFooter {
  fileNumber: number
  entries: number
  /** Number of entries that delete a key. */
  deletes: number
  tombstones: BlockHandle
  /** Place of the list of value files that the entries point into. */
  values: BlockHandle
  filter: BlockHandle
  index: BlockHandle
}

export type TableCompression = 'none' | 'lz4'

export function tableName(number: number): string {
  return `${String(number).padStart(20, '0')}.table`
}

/** Returns the bytes to store for a part, which may be compressed, and the trailer that follows them. */
export function sealBlock(
  payload: Buffer,
  compression: TableCompression,
  fileNumber: number,
  position: number,
): [stored: Buffer, trailer: Buffer] {
  const trailer = Buffer.allocUnsafe(BLOCK_TRAILER_BYTES)
  let stored = payload
  let kind = RAW
  if (compression === 'lz4') {
    const compressed = compress(Compression.lz4, payload)
    if (compressed.length < payload.length * WORTH) {
      stored = compressed
      kind = LZ4
    }
  }
  trailer[0] = kind
  const sum = crc32c(stored, 0, stored.length, seedOf(fileNumber, position))
  trailer.writeUInt32BE(crc32c(trailer, 0, 1, sum), 1)
  return [stored, trailer]
}

/**
 * Verifies the checksum of a part, and returns its payload. The stored part is `length` bytes long and begins
 * at `at` in `bytes`. `position` is its position in the file.
 */
export function openBlock(
  bytes: Buffer,
  at: number,
  length: number,
  { file, fileNumber, position }: { file: string; fileNumber: number; position: number },
): Buffer {
  const end = at + length
  if (end + BLOCK_TRAILER_BYTES > bytes.length)
    throw new CorruptionError(file, position, 'a block is truncated')
  const sum = crc32c(bytes, at, end + 1, seedOf(fileNumber, position))
  if (sum !== bytes.readUInt32BE(end + 1)) {
    throw new CorruptionError(file, position, 'the checksum of a block does not match')
  }
  const stored = bytes.subarray(at, end)
  if (bytes[end] === LZ4) return decompress(Compression.lz4, stored, BLOCK_LIMITS)
  if (bytes[end] !== RAW) throw new CorruptionError(file, position, `a block is of kind ${bytes[end]}`)
  return stored
}

export function sealFooter({
  fileNumber,
  entries,
  deletes,
  tombstones,
  values,
  filter,
  index,
}: TableFooter): Buffer {
  const body = Buffer.alloc(BODY_BYTES)
  writeStoredInt64(body, 0, fileNumber)
  writeStoredInt64(body, 8, entries)
  writeStoredInt64(body, 16, deletes)
  let at = 24
  for (const { position, length } of [tombstones, values, filter, index]) {
    writeStoredInt64(body, at, position)
    writeStoredInt64(body, at + 8, length)
    at += 16
  }
  return sealFile(MAGIC, VERSION, body)
}

/** Decodes the footer from the last `FOOTER_BYTES` bytes of the file. */
export function openFooter(bytes: Buffer, file: string): TableFooter {
  const { body } = openSealedFile(MAGIC, VERSION, bytes, file)
  const place = (at: number): BlockHandle => ({
    position: readStoredInt64(body, at, file),
    length: readStoredInt64(body, at + 8, file),
  })
  return {
    fileNumber: readStoredInt64(body, 0, file),
    entries: readStoredInt64(body, 8, file),
    deletes: readStoredInt64(body, 16, file),
    tombstones: place(24),
    values: place(40),
    filter: place(56),
    index: place(72),
  }
}

/**
 * Encodes the list of value files: for each file, its number and the size of the values that the entries
 * point to.
 */
export function encodePointedBytes(pointed: ReadonlyMap<number, number>): Buffer {
  const out = Buffer.allocUnsafeSlow((1 + 2 * pointed.size) * VARINT_BYTES_MAX)
  let at = writeVarint(out, 0, pointed.size)
  for (const pair of pointed) for (const value of pair) at = writeVarint(out, at, value)
  return out.subarray(0, at)
}

export function decodePointedBytes(bytes: Buffer): Map<number, number> {
  const reader = new VarintReader(bytes, 0)
  return new Map(Array.from({ length: reader.next() }, () => [reader.next(), reader.next()]))
}

function seedOf(fileNumber: number, position: number): number {
  return (Math.imul(fileNumber, 0x9e3779b1) + position) >>> 0
}
