/**
 * The index of a segment. It contains the positions of some frames, so that a reader can begin near the frame
 * that it needs. `docs/formats/wal.md` describes the file.
 *
 * The index only saves time. If its file is missing or damaged, the segment is read from the beginning.
 */

import { partitionPoint } from '../../base/collections/sorted-set.ts'
import { CorruptionError, type Disk, readIfExists, replaceFile } from '../../base/disk.ts'
import { type DumpLine, dumpLine } from '../../base/dump-line.ts'
import { readStoredInt64, writeStoredInt64 } from '../int64.ts'
import { openSealedFile, sealFile } from '../sealed-file.ts'

/**
 * Minimum distance in bytes between two indexed frames. On average, a reader has to read half of this
 * distance before it reaches the frame that it needs.
 */
const STEP_BYTES = 64 << 10
const PAIR_BYTES = 16
const MAGIC = 'LHWX'
const VERSION = 1

export interface FramePosition {
  sequence: number
  position: number
}

export class WalSegmentIndex {
  readonly #places: FramePosition[]

  constructor(places: FramePosition[] = []) {
    this.#places = places
  }

  /**
   * Adds a frame to the index, unless it is too close to the last indexed frame. Frames must be added in
   * order.
   */
  add(sequence: number, position: number): void {
    const last = this.#places.at(-1)
    if (!last || position >= last.position + STEP_BYTES) this.#places.push({ sequence, position })
  }

  /**
   * Returns the position of the indexed frame at which a reader should begin to look for the entry
   * `sequence`. This is the last indexed frame that begins with this entry or an earlier one. Returns 0 if
   * there is none.
   */
  find(sequence: number): number {
    const count = partitionPoint(this.#places, place => place.sequence <= sequence)
    return this.#places[count - 1]?.position ?? 0
  }

  async save(disk: Disk, segmentPath: string): Promise<void> {
    const body = Buffer.alloc(this.#places.length * PAIR_BYTES)
    for (const [i, { sequence, position }] of this.#places.entries()) {
      writeStoredInt64(body, i * PAIR_BYTES, sequence)
      writeStoredInt64(body, i * PAIR_BYTES + 8, position)
    }
    await replaceFile(disk, indexPath(segmentPath), sealFile(MAGIC, VERSION, body))
  }

  /** Reads the index of a segment. Returns undefined if the index is missing or damaged. */
  static async load(disk: Disk, segmentPath: string): Promise<WalSegmentIndex | undefined> {
    const path = indexPath(segmentPath)
    const bytes = await readIfExists(disk, path)
    try {
      return bytes && new WalSegmentIndex([...placesOf(bytes, path)])
    } catch (error) {
      if (error instanceof CorruptionError) return undefined
      throw error
    }
  }
}

export function indexPath(segmentPath: string): string {
  return segmentPath.replace(/\.wal$/, '.windex')
}

function* placesOf(bytes: Buffer, path: string): Iterable<FramePosition> {
  const { body } = openSealedFile(MAGIC, VERSION, bytes, path)
  if (body.length % PAIR_BYTES !== 0)
    throw new CorruptionError(path, bytes.length, 'its last pair is truncated')
  for (let at = 0; at < body.length; at += PAIR_BYTES) {
    yield { sequence: readStoredInt64(body, at, path), position: readStoredInt64(body, at + 8, path) }
  }
}

export function* describeSegmentIndex(bytes: Buffer, path: string): Iterable<DumpLine> {
  for (const { sequence, position } of placesOf(bytes, path))
    yield dumpLine('entry', { sequence, position }, `sequence ${sequence} at ${position}`)
}
