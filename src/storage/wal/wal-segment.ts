/**
 * A segment, which is one file of a write-ahead log, open for writing. The name of the file is the sequence
 * number of its first entry.
 *
 * A synced write is faster if the file system has already allocated the blocks for it. So before a synced
 * frame is written, the file is extended with zeros and synced, about 1 MiB at a time. A frame that needs no
 * sync simply makes the file longer.
 */
import type { Disk, File } from '../../base/disk.ts'
import { alignedTo, SECTOR_BYTES } from '../frame.ts'
import { indexPath, WalSegmentIndex } from './segment-index.ts'
import { frameOwnerOf } from './wal-entry.ts'

const ZEROS: Buffer = Buffer.alloc(1 << 20)

export class WalSegment {
  readonly base: number
  readonly path: string
  /**
   * Value of the owner field in the header of each frame in this segment. It shows that the frame belongs to
   * this segment.
   */
  readonly owner: Buffer
  readonly index = new WalSegmentIndex()
  readonly #plain: File
  readonly #dsync: File
  #position: number
  #allocated: number
  #hasUnsynced = false

  private constructor(base: number, plain: File, dsync: File, position: number, allocated: number) {
    this.base = base
    this.path = plain.path
    this.owner = frameOwnerOf(base)
    this.#plain = plain
    this.#dsync = dsync
    this.#position = position
    this.#allocated = allocated
  }

  /**
   * Opens a segment, so that its next frame is written at `position`. Creates the file if it is missing, and
   * makes its name durable.
   */
  static async open(disk: Disk, folder: string, base: number, position = 0): Promise<WalSegment> {
    const path = `${folder}/${walSegmentName(base)}`
    const plain = await disk.open(path, { mode: 'create' })
    try {
      const dsync = await disk.open(path, { mode: 'write', dsync: true })
      try {
        if (position === 0) await disk.syncDirectory(folder)
        return new WalSegment(base, plain, dsync, position, await plain.size())
      } catch (error) {
        await dsync.close()
        throw error
      }
    } catch (error) {
      await plain.close()
      throw error
    }
  }

  /** Position at which the next frame will be written. */
  get position(): number {
    return this.#position
  }

  get hasUnsynced(): boolean {
    return this.#hasUnsynced
  }

  /**
   * Returns true if the file has already been extended far enough for a frame of this size. In that case, a
   * single synced write makes the frame durable.
   */
  isAllocated(bytes: number): boolean {
    return this.#position + bytes <= this.#allocated
  }

  /**
   * Extends the file with zeros, so that a frame of `bytes` bytes fits into it, and usually some more frames.
   * Does not make the file larger than `size` bytes, unless this frame needs the space. The caller must sync
   * the file afterwards.
   *
   * Rejects with ENOSPC if the disk is full. The segment can still be used in that case.
   */
  async extend(bytes: number, size: number): Promise<void> {
    const wanted = alignedTo(ZEROS.length, this.#position + bytes)
    const end = Math.max(this.#position + bytes, Math.min(wanted, size))
    for (let at = this.#allocated; at < end; at += ZEROS.length) {
      await this.#plain.write(at, [ZEROS.subarray(0, Math.min(ZEROS.length, end - at))])
    }
    this.#allocated = end
    this.#hasUnsynced = true
  }

  /** Writes a frame synchronously, which blocks the event loop. */
  writeNow(frame: Uint8Array): void {
    this.#plain.writeNow(this.#position, frame)
    this.#written(frame.length)
  }

  async write(frame: Uint8Array): Promise<void> {
    await this.#plain.write(this.#position, [frame])
    this.#written(frame.length)
  }

  /** Writes a frame. Resolves when this frame and all frames before it are durable. */
  async writeSynced(frame: Uint8Array): Promise<void> {
    if (this.#hasUnsynced) {
      await this.write(frame)
      await this.sync()
      return
    }
    await this.#dsync.write(this.#position, [frame])
    this.#position += frame.length
    this.#startSector()
  }

  async sync(): Promise<void> {
    await this.#plain.sync()
    this.#hasUnsynced = false
    this.#startSector()
  }

  async close(): Promise<void> {
    await this.#plain.close()
    await this.#dsync.close()
  }

  #written(bytes: number): void {
    this.#position += bytes
    this.#allocated = Math.max(this.#allocated, this.#position)
    this.#hasUnsynced = true
  }

  /**
   * Moves the position of the next frame to the beginning of a sector. Called after a sync, so that a torn
   * write cannot damage frames that are already synced.
   */
  #startSector(): void {
    this.#position = alignedTo(SECTOR_BYTES, this.#position)
  }
}

export function walSegmentName(base: number): string {
  return `${String(base).padStart(20, '0')}.wal`
}

/** Returns the sequence number of the first entry in each segment of a folder, in ascending order. */
export async function listWalSegments(disk: Disk, folder: string): Promise<number[]> {
  const names = await disk.list(folder)
  return names.filter(name => /^\d{20}\.wal$/.test(name)).map(name => Number(name.slice(0, 20)))
}

/** Removes a segment and its index. */
export async function removeWalSegment(disk: Disk, path: string): Promise<void> {
  await disk.remove(path)
  if (await disk.exists(indexPath(path))) await disk.remove(indexPath(path))
}
