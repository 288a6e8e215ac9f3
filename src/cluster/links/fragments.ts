/**
 * Cuts a large frame into fragments, so that other frames can pass between them, and joins them again.
 *
 *     FRAGMENT:  id uint32 │ size of the whole frame uint32 │ the next bytes of that frame …
 *
 * The fragments of one frame arrive in order and on one connection. Those of several frames may alternate.
 * The joined frame has its own checksums.
 */
import type { BufferPool, BufferRef } from '../../base/buffer-pool.ts'
import { CorruptionError } from '../../base/disk.ts'
import type { Writer } from '../../protocol/writer.ts'
import {
  encodeFrame,
  FrameKind,
  openFrame,
  type PeerFrame,
  peerFrameBytes,
  SIZE_BYTES,
} from './peer-frame.ts'

/** A frame that is sent whole or in fragments. It does not copy or change the parts. */
export class Fragmenter {
  /** Number of bytes that were not taken yet. */
  leftBytes: number
  readonly #id: number
  readonly #parts: readonly Buffer[]
  /** The part with the next byte, and its position there. */
  #index = 0
  #position = 0

  /** `id` is a uint32 that no other unfinished frame of the connection has. */
  constructor(id: number, parts: readonly Buffer[]) {
    this.#id = id
    this.#parts = parts
    this.leftBytes = peerFrameBytes(parts)
  }

  /** Returns a fragment with the next `bytes` bytes, or the frame itself if these are all of it. */
  take(bytes: number): readonly Buffer[] {
    const size = peerFrameBytes(this.#parts)
    this.leftBytes -= bytes
    if (bytes === size) return this.#parts
    const slices: Buffer[] = []
    for (let left = bytes; left > 0;) {
      const part = this.#parts[this.#index]!
      const slice = part.subarray(this.#position, this.#position + left)
      slices.push(slice)
      left -= slice.length
      this.#position += slice.length
      if (this.#position < part.length) break
      this.#index++
      this.#position = 0
    }
    const write = (writer: Writer) => {
      writer.uint32(this.#id)
      writer.uint32(size)
    }
    return encodeFrame(FrameKind.FRAGMENT, write, slices)
  }
}

interface Unfinished {
  readonly ref: BufferRef
  readonly size: number
  filledBytes: number
}

/** Joins the fragments that arrive on one connection. */
export class Reassembly {
  readonly #pool: BufferPool
  readonly #bytesMax: number
  readonly #unfinished = new Map<number, Unfinished>()
  #bytes = 0

  /** `bytesMax` limits the total size of the unfinished frames. */
  constructor(pool: BufferPool, bytesMax: number) {
    this.#pool = pool
    this.#bytesMax = bytesMax
  }

  /**
   * Takes in a fragment. If it is the last one, calls `deliver` with the whole frame. Its reference ends
   * after the call, unless it is retained. Throws CorruptionError if the fragment does not fit.
   */
  add({ reader, records }: PeerFrame, deliver: (frame: PeerFrame, ref: BufferRef) => void): void {
    const id = reader.uint32('id')
    const size = reader.uint32('size')
    const frame = this.#unfinished.get(id) ?? this.#begin(id, size)
    if (frame.filledBytes + records.length > frame.size)
      throw misfit('a fragment extends past the end of its frame')
    frame.ref.buffer.set(records, frame.filledBytes)
    frame.filledBytes += records.length
    if (frame.filledBytes < frame.size) return
    this.#unfinished.delete(id)
    this.#bytes -= frame.size
    deliver(openFrame(frame.ref.buffer.subarray(SIZE_BYTES, frame.size)), frame.ref)
    frame.ref.release()
  }

  /** Discards the unfinished frames. */
  clear(): void {
    for (const { ref } of this.#unfinished.values()) ref.release()
    this.#unfinished.clear()
    this.#bytes = 0
  }

  #begin(id: number, size: number): Unfinished {
    if (this.#bytes + size > this.#bytesMax) throw misfit(`incomplete frames exceed ${this.#bytesMax} bytes`)
    const frame = { ref: this.#pool.acquire(size), size, filledBytes: 0 }
    this.#unfinished.set(id, frame)
    this.#bytes += size
    return frame
  }
}

function misfit(reason: string): CorruptionError {
  return new CorruptionError('a frame from another broker', 0, reason)
}
