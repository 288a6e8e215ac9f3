/** Defines what a fetch needs of the broker beside its core. */
import type { Partition } from '../../cluster/partitions/partition.ts'

export interface FetchParts {
  /** Records that fetches skip. An embedded broker has them, for the consumers that outlive a reset. */
  gaps: { skip(partition: Partition, fetchOffset: number): number } | undefined
}
