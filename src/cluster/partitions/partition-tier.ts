/**
 * The history of a tiered partition, as its replica on this broker sees it. Raft and the log know nothing of
 * the bucket: for them, the partition begins at the local start.
 *
 * Invariants:
 * - `log.startOffset ≤ max(startOffset, record.endOffset)`. A replica that had not heard of tiering yet may
 *   have broken this. The leader then raises the start.
 * - The log has the last record of the bucket, or begins after it. A forced recovery, a restore or a mount
 *   breaks this. The leader then skips these offsets.
 * - A new leader catches up with the metadata before it serves its history. Otherwise deleted records could
 *   return for a moment. Records on its own disk need no controller.
 * - No consumer passes offsets for which an adoption may still bring records.
 */

import { isPromise } from '../../base/built-ins.ts'
import { type Clock, withTimeout } from '../../base/clock.ts'
import { KafkaError } from '../../protocol/errors.ts'
import { findAborted } from '../../storage/log/aborted-index.ts'
import { type EpochEnd, LeaderEpochs } from '../../storage/log/leader-epochs.ts'
import type { TimestampedOffset } from '../../storage/log/timestamp-search.ts'
import type { TierRecord } from '../metadata/tier-table.ts'
import { findJumps, JUMP_OFFSETS_MIN, skipOffsets } from './offset-jump.ts'
import {
  emptySlice,
  type PartitionSlice,
  type PendingRemoteRead,
  type ReadBounds,
  type RemoteReader,
  type TieredReplica,
} from './remote-reader.ts'
import type { TierRecords } from './tier-records.ts'

/** The time for which a request waits for the epochs in the manifest. */
const EPOCHS_WAIT_MS = 1_000

/** Returns the error on which producers wait for the end of a restore. */
export function beingRestored(topic: string): KafkaError {
  return new KafkaError('LEADER_NOT_AVAILABLE', `${topic} is being restored; see loggerhead remote restore`)
}

export class PartitionTier {
  readonly partition: TieredReplica
  readonly #records: TierRecords
  readonly #clock: Clock
  /** The last term in which this replica has caught up as the leader. */
  #caughtUpTerm = -1
  /** An end of the metadata at which the partition was tiered. */
  #tieredAt: number | undefined
  #catchingUp: Promise<void> | undefined
  /**
   * The end of the last manifest that this broker has found in its store, marked and without a rival. Local
   * retention keeps all later records: the store may be the wrong one, such as a folder that only another
   * broker has, or another cluster may be writing there. Undefined makes a leader look again.
   */
  verifiedEnd: number | undefined
  /**
   * Set while an adoption that has found newer records is not complete. The cluster need not be a known copy.
   */
  isAdopting = false

  constructor(partition: TieredReplica, records: TierRecords, clock: Clock) {
    this.partition = partition
    this.#records = records
    this.#clock = clock
    records.onUsed.notify()
  }

  get record(): TierRecord {
    return this.#records.find(this.partition.topicId, this.partition.index)
  }

  /** Whether the partition shows the records of another topic. */
  get isMounted(): boolean {
    return this.partition.log.settings.tier?.source !== undefined
  }

  get isRestoring(): boolean {
    return this.partition.log.settings.tier?.isRestoring === true
  }

  get isReadOnly(): boolean {
    return this.isMounted || this.isRestoring
  }

  /** Throws if clients must not change the partition. Producers wait for the end of a restore. */
  requireWritable(): void {
    const { topic, log } = this.partition
    if (this.isMounted)
      throw new KafkaError(
        'POLICY_VIOLATION',
        `${topic} is read-only, because loggerhead.remote.source is set`,
      )
    // A record below the end of the bucket would be skipped with the offsets that the log lacks.
    if (this.isRestoring || log.endOffset < this.uploadStart) throw beingRestored(topic)
  }

  /** The first offset of the partition. Until `catchUp` has resolved, it may be too low. */
  get startOffset(): number {
    return this.record.startOffset
  }

  /** The first offset that is read from this broker's disk. */
  get localStart(): number {
    const { startOffset, endOffset } = this.record
    return Math.max(startOffset, this.partition.log.startOffset, this.#isLogBehind ? endOffset : 0)
  }

  /** The first offset that is neither uploaded nor deleted. */
  get uploadStart(): number {
    const { startOffset, endOffset } = this.record
    return Math.max(startOffset, endOffset)
  }

  /**
   * The offset at which consumers wait, if they do: the start of a jump whose offsets the original of this
   * cluster may have uploaded. It stands in for the high watermark, until the jump is recorded as a gap.
   */
  get heldAt(): number | undefined {
    const { topicId, index, log, rules } = this.partition
    if (rules.nextOffset !== undefined) return undefined // a topic of `remote restore` has no original
    if (log.endOffset - log.startOffset < JUMP_OFFSETS_MIN || this.isReadOnly) return undefined
    if (!this.isAdopting && !this.#records.awaitsAdoption) return undefined
    const [jump] = findJumps(log, this.#records.gapsOf(topicId, index), this.uploadStart)
    return jump === undefined ? undefined : Math.min(jump, log.committedEnd)
  }

  /**
   * The same for read_committed. The original may have committed the transactions that the restore aborts.
   */
  get heldStableAt(): number | undefined {
    const { heldAt, partition } = this
    if (heldAt === undefined) return undefined
    const crossing = findAborted(partition.log, heldAt, heldAt + 1)
    if (!isPromise(crossing))
      return Math.max(
        this.uploadStart,
        crossing.reduce((first, one) => Math.min(first, one.firstOffset), heldAt),
      )
    crossing.catch(() => {}) // a fetch reports an index that cannot be read
    return this.uploadStart
  }

  /** The last record in the bucket. Undefined before the first upload. A deleted record has no epoch. */
  get lastUploaded(): TimestampedOffset | undefined {
    const { startOffset, endOffset, epoch } = this.record
    if (endOffset === 0) return undefined
    return { offset: endOffset - 1, timestamp: -1, leaderEpoch: startOffset < endOffset ? epoch : -1 }
  }

  /** The offset below which local retention may delete. */
  get copiedEnd(): number {
    const { awaitsReplicas, endOffset } = this.record
    return awaitsReplicas ? 0 : Math.min(this.verifiedEnd ?? 0, endOffset)
  }

  /**
   * Lets local retention begin after tiering was switched on. Throws until all replicas know of it: as the
   * leader, one that does not would take its local start for the start, and consumers would skip the history.
   */
  async confirmReplicas(): Promise<void> {
    const { topicId, index } = this.partition
    // The metadata may grow all the time, and a follower is then always a little behind.
    this.#tieredAt ??= this.#records.replayedEnd
    const lagging = await this.#records.findLagging(topicId, index, this.#tieredAt)
    if (lagging.length > 0)
      throw new Error(
        `local retention is paused until these brokers learn from the controller that the partition is tiered: ${lagging.join(', ')}`,
      )
    const { record } = this
    await this.#records.propose({
      topicId,
      index,
      baseVersion: record.version,
      record,
      confirmsReplicas: true,
    })
  }

  /**
   * Returns a promise if this leader must first catch up with the metadata, or restore the invariants. It
   * rejects with REQUEST_TIMED_OUT without a controller.
   */
  catchUp(): Promise<void> | undefined {
    const { replica, log } = this.partition
    const isSound = log.startOffset <= this.uploadStart && !this.#isLogBehind
    if (isSound && this.#caughtUpTerm === replica.term) return undefined
    this.#catchingUp ??= this.#catchUp().finally(() => {
      this.#catchingUp = undefined
    })
    return this.#catchingUp
  }

  /** Raises the start. Resolves when the controller has it. */
  async moveStart(startOffset: number): Promise<void> {
    const { record } = this
    if (startOffset > record.startOffset) await this.propose(record, { ...record, startOffset })
    this.partition.log.onAdvance() // a waiting fetch may be out of range, even if the log keeps its start
  }

  /**
   * Asks the controller to put `record` in the place of `base`. Afterwards `this.record` tells who has won.
   * Only a restore has a `nextProducerId`.
   */
  propose(base: TierRecord, record: TierRecord, nextProducerId = -1): Promise<void> {
    const { topicId, index } = this.partition
    return this.#records.propose({ topicId, index, baseVersion: base.version, record, nextProducerId })
  }

  /** Resolves when this broker knows every record that the controller had accepted before the call. */
  refresh(): Promise<void> {
    return this.#records.propose()
  }

  /** Throws for a moment after the first tiered partition has come to a broker that has no store. */
  get reader(): RemoteReader {
    if (this.#records.reader) return this.#records.reader
    throw new KafkaError('OFFSET_NOT_AVAILABLE', 'tiered storage is still loading')
  }

  /** Reads from an offset below `localStart`, and does not wait for the store. */
  async read(offset: number, bounds: ReadBounds): Promise<PartitionSlice> {
    if (offset < this.startOffset) throw new KafkaError('OFFSET_OUT_OF_RANGE')
    if (bounds.bytesMax <= 0 && !bounds.needsOne) return emptySlice(offset)
    return this.reader.read(this, offset, bounds)
  }

  /** Returns the leader epoch of the record at an offset, or −1 if the manifest has it and is not at hand. */
  epochAt(offset: number): number {
    const epochs = this.#isRemote(offset) ? this.#allEpochs() : this.partition.log.epochs
    return 'retry' in epochs ? -1 : epochs.epochAt(offset)
  }

  /** Waits a moment for the manifest, if `epochAt` needs it. */
  async awaitEpochOf(offset: number): Promise<void> {
    const epochs = this.#isRemote(offset) && this.#allEpochs()
    if (epochs && 'retry' in epochs) await this.awaitEpochs(epochs).catch(() => {})
  }

  /** Waits a moment for the manifest. Rejects with an error on which clients ask again. */
  async awaitEpochs({ retry, error }: PendingRemoteRead): Promise<void> {
    if (error) throw error
    const late = () => new KafkaError('OFFSET_NOT_AVAILABLE', 'the object store has not responded yet')
    await withTimeout(this.#clock, EPOCHS_WAIT_MS, retry, late, 'remote-epochs')
  }

  /**
   * Returns the greatest epoch that is not above `epoch`, and its end. The log has forgotten the old ones.
   */
  endOffsetForEpoch(epoch: number): EpochEnd | PendingRemoteRead {
    const { log } = this.partition
    const { record } = this
    // After a restore or a mount, the log has other epochs for the bucket's offsets.
    const isForeign = this.isMounted || this.#lacksLastEpoch
    const isOld = epoch < (log.epochs.entries[0]?.epoch ?? Infinity) || (isForeign && epoch <= record.epoch)
    if (epoch < 0 || !isOld || !this.#isRemote(record.startOffset))
      return log.epochs.endOffsetFor(epoch, log.committedEnd)
    // A consumer at the first record of the tail asks for this epoch, and must not need the store.
    const last = epoch === record.epoch ? [{ epoch, startOffset: record.endOffset - 1 }] : undefined
    const epochs = this.#allEpochs(last)
    return 'retry' in epochs ? epochs : epochs.endOffsetFor(epoch, log.committedEnd)
  }

  #isRemote(offset: number): boolean {
    return offset < Math.min(this.localStart, this.record.endOffset)
  }

  /** Returns the epochs of the manifest, followed by the later ones of the log. */
  #allEpochs(remote = this.reader.epochs(this)): LeaderEpochs | PendingRemoteRead {
    if ('retry' in remote) return remote
    const epochs = LeaderEpochs.of(remote)
    for (const { epoch, startOffset } of this.partition.log.epochs.entries)
      if (epoch > epochs.latestEpoch) epochs.assign(epoch, Math.max(startOffset, this.record.endOffset))
    return epochs
  }

  get #lacksLastEpoch(): boolean {
    const { endOffset, epoch } = this.record
    return this.partition.log.epochs.epochAt(endOffset - 1) !== epoch
  }

  /** Whether the log lacks offsets that the record covers. As in Raft, the epoch tells equal records. */
  get #isLogBehind(): boolean {
    const { log } = this.partition
    const { endOffset } = this.record
    if (log.committedEnd < this.uploadStart) return true
    if (log.startOffset >= endOffset) return false
    return this.isMounted || this.#lacksLastEpoch
  }

  async #catchUp(): Promise<void> {
    const { replica } = this.partition
    const { term } = replica
    await this.refresh()
    const { record, uploadStart } = this
    const { log } = this.partition
    if (log.startOffset > uploadStart) {
      // This needs a version: if the record is stale after all, the offsets are in the bucket.
      await this.propose(record, { ...record, version: record.version + 1, startOffset: log.startOffset })
    } else if (this.#isLogBehind) {
      await replica.confirm() // the log of a deposed leader is behind for a harmless reason
      replica.requireServing()
      skipOffsets(replica, uploadStart, this.#clock)
      await log.whenCommitted(uploadStart)
      await log.moveStart(uploadStart)
    }
    this.#caughtUpTerm = term
  }
}
