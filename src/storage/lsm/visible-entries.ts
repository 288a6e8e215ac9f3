/**
 * Decides which entries a flush or a compaction keeps: only those that a reader can still see.
 *
 * A reader sees the tree either at a snapshot or in its latest state. In this example, the numbers are the
 * sequence numbers of a key's versions, and each │ is a snapshot:
 *
 *   versions of a key:   3   5 │ 8   9 │ 12
 *   kept:                    5 │     9 │ 12
 *
 * - Of the versions between two snapshots, readers can see only the newest one. The others are dropped.
 * - A deleted range hides the older versions of its keys. Such a version is dropped if no snapshot is between
 *   the version and the delete.
 * - A delete itself is dropped if no snapshot is older than the delete, and if no deeper level has an entry
 *   that the delete hides.
 */
import { isSameKey } from '../engine/key-order.ts'
import { copyInto, DELETE, type LsmCursor } from './table/cursor.ts'

export interface SnapshotVisibility {
  /** Sequence numbers of open snapshots, oldest first. */
  snapshots: readonly number[]
  /** True if no deeper level overlaps the entries. Deletes then hide nothing, and can be dropped. */
  isBottom: boolean
}

export class VisibleEntries {
  readonly #snapshots: readonly number[]
  readonly #isBottom: boolean
  /** True if the last entry had a different key from the entry before it. */
  isNewKey = false
  #lastKey = Buffer.allocUnsafeSlow(64)
  #lastLength = -1
  /**
   * Oldest snapshot that sees the previous version of the current key. Infinity if no snapshot sees this
   * version, and −1 if there is no previous version.
   */
  #lastViewer = -1

  constructor({ snapshots, isBottom }: SnapshotVisibility) {
    this.#snapshots = snapshots
    this.#isBottom = isBottom
  }

  /**
   * Returns true if the entry must be kept. Must be called once for each entry, in order. `deletes` has the
   * sequence numbers of the deleted ranges that cover the entry, newest first.
   */
  include(entry: LsmCursor, deletes: readonly number[] | undefined): boolean {
    this.#trackKey(entry)
    const viewer = this.#firstViewerOf(entry.sequence)
    const isHidden = viewer === this.#lastViewer
    this.#lastViewer = viewer
    if (isHidden) return false
    if (deletes && (deletes[indexOfSeen(deletes, viewer)] ?? 0) > entry.sequence) return false
    return !(entry.kind === DELETE && this.#isBottom && this.#isOldest(viewer))
  }

  /**
   * Takes the sequence numbers of all deletes that cover a range, newest first. Returns those of the deletes
   * that must be kept.
   */
  visibleDeletes(sequences: readonly number[]): readonly number[] {
    const viewers = sequences.map(sequence => this.#firstViewerOf(sequence))
    return sequences.filter((_, i) => {
      const viewer = viewers[i]!
      return viewer !== viewers[i - 1] && !(this.#isBottom && this.#isOldest(viewer))
    })
  }

  /**
   * Returns the oldest snapshot that sees the operation with this sequence number, or infinity if no snapshot
   * sees it.
   */
  #firstViewerOf(sequence: number): number {
    const snapshots = this.#snapshots
    let low = 0
    let high = snapshots.length
    while (low < high) {
      const middle = (low + high) >> 1
      if (snapshots[middle]! < sequence) low = middle + 1
      else high = middle
    }
    return low < snapshots.length ? snapshots[low]! : Number.POSITIVE_INFINITY
  }

  #isOldest(viewer: number): boolean {
    return viewer === (this.#snapshots[0] ?? Number.POSITIVE_INFINITY)
  }

  #trackKey({ key, keyStart, keyEnd }: LsmCursor): void {
    this.isNewKey =
      this.#lastLength < 0 || !isSameKey(this.#lastKey, 0, this.#lastLength, key, keyStart, keyEnd)
    if (!this.isNewKey) return
    this.#lastLength = keyEnd - keyStart
    if (this.#lastLength > this.#lastKey.length) this.#lastKey = Buffer.allocUnsafeSlow(this.#lastLength * 2)
    copyInto(this.#lastKey, 0, key, keyStart, keyEnd)
    this.#lastViewer = -1
  }
}

/** Returns the index of the newest delete that a snapshot sees. The deletes are sorted newest first. */
function indexOfSeen(deletes: readonly number[], viewer: number): number {
  let index = 0
  while (index < deletes.length && deletes[index]! > viewer) index++
  return index
}
