/**
 * Holds back the retention of a log whose old records wait for their subscribers. Retention notes how far it
 * would delete, and somebody who can ask the subscribers says how far it may.
 *
 * Invariant: only one age is held back: that of finished jobs in a queue, and else `retention.ms`.
 * `retention.bytes` protects the disk, so it waits for nobody.
 */
import type { LogSettings } from './log-settings.ts'
import type { PartitionLog } from './partition-log.ts'

export type RetentionLimits = Pick<LogSettings, 'retentionMs' | 'retentionBytes'>

export interface RetentionHold {
  /** The end of the records that are old enough to expire. */
  oldEnd: number
  /** The end of the old records that no subscriber needs. */
  freeEnd: number
}

const holds = new WeakMap<PartitionLog, RetentionHold>()

export function holdOf(log: PartitionLog): RetentionHold {
  return holds.getOrInsertComputed(log, () => ({ oldEnd: 0, freeEnd: 0 }))
}

export function isHeld({ waitsForSubscribers, finishedRetentionMs }: LogSettings): boolean {
  return waitsForSubscribers || finishedRetentionMs !== undefined
}

/** Returns the new start of a log, within its hold. `findStart` applies Kafka's rules to some limits. */
export async function findHeldStart(
  log: PartitionLog,
  findStart: (limits: RetentionLimits) => Promise<number>,
): Promise<number> {
  const { settings } = log
  if (!isHeld(settings)) return findStart(settings)
  const { retentionMs, retentionBytes, finishedRetentionMs, waitsForSubscribers } = settings
  const forced = await findStart({ retentionMs: waitsForSubscribers ? -1 : retentionMs, retentionBytes })
  const hold = holdOf(log)
  hold.oldEnd = await findStart({ retentionMs: finishedRetentionMs ?? retentionMs, retentionBytes })
  return Math.max(forced, Math.min(hold.oldEnd, hold.freeEnd))
}
