/**
 * The open snapshots of a tree. A snapshot is a sequence number: it sees all operations up to that number.
 * Flushes and compactions keep every version of a key that an open snapshot sees.
 */
import type { RangeTree } from './range-tree.ts'

/** The moment at which a snapshot or a scan sees the tree. */
export interface LsmReadPoint {
  /** Sequence number of the newest operation. */
  readonly sequence: number
  /** The deleted ranges that the active memtable had. */
  readonly ranges: RangeTree
}

export class SnapshotList {
  /** One moment for each open snapshot, oldest first. */
  readonly #open = new Set<LsmReadPoint>()
  /** Called after a snapshot was closed. */
  onClosed: () => void = () => {}

  /** Number of open snapshots. */
  get count(): number {
    return this.#open.size
  }

  /** Returns the moments of all open snapshots, oldest first. */
  moments(): readonly LsmReadPoint[] {
    return [...this.#open]
  }

  /** Returns the sequence numbers of all open snapshots, oldest first. */
  sequences(): readonly number[] {
    return this.moments().map(({ sequence }) => sequence)
  }

  /** Returns true if an open snapshot does not see the operation with this sequence number. */
  hasBefore(sequence: number): boolean {
    const [oldest] = this.#open
    return oldest !== undefined && oldest.sequence < sequence
  }

  open(moment: LsmReadPoint): void {
    this.#open.add(moment)
  }

  /** Returns false if the snapshot was closed before. */
  close(moment: LsmReadPoint): boolean {
    const wasOpen = this.#open.delete(moment)
    this.onClosed()
    return wasOpen
  }
}
