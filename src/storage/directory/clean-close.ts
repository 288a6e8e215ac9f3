/** Completes the writes of a log directory before its broker stops. */
import type { Clock } from '../../base/clock.ts'
import type { Logger } from '../../base/logger.ts'
import type { Journal } from '../journal/journal.ts'
import type { PartitionLog } from '../log/partition-log.ts'
import type { CheckpointWriter } from './checkpoint-writer.ts'

const SLOW_STOP_MS = 1_000

/**
 * Writes all records to their segments, and then writes the last checkpoint. If the records take longer than
 * a second, logs a warning that the broker is waiting for the disk.
 *
 * If appends are still in progress, no last checkpoint is written. The next start reads their batches as
 * after a crash. It then recognizes the retries of all producers, of which a checkpoint covers only the
 * newest.
 *
 * If a write fails, for instance because the disk is full, no record is lost. The journal still has the
 * bytes, and the next start writes them to the segments.
 */
export async function closeCleanly(
  { root, journal, clock, logger }: { root: string; journal: Journal; clock: Clock; logger: Logger },
  logs: readonly PartitionLog[],
  checkpoints: CheckpointWriter,
): Promise<void> {
  const isQuiet = logs.every(log => log.durableEnd === log.endOffset)
  const say = () =>
    logger.warn(
      { event: 'stop-waits', directory: root },
      `waiting for the disk of ${root} to finish writing; send a second signal to stop the broker immediately`,
    )
  const timer = clock.after(SLOW_STOP_MS, say, 'slow-stop')
  try {
    await journal.drain()
    await Promise.all(logs.map(log => log.settle()))
  } finally {
    timer.cancel()
  }
  if (!isQuiet) return
  await checkpoints.finish().catch(error => {
    logger.error({ event: 'last-checkpoint', error: String(error) }, 'could not write the final checkpoint')
  })
}
