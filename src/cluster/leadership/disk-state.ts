/**
 * Compares the disks of replicas, to decide which of them should lead. Pure.
 *
 * A disk is judged only against others: if all are full or slow, another leader would not help.
 *
 * Invariant: a disk from which a leader flees (`isWorse`) also gets no partition back (`mayBeWorse`). The gap
 * between the two keeps a disk near the limit from passing partitions to and fro.
 */

/** The state of the disk under a log directory. */
export interface DiskState {
  /** Whether it has no room for the records of producers. */
  readonly isFull: boolean
  /** The time that a synced write takes at present. 0 if it is too short to matter. */
  readonly syncMs: number
}

export const HEALTHY_DISK: DiskState = { isFull: false, syncMs: 0 }

/** A leader flees from a disk that needs more than this for a write, to disks that are so much faster. */
const SLOW_MS = 200
const SLOW_FACTOR = 4

/** Returns whether a disk is clearly worse than another one. A slow disk is better than a full one. */
export function isWorse(disk: DiskState, other: DiskState): boolean {
  return isWorseBy(disk, other, SLOW_MS, SLOW_FACTOR)
}

/** Returns whether a disk is worse than another one, or close to that. */
export function mayBeWorse(disk: DiskState, other: DiskState): boolean {
  return isWorseBy(disk, other, SLOW_MS / 2, SLOW_FACTOR / 2)
}

function isWorseBy(disk: DiskState, other: DiskState, slowMs: number, factor: number): boolean {
  if (disk.isFull !== other.isFull) return disk.isFull
  return disk.syncMs > slowMs && disk.syncMs >= factor * other.syncMs
}

/**
 * Returns the brokers to which a leader should hand over, if any. `followers` has the disks of those in sync.
 * The better ones must be a majority of the `voters`. Otherwise each commit would still need a bad disk.
 */
export function findSuccessors(
  leader: DiskState,
  followers: ReadonlyMap<number, DiskState>,
  voters: number,
): number[] {
  const better = [...followers].filter(([, disk]) => isWorse(leader, disk))
  if (better.length * 2 <= voters) return []
  return better.flatMap(([nodeId, disk]) => (better.some(([, other]) => isWorse(disk, other)) ? [] : nodeId))
}
