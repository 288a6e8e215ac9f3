/**
 * Counts the partitions of the whole cluster that have no leader, or not their preferred one. Metrics and
 * health checks use the result.
 *
 * The counts follow each change of a partition and of a claim, so reading them costs nothing. Claims and
 * metadata arrive in any order. A claim counts only while the metadata lists its partition.
 */
import type { KnownLeader, LeaderTable } from '../links/leader-table.ts'
import type { MetadataImage } from '../metadata/metadata-image.ts'
import type { PartitionImage } from '../metadata/metadata-records.ts'

export class LeaderCounts {
  /** Number of partitions without a leader. */
  leaderless = 0
  /** Number of partitions that another broker leads than that of their first replica. */
  displaced = 0

  /** Must be called before the metadata has partitions. */
  constructor(metadata: MetadataImage, leaders: Pick<LeaderTable, 'of' | 'onChange'>) {
    metadata.onPartitionChange.subscribe((topicId, index, before, after) => {
      const leader = leaders.of(topicId, index)
      this.#count(before, leader, -1)
      this.#count(after, leader, 1)
    })
    leaders.onChange.subscribe((topicId, index, before, after) => {
      const image = metadata.findTopicById(topicId)?.partitions[index]
      this.#count(image, before, -1)
      this.#count(image, after, 1)
    })
  }

  #count(image: PartitionImage | undefined, leader: KnownLeader | undefined, step: number): void {
    if (!image) return
    if (leader?.incarnation !== image.incarnation) this.leaderless += step
    else if (leader.nodeId !== image.voters[0]?.nodeId) this.displaced += step
  }
}
