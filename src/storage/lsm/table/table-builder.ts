/**
 * Writes a table. Entries must be added in order. The file has first the blocks, and then the deleted ranges,
 * the list of value files, the filter, the index and the footer. `add` is synchronous and only collects
 * bytes. The caller writes them to the file with `drain`.
 */

import { freeNow, ownCopyOf } from '../../../base/buffer-pool.ts'
import type { Clock } from '../../../base/clock.ts'
import type { File } from '../../../base/disk.ts'
import { successorOf } from '../../engine/key-order.ts'
import { BlockBuilder } from './block.ts'
import { buildBloomFilter, hashKey } from './bloom-filter.ts'
import { DELETE, type LsmCursor, type PendingLoad } from './cursor.ts'
import { FileWriter } from './file-writer.ts'
import { type KeySpan, RangeTombstonesBuilder, type TombstoneFragment } from './range-tombstones.ts'
import {
  type BlockHandle,
  encodePointedBytes,
  sealBlock,
  sealFooter,
  type TableCompression,
} from './table-format.ts'
import { TableIndexBuilder } from './table-index.ts'
import { bytesInFile, encodePointer, type ValuePointer } from './value-pointer.ts'

const HASHES_FIRST = 1_024

export interface TableOptions {
  blockBytes: number
  filterBitsPerKey: number
  compression: TableCompression
}

/** A table, as the manifest describes it. */
export interface TableDescription {
  number: number
  bytes: number
  /** Lower bound (included) of all keys and deleted ranges in the table. */
  from: Buffer
  /** Upper bound (excluded) of all keys and deleted ranges in the table. */
  end: Buffer
}

export class TableBuilder {
  readonly #writer: FileWriter
  readonly #number: number
  readonly #options: TableOptions
  readonly #block: BlockBuilder
  readonly #index = new TableIndexBuilder()
  readonly #tombstones = new RangeTombstonesBuilder()
  #hashes = new Uint32Array(HASHES_FIRST)
  #keys = 0
  #lastHash = -1
  #entries = 0
  #deletes = 0
  /**
   * For each value file, the size in bytes of the values that the entries point to. The keys are file
   * numbers.
   */
  readonly #pointed = new Map<number, number>()
  #firstKey: Buffer | undefined
  #lastKey: Buffer | undefined

  constructor(file: File, clock: Clock, number: number, options: TableOptions) {
    this.#writer = new FileWriter(file, clock)
    this.#number = number
    this.#options = options
    this.#block = new BlockBuilder(options.blockBytes)
  }

  /** Size of the file so far. */
  get bytes(): number {
    return this.#writer.end + this.#tombstones.bytes + (this.#block.isEmpty ? 0 : this.#block.bytes)
  }

  /**
   * True if the buffer is full. Before the caller adds more, it must call `drain`, which writes the buffer to
   * the file.
   */
  get isFull(): boolean {
    return this.#writer.isFull
  }

  /** Adds the current entry of a cursor. If `pointer` is given, the value of the entry is in a value file. */
  add(entry: LsmCursor, pointer?: ValuePointer): void {
    this.#firstKey ??= entry.copyKey()
    if (pointer) {
      const { fileNumber } = pointer
      this.#pointed.set(fileNumber, (this.#pointed.get(fileNumber) ?? 0) + bytesInFile(pointer))
    }
    this.#block.add(entry, pointer && encodePointer(pointer))
    this.#entries++
    if (entry.kind === DELETE) this.#deletes++
    this.#addHash(hashKey(entry.key, entry.keyStart, entry.keyEnd))
    if (this.#block.bytes >= this.#options.blockBytes) this.#endBlock()
  }

  /** Adds a part of a deleted range. Its keys must stay valid until the table is finished. */
  addFragment(fragment: TombstoneFragment): void {
    this.#tombstones.add(fragment)
  }

  drain(): Promise<void> {
    return this.#writer.drain()
  }

  /** Writes the rest of the table, syncs the file, and describes the table, which must not be empty. */
  async finish(pause: () => PendingLoad): Promise<TableDescription> {
    if (!this.#block.isEmpty) this.#endBlock()
    const tombstones = this.#tombstones.finish()
    const { compression, filterBitsPerKey } = this.#options
    const filter = await buildBloomFilter(this.#hashes.subarray(0, this.#keys), filterBitsPerKey, pause)
    const footer = {
      fileNumber: this.#number,
      entries: this.#entries,
      deletes: this.#deletes,
      tombstones: this.#put(tombstones.encoded, compression),
      values: this.#put(encodePointedBytes(this.#pointed), 'none'),
      filter: this.#put(filter, 'none'),
      index: this.#put(this.#index.finish(), 'none'),
    }
    freeNow(this.#hashes)
    this.#writer.add(sealFooter(footer))
    await this.#writer.finish()
    return { number: this.#number, bytes: this.#writer.end, ...this.#bounds(tombstones.span) }
  }

  #bounds(deleted: KeySpan | undefined): { from: Buffer; end: Buffer } {
    const starts = [this.#firstKey, deleted?.from].filter(key => key !== undefined)
    const ends = [this.#lastKey && successorOf(this.#lastKey), deleted?.to].filter(key => key !== undefined)
    return { from: ownCopyOf(starts.sort(Buffer.compare)[0]!), end: ends.sort(Buffer.compare).at(-1)! }
  }

  #endBlock(): void {
    this.#lastKey = this.#block.lastKey()
    const { length } = this.#put(this.#block.finish(), this.#options.compression)
    this.#index.add(this.#lastKey, length)
  }

  #put(payload: Buffer, compression: TableCompression): BlockHandle {
    const position = this.#writer.end
    const [stored, trailer] = sealBlock(payload, compression, this.#number, position)
    this.#writer.add(stored)
    this.#writer.add(trailer)
    return { position, length: stored.length }
  }

  /**
   * Collects the hashes of all keys for the filter. The versions of a key come one after another, and only
   * the first one adds a hash.
   */
  #addHash(hash: number): void {
    if (hash === this.#lastHash) return
    this.#lastHash = hash
    if (this.#keys === this.#hashes.length) {
      const larger = new Uint32Array(this.#keys * 2)
      larger.set(this.#hashes)
      freeNow(this.#hashes)
      this.#hashes = larger
    }
    this.#hashes[this.#keys++] = hash
  }
}
