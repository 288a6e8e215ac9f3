/** The regions of the key-value store, as programs see them. There are only types here. */
import type { Bytes } from '../../base/arguments.ts'

/** A range of keys with its own Raft group. */
export interface KvRegion<Text = string> {
  /** Region 0 is the root, which holds the lowest keys. */
  readonly id: number
  /** The first key. Empty for the root. */
  readonly from: Text
  /** The first key of the next region. Undefined for the last region. */
  readonly to: Text | undefined
  /** The ID of the region's leader, or undefined if it has none. */
  readonly leader: number | undefined
  /** The IDs of the brokers that hold a replica. */
  readonly replicas: readonly number[]
  /** The size of the keys, values and history in bytes, or undefined if the leader did not respond. */
  readonly bytes: number | undefined
  /** An inconsistency reported by the leader, such as owning a different range. Normally undefined. */
  readonly problem: string | undefined
}

/**
 * Lists and changes the regions of a key-value store. Clients can keep reading and writing meanwhile.
 * Failures are thrown as a `KvError`.
 *
 * If `split` or `merge` throws `LEADER_CHANGED`, `STOPPED` or `TIMED_OUT`, the change may still take effect.
 * It is not retried automatically, so check `list` before you retry.
 */
export interface KvRegions<Text = string> {
  /** Returns the regions in key order. A store that has never been split has one region. */
  list(): Promise<KvRegion<Text>[]>
  /**
   * Splits a region at `key`, and returns the ID of the new region, which starts at that key. Throws
   * `REGION_EXISTS` if a region already starts there.
   *
   * @example
   * ```ts
   * await broker.kv.regions.split('orders/')
   * await broker.kv.regions.list() // [{ from: '', to: 'orders/', … }, { from: 'orders/', … }]
   * ```
   */
  split(key: Bytes): Promise<number>
  /**
   * Merges two adjacent regions, and returns the ID of the remaining one, which is the one with the lower
   * keys. Throws `REGION_NOT_FOUND`, or `REGIONS_APART` if they are not adjacent.
   *
   * @example
   * ```ts
   * const id = await broker.kv.regions.split('users/')
   * await broker.kv.regions.merge(0, id) // 0
   * ```
   */
  merge(one: number, other: number): Promise<number>
  /**
   * Moves a region's replicas to these brokers, and resolves once they have caught up. Throws
   * `REGION_NOT_FOUND`, or `REGION_NOT_MOVED` with a reason, such as a broker that is down.
   *
   * @example
   * ```ts
   * const id = await cluster.kv.regions.split('orders/')
   * await cluster.kv.regions.move(id, [2, 3])
   * ```
   */
  move(id: number, brokerIds: readonly number[]): Promise<void>
}
