/**
 * Reads a file in advance. While one piece of the file is being sent to a sequential reader, the next piece
 * is read and checked.
 *
 * Invariants:
 * - The number and the total size of the pieces are limited for all logs of a directory together.
 * - A piece is not dropped to make room. Otherwise, with more readers than there is room for, each piece
 *   would be dropped before its reader returns, and be read twice.
 * - Some readers stop, and never ask for the next piece. So no piece is kept for more than a few sweeps.
 */

import type { BufferRef } from '../../base/buffer-pool.ts'
import type { WholeBatches } from './intact-batches.ts'

const PIECES_MAX = 64
const BYTES_MAX = 16 << 20
/** Number of sweeps after which a piece is dropped. */
const SWEEPS_MAX = 4

export interface FilePiece {
  buffer: Buffer
  ref: BufferRef
  whole: WholeBatches
}

interface Ahead {
  readonly file: object
  readonly position: number
  readonly length: number
  readonly piece: Promise<FilePiece>
  sweeps: number
}

/** The pieces of files that were read in advance, for all logs of a directory. */
export class ReadAhead {
  #aheads: Ahead[] = []

  /** Total size in bytes of the pieces that were read in advance, or are being read. */
  get bytes(): number {
    return this.#aheads.reduce((sum, { length }) => sum + length, 0)
  }

  /**
   * Starts to read a piece of a file in advance. Does nothing if a piece at this position was already
   * requested, or if there is no room. `file` can be any object that identifies the file.
   */
  begin(file: object, position: number, length: number, read: () => Promise<FilePiece>): void {
    if (this.#aheads.length >= PIECES_MAX || this.bytes + length > BYTES_MAX) return
    if (this.#aheads.some(one => one.file === file && one.position === position)) return
    const piece = read()
    piece.catch(() => {}) // if this fails, the reader itself reads the piece again
    this.#aheads.push({ file, position, length, piece, sweeps: 0 })
  }

  /**
   * Returns the piece that was read in advance at `position`. The caller must release the piece's reference.
   * Returns undefined if there is no such piece, or if its length is not `length`.
   */
  take(file: object, position: number, length: number): Promise<FilePiece> | undefined {
    const index = this.#aheads.findIndex(one => one.file === file && one.position === position)
    if (index < 0) return undefined
    const [ahead] = this.#aheads.splice(index, 1)
    if (ahead!.length === length) return ahead!.piece
    drop(ahead!)
    return undefined
  }

  /** Drops old pieces. The log directory calls this method at regular intervals. */
  sweep(): void {
    for (const ahead of this.#aheads) if (++ahead.sweeps === SWEEPS_MAX) drop(ahead)
    this.#aheads = this.#aheads.filter(({ sweeps }) => sweeps < SWEEPS_MAX)
  }

  clear(): void {
    for (const ahead of this.#aheads) drop(ahead)
    this.#aheads = []
  }
}

function drop(ahead: Ahead): void {
  ahead.piece.then(
    ({ ref }) => ref.release(),
    () => {},
  )
}
