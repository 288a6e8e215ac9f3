/** The regions of the store as an operator sees and changes them. Any broker can serve these calls. */

export interface RegionStatus {
  /** The root is region 0. Region n is partition n − 1 of `__kv_regions`. */
  readonly id: number
  /** The first key. It is empty for the root. */
  readonly from: Buffer
  /** The first key of the next region; undefined for the last one. */
  readonly to: Buffer | undefined
  /** −1 if no broker leads it. */
  readonly leaderId: number
  /** The brokers that have a replica. */
  readonly replicas: readonly number[]
  /** Size of its keys and values with their history; undefined if its leader has not answered. */
  readonly bytes: number | undefined
  /** A disagreement of its leader with this row, such as that it owns other keys; otherwise undefined. */
  readonly problem: string | undefined
}

export interface RegionAdmin {
  /**
   * Returns the regions in the order of their keys. A store that was never split has one. With `isLocal`,
   * they are those that this broker knows, which needs no leader.
   */
  list(options?: { isLocal: boolean }): Promise<RegionStatus[]>
  /**
   * Gives the keys of a region from `key` on to a new region, and returns its id. Throws REGION_EXISTS if a
   * region begins there.
   */
  split(key: Buffer): Promise<number>
  /**
   * Joins two neighbours, in any order. The one with the lower keys remains, and its id is returned. Throws
   * REGION_NOT_FOUND, or REGIONS_APART if they are no neighbours.
   */
  merge(one: number, other: number): Promise<number>
  /**
   * Gives a region other replicas, and resolves when they have caught up. Throws REGION_NOT_FOUND, or
   * REGION_NOT_MOVED with the reason, such as a broker that is down.
   */
  move(region: number, brokerIds: readonly number[]): Promise<void>
}

/** The reasons for which a broker sends a request again. No client sees them. */
export type RetryCause = 'wrong_region' | 'locked' | 'no_leader' | 'aborted'

/** The regions in numbers, for the metrics of one broker. */
export interface RegionStats {
  readonly regions: number
  /** Regions that this broker leads. The next three figures are about those. */
  readonly leading: number
  readonly locks: number
  readonly oldestLockMs: number
  /** Largest number of revisions by which a lock holds back the resolved revision of a region. */
  readonly resolvedLag: number
  /** Hand-overs that this broker has run since its start. */
  readonly migrations: Readonly<Record<'split' | 'merge' | 'failed', number>>
  readonly retries: Readonly<Record<RetryCause, number>>
}
