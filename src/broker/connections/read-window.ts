/**
 * Decides how many bytes the next read from a connection may have.
 *
 * A read cannot be refused or taken back: a connection that is paused keeps what it has read last. So large
 * reads are reserved in advance, in memory that all connections share. A window starts small, grows when a
 * read fills it, and closes when memory is short.
 */
import { SOCKET_READ_BYTES_MAX, SOCKET_READ_BYTES_MIN } from '../../base/network.ts'
import type { RequestMemory } from './request-memory.ts'

const GROWTH = 4

export class ReadWindow {
  readonly #memory: RequestMemory
  bytes = SOCKET_READ_BYTES_MIN
  #reservedBytes = 0

  constructor(memory: RequestMemory) {
    this.#memory = memory
  }

  /**
   * Adapts the window after a read. `backlogBytes` of what was read must wait before they become requests.
   */
  afterRead(readBytes: number, backlogBytes: number): void {
    const { small, large, readAhead } = this.#memory
    if (small.isExhausted || large.isExhausted || readAhead.isExhausted) this.bytes = SOCKET_READ_BYTES_MIN
    else if (readBytes >= this.bytes) this.bytes = Math.min(this.bytes * GROWTH, SOCKET_READ_BYTES_MAX)
    this.#reserve(Math.max(this.bytes, backlogBytes) - SOCKET_READ_BYTES_MIN)
  }

  close(): void {
    this.#reserve(0)
  }

  #reserve(bytes: number): void {
    const growth = bytes - this.#reservedBytes
    this.#reservedBytes = bytes
    if (growth !== 0) this.#memory.readAhead.take(growth)
  }
}
