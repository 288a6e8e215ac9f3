/**
 * The index of a table. It has the last key, the position and the length of each block, so that a read can
 * find the block that may have a key.
 *
 * In the file, the index is a list of keys and varints. In memory, it is a few typed arrays, because a large
 * tree has millions of blocks, and an object for each would need too much memory.
 */
import { commonPrefixLength, compareRanges, wordAt } from '../../engine/key-order.ts'
import { VARINT_BYTES_MAX, VarintReader, writeVarint } from '../../varint.ts'

export class TableIndexBuilder {
  #bytes = Buffer.allocUnsafeSlow(4_096)
  #at = 0

  /**
   * Adds a block. The position of the block is not stored: it follows from the lengths of the blocks before
   * it.
   */
  add(lastKey: Buffer, length: number): void {
    const wanted = this.#at + lastKey.length + 2 * VARINT_BYTES_MAX
    if (wanted > this.#bytes.length) {
      const larger = Buffer.allocUnsafeSlow(wanted * 2)
      this.#bytes.copy(larger, 0, 0, this.#at)
      this.#bytes = larger
    }
    this.#at = writeVarint(this.#bytes, this.#at, lastKey.length)
    this.#bytes.set(lastKey, this.#at)
    this.#at = writeVarint(this.#bytes, this.#at + lastKey.length, length)
  }

  finish(): Buffer {
    return this.#bytes.subarray(0, this.#at)
  }
}

export class TableIndex {
  readonly blocks: number
  readonly #bytes: Buffer
  readonly #highs: Uint32Array
  readonly #lows: Uint32Array
  readonly #keyStarts: Uint32Array
  readonly #keyEnds: Uint32Array
  readonly #positions: Float64Array
  /**
   * Length of the common prefix of all last keys. `#highs` and `#lows` have the 8 bytes after this prefix.
   */
  readonly #shared: number

  /** Decodes an index. `trailerBytes` is the length of the trailer after each block. */
  constructor(bytes: Buffer, trailerBytes: number) {
    const blocks = countBlocks(bytes)
    const keyStarts = new Uint32Array(blocks)
    const keyEnds = new Uint32Array(blocks)
    const positions = new Float64Array(blocks + 1)
    const reader = new VarintReader(bytes, 0)
    for (let block = 0; block < blocks; block++) {
      const length = reader.next()
      keyStarts[block] = reader.at
      reader.at += length
      keyEnds[block] = reader.at
      positions[block + 1] = positions[block]! + reader.next() + trailerBytes
    }
    this.#bytes = bytes
    this.blocks = blocks
    this.#keyStarts = keyStarts
    this.#keyEnds = keyEnds
    this.#positions = positions
    this.#shared = blocks < 2 ? 0 : commonPrefixLength(this.lastKey(0), this.lastKey(blocks - 1))
    this.#highs = this.#wordsAt(this.#shared)
    this.#lows = this.#wordsAt(this.#shared + 4)
  }

  /**
   * Reads 4 bytes of the last key of each block, beginning at position `place` of the key. Returns one number
   * for each block.
   */
  #wordsAt(place: number): Uint32Array {
    const words = new Uint32Array(this.blocks)
    for (let block = 0; block < words.length; block++)
      words[block] = wordAt(this.#bytes, this.#keyStarts[block]! + place, this.#keyEnds[block]!)
    return words
  }

  get memoryBytes(): number {
    return this.#bytes.length + this.blocks * 24
  }

  /**
   * Returns the position at which a block begins. If `block` is the number of blocks, returns the position at
   * which the last block ends.
   */
  positionOf(block: number): number {
    return this.#positions[block]!
  }

  lastKey(block: number): Buffer {
    return this.#bytes.subarray(this.#keyStarts[block], this.#keyEnds[block])
  }

  /**
   * Returns the index of the first block whose last key is `key` or greater. Returns the number of blocks if
   * there is no such block.
   */
  find(key: Buffer): number {
    const shared = this.#shared
    if (shared > 0) {
      const start = this.#keyStarts[0]!
      const order = compareRanges(key, 0, Math.min(shared, key.length), this.#bytes, start, start + shared)
      if (order !== 0) return order < 0 ? 0 : this.blocks
    }
    const high = wordAt(key, shared, key.length)
    const low = wordAt(key, shared + 4, key.length)
    let first = 0
    let end = this.blocks
    while (first < end) {
      const middle = (first + end) >> 1
      if (this.#endsBefore(middle, key, high, low)) first = middle + 1
      else end = middle
    }
    return first
  }

  #endsBefore(block: number, key: Buffer, high: number, low: number): boolean {
    const blockHigh = this.#highs[block]!
    if (blockHigh !== high) return blockHigh < high
    const blockLow = this.#lows[block]!
    if (blockLow !== low) return blockLow < low
    const start = this.#keyStarts[block]! + this.#shared
    return compareRanges(this.#bytes, start, this.#keyEnds[block]!, key, this.#shared, key.length) < 0
  }
}

/** Counts the blocks in an encoded index, so that all arrays can be created with their final length. */
function countBlocks(bytes: Buffer): number {
  const reader = new VarintReader(bytes, 0)
  let blocks = 0
  for (; reader.at < bytes.length; blocks++) {
    const length = reader.next()
    reader.at += length
    reader.next()
  }
  return blocks
}
