/**
 * Disconnects a client that sends bytes which belong to no header and no body: empty lines before a request,
 * zeros before the size of a chunk, or chunk extensions. Node's parser skips any amount of them, and no
 * backpressure slows it down.
 *
 * Invariant: a body of any size passes, also in chunks of one byte with a signature each. The number of
 * chunks is unknown, because the parser of Node 26.15 joins all that are in one read.
 */
import type { Socket } from 'node:net'
import type { ChunkFloodLimiter } from './chunk-flood-limiter.ts'
import { afterParsing } from './parser-hooks.ts'

/** More than one read of a socket, and the headers and trailers of a request. */
const PADDING_BYTES_MAX = 112 << 10
const CHUNK_FRAME_BYTES = 256
/** Beyond this, padding counts as pieces: hundreds of connections could send their limit in one turn. */
const UNCOUNTED_BYTES_MAX = 16 << 10

export class PaddingLimit {
  /** The parsed bytes since the last request that its body does not explain. */
  #bytes = 0
  #isChunked = false
  /** The content of the chunks in the current read. */
  #contentBytes = 0

  /** The socket must have its parser. Does nothing in a runtime with another parser than Node's. */
  constructor(socket: Socket, pieces: ChunkFloodLimiter) {
    // The bytes that were read and put back reach the parser without a report.
    if (socket.readableLength > 0) pieces.record(socket.readableLength / CHUNK_FRAME_BYTES)
    afterParsing(socket, parsed => {
      this.#bytes += parsed
      if (this.#isChunked || this.#bytes > UNCOUNTED_BYTES_MAX)
        pieces.record(Math.max(0, parsed - this.#contentBytes) / CHUNK_FRAME_BYTES)
      this.#contentBytes = 0
      if (this.#bytes > PADDING_BYTES_MAX) socket.destroy()
    })
  }

  /** Makes room for the body of a new request. One in chunks has no length. */
  expect(contentLength: number | undefined): void {
    this.#bytes = -(contentLength ?? 0)
    this.#isChunked = contentLength === undefined
  }

  /** Makes room for content, each byte of which may have been a chunk. The floor limits what is saved up. */
  recordChunk({ length }: Buffer): void {
    this.#contentBytes += length
    this.#bytes = Math.max(this.#bytes - length * (1 + CHUNK_FRAME_BYTES), -PADDING_BYTES_MAX)
  }
}
