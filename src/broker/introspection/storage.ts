/**
 * The views of what this broker stores: the segments of a log, and the shapes of the storage engines.
 *
 * Invariant: they open no engine, and read no more from the disk than retention and the cleaner do when they
 * check a log.
 */
import type { KeyValueEngine } from '../../storage/engine.ts'
import { isDueForCleaning } from '../../storage/log/compaction/compaction.ts'
import type { LogSettings } from '../../storage/log/log-settings.ts'
import type { PartitionLog } from '../../storage/log/partition-log.ts'
import type { ViewContext } from './introspection-view.ts'
import { findReplica, type PartitionName } from './replicas.ts'

/** A log with more than twice this number of segments shows those in its middle as one. */
const EDGE_SEGMENTS = 100

/** Returns the log of this broker's replica of a partition, or null if it has none. */
export async function segments({ context, housekeeping }: ViewContext, name: PartitionName) {
  const log = findReplica(context.cluster, name)?.log
  if (!log) return null
  log.requireUsable()
  const forecast = await housekeeping.retention.forecast(log)
  const plan = await housekeeping.cleaner.planFor(log)
  const { settings, startOffset, endOffset, sizeBytes } = log
  return {
    startOffset,
    endOffset,
    sizeBytes,
    segmentBytes: settings.segmentBytes,
    segments: piecesOf(log),
    /** The limits of the disk. */
    retention:
      settings.tier || settings.isDeleted
        ? { ...forecast, ...limitsOf(settings.tier?.local ?? settings) }
        : null,
    tier: tierOf(context, name),
    compaction: settings.isCompacted
      ? {
          isEnabled: context.agreement.isOnEverywhere('log.cleaner.enable'),
          cleanedTo: log.cleanedTo,
          dirtyBytes: plan?.dirtyBytes ?? 0,
          dirtyRatio: plan?.dirtyRatio ?? 0,
          dirtyRatioMin: settings.minCleanableDirtyRatio,
          isDue: plan !== undefined && isDueForCleaning(plan, settings),
        }
      : null,
  }
}

function limitsOf({ retentionMs, retentionBytes }: Pick<LogSettings, 'retentionMs' | 'retentionBytes'>) {
  const limitOf = (value: number) => (value >= 0 && value < Number.MAX_SAFE_INTEGER ? value : null)
  return { ms: limitOf(retentionMs), bytes: limitOf(retentionBytes) }
}

/** Returns the part of a partition that is in the bucket, or null. It does not ask the store. */
function tierOf({ cluster, remote }: ViewContext['context'], name: PartitionName) {
  const partition = cluster.partitions.find(name.topic, name.partition)
  if (!partition?.tier) return null
  const { startOffset, localStart, record } = partition.tier
  const { settings } = partition.log
  return {
    startOffset,
    localStart,
    tieredEnd: record.endOffset,
    bytes: record.bytes,
    /** Only the leader knows it. */
    waiting: remote?.tiers.roundOf(partition)?.lag ?? null,
    problem: remote?.tiers.whyReadOnly() ?? remote?.tiers.problemOf(partition) ?? null,
    /** The limits of both tiers together. */
    retention: settings.isDeleted ? limitsOf(settings) : null,
  }
}

function piecesOf({ segments, endOffset }: PartitionLog) {
  const pieces = []
  for (let from = 0, to = 1; from < segments.length; from = to++) {
    if (from === EDGE_SEGMENTS) to = Math.max(to, segments.length - EDGE_SEGMENTS)
    const joined = segments.slice(from, to)
    pieces.push({
      baseOffset: segments[from]!.baseOffset,
      endOffset: segments[to]?.baseOffset ?? endOffset,
      count: joined.length,
      bytes: joined.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0),
      /** −1 if the broker has not needed it since its start, or if the records have no timestamps. */
      newestTimestamp: joined.at(-1)!.maxTimestamp,
    })
  }
  return pieces
}

/** Returns the storage engines that are open, by what they hold. */
export async function engines({ context, engines }: ViewContext) {
  const describe = (holds: 'groups' | 'keys' | 'regions') => (engine: KeyValueEngine) => {
    const { diskBytes, memoryBytes, writtenBytes, diskWrittenBytes, cacheHits, cacheMisses } = engine.stats()
    const stats = { diskBytes, memoryBytes, writtenBytes, diskWrittenBytes, cacheHits, cacheMisses }
    return { holds, ...stats, shape: engine.shape?.() ?? null }
  }
  const store = await context.store.engines()
  return [
    ...engines.open.map(describe('groups')),
    ...store.root.map(describe('keys')),
    ...store.regions.map(describe('regions')),
  ]
}
