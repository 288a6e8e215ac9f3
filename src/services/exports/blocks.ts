/** Maps ranges of bytes to blocks of one size. Volumes and files store each block as a record. */
import type { BlobView } from '../../blob-log/blob-log.ts'

/** Returns the numbers of the blocks that a range touches, as the first one and the one after the last. */
export function blocksOf(offset: number, length: number, blockBytes: number): [first: number, end: number] {
  const first = Math.floor(offset / blockBytes)
  return [first, length > 0 ? Math.ceil((offset + length) / blockBytes) : first]
}

/** A stored block: its key, and the offset of its first byte in the volume or file. */
export interface StoredBlock {
  readonly key: Buffer
  readonly offset: number
}

/** Fills `data` with the bytes from `offset` on. Bytes that no block has are zeros. */
export function readBlocks(view: BlobView, blocks: readonly StoredBlock[], offset: number, data: Buffer) {
  data.fill(0)
  return view.getEach(
    blocks.map(({ key }) => key),
    (bytes, index) => {
      const at = blocks[index]!.offset - offset
      if (-at < bytes.length) bytes.copy(data, Math.max(0, at), Math.max(0, -at))
    },
  )
}
