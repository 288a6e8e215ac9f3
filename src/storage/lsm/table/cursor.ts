/**
 * A cursor points to one entry of a sorted run. A run is a block, a table, a level or a memtable, or the
 * result of merging several runs. Entries are sorted by key. The versions of one key are next to each other,
 * newest first.
 *
 * A method that moves the cursor returns a promise only if it must read from the disk. Until the promise
 * resolves, the cursor must not be used.
 *
 * Each move writes the new entry into the fields of the cursor. The cursor does not return an object for each
 * entry, so that a scan creates no garbage.
 */
import { compareRanges } from '../../engine/key-order.ts'

export type PendingLoad = Promise<void> | undefined

/** Kinds of entries. Encoded batches use the same numbers for their operations. */
export const PUT = 1
export const DELETE = 2
export const DELETE_RANGE = 3
/**
 * A put whose value is in a value file. The entry has a pointer in place of the value. Only tables have such
 * entries.
 */
export const PUT_POINTER = 4

export abstract class LsmCursor {
  /** False if the cursor is at no entry, for example after the last one. */
  isValid = false
  /** The current key is `key[keyStart, keyEnd)`. It is valid until the cursor moves. */
  key: Buffer = Buffer.alloc(0)
  keyStart = 0
  keyEnd = 0
  /**
   * The first 8 bytes of the key as two numbers, for fast comparisons (`key-order.ts`). If all compared keys
   * have a common prefix, the numbers are the 8 bytes after this prefix.
   */
  high = 0
  low = 0
  sequence = 0
  kind = 0
  /** The current value is `value[valueStart, valueEnd)`. It is valid until the cursor moves. */
  value: Buffer = Buffer.alloc(0)
  valueStart = 0
  valueEnd = 0

  /** Moves to the first entry whose key is `key` or greater. Without a key, moves to the very first entry. */
  abstract seek(key: Buffer | undefined): PendingLoad
  /** Moves to the last entry whose key is less than `key`. Without a key, moves to the very last entry. */
  abstract seekBefore(key: Buffer | undefined): PendingLoad
  abstract next(): PendingLoad
  abstract previous(): PendingLoad

  /** Compares the current key with another one, as `compareRanges` does. */
  compareKey(other: Buffer): number {
    return compareRanges(this.key, this.keyStart, this.keyEnd, other, 0, other.length)
  }

  copyKey(): Buffer {
    return copyOfRange(this.key, this.keyStart, this.keyEnd)
  }

  copyValue(): Buffer {
    return copyOfRange(this.value, this.valueStart, this.valueEnd)
  }
}

const NOTHING = Buffer.alloc(0)

export function copyOfRange(bytes: Buffer, start: number, end: number): Buffer {
  if (start === end) return NOTHING
  const copy = Buffer.allocUnsafe(end - start)
  copyInto(copy, 0, bytes, start, end)
  return copy
}

/** Copies bytes, and returns their number. For a few bytes, a loop is faster than a call of `copy`. */
export function copyInto(into: Buffer, at: number, from: Buffer, start: number, end: number): number {
  const length = end - start
  if (length > 32) from.copy(into, at, start, end)
  else for (let i = 0; i < length; i++) into[at + i] = from[start + i]!
  return length
}
