/** Maps ranges of bytes to blocks of one size. Volumes and files store each block as a record. */

/** A smaller read gains little from spare memory, and its buffer would be twice as large. */
const SPARE_FROM_BYTES = 128 << 10

/** Returns the numbers of the blocks that a range touches, as the first one and the one after the last. */
export function blocksOf(offset: number, length: number, blockBytes: number): [first: number, end: number] {
  const first = Math.floor(offset / blockBytes)
  return [first, length > 0 ? Math.ceil((offset + length) / blockBytes) : first]
}

/** Returns the size of the memory in which `readBlocks` can put so many bytes together in place. */
export function readMemoryBytesOf(length: number): number {
  return length < SPARE_FROM_BYTES ? length : length + (length >> 7)
}
