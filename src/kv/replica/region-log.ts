/** The log of a region, as the store uses it. `kv/node` implements it with a partition. */

export interface LoggedCommand {
  readonly offset: number
  /** Identifies the proposal on the node that has made it. */
  readonly origin: Buffer
  readonly command: Buffer
}

/**
 * The commands from one offset of the log to another. Their buffers are valid until the next part is read.
 */
export interface LogPart {
  readonly start: number
  readonly end: number
  readonly commands: readonly LoggedCommand[]
}

export interface RegionLog {
  /** Distinguishes this log from earlier ones. */
  readonly incarnation: string
  /** First offset that the log still has. */
  readonly startOffset: number
  /** End of what is committed. */
  readonly committedEnd: number
  readonly sizeBytes: number
  /**
   * Yields the committed records from an offset on, up to the end at the time of the call. If the log begins
   * later, the first part has a later start.
   */
  read(fromOffset: number): AsyncIterable<LogPart>
  /** Calls `notify` when the committed end has moved. */
  watch(notify: () => void): void
  /**
   * Appends commands, wherever the leader is. Resolves when they are committed. If the promise is rejected,
   * they may still be committed. With `term`, this node must lead in that term.
   */
  append(commands: readonly Omit<LoggedCommand, 'offset'>[], term?: number): Promise<void>
  /** Deletes the commands below an offset on all replicas. Only the leader can do this. */
  trim(offset: number): Promise<void>
  /**
   * Makes sure that no later command gets an offset below this one. Only the leader can do this. Resolves
   * with whether the log was shorter.
   */
  extendTo(offset: number): Promise<boolean>
  /** Whether this node leads the region. */
  readonly isLeading: boolean
  /** Grows with each change of the leader. */
  readonly term: number
  /**
   * Lets the region on the leading node answer a question; see `RegionReplica.answer`. The leader has led
   * after the call.
   */
  callLeader(question: Buffer): Promise<Buffer>
  /**
   * Resolves with an end of the log that has everything that was committed before the call. The leader has
   * led after the call. With `byLease`, it may rely on its read lease instead of asking the others.
   */
  readIndex(byLease: boolean): Promise<number>
}
