/**
 * A pointer from an entry of a table to its value in a value file. The entry has the pointer in place of the
 * value. `docs/formats/table.md` describes the format.
 */
import { VARINT_BYTES_MAX, VarintReader, writeVarint } from '../../varint.ts'
import { BLOCK_TRAILER_BYTES } from './table-format.ts'

/** Size of the length prefix before each value in a value file. */
export const VALUE_LENGTH_BYTES = 4

export interface ValuePointer {
  fileNumber: number
  /** Position of the stored value in the file, after its length prefix. */
  position: number
  /** Length of the stored value, without its trailer. */
  length: number
}

export function encodePointer({ fileNumber, position, length }: ValuePointer): Buffer {
  const bytes = Buffer.allocUnsafe(3 * VARINT_BYTES_MAX)
  let at = writeVarint(bytes, 0, fileNumber)
  at = writeVarint(bytes, at, position)
  return bytes.subarray(0, writeVarint(bytes, at, length))
}

export function decodePointer(bytes: Buffer, at: number): ValuePointer {
  const reader = new VarintReader(bytes, at)
  return { fileNumber: reader.next(), position: reader.next(), length: reader.next() }
}

/**
 * Returns the number of bytes that a value occupies in its file, including the length prefix and the trailer.
 */
export function bytesInFile({ length }: ValuePointer): number {
  return VALUE_LENGTH_BYTES + length + BLOCK_TRAILER_BYTES
}
