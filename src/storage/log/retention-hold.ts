/**
 * Holds back the retention of a log whose old records wait for their subscribers. Retention notes how far it
 * would delete, and somebody who can ask the subscribers says how far it may.
 *
 * Invariant: only age is held back. `retention.bytes` protects the disk, so it waits for nobody.
 */
import type { AgeOf } from '../../base/retention-clock.ts'
import type { PartitionLog } from './partition-log.ts'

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

/** Returns the new start of a log, within its hold. `findStart` applies Kafka's rules with the given ages. */
export async function findHeldStart(
  log: PartitionLog,
  ageOf: AgeOf,
  findStart: (ageOf: AgeOf) => Promise<number>,
): Promise<number> {
  const start = await findStart(ageOf)
  if (!log.settings.waitsForSubscribers) return start
  const hold = holdOf(log)
  hold.oldEnd = start
  return start <= hold.freeEnd ? start : Math.max(hold.freeEnd, await findStart(() => 0))
}
