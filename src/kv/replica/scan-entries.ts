/** Reads all entries of a replica in the background, for those who count them. */
import type { Clock } from '../../base/clock.ts'
import { SchedulingGroup } from '../../base/scheduling/scheduling-group.ts'
import type { EngineEntry } from '../../storage/engine.ts'
import type { EngineReader } from '../mvcc/view.ts'

/** Number of entries that are read before other work may go on. */
const CHUNK = 256

export async function scanEntries(
  engine: EngineReader,
  clock: Clock,
  visit: (entry: EngineEntry) => void,
): Promise<void> {
  const work = new SchedulingGroup(clock, 'background')
  const scan = engine.scan({}, { fillsCache: false })
  try {
    for (;;) {
      const entries = await scan.take(CHUNK)
      if (entries.length === 0) return
      for (const entry of entries) visit(entry)
      await work.yield()
    }
  } finally {
    scan.close()
  }
}
