/**
 * The entry of one replica in the checkpoint of a log directory. It identifies the replica, and tells up to
 * which place the replica's log is durable in the segments' files.
 *
 * Recovery starts from this entry. `docs/formats/checkpoint.md` describes the file.
 */
import type { LogIdentity } from '../journal/journal-entry.ts'

/**
 * The state that a replica must remember to take part in elections (Raft figure 2, "persistent state"). The
 * cluster decides the values; storage makes them durable.
 */
export interface ReplicaHardState {
  readonly term: number
  /** Replica for which this one voted in `term`, or null if it has not voted. */
  readonly vote: string | null
  /** The replicas that vote. Their version grows with each change. */
  readonly voters: {
    readonly version: number
    readonly members: readonly string[]
    readonly learners: readonly string[]
  }
  /** The newest term that has begun in the log, and the log end at that time. Null before the first term. */
  readonly termStart: { readonly term: number; readonly offset: number } | null
}

/** The position of a record in the metadata log. `term` distinguishes records that had the same offset. */
export interface OffsetAndEpoch {
  readonly term: number
  readonly offset: number
}

/** The remains of a replica that must not vote any more: the newest term of its log, and the log end. */
export interface ReplicaLoss {
  readonly term: number
  readonly endOffset: number
  /** True if the log has committed records that the other replicas lack. Its folder is then never deleted. */
  readonly hasDiverged?: boolean
}

/**
 * A note that a log has lost committed records, and that its counters have not jumped yet. Clients may still
 * have numbers from the lost time. `cluster/replica/jump` chooses the values that are missing here.
 */
export interface PendingJump {
  /** Wall clock time in milliseconds from which on records may be lost. */
  lostSinceMs: number
  /** Term and offset with which the log continues. */
  term?: number
  offset?: number
  /** Set if the log is known to lack records, unlike a backup, which has all up to some moment. */
  isIncomplete?: true
}

/** Summary of the aborted transactions in one segment. */
export interface AbortedSummary {
  /** Base offset of the segment. */
  readonly segment: number
  /** Number of aborted transactions whose marker is in the segment, below the checkpoint's `endOffset`. */
  readonly count: number
  /** CRC-32C of their entries in the segment's `.txnindex`. */
  readonly crc: number
}

/** The entry of one replica in the checkpoint of its log directory. */
export interface ReplicaCheckpoint extends LogIdentity, ReplicaHardState {
  topic: string
  /**
   * The newest record of the metadata log when the replica was added to this directory. Undefined for
   * replicas that older versions have added.
   */
  addedAt?: OffsetAndEpoch | undefined
  /**
   * True in both copies of a replica that moves between log directories, until the metadata has decided for
   * one of them. Either copy may be the only one that a start finds.
   */
  isMoving?: boolean | undefined
  /** Null after the jump. A note in the journal can then replace a jump that the checkpoint still has. */
  jump?: PendingJump | null | undefined
  startOffset: number
  /**
   * True if the partition's folder was created. If the folder is missing at the next start, this counts as
   * damage. Without this field, the log would look empty.
   */
  hasFolder: boolean
  /**
   * Base offset of the segment in which the durable part of the log ends. `position` is the end of the
   * durable part in this segment's file.
   */
  segment: number
  position: number
  endOffset: number
  /** The largest timestamp in `segment`, unless a batch after `position` has it. It checks the time index. */
  maxTimestamp?: number | undefined
  /**
   * The furthest place that the log is known to have reached. Set only if this is after the place above: the
   * replica is damaged, or some of its records are durable but not committed. Batches before this place are
   * never truncated, even if they are damaged.
   */
  known?: { segment: number; position: number; endOffset: number } | undefined
  /**
   * True if the folder was found on the disk, but no checkpoint has described its log yet. At the next start,
   * the broker then reads the whole log, as it does for a folder that Kafka wrote.
   */
  isUnread?: boolean | undefined
  /**
   * Offset in the name of the snapshot that has the state of the producers at `endOffset`. −1 if the log had
   * no producers.
   */
  snapshotOffset: number
  /** The content of a snapshot in base64, in place of its file. Read it with `inlineSnapshotOf`. */
  inlineSnapshot?: { offset: number; content: string } | undefined
  /** The batches before those in the snapshot, which producers may also send again. */
  earlierBatches?: readonly string[] | undefined
  /** The segments that have aborted transactions. Undefined if there are none. */
  aborted?: readonly AbortedSummary[] | undefined
  /**
   * End offset of the part that compaction has processed. In that part, each key has at most one record.
   * Undefined if the log was never compacted.
   */
  cleanedTo?: number
  /**
   * Base offsets of the segments from `cleanedTo` on that have a guard, such as those that a blob log has
   * rewritten. Without the list, their gaps would look like corruption if a guard is lost.
   */
  guarded?: readonly number[] | undefined
  /** Set only in the checkpoint file, if the removal of the replica had begun but not ended. */
  isRemoved?: boolean
  /**
   * End offset that the original log is known to have reached. Set only while a copy of a log directory is
   * being restored (`restore-copy.ts`).
   */
  originalEnd?: number
  /**
   * The Base with which the log begins again, in base64. Set while the folder may still have files from
   * before the restart. They do not belong to the log, and the next start removes them.
   */
  restart?: string | undefined
  /**
   * Set if the replica may have forgotten records or votes that it has confirmed, for example because its log
   * was cut. It must not vote then. The value says how much it still has.
   */
  lost?: ReplicaLoss | undefined
}

/** The hard state of a replica that has never heard of a leader. Its first term is 0, as in Kafka. */
export const NO_HARD_STATE: ReplicaHardState = {
  term: -1,
  vote: null,
  voters: { version: -1, members: [], learners: [] },
  termStart: null,
}

/** Counts the replicas of a log, including those that do not vote yet. */
export function replicaCountOf({ voters }: Pick<ReplicaHardState, 'voters'>): number {
  return voters.members.length + voters.learners.length
}

/** Describes the files of a log that begins at `offset`, and has no records yet. */
export function beginningAt(offset: number) {
  return {
    startOffset: offset,
    segment: offset,
    position: 0,
    endOffset: offset,
    snapshotOffset: offset,
    inlineSnapshot: undefined,
    earlierBatches: undefined,
    cleanedTo: 0,
    guarded: undefined,
    aborted: undefined,
    known: undefined,
    isUnread: undefined,
  }
}

/** Returns the field `guarded` of a log's checkpoint. */
export function guardedOf(log: {
  cleanedTo: number
  segments: readonly { baseOffset: number; isGuarded: boolean }[]
}): number[] | undefined {
  const guarded = log.segments.filter(one => one.isGuarded && one.baseOffset >= log.cleanedTo)
  return guarded.length > 0 ? guarded.map(({ baseOffset }) => baseOffset) : undefined
}

/** Returns the checkpoint of a replica that has stored nothing yet. */
export function newReplica(identity: LogIdentity, topic: string): ReplicaCheckpoint {
  return {
    ...identity,
    ...NO_HARD_STATE,
    topic,
    startOffset: 0,
    hasFolder: false,
    segment: 0,
    position: 0,
    endOffset: 0,
    snapshotOffset: -1,
  }
}

/** Returns the snapshot that `snapshotOffset` names in base64, if the entry has it in place of a file. */
export function inlineSnapshotOf({ snapshotOffset, inlineSnapshot }: ReplicaCheckpoint): string | undefined {
  return inlineSnapshot?.offset === snapshotOffset ? inlineSnapshot.content : undefined
}
