/**
 * The interface through which a partition reads its history. `tiering/leader/remote-log-reader.ts` implements
 * it, and only a broker with tiering loads that.
 */
import type { KafkaError } from '../../protocol/errors.ts'
import type { EpochStart } from '../../storage/log/leader-epochs.ts'
import type { LogSlice } from '../../storage/log/log-reader.ts'
import type { PartitionLog } from '../../storage/log/partition-log.ts'
import type { AbortedTransaction } from '../../storage/log/producers/aborted-transactions.ts'
import type { RecordSource, TimestampedOffset } from '../../storage/log/timestamp-search.ts'
import type { TierRecord } from '../metadata/tier-table.ts'
import type { Replica } from '../replica/replica.ts'

/** The members of `Partition` that its tier uses. */
export interface TieredReplica {
  readonly topic: string
  readonly topicId: string
  readonly index: number
  readonly replica: Replica
  readonly log: PartitionLog
  readonly rules: { readonly nextOffset?: number }
}

/** The members of `PartitionTier` that the reader uses. */
export interface ReadableTier {
  readonly partition: TieredReplica
  readonly record: TierRecord
  readonly localStart: number
  verifiedEnd: number | undefined
  catchUp(): Promise<void> | undefined
  refresh(): Promise<void>
}

/** The result of a call that would have to wait for the store. */
export interface PendingRemoteRead {
  /** Resolves when another call is worth it. It never rejects. */
  readonly retry: Promise<void>
  /** Why the last load has failed. `retry` then resolves after a back-off. */
  readonly error?: KafkaError
}

/** Batches of a partition, from either tier. */
export interface PartitionSlice extends LogSlice {
  /** The aborted transactions among the batches, for read_committed. A slice from the log comes without. */
  aborted?: readonly AbortedTransaction[] | undefined
  /** Set if the slice is empty because its batches have not arrived from the bucket yet. */
  pending?: PendingRemoteRead
}

type Found = TimestampedOffset | undefined

/** Reads the part of a partition that is only in the bucket. */
export interface RemoteReader {
  /** Returns the batches that this broker has at hand. If there are none, it begins to load them. */
  read(tier: ReadableTier, offset: number, bounds: ReadBounds): Promise<PartitionSlice>
  /** Returns the leader epochs of the bucket's records, or begins to load them. */
  epochs(tier: ReadableTier): readonly EpochStart[] | PendingRemoteRead
  /** Returns the first record at or after a timestamp, below the offset `limit`. It waits for the store. */
  findAt(tier: ReadableTier, records: RecordSource, limit: number, timestamp: number): Promise<Found>
  /** Returns the record with the largest timestamp, or `best` if none beats it. It waits for the store. */
  findLargest(tier: ReadableTier, records: RecordSource, limit: number, best: Found): Promise<Found>
}

export function emptySlice(nextOffset: number): PartitionSlice {
  return { parts: [], refs: [], bytes: 0, nextOffset }
}

/** Repeats a read until its batches have arrived from the bucket. Rejects if they cannot be loaded. */
export async function untilLoaded(
  read: () => PartitionSlice | Promise<PartitionSlice>,
): Promise<PartitionSlice> {
  for (;;) {
    const slice = await read()
    if (!slice.pending) return slice
    if (slice.pending.error) throw slice.pending.error
    await slice.pending.retry
  }
}

export interface ReadBounds {
  readonly bytesMax: number
  /** All offsets of the slice are below it. */
  readonly limit: number
  readonly needsOne: boolean
  readonly listsAborted: boolean
}
