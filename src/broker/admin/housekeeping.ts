/**
 * Runs the background work that keeps the log directories whole and within their limits: retention,
 * compaction, the checks of free disk space, the scrubber, and the repair of damaged segments.
 */

import type { BackgroundTasks } from '../../base/background-tasks.ts'
import type { Logger } from '../../base/logger.ts'
import type { RetentionClock } from '../../base/retention-clock.ts'
import type { World } from '../../base/world.ts'
import type { Cluster } from '../../cluster/cluster.ts'
import { SegmentRepairs } from '../../cluster/repair/segment-repairs.ts'
import type { Replica } from '../../cluster/replica/replica.ts'
import type { SettingsAgreement } from '../../settings/agreement.ts'
import type { Config } from '../../settings/load.ts'
import { DiskSpaceMonitor } from '../../storage/directory/disk-space-monitor.ts'
import { LogCleaner } from '../../storage/directory/log-cleaner.ts'
import type { LogDirectory } from '../../storage/directory/log-directory.ts'
import { RetentionEnforcer } from '../../storage/directory/retention-enforcer.ts'
import { Scrubber } from '../../storage/directory/scrubber.ts'
import type { PartitionLog } from '../../storage/log/partition-log.ts'

export interface Housekeeping {
  readonly space: DiskSpaceMonitor
  readonly retention: RetentionEnforcer
  readonly cleaner: LogCleaner
  readonly scrubber: Scrubber
  readonly repairs: SegmentRepairs
  /** Begins to delete data. The partitions must have their current settings. */
  start(tasks: BackgroundTasks): Promise<void>
  close(): Promise<void>
}

export interface HousekeepingOptions extends Pick<World, 'clock'> {
  config: Config
  logger: Logger
  time: RetentionClock
  directories: readonly LogDirectory[]
  space: DiskSpaceMonitor
  cluster: Cluster
  agreement: SettingsAgreement
  /** Returns the offset below which compaction may remove tombstones from a log. */
  floorOf: (log: PartitionLog) => number
}

/** Must come before the cluster opens. Followers then copy records at once, and would fill the last bytes. */
export async function openDiskSpace(
  { config, disk, clock, logger }: Pick<HousekeepingOptions & World, 'config' | 'disk' | 'clock' | 'logger'>,
  directories: readonly LogDirectory[],
): Promise<DiskSpaceMonitor> {
  const space = new DiskSpaceMonitor({
    disk,
    clock,
    logger,
    directories,
    reserveBytes: config.value('loggerhead.disk.reserve.bytes'),
    reserveRatio: config.value('loggerhead.disk.reserve.ratio'),
    alertBytes: config.value('loggerhead.disk.alert.bytes'),
    alertRatio: config.value('loggerhead.disk.alert.ratio'),
  })
  if (config.quorum) await space.poll()
  return space
}

export function openHousekeeping(options: HousekeepingOptions): Housekeeping {
  const { config, clock, time, logger, directories, space } = options
  const parts = { directories, clock, time, logger }
  // A broker that is cut off does not learn that somebody has raised a retention.
  const isCutOff = () => options.cluster.controllerId < 0
  const retention = new RetentionEnforcer({
    ...parts,
    isPaused: () => isCutOff() && ![...space.directories].some(({ isRefusing }) => isRefusing),
    intervalMs: config.value('log.retention.check.interval.ms'),
    tierOf: ({ topic, partition }) => options.cluster.partitions.find(topic, partition)?.tier,
  })
  const cleaner = new LogCleaner({
    ...parts,
    backoffMs: config.value('log.cleaner.backoff.ms'),
    keyBytesMax: config.value('log.cleaner.dedupe.buffer.size'),
    floorOf: options.floorOf,
    isPaused: () => isCutOff() || !options.agreement.isOnEverywhere('log.cleaner.enable'),
    isFull: root => space.refusalOf(root) !== undefined,
  })
  const { diskMonitor } = options.cluster
  const { scrubber, repairs } = startRepairs(options)
  return {
    scrubber,
    repairs,
    space,
    retention,
    cleaner,
    async start(tasks) {
      space.onFull.subscribe(() => void retention.run({ urgent: true }))
      await space.start(tasks)
      diskMonitor?.start(tasks, root => space.refusalOf(root) !== undefined)
      retention.start(tasks, config.value('loggerhead.retention.initial.delay.ms'))
      if (config.value('log.cleaner.enable')) cleaner.start(tasks)
    },
    async close() {
      space.close()
      diskMonitor?.close()
      await Promise.all([retention.close(), cleaner.close(), scrubber.close(), repairs.close()])
    },
  }
}

function startRepairs(options: HousekeepingOptions): Pick<Housekeeping, 'scrubber' | 'repairs'> {
  const { config, cluster } = options
  const { quorum } = cluster
  const scrubber = new Scrubber({
    ...options,
    intervalMs: config.value('loggerhead.scrub.interval.ms'),
    bytesPerSecond: config.value('loggerhead.scrub.bytes.per.second'),
  })
  const onDamaged = (log: PartitionLog) => scrubber.prioritize(log)
  const repairs = new SegmentRepairs({
    ...options,
    quorum,
    onDamaged,
    replace: replica => replaceDamaged(cluster, replica),
  })
  quorum?.patchPeers.onPeerDamaged.subscribe(onDamaged)
  if (quorum) quorum.patchPeers.ensureScrubbed = log => scrubber.ensureScrubbed(log)
  scrubber.start()
  repairs.start()
  return { scrubber, repairs }
}

function replaceDamaged({ lostReplicas, metadataLog, partitions }: Cluster, replica: Replica): void {
  const partition = partitions.find(replica.log.topic, replica.log.partition)
  if (replica === metadataLog.replica) lostReplicas?.replaceDamagedMetadata()
  else if (partition?.replica === replica) lostReplicas?.replaceDamaged(partition)
}
