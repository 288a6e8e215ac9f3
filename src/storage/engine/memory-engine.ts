/**
 * A key-value engine that keeps all entries in memory. It has a sorted list of leaves, and each leaf has a
 * sorted list of up to 512 keys, so this is a tree with two levels. A million keys are in about four thousand
 * leaves, so an insert moves at most a few thousand pointers.
 *
 * Keys and values are stored as latin1 strings. Such strings compare like unsigned bytes, and take a quarter
 * of the memory of small Buffers. They are also copies, so the caller may reuse its buffers immediately.
 *
 * Invariants:
 * - Snapshots are copy-on-write. Each snapshot begins a new epoch. A leaf is changed in place only during the
 *   epoch in which it was created. In a later epoch, it is copied first. The same applies to the list of
 *   leaves. So a snapshot itself costs nothing, and later writes copy only the leaves that they change.
 */
import { invariant } from '../../base/assert.ts'
import {
  type EngineEntry,
  type EngineOperation,
  type EngineRange,
  type EngineScan,
  type EngineSnapshot,
  type EngineStats,
  type KeyValueEngine,
  NO_VALUE,
  type ScanOptions,
} from '../engine.ts'
import { ChunkedScan, FETCH_BYTES } from './chunked-scan.ts'
import { operationBytes, requireSizes } from './operation-sizes.ts'

export function openMemoryEngine(): KeyValueEngine {
  return new MemoryEngine()
}

/**
 * Maximum number of keys in a leaf. A larger number makes the list of leaves shorter, but copying a leaf
 * after a snapshot takes longer.
 */
const LEAF_KEYS_MAX = 512
/**
 * If a leaf has fewer keys than this, it is merged with the leaf before it, as long as that leaf has room.
 * Otherwise deletes would leave many tiny leaves.
 */
const LEAF_KEYS_MIN = 64

interface Leaf {
  epoch: number
  keys: string[]
  values: string[]
}

class MemoryEngine implements KeyValueEngine {
  #leaves: Leaf[] = []
  #epoch = 0
  #leavesEpoch = 0
  #bytes = 0
  #openSnapshots = 0
  #writtenBytes = 0
  #reads = 0
  #closed = false

  get(key: Buffer): Buffer | undefined {
    this.#requireOpen()
    return this.#find(this.#leaves, key)
  }

  write(batch: readonly EngineOperation[]): Promise<void> {
    this.#requireOpen()
    try {
      requireSizes(batch)
    } catch (error) {
      return Promise.reject(error)
    }
    for (const operation of batch) {
      if (operation.type === 'put') this.#put(text(operation.key), text(operation.value))
      else if (operation.type === 'delete') this.#delete(text(operation.key))
      else this.#deleteRange(text(operation.from), text(operation.to))
      this.#writtenBytes += operationBytes(operation)
    }
    return Promise.resolve()
  }

  sync(): Promise<void> {
    return Promise.resolve()
  }

  erase(): Promise<void> {
    return Promise.resolve()
  }

  scan(range: EngineRange, options?: ScanOptions): EngineScan {
    this.#requireOpen()
    return this.#scan(this.#freeze(), range, options)
  }

  snapshot(): EngineSnapshot {
    this.#requireOpen()
    const leaves = this.#freeze()
    let released = false
    this.#openSnapshots++
    return {
      get: key => this.#find(leaves, key),
      scan: (range, options) => this.#scan(leaves, range, options),
      release: () => {
        invariant(!released, 'a snapshot is released once')
        released = true
        this.#openSnapshots--
      },
    }
  }

  stats(): EngineStats {
    return {
      openSnapshots: this.#openSnapshots,
      writtenBytes: this.#writtenBytes,
      diskWrittenBytes: 0,
      reads: this.#reads,
      diskReads: 0,
      diskBytes: 0,
      memoryBytes: this.#bytes,
      cacheHits: this.#reads,
      cacheMisses: 0,
      cacheEvictions: 0,
      writeBacks: 0,
    }
  }

  close(): Promise<void> {
    this.#closed = true
    this.#leaves = []
    return Promise.resolve()
  }

  #requireOpen(): void {
    invariant(!this.#closed, 'a closed engine is not used')
  }

  #find(leaves: readonly Leaf[], key: Buffer): Buffer | undefined {
    this.#reads++
    return find(leaves, key)
  }

  #scan(leaves: readonly Leaf[], range: EngineRange, options?: ScanOptions): EngineScan {
    return new LeafScan(leaves, range, options, entries => {
      this.#reads += entries
    })
  }

  /**
   * Returns the current list of leaves. From now on, neither the list nor its leaves change, because later
   * writes copy them first.
   */
  #freeze(): readonly Leaf[] {
    this.#epoch++
    return this.#leaves
  }

  #editLeaves(): Leaf[] {
    if (this.#leavesEpoch !== this.#epoch) {
      this.#leaves = this.#leaves.slice()
      this.#leavesEpoch = this.#epoch
    }
    return this.#leaves
  }

  #editLeaf(index: number): Leaf {
    const leaf = this.#leaves[index]!
    if (leaf.epoch === this.#epoch) return leaf
    const copy = { epoch: this.#epoch, keys: leaf.keys.slice(), values: leaf.values.slice() }
    this.#editLeaves()[index] = copy
    return copy
  }

  #put(key: string, value: string): void {
    if (this.#leaves.length === 0) this.#editLeaves().push({ epoch: this.#epoch, keys: [], values: [] })
    const index = leafOf(this.#leaves, key)
    const leaf = this.#editLeaf(index)
    const at = lowerBound(leaf.keys, key)
    if (leaf.keys[at] === key) {
      this.#bytes += value.length - leaf.values[at]!.length
      leaf.values[at] = value
      return
    }
    leaf.keys.splice(at, 0, key)
    leaf.values.splice(at, 0, value)
    this.#bytes += key.length + value.length
    if (leaf.keys.length > LEAF_KEYS_MAX) this.#split(index, leaf)
  }

  #split(index: number, leaf: Leaf): void {
    // If keys are inserted in ascending order, nothing is ever added to the lower half of a split leaf. So if
    // the last leaf is split, only its last key moves to the new leaf, and the old leaf stays full.
    const at = index === this.#leaves.length - 1 ? LEAF_KEYS_MAX : LEAF_KEYS_MAX >> 1
    const upper = { epoch: this.#epoch, keys: leaf.keys.splice(at), values: leaf.values.splice(at) }
    this.#editLeaves().splice(index + 1, 0, upper)
  }

  #delete(key: string): void {
    const index = leafOf(this.#leaves, key)
    const keys = this.#leaves[index]?.keys
    if (keys === undefined) return
    const at = lowerBound(keys, key)
    if (keys[at] === key) this.#remove(index, at, at + 1)
  }

  #deleteRange(from: string, to: string): void {
    let index = leafOf(this.#leaves, from)
    while (index < this.#leaves.length) {
      const { keys } = this.#leaves[index]!
      if (keys[0]! >= to) return
      const start = lowerBound(keys, from)
      const end = lowerBound(keys, to)
      const reachesEnd = end === keys.length
      const removed = start < end && this.#remove(index, start, end)
      if (!reachesEnd) return
      if (!removed) index++
    }
  }

  /**
   * Removes the keys `start` to `end` − 1 from a leaf. If the leaf is then empty, or so small that it can be
   * merged with the leaf before it, removes the leaf as well, and returns true.
   */
  #remove(index: number, start: number, end: number): boolean {
    const leaf = this.#editLeaf(index)
    const keys = leaf.keys.splice(start, end - start)
    const values = leaf.values.splice(start, end - start)
    for (let i = 0; i < keys.length; i++) this.#bytes -= keys[i]!.length + values[i]!.length
    const previous = this.#leaves[index - 1]
    const canMerge = previous !== undefined && previous.keys.length + leaf.keys.length <= LEAF_KEYS_MAX >> 1
    if (leaf.keys.length > 0 && !(leaf.keys.length < LEAF_KEYS_MIN && canMerge)) return false
    if (leaf.keys.length > 0) {
      const target = this.#editLeaf(index - 1)
      target.keys.push(...leaf.keys)
      target.values.push(...leaf.values)
    }
    this.#editLeaves().splice(index, 1)
    return true
  }
}

function text(bytes: Buffer): string {
  return bytes.toString('latin1')
}

function find(leaves: readonly Leaf[], key: Buffer): Buffer | undefined {
  const keyText = text(key)
  const leaf = leaves[leafOf(leaves, keyText)]
  if (leaf === undefined) return undefined
  const at = lowerBound(leaf.keys, keyText)
  return leaf.keys[at] === keyText ? Buffer.from(leaf.values[at]!, 'latin1') : undefined
}

/**
 * Returns the index of the only leaf that can have the key. This is the last leaf whose first key is not
 * greater than `key`, or the first leaf if there is no such leaf.
 */
function leafOf(leaves: readonly Leaf[], key: string): number {
  let low = 0
  let high = leaves.length
  while (low < high) {
    const middle = (low + high) >> 1
    if (leaves[middle]!.keys[0]! <= key) low = middle + 1
    else high = middle
  }
  return Math.max(low - 1, 0)
}

/** Returns the index of the first key that is not less than `key`. */
function lowerBound(keys: readonly string[], key: string): number {
  let low = 0
  let high = keys.length
  while (low < high) {
    const middle = (low + high) >> 1
    if (keys[middle]! < key) low = middle + 1
    else high = middle
  }
  return low
}

/** A scan over leaves that no longer change. */
class LeafScan extends ChunkedScan {
  #leaves: readonly Leaf[]
  readonly #from: string
  readonly #to: string | undefined
  readonly #step: 1 | -1
  readonly #keysOnly: boolean
  readonly #count: (entries: number) => void
  #index: number
  /** Index of the next key in the current leaf; undefined if no key of this leaf has been read yet. */
  #at: number | undefined

  constructor(
    leaves: readonly Leaf[],
    { from, to }: EngineRange,
    { reverse = false, limit, keysOnly = false }: ScanOptions = {},
    count: (entries: number) => void,
  ) {
    super(limit)
    this.#leaves = leaves
    this.#from = from ? text(from) : ''
    this.#to = to && text(to)
    this.#step = reverse ? -1 : 1
    this.#keysOnly = keysOnly
    this.#count = count
    if (!reverse) this.#index = leafOf(leaves, this.#from)
    else this.#index = this.#to === undefined ? leaves.length - 1 : leafOf(leaves, this.#to)
  }

  protected fetch(max: number): readonly EngineEntry[] {
    const entries: EngineEntry[] = []
    let bytes = 0
    while (entries.length < max && bytes < FETCH_BYTES) {
      const leaf = this.#leaves[this.#index]
      if (!leaf) break
      this.#at ??= this.#firstIndex(leaf)
      const key = leaf.keys[this.#at]
      if (key === undefined) {
        this.#index += this.#step
        this.#at = undefined
        continue
      }
      if (key < this.#from || (this.#to !== undefined && key >= this.#to)) break
      const value = this.#keysOnly ? NO_VALUE : Buffer.from(leaf.values[this.#at]!, 'latin1')
      entries.push({ key: Buffer.from(key, 'latin1'), value })
      bytes += value.length
      this.#at += this.#step
    }
    this.#count(entries.length)
    return entries
  }

  protected release(): void {
    this.#leaves = []
  }

  /**
   * Returns the index of the first key to read in a leaf, which depends on the direction of the scan. The
   * index is outside the leaf if the leaf has no such key.
   */
  #firstIndex({ keys }: Leaf): number {
    if (this.#step === 1) return lowerBound(keys, this.#from)
    return (this.#to === undefined ? keys.length : lowerBound(keys, this.#to)) - 1
  }
}
