/** Counts what a replica of the store does, for the metrics. The counts go on if it is opened again. */
import { Histogram, SECONDS_BOUNDS } from '../../base/metrics.ts'
import { EventType } from '../messages.ts'
import type { RegionObserver, RevisionChanges } from '../replica/region-replica.ts'

export class KvActivity implements RegionObserver {
  /** Number of keys that were put, and of those that were deleted. */
  puts = 0
  deletions = 0
  /** The times that the engine took to make its state durable. */
  readonly syncSeconds = new Histogram(SECONDS_BOUNDS)

  onChanges({ events }: RevisionChanges): void {
    for (const { type } of events) {
      if (type === EventType.PUT) this.puts++
      else this.deletions++
    }
  }
}
