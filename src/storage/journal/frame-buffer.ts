/**
 * The memory in which the journal builds its frames, one at a time. A frame has the same place within a page
 * here as in its file, and follows the end of the frame before it. So a write can consist of whole pages:
 *
 *     │ earlier frames │ frame …       │ … frame │ zeros │
 *     └──────────── page ──────────────┴────── page ─────┘
 *
 * A direct write requires that. For a part of a page, any other write would first read the page from the
 * disk.
 *
 * Invariant: each frame begins a file, or begins where the previous one has ended.
 */
import { allocatePages, PAGE_BYTES } from '../../base/aligned-buffer.ts'
import { invariant } from '../../base/assert.ts'
import { alignedTo } from '../frame.ts'

const BYTES_MIN = 16 << 10

export interface FramePlace {
  /** The position of the frame in its file. */
  position: number
  /** The memory to fill: the frame, and then zeros. */
  frame: Buffer
  /** The position in the file at which `pages` is to be written. */
  start: number
  pages: Buffer
}

export class FrameBuffer {
  #memory: Buffer = Buffer.alloc(0)
  /** The positions in the file at which `#memory` begins, and at which the last frame ends. */
  #start = 0
  #end = 0

  /** Returns the place of the next frame. Its pages end at the position `limit`, or before it. */
  place(position: number, frameBytes: number, limit: number): FramePlace {
    invariant(position === 0 || position === this.#end, 'frames follow each other')
    const start = position - (position % PAGE_BYTES)
    const bytes = Math.min(alignedTo(PAGE_BYTES, position + frameBytes), limit) - start
    const previous = this.#memory
    if (bytes > previous.length) this.#memory = allocatePages(Math.max(BYTES_MIN, 2 * bytes))
    if (position > start) previous.copy(this.#memory, 0, start - this.#start, position - this.#start)
    this.#start = start
    this.#end = position + frameBytes
    const pages = this.#memory.subarray(0, bytes)
    return { position, frame: pages.subarray(position - start), start, pages }
  }
}
