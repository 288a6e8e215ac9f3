/**
 * Defines a blob log: a replicated map from keys to values that may be as large as a disk. It is one
 * compacted partition, and an index in an engine (the idea of Bitcask, under Raft). Buckets, volumes and
 * file systems are blob logs. docs/internals/blob-log.md follows a write and a deletion through the parts.
 *
 *     write(command) ─► leader: command(transaction) ─► one batch ─► majority ─► index on each replica
 *     read(query)    ─► any replica: ReadIndex ─► query(snapshot of the index) ─► data from the log
 *
 * Invariants:
 * - Commands run one at a time, and each sees the effects of all earlier ones. A command is one batch.
 * - Writes and reads are linearizable, also those that end with a `CommandError`.
 * - A view never changes, and the log keeps its data for as long as it is open.
 */
import type { BackgroundTasks } from '../base/background-tasks.ts'
import type { Logger } from '../base/logger.ts'
import type { QuotaOwner } from '../base/owner-quota.ts'
import { KafkaError } from '../protocol/errors.ts'
import type { EngineEntry, EngineRange } from '../storage/engine.ts'

/** The records of a blob log at one moment. Keys are ordered as unsigned bytes. */
export interface BlobView {
  /**
   * Returns the value of a key, which the caller must not change. That of a data record comes from the log,
   * and may be a slice of `into`. A few spare kilobytes there save a copy.
   */
  get(key: Buffer, into?: Buffer): Promise<Buffer | undefined>
  /**
   * Calls `take` with the values of those keys that have one, in any order. A value is valid only during the
   * call. Adjacent keys in ascending order cost one scan, and records that were written together one read.
   */
  getEach(keys: readonly Buffer[], take: (value: Buffer, index: number) => void): Promise<void>
  /** Returns whether a key has a value, and reads no data. */
  has(key: Buffer): Promise<boolean>
  /** Returns the first entries of a range, at most `limit`. The value of a data record is empty here. */
  scan(range: Required<EngineRange>, limit: number): Promise<BlobEntry[]>
}

/** The view of a query. Its own methods allocate no buffer for a record, because a volume has millions. */
export interface BlobQueryView extends BlobView {
  /** Returns bytes that consist of the values of data records, and of zeros where there is none. */
  readBlocks(read: BlockRead): Promise<Buffer>
  /** Shows the first keys of a range to a visitor, at most `limit`. Returns their number. */
  visitKeys(range: Required<EngineRange>, limit: number, visitor: KeyVisitor<void>): Promise<number>
}

/** Gets a key that begins at `keyAt`, in bytes that are valid only during the call. It must not throw. */
export type KeyVisitor<Result> = (bytes: Buffer, keyAt: number, valueBytes: number) => Result

/** The data records from the key `first` to the key `last`, both included. */
export interface BlockRead extends Record<'first' | 'last', Buffer> {
  /**
   * Returns the position of a value in the result, or undefined to skip it. Positions ascend with the keys,
   * and values do not overlap. What is outside of the result is cut off.
   */
  readonly placeOf: KeyVisitor<number | undefined>
  readonly length: number
  /** Memory that begins with the result. With room for the records' keys and headers too, it saves a copy. */
  readonly into?: Buffer | undefined
}

export interface BlobEntry extends EngineEntry {
  /** The size of the value, also for a data record. */
  readonly valueBytes: number
}

/** The view of a command. All methods but `scan` see the command's own changes. */
export interface BlobTransaction extends BlobView {
  /** The leader's wall clock. It may be wrong, so nothing is deleted by it. */
  readonly nowMs: number
  /** Returns the age of a timestamp in milliseconds, by the leader's `RetentionClock`. */
  ageOf(timestampMs: number): number
  /** The offset that the batch gets. It is above that of every earlier command with records. */
  readonly offset: number
  /** The leader's term, and a monotonic time in milliseconds since it has run the first command of that. */
  readonly tenure: { readonly term: number; readonly ms: number }
  /** Whether the disks have room for new data. A command that frees space goes on without. */
  readonly hasRoom: boolean
  /** Throws KAFKA_STORAGE_ERROR, with the reason, unless there is room. */
  requireRoom(): void
  put(key: Buffer, value: Buffer): void
  delete(key: Buffer): void
  /** Forgets the changes that the command has made so far. */
  discard(): void
}

/**
 * The answer "no" of a command or a query. It reaches the caller on any broker, and the command changes
 * nothing.
 */
export class CommandError extends Error {
  override name = 'CommandError'
  readonly code: string
  readonly details: Readonly<Record<string, string>>

  constructor(code: string, message: string, details: Readonly<Record<string, string>> = {}) {
    super(message)
    this.code = code
    this.details = details
  }
}

/** Returns whether a command or a query has failed because a data record is damaged. */
export function isBlobCorruption(error: unknown): boolean {
  return error instanceof KafkaError && error.error === 'CORRUPT_MESSAGE'
}

/**
 * Functions by name. Their inputs and outputs travel between brokers as JSON, but for a `Buffer` in the
 * property `data`. So a name and its shapes never change without a feature level. The input of a query may
 * offer memory for its output in `into`, which does not travel.
 */
type Operations<Source> = Readonly<Record<string, (source: Source, input: never) => Promise<unknown>>>

/**
 * The rules of one kind of blob log. Commands and queries use nothing but their arguments. Keys that begin
 * with a zero byte belong to the blob log itself.
 */
export interface BlobMachine {
  /** Returns whether the value of a key is data. The index has only the position of such a value. */
  isData(key: Buffer): boolean
  readonly commands: Operations<BlobTransaction>
  /** The commands that may run twice. They need no receipt. */
  readonly idempotent: ReadonlySet<string>
  /** The commands that their caller fences and repeats if their outcome is unknown. They need none either. */
  readonly fenced?: ReadonlySet<string>
  readonly queries: Operations<BlobQueryView>
  /** The queries for which a later view is as good. If an open one meets damage, any replica may answer. */
  readonly anyView?: ReadonlySet<string>
  /** The queries that collect hundreds of entries. A broker runs only a few of them at a time. */
  readonly listings?: ReadonlySet<string>
  /** The commands and queries that touch no content, and so still run in a log that lacks records. */
  readonly despiteLoss?: ReadonlySet<string>
}

type Call<Table, Rest extends unknown[] = []> = <Name extends keyof Table & string>(
  name: Name,
  input: Table[Name] extends (source: never, input: infer Input) => unknown ? Input : never,
  ...rest: Rest
) => Promise<Table[Name] extends (...all: never[]) => Promise<infer Output> ? Output : never>

/** A listing that waits for its turn on this broker does not begin after the signal. */
type Query<Machine extends BlobMachine> = Call<Machine['queries'], [signal?: AbortSignal]>

/** A view that stays open for several queries. It ends by itself after an hour, or on a full disk. */
export interface BlobReader<Machine extends BlobMachine> {
  readonly read: Query<Machine>
  close(): void
}

/**
 * A blob log as any broker can use it, also one without a replica. While there is no leader, its methods try
 * for five seconds, or for twenty to learn the outcome of a command. They reject with a `CommandError`, or
 * with one of these `KafkaError`s:
 *
 *     LEADER_NOT_AVAILABLE, NOT_ENOUGH_REPLICAS   nothing was done
 *     KAFKA_STORAGE_ERROR                         the disk is full, or has failed
 *     UNKNOWN_TOPIC_ID                            the log is deleted
 *     CORRUPT_MESSAGE                             records are damaged or lost, and no replica has helped
 *     any other                                   a command may have run
 *
 * @example
 * await bucket.write('configure', { kind: 'versioning', value: 'Enabled' })
 * const { objects } = await bucket.read('listObjects', { prefix: 'logs/', max: 1_000 })
 */
export interface BlobLog<Machine extends BlobMachine> {
  /** The name of its topic, without the prefix of its kind. */
  readonly name: string
  readonly topic: string
  /** The id of its topic. A later log with the same name has another one. */
  readonly id: string
  /** Runs a command, and resolves when a majority has its records. Once it settles, `data` is free again. */
  readonly write: Call<Machine['commands']>
  readonly read: Query<Machine>
  /** Opens a view with all writes that have ended before. Close it. */
  open(): Promise<BlobReader<Machine>>
  /** Asks the leader how large the log is. */
  usage(): Promise<BlobUsage>
  /** Asks the leader how many more bytes its disk takes. */
  freeBytes(): Promise<number>
  /** Deletes the topic, and with it all records. */
  delete(): Promise<void>
}

export interface BlobUsage {
  /** Size of the log on the leader's disk. */
  readonly logBytes: number
  /** Size of the records that are still needed. The rest is garbage. */
  readonly liveBytes: number
}

/** All blob logs of one kind. */
export interface BlobLogs<Machine extends BlobMachine> {
  /** The start of the names of their topics, such as `__bucket.`. */
  readonly prefix: string
  /** Returns them in the order of their names, and asks the controller first unless `isFresh` is false. */
  list(isFresh?: boolean): Promise<BlobLog<Machine>[]>
  /** Asks the controller before it returns undefined, or if `isFresh` is set. */
  find(name: string, isFresh?: boolean): Promise<BlobLog<Machine> | undefined>
  /** Creates an empty one. Rejects like CreateTopics, for example with TOPIC_ALREADY_EXISTS. */
  create(name: string, owner?: QuotaOwner): Promise<BlobLog<Machine>>
  /** Returns the size of each one that has a replica on this broker. */
  usages(): Iterable<BlobUsage & { readonly name: string }>
}

/** The time for which this broker leads a blob log. Background work on the log belongs here. */
export interface BlobLeadership<Machine extends BlobMachine> {
  readonly log: BlobLog<Machine>
  readonly logger: Logger
  readonly tasks: BackgroundTasks
  /** Aborted when the leadership ends. */
  readonly signal: AbortSignal
  /** Calls `notify` with the key of each value that a command puts from now on, when that is committed. */
  watch(notify: (key: Buffer) => void): void
}
