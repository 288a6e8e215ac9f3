/**
 * Sends the responses of one connection. Counts the memory that the responses occupy until they are sent, and
 * the bytes that the client has not read yet.
 */

import type { BufferRef } from '../../base/buffer-pool.ts'
import type { Connection } from '../../base/network.ts'
import type { LimitHits } from '../../settings/limit-hits.ts'
import type { HeldMemory } from '../requests/request-context.ts'
import { FAIR_SHARE_BYTES, type ResponseMemory } from '../requests/response-memory.ts'
import type { ConnectionLimits } from './connection-limits.ts'

export interface ConnectionResponsesOptions {
  connection: Connection
  limits: ConnectionLimits
  memory: ResponseMemory
  limitHits: LimitHits
  usage: { bytesOut: number }
}

export class ConnectionResponses {
  readonly #options: ConnectionResponsesOptions
  #parts: Buffer[] = []
  #held: BufferRef[] = []
  #heldBytes = 0
  /** The number of bytes that the client had not read at the last call of `measureUnread`. */
  #unreadBytes = 0
  #isClosed = false

  constructor(options: ConnectionResponsesOptions) {
    this.#options = options
  }

  /** Whether the client has read enough of its responses for its next request to start. */
  get hasRoom(): boolean {
    const { connection, limits, memory } = this.#options
    const { responseBytesMax } = limits
    return (
      connection.pendingBytes <=
      (memory.isExhausted ? Math.min(FAIR_SHARE_BYTES, responseBytesMax) : responseBytesMax)
    )
  }

  /**
   * Queues the next response, and becomes responsible for releasing the memory that the response refers to.
   */
  add(parts: readonly Buffer[], holder: HeldMemory): void {
    for (const part of parts) {
      this.#parts.push(part)
      this.#options.usage.bytesOut += part.length
    }
    if (!holder.held) return
    for (const ref of holder.held) this.#held.push(ref)
    this.#heldBytes += holder.heldBytes
    holder.held = null
  }

  /** Sends all queued responses. Returns false if there are none. */
  send(): boolean {
    if (this.#parts.length === 0) return false
    const { connection, memory } = this.#options
    const parts = this.#parts
    this.#parts = []
    if (this.#held.length === 0) {
      connection.send(parts)
    } else {
      const held = this.#held
      this.#held = []
      connection.send(parts, () => {
        releaseAll(held)
        this.measureUnread()
      })
    }
    this.measureUnread()
    if (this.#heldBytes > 0) memory.add(-this.#heldBytes)
    this.#heldBytes = 0
    return true
  }

  /** Updates the shared response memory with the number of bytes that the client has not read. */
  measureUnread(): void {
    const { connection, memory, limits, limitHits } = this.#options
    const bytes = this.#isClosed ? 0 : connection.pendingBytes
    const before = this.#unreadBytes
    if (bytes === before) return
    this.#unreadBytes = bytes
    memory.add(bytes - before)
    const { responseBytesMax } = limits
    if (bytes > responseBytesMax && before <= responseBytesMax) {
      limitHits.record('loggerhead.connection.response.bytes')
    }
  }

  /** Releases the memory of a response that will not be sent. */
  drop(holder: HeldMemory): void {
    if (!holder.held) return
    releaseAll(holder.held)
    holder.held = null
    this.#options.memory.add(-holder.heldBytes)
    holder.heldBytes = 0 // its handler may still run, and reserve more
  }

  close(): void {
    this.#isClosed = true
    this.#parts = []
    this.measureUnread()
  }
}

function releaseAll(refs: readonly BufferRef[]): void {
  for (const ref of refs) ref.release()
}
