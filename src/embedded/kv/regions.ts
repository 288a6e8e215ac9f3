/** The regions of the key-value store, as programs see them. There are only types here. */
import type { Bytes } from '../../base/arguments.ts'

/** A span of keys that has a Raft group of its own. */
export interface KvRegion<Text = string> {
  /** Region 0 is the root, which has the lowest keys. */
  readonly id: number
  /** The first key. It is empty for the root. */
  readonly from: Text
  /** The first key of the next region. It is undefined for the last region. */
  readonly to: Text | undefined
  /** The broker that leads the region, or undefined if none does. */
  readonly leader: number | undefined
  /** The brokers that have a replica. */
  readonly replicas: readonly number[]
  /** The size of the keys and values with their history, or undefined if the leader has not answered. */
  readonly bytes: number | undefined
  /** The leader's objection to this entry, such as that it owns other keys. Normally there is none. */
  readonly problem: string | undefined
}

/**
 * Lists and changes the regions of a key-value store. Clients can go on reading and writing meanwhile.
 *
 * If `split` or `merge` throws LEADER_CHANGED, STOPPED or TIMED_OUT, the change may still take effect. It is
 * not tried again, so look at `list` first.
 */
export interface KvRegions<Text = string> {
  /** Returns the regions in the order of their keys. A store that was never split has one. */
  list(): Promise<KvRegion<Text>[]>
  /**
   * Gives the keys of a region from `key` on to a new region, and returns its id. Throws REGION_EXISTS if a
   * region begins there.
   *
   * @example
   * ```ts
   * await broker.kv.regions.split('orders/')
   * await broker.kv.regions.list() // [{ from: '', to: 'orders/', … }, { from: 'orders/', … }]
   * ```
   */
  split(key: Bytes): Promise<number>
  /**
   * Joins two neighbours, and returns the id of the one that remains. That is the one with the lower keys.
   * Throws REGION_NOT_FOUND, or REGIONS_APART if they are no neighbours.
   *
   * @example
   * ```ts
   * const id = await broker.kv.regions.split('users/')
   * await broker.kv.regions.merge(0, id) // 0
   * ```
   */
  merge(one: number, other: number): Promise<number>
  /**
   * Puts the replicas of a region on these brokers, and resolves when they have caught up. Throws
   * REGION_NOT_FOUND, or REGION_NOT_MOVED with the reason, such as a broker that is down.
   *
   * @example
   * ```ts
   * const id = await cluster.kv.regions.split('orders/')
   * await cluster.kv.regions.move(id, [2, 3])
   * ```
   */
  move(id: number, brokerIds: readonly number[]): Promise<void>
}
