/**
 * Encodes and decodes the blocks of a table. The entries of a block are sorted by key. Each key is stored
 * without the prefix that it shares with the key before it. Every eighth entry is a restart point: its key is
 * stored completely, so that a search can begin there.
 *
 *   entry   │ shared │ unshared │ value length │ kind │ sequence │ rest of the key │ value │
 *   block   │ entry │ entry │ … │ position of each restart │ number of restarts │
 *
 * Lengths and sequence numbers are varints. `docs/formats/table.md` has the byte table. The checksum of a
 * block is verified before the block is decoded, so its bytes are not checked again here.
 *
 * Hot path: `#decodeEntry` is called for each entry of a read, scan or compaction. It decodes varints itself,
 * because a walk over a block takes a fifth longer with `VarintReader`.
 */
import { commonPrefixLength, compareRanges, wordAt } from '../../engine/key-order.ts'
import { VARINT_BYTES_MAX, writeVarint } from '../../varint.ts'
import { copyInto, LsmCursor, type PendingLoad, PUT_POINTER } from './cursor.ts'

const RESTART_ENTRIES = 8
const KEY_BYTES_FIRST = 64
const HEADER_BYTES_MAX = 4 * VARINT_BYTES_MAX + 1

export class BlockBuilder {
  #bytes: Buffer
  #at = 0
  #restarts: number[] = []
  #entries = 0
  #lastKey: Buffer = Buffer.allocUnsafeSlow(KEY_BYTES_FIRST)
  #lastLength = 0

  constructor(bytes: number) {
    this.#bytes = Buffer.allocUnsafeSlow(bytes * 2)
  }

  get bytes(): number {
    return this.#at + this.#restarts.length * 4 + 4
  }

  get isEmpty(): boolean {
    return this.#entries === 0
  }

  /** Returns a copy of the last key. */
  lastKey(): Buffer {
    return Buffer.from(this.#lastKey.subarray(0, this.#lastLength))
  }

  /**
   * Adds the current entry of a cursor. If `pointer` is given, the value is in a value file, and the pointer
   * is stored in place of the value.
   */
  add(entry: LsmCursor, pointer?: Buffer): void {
    const { key, keyStart, keyEnd } = entry
    const value = pointer ?? entry.value
    const valueStart = pointer ? 0 : entry.valueStart
    const valueEnd = pointer ? pointer.length : entry.valueEnd
    const keyLength = keyEnd - keyStart
    const valueLength = valueEnd - valueStart
    this.#makeRoom(HEADER_BYTES_MAX + keyLength + valueLength)
    let shared = 0
    if (this.#entries % RESTART_ENTRIES === 0) this.#restarts.push(this.#at)
    else shared = commonPrefixLength(this.#lastKey, key, this.#lastLength, keyStart, keyEnd)
    const bytes = this.#bytes
    let at = writeVarint(bytes, this.#at, shared)
    at = writeVarint(bytes, at, keyLength - shared)
    at = writeVarint(bytes, at, valueLength)
    bytes[at++] = pointer ? PUT_POINTER : entry.kind
    at = writeVarint(bytes, at, entry.sequence)
    at += copyInto(bytes, at, key, keyStart + shared, keyEnd)
    at += copyInto(bytes, at, value, valueStart, valueEnd)
    this.#at = at
    this.#entries++
    if (keyLength > this.#lastKey.length) {
      this.#lastKey = Buffer.allocUnsafeSlow(keyLength * 2)
      shared = 0
    }
    copyInto(this.#lastKey, shared, key, keyStart + shared, keyEnd)
    this.#lastLength = keyLength
  }

  /**
   * Returns the finished block, and begins a new one. The returned buffer is valid only until the next call
   * of `add`.
   */
  finish(): Buffer {
    this.#makeRoom(this.#restarts.length * 4 + 4)
    let at = this.#at
    for (const restart of this.#restarts) at = this.#bytes.writeUInt32BE(restart, at)
    at = this.#bytes.writeUInt32BE(this.#restarts.length, at)
    this.#at = 0
    this.#restarts = []
    this.#entries = 0
    return this.#bytes.subarray(0, at)
  }

  #makeRoom(bytes: number): void {
    if (this.#at + bytes <= this.#bytes.length) return
    const larger = Buffer.allocUnsafeSlow(Math.max(this.#bytes.length * 2, this.#at + bytes))
    this.#bytes.copy(larger, 0, 0, this.#at)
    this.#bytes = larger
  }
}

/** Walks over the entries of a block. */
export class BlockCursor extends LsmCursor {
  #block: Buffer = Buffer.alloc(4)
  #restarts = 0
  #restartsStart = 0
  /** Position of the current entry in the block. */
  #entry = 0
  /** Position of the entry after the current one. */
  #nextEntry = 0
  /**
   * Length of the common prefix of all keys in the merged tables, or 0 if the cursor is not used by a merge.
   * `high` and `low` are the 8 bytes after this prefix.
   */
  readonly #sharedByAll: number

  constructor(sharedByAll = 0) {
    super()
    this.#sharedByAll = sharedByAll
    this.key = Buffer.allocUnsafeSlow(KEY_BYTES_FIRST)
  }

  open(block: Buffer): void {
    this.#block = block
    this.#restarts = wordAt(block, block.length - 4, block.length)
    this.#restartsStart = block.length - 4 - this.#restarts * 4
    this.value = block
    this.isValid = false
  }

  seek(key: Buffer | undefined): PendingLoad {
    if (key === undefined) {
      this.#nextEntry = 0
      this.#decodeEntry()
      return undefined
    }
    this.#toRestart(this.#restartBefore(key))
    while (this.isValid && compareRanges(this.key, 0, this.keyEnd, key, 0, key.length) < 0)
      this.#decodeEntry()
    return undefined
  }

  seekBefore(key: Buffer | undefined): PendingLoad {
    if (key === undefined) this.#decodeUpTo(this.#restartsStart, this.#restarts - 1)
    else {
      this.seek(key)
      if (this.isValid) this.previous()
      else this.#decodeUpTo(this.#restartsStart, this.#restarts - 1)
    }
    return undefined
  }

  next(): PendingLoad {
    this.#decodeEntry()
    return undefined
  }

  previous(): PendingLoad {
    const end = this.#entry
    let low = 0
    let high = this.#restarts
    while (low < high) {
      const middle = (low + high) >> 1
      if (this.#restartAt(middle) < end) low = middle + 1
      else high = middle
    }
    if (low === 0) this.isValid = false
    else this.#decodeUpTo(end, low - 1)
    return undefined
  }

  /**
   * Returns the index of the last restart point (an entry with its complete key) whose key is less than
   * `key`, or 0 if there is none. The search continues from there, entry by entry.
   */
  #restartBefore(key: Buffer): number {
    const block = this.#block
    let low = 0
    let high = this.#restarts
    while (low < high) {
      const middle = (low + high) >> 1
      let at = this.#restartAt(middle) + 1
      let length = block[at]! & 0x7f
      let factor = 128
      for (; block[at++]! >= 0x80; factor *= 128) length += (block[at]! & 0x7f) * factor
      while (block[at++]! >= 0x80);
      at++
      while (block[at++]! >= 0x80);
      if (compareRanges(block, at, at + length, key, 0, key.length) < 0) low = middle + 1
      else high = middle
    }
    return Math.max(0, low - 1)
  }

  #restartAt(index: number): number {
    const at = this.#restartsStart + index * 4
    return wordAt(this.#block, at, at + 4)
  }

  #toRestart(index: number): void {
    this.#nextEntry = this.#restartAt(index)
    this.#decodeEntry()
  }

  /**
   * Moves to the entry that ends at position `end`. Entries can only be decoded forwards, so this begins at a
   * restart point (an entry with its complete key).
   */
  #decodeUpTo(end: number, restart: number): void {
    this.#toRestart(restart)
    while (this.#nextEntry < end) this.#decodeEntry()
  }

  #decodeEntry(): void {
    const block = this.#block
    let at = this.#nextEntry
    this.isValid = at < this.#restartsStart
    if (!this.isValid) return
    this.#entry = at
    let byte = block[at++]!
    let shared = byte & 0x7f
    for (let factor = 128; byte >= 0x80; factor *= 128) {
      byte = block[at++]!
      shared += (byte & 0x7f) * factor
    }
    byte = block[at++]!
    let unshared = byte & 0x7f
    for (let factor = 128; byte >= 0x80; factor *= 128) {
      byte = block[at++]!
      unshared += (byte & 0x7f) * factor
    }
    byte = block[at++]!
    let valueLength = byte & 0x7f
    for (let factor = 128; byte >= 0x80; factor *= 128) {
      byte = block[at++]!
      valueLength += (byte & 0x7f) * factor
    }
    this.kind = block[at++]!
    byte = block[at++]!
    let sequence = byte & 0x7f
    for (let factor = 128; byte >= 0x80; factor *= 128) {
      byte = block[at++]!
      sequence += (byte & 0x7f) * factor
    }
    this.sequence = sequence
    const keyEnd = shared + unshared
    if (keyEnd > this.key.length) this.#growKey(shared, keyEnd)
    const { key } = this
    copyInto(key, shared, block, at, at + unshared)
    this.keyEnd = keyEnd
    const words = this.#sharedByAll
    if (shared < words + 8) {
      this.high = wordAt(key, words, keyEnd)
      this.low = wordAt(key, words + 4, keyEnd)
    }
    this.valueStart = at + unshared
    this.valueEnd = this.valueStart + valueLength
    this.#nextEntry = this.valueEnd
  }

  #growKey(kept: number, bytes: number): void {
    const larger = Buffer.allocUnsafeSlow(bytes * 2)
    this.key.copy(larger, 0, 0, kept)
    this.key = larger
  }
}
