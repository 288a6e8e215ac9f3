/**
 * Limits the memory of the whole responses that clients with HTTP/1.1 have not read yet.
 *
 * A response exists before its size is known, and its request may have had an effect. So a new one is never
 * refused. The connections that have kept theirs waiting for longest are closed instead.
 */
import type { ServerResponse } from 'node:http'

/** The buffers of the operating system take a response of this size at once. */
const UNCOUNTED_BYTES_MAX = 16 << 10

export class UnreadResponses {
  readonly #bytesMax: number
  /** The oldest first. */
  readonly #sizes = new Map<ServerResponse, number>()
  #bytes = 0

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax
  }

  /** Counts a response until it has left. */
  add(response: ServerResponse, bytes: number): void {
    if (bytes <= UNCOUNTED_BYTES_MAX) return
    for (const oldest of this.#sizes.keys()) {
      if (this.#bytes + bytes <= this.#bytesMax) break
      this.#forget(oldest)
      oldest.destroy()
    }
    this.#sizes.set(response, bytes)
    this.#bytes += bytes
    response.once('close', () => this.#forget(response))
  }

  #forget(response: ServerResponse): void {
    this.#bytes -= this.#sizes.get(response) ?? 0
    this.#sizes.delete(response)
  }
}
