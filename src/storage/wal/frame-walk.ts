/**
 * Reads the frames of a segment one after another. A frame is a group of entries that were written together.
 * The file is read in pieces, so a large segment does not have to fit into memory.
 */
import type { File } from '../../base/disk.ts'
import {
  alignedTo,
  announcedBytes,
  FRAME_HEADER_BYTES,
  type FrameHeader,
  findFrame,
  SECTOR_BYTES,
} from '../frame.ts'
import { frameOwnerOf, walFrameBytes } from './wal-entry.ts'

const PIECE_BYTES = 256 << 10

export interface WalkedFrame extends FrameHeader {
  /** Position of the frame in the file. */
  position: number
  /** Position after the frame, including the zeros at its end. */
  end: number
  /** Bytes of the frame. They are valid only until `next` is called again. */
  bytes: Buffer
}

export class FrameWalk {
  readonly #file: File
  readonly #owner: Buffer
  readonly #size: number
  #piece: Buffer
  /** The piece of the file that is in memory: its position in the file, and its length in bytes. */
  #pieceStart = 0
  #pieceLength = 0
  #position: number

  constructor(file: File, base: number, size: number, position = 0) {
    this.#file = file
    this.#owner = frameOwnerOf(base)
    this.#size = size
    this.#position = position
    this.#piece = Buffer.allocUnsafeSlow(Math.min(PIECE_BYTES, size))
  }

  /** Position after the last frame that was read. */
  get position(): number {
    return this.#position
  }

  /**
   * Returns the next frame if it is complete and intact, and its first entry has the number `sequence`. If
   * `sequence` is undefined, any number is accepted. Returns undefined if there is no such frame.
   */
  async next(sequence: number | undefined): Promise<WalkedFrame | undefined> {
    // If the last frame was synced, the next one begins in a new sector.
    const positions = new Set([this.#position, alignedTo(SECTOR_BYTES, this.#position)])
    for (const position of positions) {
      const frame = await this.#read(position)
      if (!frame || (sequence !== undefined && frame.sequence !== sequence)) continue
      this.#position = frame.end
      return frame
    }
    return undefined
  }

  async #read(position: number): Promise<WalkedFrame | undefined> {
    if (position + FRAME_HEADER_BYTES > this.#size) return undefined
    await this.#load(position, FRAME_HEADER_BYTES)
    const announced = announcedBytes(this.#piece, position - this.#pieceStart)
    if (announced === undefined || position + announced > this.#size) return undefined
    await this.#load(position, announced)
    const at = position - this.#pieceStart
    const header = findFrame(this.#piece, at, this.#owner, position)
    if (!header) return undefined
    const bytes = this.#piece.subarray(at, at + announced)
    return { ...header, position, end: position + walFrameBytes(header), bytes }
  }

  /** Reads another piece of the file, unless the current piece already contains the wanted bytes. */
  async #load(position: number, bytes: number): Promise<void> {
    if (position >= this.#pieceStart && position + bytes <= this.#pieceStart + this.#pieceLength) return
    if (bytes > this.#piece.length) this.#piece = Buffer.allocUnsafeSlow(alignedTo(PIECE_BYTES, bytes))
    const length = Math.min(this.#piece.length, this.#size - position)
    this.#pieceLength = await this.#file.read(position, this.#piece.subarray(0, length))
    this.#pieceStart = position
    if (this.#pieceLength < bytes) this.#piece.fill(0, this.#pieceLength, bytes)
  }
}
