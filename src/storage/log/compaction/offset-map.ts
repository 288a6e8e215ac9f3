/**
 * A table with the last offset of each key in the dirty part of a log. The dirty part has the records that
 * have not been compacted yet. The table uses a limited amount of memory.
 *
 * Instead of a key, the table stores 128 bits of the key's SHA-256. An entry therefore has 24 bytes,
 * regardless of the key's length. To create two different keys with the same 128 bits, an attacker would need
 * 2^64 hashes (docs/decisions/durability.md).
 *
 * The table uses open addressing with linear probing, and grows as keys are added. While it grows, the old
 * and the new table together stay within the limit. If the table is full, the current round of compaction
 * ends at `latestOffset`, and the next round continues there.
 *
 * Hot path: compaction looks up every record here. The table consists of typed arrays, and compares hashes
 * word by word, so that no object is allocated for a key.
 */
import type * as Crypto from 'node:crypto'
import { invariant } from '../../../base/assert.ts'
import { COSTLY_STEP_RECORDS, type Decompressor } from '../../../protocol/decompressor.ts'
import type { OpenBatch } from '../../../protocol/record.ts'
import { isControl, lastOffsetOf } from '../../../protocol/record-batch.ts'
import type { CleanerTransactions } from './cleaner-transactions.ts'

const ENTRY_BYTES = 24
const HASH_WORDS = 4
const SLOTS_MIN = 1_024
const LOAD_MAX = 0.75
const NO_OFFSET = -1

/** A table with the last offset of each key. It stores hashes instead of the keys. */
export class OffsetMap {
  /** Offset of the last record whose key was read. Compaction keeps all later records. */
  latestOffset = NO_OFFSET
  readonly #slotsMax: number
  #hashes: Uint32Array
  #offsets: Float64Array
  #size = 0

  constructor(bytesMax: number) {
    // While the table grows to its final size, the old table still exists, and takes half as much memory. The
    // limit must include both.
    this.#slotsMax = Math.max(SLOTS_MIN, Math.floor(bytesMax / (ENTRY_BYTES * 1.5)))
    this.#hashes = new Uint32Array(SLOTS_MIN * HASH_WORDS)
    this.#offsets = new Float64Array(SLOTS_MIN).fill(NO_OFFSET)
  }

  get size(): number {
    return this.#size
  }

  /**
   * Stores the offset of a key's latest record. The offset must be higher than in all earlier calls. Returns
   * false if there is no room for another key.
   */
  put(key: Buffer, offset: number): boolean {
    invariant(offset > this.latestOffset, `offset ${offset} comes after ${this.latestOffset}`)
    const hash = hashOf(key)
    let slot = this.#slotOf(hash, 0)
    if (this.#offsets[slot] === NO_OFFSET) {
      if (this.#size >= this.#offsets.length * LOAD_MAX) {
        if (!this.#grow()) return false
        slot = this.#slotOf(hash, 0)
      }
      for (let word = 0; word < HASH_WORDS; word++) {
        this.#hashes[slot * HASH_WORDS + word] = hash.readUInt32LE(word * 4)
      }
      this.#size++
    }
    this.#offsets[slot] = offset
    this.latestOffset = offset
    return true
  }

  /** Returns the offset of the key's last record, or −1 if the table does not have the key. */
  find(key: Buffer): number {
    return this.#offsets[this.#slotOf(hashOf(key), 0)]!
  }

  /**
   * Returns the slot of a key. If the key is not in the table, returns the free slot where it belongs. The
   * key's hash begins at byte `at` of the buffer.
   */
  #slotOf(hash: Buffer, at: number): number {
    const slots = this.#offsets.length
    const first = hash.readUInt32LE(at)
    const second = hash.readUInt32LE(at + 4)
    const third = hash.readUInt32LE(at + 8)
    const fourth = hash.readUInt32LE(at + 12)
    for (let slot = first % slots; ; slot = slot + 1 === slots ? 0 : slot + 1) {
      if (this.#offsets[slot] === NO_OFFSET) return slot
      const word = slot * HASH_WORDS
      const isSame =
        this.#hashes[word] === first &&
        this.#hashes[word + 1] === second &&
        this.#hashes[word + 2] === third &&
        this.#hashes[word + 3] === fourth
      if (isSame) return slot
    }
  }

  #grow(): boolean {
    const offsets = this.#offsets
    const hashes = this.#hashes
    const slots = Math.min(offsets.length * 2, this.#slotsMax)
    if (slots <= offsets.length) return false
    this.#offsets = new Float64Array(slots).fill(NO_OFFSET)
    this.#hashes = new Uint32Array(slots * HASH_WORDS)
    for (let slot = 0; slot < offsets.length; slot++) {
      if (offsets[slot] === NO_OFFSET) continue
      const words = hashes.subarray(slot * HASH_WORDS, (slot + 1) * HASH_WORDS)
      let target = words[0]! % slots
      while (this.#offsets[target] !== NO_OFFSET) target = target + 1 === slots ? 0 : target + 1
      this.#offsets[target] = offsets[slot]!
      this.#hashes.set(words, target * HASH_WORDS)
    }
    return true
  }
}

interface KeyReading {
  keys: OffsetMap
  transactions: CleanerTransactions
  decompressor: Decompressor
}

/**
 * Adds the keys of a batch that come after `latestOffset`, unless its transaction was aborted. Returns false
 * if the table has no room for all of them.
 */
export async function addToOffsetMap(
  buffer: Buffer,
  at: number,
  { keys, transactions, decompressor }: KeyReading,
): Promise<boolean> {
  const lastOffset = lastOffsetOf(buffer, at)
  if (lastOffset <= keys.latestOffset) return true
  if (!isControl(buffer, at) && !transactions.readBatch(buffer, at)) {
    const putKey = ({ cursor, baseOffset }: OpenBatch) => {
      const offset = baseOffset + cursor.offsetDelta
      return offset <= keys.latestOffset || cursor.keyBytes < 0 || keys.put(cursor.key!, offset)
    }
    const putKeys = (batch: OpenBatch) => decompressor.walk(batch, () => putKey(batch), COSTLY_STEP_RECORDS)
    if (!(await decompressor.open(buffer, at, putKeys))) return false
  }
  keys.latestOffset = lastOffset
  return true
}

let crypto: typeof Crypto | undefined

/**
 * Returns the SHA-256 of a key. Loads `node:crypto` on first use, because most brokers compact nothing in
 * their first minutes.
 */
function hashOf(key: Buffer): Buffer {
  crypto ??= process.getBuiltinModule('node:crypto')
  return crypto.hash('sha256', key, 'buffer')
}
