/**
 * The log of a replicated state machine: one partition of an internal topic, on a broker that has a replica.
 * Every replica can append and read. The log finds the leader. `partition-replicated-log` implements it.
 *
 * Invariants:
 * - All replicas read the same records at the same offsets, and only committed ones.
 * - A record whose `append` has resolved is below every later result of `readIndex`, on any broker.
 */
import type { KeyedRecord, LoggedEntry, LoggedRecord } from '../protocol/logged-entry.ts'

/** The committed entries from one offset to another. Their buffers are valid until the next part is read. */
export interface CommittedPart {
  /** The buffers of whole batches from which the entries were read, if the log has batches. */
  readonly batches?: readonly Buffer[]
  readonly start: number
  readonly end: number
  readonly entries: readonly LoggedEntry[]
}

/** Applies the committed records of a log to a state, in their order. */
export interface ReplayHandle {
  /**
   * Resolves when all records below an offset are applied. Rejects with REQUEST_TIMED_OUT after five seconds,
   * or with the error of a record that cannot be read or applied. No record is ever skipped.
   */
  reach(offset: number): Promise<void>
}

/**
 * The methods that ask the leader try for five seconds, and then reject with a `KafkaError`:
 * LEADER_NOT_AVAILABLE if nothing was done, and REQUEST_TIMED_OUT or NOT_LEADER_OR_FOLLOWER if nobody knows.
 *
 * @example
 * const names = new Set<string>()
 * const replay = log.replay(({ key }) => names.add(key.toString()))
 * await replay.reach(await log.append([{ key: Buffer.from('ada'), value: Buffer.of() }])) // a write
 * await replay.reach(await log.readIndex()) // after this, a read of `names` is linearizable
 */
export interface ReplicatedLog {
  /** Distinguishes this log from earlier logs of the same partition. */
  readonly incarnation: string
  /** First offset that the log still has. */
  readonly startOffset: number
  /** End of what this replica knows to be committed. */
  readonly committedEnd: number
  readonly sizeBytes: number
  readonly isLeading: boolean
  /** Grows with each change of the leader. */
  readonly term: number
  /**
   * Yields the committed entries from an offset on. If the log begins later, so does the first part. A part
   * has one batch, and further ones up to `partBytes`. It has none if it only passes removed batches.
   */
  read(fromOffset: number, partBytes?: number): AsyncIterable<CommittedPart>
  /** Calls `notify` whenever the committed end has moved. */
  watch(notify: () => void): void
  /**
   * Calls `apply` for each committed record from an offset on, now and later. It must copy the buffers that
   * it keeps.
   */
  replay(apply: (record: LoggedRecord) => void, fromOffset?: number): ReplayHandle
  /**
   * Appends records as one batch, wherever the leader is. Resolves when they are committed, with an offset
   * above theirs. With `term`, this broker must lead in that term.
   */
  append(records: readonly KeyedRecord[], term?: number): Promise<number>
  /**
   * Resolves with an offset above everything that was committed before the call (ReadIndex, Raft dissertation
   * §6.4). With `byLease`, a leader that has a read lease need not ask the other replicas.
   */
  readIndex(byLease?: boolean): Promise<number>
}
