/**
 * Remembers the records that were given up because their last member has crashed or lost its lock, until
 * another member fetches and can report them. This outlasts a queue, which ends with its last member.
 *
 * It is only in memory, and bounded. The dead letters and the log have the complete list.
 */
import { setNewest, setOrPrune } from '../../base/collections/maps.ts'
import type { ArchivedOffsets } from '../../coordinator/delivery/share-partition.ts'
import type { ShareKey } from '../../coordinator/share-state/share-state.ts'

interface Abandoned {
  readonly topicId: string
  readonly partitionIndex: number
  readonly offset: number
  readonly deliveryCount: number
}

const GROUPS_MAX = 1_000
const RECORDS_PER_GROUP_MAX = 100

export class AbandonedRecords {
  readonly #byGroup = new Map<string, Set<Abandoned>>()

  /** Ignores offsets that were given up for another reason. */
  add({ groupId, topicId, partition }: ShareKey, { first, last, abandonedDelivery }: ArchivedOffsets): void {
    if (abandonedDelivery === undefined) return
    const records = this.#byGroup.get(groupId) ?? new Set()
    for (let offset = Math.max(first, last - RECORDS_PER_GROUP_MAX); offset <= last; offset++) {
      records.add({ topicId, partitionIndex: partition, offset, deliveryCount: abandonedDelivery })
      if (records.size > RECORDS_PER_GROUP_MAX) records.delete(records.values().next().value!)
    }
    setNewest(this.#byGroup, groupId, records, GROUPS_MAX)
  }

  /** Returns and forgets the records of the partitions that a member reads. */
  take(groupId: string, reads: (topicId: string, partition: number) => boolean): Abandoned[] {
    const records = this.#byGroup.get(groupId)
    if (!records) return []
    const own = [...records].filter(({ topicId, partitionIndex }) => reads(topicId, partitionIndex))
    for (const record of own) records.delete(record)
    setOrPrune(this.#byGroup, groupId, records)
    return own
  }
}
