/**
 * Encodes and decodes value files, which contain large values. `docs/formats/value-file.md` has the byte
 * table. Each value has a trailer with a checksum, like the parts of a table.
 */

import { CorruptionError } from '../../../base/disk.ts'
import { type DumpLine, dumpLine } from '../../../base/dump-line.ts'
import { readStoredInt64, writeStoredInt64 } from '../../int64.ts'
import { openSealedFile, sealFile } from '../../sealed-file.ts'
import { BLOCK_TRAILER_BYTES, openBlock } from '../table/table-format.ts'
import { VALUE_LENGTH_BYTES } from '../table/value-pointer.ts'

const MAGIC = 'LHVL'
const VERSION = 1
export const VALUE_HEADER_BYTES = 24
/**
 * Returns the name of a value file. A value file has the number of the table that was written together with
 * it.
 */
export function valueFileName(number: number): string {
  return `${String(number).padStart(20, '0')}.values`
}

export function sealValueHeader(fileNumber: number): Buffer {
  const body = Buffer.alloc(8)
  writeStoredInt64(body, 0, fileNumber)
  return sealFile(MAGIC, VERSION, body)
}

/** Checks the header of a value file. Throws `CorruptionError` if the header has a different file number. */
export function requireValueHeader(bytes: Buffer, fileNumber: number, file: string): void {
  const { body } = openSealedFile(MAGIC, VERSION, bytes.subarray(0, VALUE_HEADER_BYTES), file)
  const found = readStoredInt64(body, 0, file)
  if (found !== fileNumber) throw new CorruptionError(file, 0, `it is value file ${found}`)
}

export function* describeValues(bytes: Buffer, path: string): Iterable<DumpLine> {
  const { body } = openSealedFile(MAGIC, VERSION, bytes.subarray(0, VALUE_HEADER_BYTES), path)
  const fileNumber = readStoredInt64(body, 0, path)
  yield dumpLine('header', { fileNumber }, `value file ${fileNumber}`)
  for (let at = VALUE_HEADER_BYTES; at < bytes.length;) {
    if (at + VALUE_LENGTH_BYTES > bytes.length) throw new CorruptionError(path, at, 'a length is truncated')
    const length = bytes.readUInt32BE(at)
    const position = at + VALUE_LENGTH_BYTES
    const value = openBlock(bytes, position, length, { file: path, fileNumber, position })
    yield dumpLine('value', { position, bytes: value.length }, `value at ${position}: ${value.length} bytes`)
    at = position + length + BLOCK_TRAILER_BYTES
  }
}
