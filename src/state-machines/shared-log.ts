/**
 * The log of a service in an ordinary topic: its first partition. Unlike with an internal topic, other
 * programs may write there too, an operator may delete the topic, and a broker needs no replica to read
 * it. `partition-shared-log` implements it.
 *
 * Invariants:
 * - `read` returns only committed records.
 * - A record that was committed before a call of `readIndex` is below its result, on any broker.
 * - `append` appends only at the place on which its caller has decided.
 */
import type { StateRecord } from '../protocol/logged-entry.ts'

export interface SharedLogTopic {
  readonly name: string
  /** The settings with which it is created. It gets as many replicas as `__consumer_offsets`. */
  readonly configs: Readonly<Record<string, string>>
}

/** A place in a log. A topic that was deleted and created again has another id. */
export interface SharedLogPosition {
  readonly topicId: string
  readonly offset: number
}

/** A record of the log. One without a key only takes up its offset, as the marker of a transaction does. */
export interface SharedRecord {
  readonly offset: number
  readonly timestamp: number
  readonly key: Buffer | null
  readonly value: Buffer | null
  /** Whether records before it are lost: to a restore, a repair, a forced recovery, or retention. */
  readonly isLoss?: boolean
}

/** Some whole batches of one replica. */
export interface SharedLogPart {
  readonly records: readonly SharedRecord[]
  /** The offset at which to go on. */
  readonly end: number
  /** End of what the replica knows to be committed. The successor of each compacted record is below it. */
  readonly committedEnd: number
  /** Two parts have the same edition if one replica has read them, and was not compacted in between. */
  readonly edition: number
}

/** The present form of the topic. */
export interface TopicForm {
  readonly partitions: number
  readonly batchBytesMax: number
}

/**
 * The methods that ask another broker try for five seconds, and then reject with a `KafkaError`:
 * LEADER_NOT_AVAILABLE if nothing was done, and REQUEST_TIMED_OUT if nobody knows.
 */
export interface SharedLog {
  /** Undefined if this broker knows no such topic. */
  readonly topicId: string | undefined
  readonly form: TopicForm | undefined
  /** Whether an earlier topic with this name was deleted. */
  readonly hasPredecessor: boolean
  /** End of what this broker's replica knows to be committed. 0 without a replica. */
  readonly localEnd: number
  /** The end of the log, with the records that are not committed yet. Undefined unless this broker leads. */
  readonly tail: (SharedLogPosition & { readonly term: number }) | undefined
  /** Creates the topic, unless it exists. */
  create(): Promise<void>
  /** Resolves with the end of what is committed (ReadIndex), or with undefined if there is no such topic. */
  readIndex(): Promise<SharedLogPosition | undefined>
  /**
   * Returns the next part for a reader that wants the log from a place up to `wantedEnd`. Reads this broker's
   * replica if that has it all, and asks the leader otherwise. Rejects with UNKNOWN_TOPIC_ID if the topic is
   * gone.
   */
  read(from: SharedLogPosition, wantedEnd: number): Promise<SharedLogPart>
  /** Appends one batch if `tail` is still the same, and resolves with undefined otherwise. */
  append(
    records: readonly StateRecord[],
    tail: NonNullable<SharedLog['tail']>,
  ): Promise<{ committed: Promise<void> } | undefined>
}
