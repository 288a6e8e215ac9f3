/**
 * Decides whether the builds of two brokers can work together. Pure.
 *
 * The feature level of a cluster says which frames and which versions of them its brokers send
 * (`feature-level`). So two builds can talk if both support the level of their cluster.
 */

/** The feature levels of a broker, as it tells them to another one. */
export interface PeerLevels {
  /** The levels that its build supports. */
  readonly oldestLevel: number
  readonly newestLevel: number
  /** The level of its cluster, or 0 if it has not replayed that far yet. */
  readonly clusterLevel: number
}

/**
 * Returns why a broker cannot work with its cluster, as far as `other` knows the cluster. Returns null if it
 * can.
 */
export function validatePeerLevels(broker: PeerLevels, other: PeerLevels): string | null {
  const level = Math.max(broker.clusterLevel, other.clusterLevel)
  const { oldestLevel: oldest, newestLevel: newest } = broker
  if (level > newest || other.oldestLevel > newest) {
    const needed = Math.max(level, other.oldestLevel)
    return `its version of Loggerhead is too old: it supports feature levels up to ${newest}, but the cluster requires ${needed}. Upgrade it to the version that the other brokers run`
  }
  if (level > 0 && level < oldest)
    return `its version of Loggerhead is too new: it supports feature level ${oldest} and later, but the cluster is at level ${level}. Start a version that supports both levels, and run: loggerhead cluster upgrade. Then start the new version`
  return null
}
