/**
 * Writes a new file that consists of many small parts. Collects the parts in a buffer, and writes the whole
 * buffer with one write.
 */

import { freeNow } from '../../../base/buffer-pool.ts'
import type { Clock } from '../../../base/clock.ts'
import type { File } from '../../../base/disk.ts'

const WRITE_BYTES = 256 << 10
/** Extra space for parts that are added when the buffer is nearly full. */
const SPARE_BYTES = 64 << 10
/** While Kafka's clients are active, a file is synced in such steps. The journal waits behind each sync. */
const SYNC_BYTES = 1 << 20

export class FileWriter {
  readonly #file: File
  readonly #clock: Clock
  #buffer: Buffer = Buffer.allocUnsafeSlow(WRITE_BYTES + SPARE_BYTES)
  #gathered = 0
  #written = 0
  #synced = 0

  constructor(file: File, clock: Clock) {
    this.#file = file
    this.#clock = clock
  }

  /** Position of the next part in the file. */
  get end(): number {
    return this.#written + this.#gathered
  }

  /**
   * True if the buffer is full. Before the caller adds more, it must call `drain`, which writes the buffer to
   * the file.
   */
  get isFull(): boolean {
    return this.#gathered >= WRITE_BYTES
  }

  add(part: Buffer): void {
    const end = this.#gathered + part.length
    if (end > this.#buffer.length) {
      const larger = Buffer.allocUnsafeSlow(end + SPARE_BYTES)
      this.#buffer.copy(larger, 0, 0, this.#gathered)
      freeNow(this.#buffer)
      this.#buffer = larger
    }
    part.copy(this.#buffer, this.#gathered)
    this.#gathered = end
  }

  /**
   * Writes the collected parts to the file. If `part` is given, writes it after them, without copying it to
   * the buffer first.
   */
  async drain(part?: Buffer): Promise<void> {
    const parts = this.#gathered > 0 ? [this.#buffer.subarray(0, this.#gathered)] : []
    if (part) parts.push(part)
    if (parts.length === 0) return
    const clock = this.#clock
    if (this.#written - this.#synced >= SYNC_BYTES && clock.scheduler.clients.isActive(clock.mono())) {
      await this.#file.sync()
      this.#synced = this.#written
    }
    await this.#file.write(this.#written, parts)
    this.#written += this.#gathered + (part?.length ?? 0)
    this.#gathered = 0
  }

  /** Writes the remaining parts, and syncs the file. Nothing can be added after that. */
  async finish(): Promise<void> {
    await this.drain()
    freeNow(this.#buffer)
    await this.#file.sync()
  }
}
