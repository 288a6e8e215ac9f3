/**
 * Reads large values from value files. The values are cached, like the blocks of tables.
 *
 * A value is in use as long as a table points to it. The value file itself does not record which values are
 * in use. A value file stays open as long as an open table points into it.
 */
import { invariant } from '../../../base/assert.ts'
import { ownCopyOf } from '../../../base/buffer-pool.ts'
import { CorruptionError, type File, hasCode } from '../../../base/disk.ts'
import { type BlockOwner, CachedBlock } from '../table/block-cache.ts'
import { type FileContext, SharedFile } from '../table/shared-file.ts'
import { BLOCK_TRAILER_BYTES, openBlock } from '../table/table-format.ts'
import type { ValuePointer } from '../table/value-pointer.ts'
import { requireValueHeader, VALUE_HEADER_BYTES, valueFileName } from './value-format.ts'

/** A value is cached only if at least this many values of its size would fit into the cache. */
const CACHE_SHARES_MIN = 8

export class ValueFile extends SharedFile implements BlockOwner {
  readonly number: number
  readonly path: string
  readonly #context: FileContext
  readonly #onEnd: () => void
  readonly #values = new Map<number, CachedBlock>()
  #file: File | undefined
  /** Size of all values in the file, including those that no table points to any more. */
  bytes = 0
  /** Resolves when the file can be read. */
  readonly ready: Promise<void>

  constructor(context: FileContext, number: number, onEnd: () => void) {
    super(context.disk)
    this.number = number
    this.path = `${context.folder}/${valueFileName(number)}`
    this.#context = context
    this.#onEnd = onEnd
    this.ready = this.#open()
  }

  /** Returns a value from the cache, or undefined if the value is not there. */
  cached({ position }: ValuePointer): Buffer | undefined {
    const found = this.#values.get(position)
    if (found === undefined) return undefined
    found.isUsed = true
    this.#context.cache.counters.hits++
    return found.bytes
  }

  /** Reads a value from the file. If `keeps` is true, also adds a copy of the value to the cache. */
  async load(pointer: ValuePointer, keeps: boolean): Promise<Buffer> {
    return (await this.loadSome([pointer], keeps))[0]!
  }

  /** Reads several values with one read. The pointers must be sorted by position. */
  async loadSome(pointers: readonly ValuePointer[], keeps: boolean): Promise<Buffer[]> {
    const { cache, counters } = this.#context
    const start = pointers[0]!.position
    const last = pointers.at(-1)!
    const bytes = Buffer.allocUnsafeSlow(last.position + last.length + BLOCK_TRAILER_BYTES - start)
    counters.diskReads++
    const length = await this.#file!.read(start, bytes)
    const read = bytes.subarray(0, length)
    return pointers.map(pointer => {
      const { position } = pointer
      const place = { file: this.path, fileNumber: this.number, position }
      const value = openBlock(read, position - start, pointer.length, place)
      cache.counters.misses++
      if (keeps) this.#keep(position, value)
      return value
    })
  }

  forget(position: number): void {
    this.#values.delete(position)
  }

  protected async end(): Promise<void> {
    this.#onEnd()
    this.#context.cache.removeAll(this)
    await this.#file?.close()
  }

  #keep(position: number, value: Buffer): void {
    const { cache } = this.#context
    if (value.length > cache.bytesMax / CACHE_SHARES_MIN || this.#values.has(position)) return
    const block = new CachedBlock(this, position, ownCopyOf(value))
    if (cache.add(block)) this.#values.set(position, block)
  }

  async #open(): Promise<void> {
    try {
      this.#file = await this.#context.disk.open(this.path, { mode: 'read' })
    } catch (error) {
      throw hasCode(error, 'ENOENT')
        ? new CorruptionError(this.path, 0, 'a table points into it, but it is missing')
        : error
    }
    const header = Buffer.allocUnsafeSlow(VALUE_HEADER_BYTES)
    const length = await this.#file.read(0, header)
    requireValueHeader(header.subarray(0, length), this.number, this.path)
    this.bytes = (await this.#file.size()) - VALUE_HEADER_BYTES
  }
}

/** The open value files of a tree. */
export class ValueFiles {
  readonly #context: FileContext
  readonly #files = new Map<number, ValueFile>()

  constructor(context: FileContext) {
    this.#context = context
  }

  /**
   * Returns a value file, and keeps it open until the caller releases it. The caller must wait for `ready`
   * before it reads.
   */
  acquire(number: number): ValueFile {
    let file = this.#files.get(number)
    if (!file) {
      file = new ValueFile(this.#context, number, () => this.#files.delete(number))
      this.#files.set(number, file)
    }
    file.retain()
    return file
  }

  /** Returns an open value file. At least one open table must point into the file. */
  require(number: number): ValueFile {
    const file = this.#files.get(number)
    invariant(file !== undefined, 'a value file is open as long as a table points into it')
    return file
  }
  /** Returns a copy of a value. If the value must be read from the disk, it is also added to the cache. */
  find(pointer: ValuePointer): Buffer | Promise<Buffer> {
    const file = this.require(pointer.fileNumber)
    const value = file.cached(pointer)
    return value ? Buffer.from(value) : file.load(pointer, true)
  }

  /**
   * Returns a value without adding it to the cache, for callers that need it only once. The caller must not
   * change the value.
   */
  async read(pointer: ValuePointer): Promise<Buffer> {
    const file = this.require(pointer.fileNumber)
    return file.cached(pointer) ?? (await file.load(pointer, false))
  }
}
