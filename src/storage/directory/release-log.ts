/** Releases what a closed log holds, so that its folder can be renamed or deleted. */
import type { FileHandles } from '../file-handles.ts'
import type { PartitionLog } from '../log/partition-log.ts'

/** Waits for the pending writes of a closed log, and closes its files. */
export async function releaseLog(log: PartitionLog, handles: FileHandles): Promise<void> {
  await log.settle()
  for (const segment of log.segments) await segment.retire()
  // A recovery that has failed may have opened files that belong to no segment. The next log with this path
  // would find their handles, and write to the old files.
  if (log.damage) await handles.closeAll(`${log.path}/`)
  log.producers.close()
}
