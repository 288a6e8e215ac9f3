/**
 * Reads a table. While the table is open, its index, filter and deleted ranges are in memory. Its blocks are
 * read when they are needed, and cached.
 */
import { freeNow, ownCopyOf } from '../../../base/buffer-pool.ts'
import { CorruptionError, type File } from '../../../base/disk.ts'
import { isSameKey } from '../../engine/key-order.ts'
import type { PieceReader } from '../../read-around.ts'
import { BlockCursor } from './block.ts'
import { type BlockOwner, CachedBlock } from './block-cache.ts'
import { mayContain } from './bloom-filter.ts'
import { RangeTombstones } from './range-tombstones.ts'
import { type FileContext, SharedFile } from './shared-file.ts'
import type { TableDescription } from './table-builder.ts'
import {
  BLOCK_TRAILER_BYTES,
  decodePointedBytes,
  FOOTER_BYTES,
  openBlock,
  openFooter,
  type TableFooter,
  tableName,
} from './table-format.ts'
import { TableIndex } from './table-index.ts'
import { decodePointer, type ValuePointer } from './value-pointer.ts'

/** Maximum size in bytes of a read that loads several blocks for a scan. */
export const READ_AHEAD_BYTES = 256 << 10

/** A value file that the entries of a table point into. It stays open as long as the table is open. */
export interface PointedFile {
  /** Resolves when the file can be read. */
  readonly ready: Promise<void>
  release(): Promise<void>
}

export interface TableContext extends FileContext {
  /**
   * The value files of the tree. `acquire` returns the file with the given number, which then stays open
   * until the caller releases it.
   */
  values: { acquire(number: number): PointedFile }
}

interface TableParts {
  entries: number
  deletes: number
  tombstones: RangeTombstones
  pointedBytes: ReadonlyMap<number, number>
  filter: Buffer
  index: TableIndex
  /** Buffer that contains the deleted ranges, the filter and the keys of the index. */
  memory: Buffer
}

export class SsTable extends SharedFile implements BlockOwner {
  readonly description: TableDescription
  readonly tombstones: RangeTombstones
  readonly index: TableIndex
  readonly entries: number
  /** Number of entries that delete a key. */
  readonly deletes: number
  /**
   * For each value file, the size in bytes of the values that the entries point to. The keys are file
   * numbers.
   */
  readonly pointedBytes: ReadonlyMap<number, number>
  readonly #context: TableContext
  readonly #file: File
  readonly #pieces: PieceReader | undefined
  readonly #filter: Buffer
  readonly #memory: Buffer
  readonly #pointedFiles: readonly PointedFile[]
  readonly #blocks: (CachedBlock | undefined)[]
  readonly #loading = new Map<number, Promise<Buffer>>()

  private constructor(
    context: TableContext,
    file: File,
    description: TableDescription,
    parts: TableParts,
    pointedFiles: readonly PointedFile[],
  ) {
    super(context.disk)
    this.#context = context
    this.#file = file
    this.#pieces = context.around?.open(file)
    this.description = description
    this.tombstones = parts.tombstones
    this.#filter = parts.filter
    this.#memory = parts.memory
    this.index = parts.index
    this.entries = parts.entries
    this.deletes = parts.deletes
    this.pointedBytes = parts.pointedBytes
    this.#pointedFiles = pointedFiles
    this.#blocks = new Array(parts.index.blocks).fill(undefined)
  }

  static async open(context: TableContext, description: TableDescription): Promise<SsTable> {
    const path = `${context.folder}/${tableName(description.number)}`
    const file = await context.disk.open(path, { mode: 'read' })
    const pointedFiles: PointedFile[] = []
    try {
      const parts = await readParts(file, description)
      for (const number of parts.pointedBytes.keys()) pointedFiles.push(context.values.acquire(number))
      await allOf(pointedFiles.map(({ ready }) => ready))
      return new SsTable(context, file, description, parts, pointedFiles)
    } catch (error) {
      await allOf([file.close(), ...pointedFiles.map(pointed => pointed.release())])
      throw error
    }
  }

  get number(): number {
    return this.description.number
  }

  get path(): string {
    return this.#file.path
  }

  get memoryBytes(): number {
    return (
      this.#filter.length + this.index.memoryBytes + this.tombstones.memoryBytes + this.#blocks.length * 8
    )
  }

  mayContain(hash: number): boolean {
    return mayContain(this.#filter, hash)
  }

  /** Returns a block from the cache, or undefined if the block is not there. */
  cached(block: number): Buffer | undefined {
    const found = this.#blocks[block]
    if (found === undefined) return undefined
    // The mark is written only if it is missing. Most blocks already have it, and reading it is cheaper than
    // writing it.
    if (!found.isUsed) found.isUsed = true
    this.#context.cache.counters.hits++
    return found.bytes
  }

  /**
   * Reads a block synchronously, and adds it to the cache. Returns undefined if the disk may have to be read,
   * or if the block is damaged. The caller then calls `load`, which rejects with the reason.
   */
  loadNow(block: number): Buffer | undefined {
    const bytes = this.#bufferFor(block)
    const length = this.#pieces?.readNow(this.index.positionOf(block), bytes)
    if (length === undefined) return undefined
    try {
      return this.#add(block, bytes.subarray(0, length))
    } catch {
      return undefined
    }
  }

  /**
   * Reads a block from the disk, and adds it to the cache. Callers that need the same block at the same time
   * share one read.
   */
  load(block: number): Promise<Buffer> {
    const underWay = this.#loading.get(block)
    if (underWay) return underWay
    const loading = this.#load(block).finally(() => this.#loading.delete(block))
    this.#loading.set(block, loading)
    return loading
  }

  /**
   * Reads consecutive blocks with one read. Uses the memory of `into` if possible. If `keep` is true, also
   * adds copies of the blocks to the cache, but only as long as the cache has free space, so that a long scan
   * does not evict blocks that others use often.
   */
  async loadSome(first: number, end: number, keep: boolean, into?: Buffer): Promise<Buffer[]> {
    const { cache, counters } = this.#context
    const start = this.index.positionOf(first)
    const size = this.index.positionOf(end) - start
    const bytes = into && size <= into.length ? into.subarray(0, size) : Buffer.allocUnsafeSlow(size)
    counters.diskReads++
    const length = await this.#file.read(start, bytes)
    const found: Buffer[] = []
    for (let block = first; block < end; block++) {
      const opened = this.#open(block, bytes.subarray(0, length), start)
      found.push(opened)
      // The cache gets copies. Otherwise it would keep the memory of all these blocks.
      if (keep && !this.#blocks[block] && cache.hasRoomFor(opened.length))
        this.#keep(block, ownCopyOf(opened))
    }
    return found
  }

  /**
   * Returns the range of blocks that a scan should load with one read. The range begins with `block`, and
   * extends in the direction of `step` up to the next cached block or the maximum size. `end` is excluded.
   */
  readAhead(block: number, step: 1 | -1): [first: number, end: number] {
    const { index } = this
    let first = block
    let end = block + 1
    for (;;) {
      const next = step === 1 ? end : first - 1
      if (next < 0 || next >= index.blocks || this.#blocks[next]) return [first, end]
      const [start, stop] = [Math.min(first, next), Math.max(end, next + 1)]
      if (index.positionOf(stop) - index.positionOf(start) > READ_AHEAD_BYTES) return [first, end]
      first = start
      end = stop
    }
  }

  forget(block: number): void {
    this.#blocks[block] = undefined
  }

  protected async end(): Promise<void> {
    this.#context.cache.removeAll(this)
    freeNow(this.#memory)
    await allOf([this.#file.close(), ...this.#pointedFiles.map(pointed => pointed.release())])
  }

  async #load(block: number): Promise<Buffer> {
    const bytes = this.#bufferFor(block)
    const length = await (this.#pieces ?? this.#file).read(this.index.positionOf(block), bytes)
    return this.#add(block, bytes.subarray(0, length))
  }

  #bufferFor(block: number): Buffer {
    return Buffer.allocUnsafeSlow(this.index.positionOf(block + 1) - this.index.positionOf(block))
  }

  #add(block: number, bytes: Buffer): Buffer {
    this.#context.counters.diskReads++
    const opened = this.#open(block, bytes, this.index.positionOf(block))
    if (!this.#blocks[block]) this.#keep(block, opened)
    return opened
  }

  #keep(block: number, bytes: Buffer): void {
    const cachedBlock = new CachedBlock(this, block, bytes)
    if (this.#context.cache.add(cachedBlock)) this.#blocks[block] = cachedBlock
  }

  /** Checks a block. `bytes` begin at the position `start` of the file. */
  #open(block: number, bytes: Buffer, start: number): Buffer {
    const position = this.index.positionOf(block)
    const stored = this.index.positionOf(block + 1) - position - BLOCK_TRAILER_BYTES
    this.#context.cache.counters.misses++
    return openBlock(bytes, position - start, stored, {
      file: this.#file.path,
      fileNumber: this.number,
      position,
    })
  }
}

/** Waits until all promises have settled. Then rejects if one of them was rejected. */
async function allOf(promises: readonly Promise<unknown>[]): Promise<void> {
  await Promise.allSettled(promises)
  await Promise.all(promises)
}

async function readParts(file: File, { number, bytes }: TableDescription): Promise<TableParts> {
  const size = await file.size()
  if (size !== bytes) throw new CorruptionError(file.path, size, `it is ${size} bytes instead of ${bytes}`)
  const footerBytes = Buffer.allocUnsafeSlow(FOOTER_BYTES)
  await file.read(Math.max(0, size - FOOTER_BYTES), footerBytes)
  const footer = openFooter(footerBytes, file.path)
  if (footer.fileNumber !== number)
    throw new CorruptionError(file.path, size - FOOTER_BYTES, `it is table ${footer.fileNumber}`)
  return readMeta(file, footer, size)
}

async function readMeta(file: File, footer: TableFooter, size: number): Promise<TableParts> {
  const start = footer.tombstones.position
  const bytes = Buffer.allocUnsafeSlow(size - FOOTER_BYTES - start)
  await file.read(start, bytes)
  const part = ({ position, length }: { position: number; length: number }) =>
    openBlock(bytes, position - start, length, {
      file: file.path,
      fileNumber: footer.fileNumber,
      position,
    })
  const filter = part(footer.filter)
  const index = new TableIndex(part(footer.index), BLOCK_TRAILER_BYTES)
  return {
    entries: footer.entries,
    deletes: footer.deletes,
    tombstones: new RangeTombstones(part(footer.tombstones)),
    pointedBytes: decodePointedBytes(part(footer.values)),
    filter,
    index,
    memory: bytes,
  }
}

/**
 * Searches the entries of a key in a block for the newest one whose sequence number is at most `sequenceMax`.
 */
export class BlockSearch {
  readonly #cursor = new BlockCursor()
  isFound = false

  get sequence(): number {
    return this.#cursor.sequence
  }

  get kind(): number {
    return this.#cursor.kind
  }

  value(): Buffer {
    return this.#cursor.copyValue()
  }

  /** Returns the pointer of the found entry, whose value is in a value file. */
  pointer(): ValuePointer {
    return decodePointer(this.#cursor.value, this.#cursor.valueStart)
  }

  /**
   * Searches a block, and sets `isFound` to true if the entry is in this block. Returns true if the search is
   * complete. Returns false if the search must continue in the next block, which may have older versions of
   * the key.
   */
  find(block: Buffer, key: Buffer, sequenceMax: number): boolean {
    const cursor = this.#cursor
    cursor.open(block)
    cursor.seek(key)
    for (; cursor.isValid; cursor.next()) {
      if (!isSameKey(cursor.key, 0, cursor.keyEnd, key, 0, key.length)) {
        this.isFound = false
        return true
      }
      if (cursor.sequence <= sequenceMax) {
        this.isFound = true
        return true
      }
    }
    this.isFound = false
    return false
  }
}
