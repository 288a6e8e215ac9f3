/** Takes single logs offline at startup, and tells the operator why. All other logs are still served. */
import { CorruptionError } from '../../base/disk.ts'
import type { Logger } from '../../base/logger.ts'
import type { PartitionLog } from '../log/partition-log.ts'
import { LogRefusedError, SHARED_FOLDER } from '../log/recovery/log-refused-error.ts'
import { LOST_DIRECTORY } from './folder-identity.ts'

/** Returns whether a log is offline because its files are damaged or missing. */
export function isDamaged({ damage }: PartitionLog): boolean {
  return damage instanceof CorruptionError && !(damage instanceof LogRefusedError)
}

/** Takes a log offline because recovery could not read it. */
export function takeOffline(log: PartitionLog, damage: CorruptionError, logger: Logger): void {
  log.markDamaged(damage)
  logger.error(
    { event: 'log-damaged', partition: log.folder, file: damage.file, position: damage.position },
    damage instanceof LogRefusedError
      ? `${damage.message}. Partition ${log.folder} is offline.`
      : `${damage.message}; this replica is offline. If other brokers have the partition, it is rebuilt from them. Otherwise, run \`loggerhead check\` to see the corruption, and \`loggerhead repair\` to truncate the log.`,
  )
}

/**
 * Takes a log offline because its records are in a directory that is not in `log.dirs`. Otherwise, the broker
 * would serve an empty log, and the missing directory would go unnoticed.
 */
export function takeAbsentOffline(log: PartitionLog, directoryId: string, logger: Logger): void {
  const text =
    directoryId === LOST_DIRECTORY
      ? `${log.folder} was not in any of the imported directories`
      : `${log.folder} is in log directory ${directoryId}, which this broker does not have`
  log.markDamaged(new Error(text))
  logger.error(
    { event: 'log-dir-missing', partition: log.folder, directoryId },
    `${text}; the partition is offline. Add its directory back to log.dirs, or delete the topic.`,
  )
}

/**
 * Takes each log offline whose name differs only in case from that of another log. Called if the disk ignores
 * case. Otherwise, the first records of one log would be written to the folder of the other log.
 */
export function takeSharedOffline(all: Iterable<PartitionLog>, logger: Logger): void {
  const taken = new Set<string>()
  const logs = [...all].filter(log => !log.damage)
  for (const log of [...logs.filter(one => one.hasFolder), ...logs.filter(one => !one.hasFolder)]) {
    const key = log.folder.toLowerCase()
    if (taken.has(key)) takeOffline(log, new LogRefusedError(log.path, 0, SHARED_FOLDER), logger)
    taken.add(key)
  }
}
