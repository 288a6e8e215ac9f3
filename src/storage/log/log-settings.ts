/** The topic settings that a log uses. They can change while the log is open. */
export interface LogSettings {
  segmentBytes: number
  segmentMs: number
  segmentJitterMs: number
  /**
   * Maximum size of an index file in bytes. When an index reaches this size, the log starts a new segment.
   */
  indexBytesMax: number
  indexIntervalBytes: number
  /**
   * `flush.messages`: number of unsynced records at which an append must wait for a sync. With 1, every
   * append waits. With Infinity, no append waits.
   */
  syncEveryRecords: number
  /**
   * `flush.ms`: unsynced bytes are synced in the background after this number of milliseconds. Infinity means
   * never.
   */
  syncEveryMs: number
  retentionMs: number
  retentionBytes: number
  /** The age at which records expire that all share groups have finished. Undefined means never. */
  finishedRetentionMs?: number | undefined
  /** Whether records that are too old stay until their subscribers have them; see `retention-hold`. */
  waitsForSubscribers?: boolean
  isCompacted: boolean
  /** Set for a blob log. Its index decides which records compaction removes, and Kafka's rules do not. */
  isIndexed?: boolean
  /** Set for the log of a service. No Kafka client waits for its records. */
  isBackground?: boolean
  /** Set for a log with the broker's own state. If it is compacted, it has a `CompactionDeadline`. */
  hasDeadline?: boolean
  isDeleted: boolean
  minCompactionLagMs: number
  maxCompactionLagMs: number
  minCleanableDirtyRatio: number
  deleteRetentionMs: number
  fileDeleteDelayMs: number
  /** Size in bytes up to which the newest batches stay in memory. The tail cache may drop them earlier. */
  tailBytesMax?: number
  /** Set if the history is in a bucket. `retentionMs`, `retentionBytes` and compaction then apply there. */
  tier?: TierSettings | undefined
}

/** The settings of a tiered topic (KIP-405, KIP-950). */
export interface TierSettings {
  /** The limits of the part on the disk. */
  local: Pick<LogSettings, 'retentionMs' | 'retentionBytes'>
  isCopyDisabled: boolean
  /** Set if a segment waits for this age, or until this many bytes follow it. One may be infinite. */
  copyLag?: { ms: number; bytes: number } | undefined
  /** The URL of another cluster's topic, if this one is a read-only mount of it. */
  source?: string | undefined
  /** Whether a restore is still filling the topic. */
  isRestoring?: boolean
}

export const DEFAULT_LOG_SETTINGS: LogSettings = {
  segmentBytes: 2 ** 30,
  segmentMs: 7 * 24 * 3600_000,
  segmentJitterMs: 0,
  indexBytesMax: 10 << 20,
  indexIntervalBytes: 4096,
  syncEveryRecords: 1,
  syncEveryMs: Number.POSITIVE_INFINITY,
  retentionMs: 7 * 24 * 3600_000,
  waitsForSubscribers: false,
  retentionBytes: -1,
  isCompacted: false,
  isDeleted: true,
  minCompactionLagMs: 0,
  maxCompactionLagMs: Number.POSITIVE_INFINITY,
  minCleanableDirtyRatio: 0.5,
  deleteRetentionMs: 24 * 3600_000,
  fileDeleteDelayMs: 60_000,
}

/** Settings of a log that retention and compaction must not change. */
export const KEEP_EVERYTHING: LogSettings = { ...DEFAULT_LOG_SETTINGS, isDeleted: false, isCompacted: false }

/** Returns `own`, changed so that the log deletes nothing that it would keep with `other`. */
export function withLongestRetention(own: LogSettings, other: LogSettings): LogSettings {
  const finishedMs = Math.max(own.finishedRetentionMs ?? Infinity, other.finishedRetentionMs ?? Infinity)
  return {
    ...own,
    ...longerRetention(own, other),
    finishedRetentionMs: finishedMs < Infinity ? finishedMs : undefined,
    isDeleted: own.isDeleted && other.isDeleted,
    isCompacted: own.isCompacted && other.isCompacted,
    minCompactionLagMs: Math.max(own.minCompactionLagMs, other.minCompactionLagMs),
    maxCompactionLagMs: Math.max(own.maxCompactionLagMs, other.maxCompactionLagMs),
    deleteRetentionMs: Math.max(own.deleteRetentionMs, other.deleteRetentionMs),
    tier: own.tier && { ...own.tier, local: longerRetention(own.tier.local, other.tier?.local ?? other) },
  }
}

function longerRetention(a: TierSettings['local'], b: TierSettings['local']): TierSettings['local'] {
  const larger = (x: number, y: number) => (x < 0 || y < 0 ? -1 : Math.max(x, y))
  return {
    retentionMs: larger(a.retentionMs, b.retentionMs),
    retentionBytes: larger(a.retentionBytes, b.retentionBytes),
  }
}

/** The value that Kafka uses for "no limit". */
export const LONG_MAX = '9223372036854775807'
