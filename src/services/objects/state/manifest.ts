/**
 * The manifest of a completed upload lists its parts in their order. A read of a range finds its part here,
 * with one lookup for any number of parts. Each part takes 24 bytes:
 *
 *     blob (16) │ part number (2) │ size (6)
 */
import { ID_BYTES } from './keys.ts'
import type { UploadedPart } from './model.ts'

const ENTRY_BYTES = ID_BYTES + 8

/** A blob, and its place in an object. */
export interface ContentExtent extends Pick<UploadedPart, 'id' | 'partNumber' | 'size'> {
  readonly start: number
}

export function formatManifest(parts: readonly UploadedPart[]): Buffer {
  const manifest = Buffer.allocUnsafe(parts.length * ENTRY_BYTES)
  for (const [i, { id, partNumber, size }] of parts.entries()) {
    const at = i * ENTRY_BYTES
    manifest.write(id, at, 'hex')
    manifest.writeUInt16BE(partNumber, at + ID_BYTES)
    manifest.writeUIntBE(size, at + ID_BYTES + 2, 6)
  }
  return manifest
}

/** Yields the parts, without those that end before the position `from`. */
export function* extentsOf(manifest: Buffer, from = 0): Generator<ContentExtent> {
  for (let at = 0, start = 0; at < manifest.length; at += ENTRY_BYTES) {
    const size = manifest.readUIntBE(at + ID_BYTES + 2, 6)
    if (start + size >= from) {
      const partNumber = manifest.readUInt16BE(at + ID_BYTES)
      yield { id: manifest.toString('hex', at, at + ID_BYTES), partNumber, size, start }
    }
    start += size
  }
}

export function partNumbersOf(manifest: Buffer | undefined): Set<number> {
  const numbers = new Set<number>()
  for (let at = 0; manifest && at < manifest.length; at += ENTRY_BYTES)
    numbers.add(manifest.readUInt16BE(at + ID_BYTES))
  return numbers
}
