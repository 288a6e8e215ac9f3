/** Writes a value file: first a header, and then one large value after another. */
import type { Clock } from '../../../base/clock.ts'
import type { File } from '../../../base/disk.ts'
import { FileWriter } from '../table/file-writer.ts'
import { sealBlock, type TableCompression } from '../table/table-format.ts'
import { VALUE_LENGTH_BYTES, type ValuePointer } from '../table/value-pointer.ts'
import { sealValueHeader, VALUE_HEADER_BYTES } from './value-format.ts'

/** Minimum size of values that are written directly, without being copied to the write buffer. */
const COPIED_BYTES_MAX = 64 << 10

export class ValueWriter {
  readonly #file: File
  readonly #writer: FileWriter
  readonly #number: number
  readonly #compression: TableCompression

  constructor(file: File, clock: Clock, number: number, compression: TableCompression) {
    this.#file = file
    this.#writer = new FileWriter(file, clock)
    this.#number = number
    this.#compression = compression
    this.#writer.add(sealValueHeader(number))
  }

  /** Size of all values in the file. */
  get bytes(): number {
    return this.#writer.end - VALUE_HEADER_BYTES
  }

  async add(value: Buffer): Promise<ValuePointer> {
    const writer = this.#writer
    const position = writer.end + VALUE_LENGTH_BYTES
    const [stored, trailer] = sealBlock(value, this.#compression, this.#number, position)
    const length = Buffer.allocUnsafe(VALUE_LENGTH_BYTES)
    length.writeUInt32BE(stored.length)
    writer.add(length)
    if (stored.length < COPIED_BYTES_MAX) writer.add(stored)
    else await writer.drain(stored)
    writer.add(trailer)
    if (writer.isFull) await writer.drain()
    return { fileNumber: this.#number, position, length: stored.length }
  }

  /** Writes the remaining bytes, syncs the file and closes it. */
  async finish(): Promise<void> {
    await this.#writer.finish()
    await this.#file.close()
  }

  close(): Promise<void> {
    return this.#file.close()
  }
}
