/**
 * The metadata log: an ordinary partition log whose committed records every broker replays.
 *
 * Only the leader of the log, which is the controller of the cluster, appends to it.
 *
 * Invariants:
 * - Changes are made one at a time. When a change is decided, the state includes all earlier changes.
 * - All records of a change are in one batch. After a crash, the log therefore has either all of them or
 *   none.
 * - A change takes effect when it is committed, on all brokers in the same order.
 */
import { assert } from '../../base/assert.ts'
import { type Clock, nextTurn } from '../../base/clock.ts'
import { errorCodeOf } from '../../protocol/error-code-of.ts'
import { ErrorCode, KafkaError } from '../../protocol/errors.ts'
import { buildBatch, readRecords } from '../../protocol/record.ts'
import { baseOffsetOf, batchBytesOf, lastOffsetOf, leaderEpochOf } from '../../protocol/record-batch.ts'
import type { LogIdentity } from '../../storage/journal/journal-entry.ts'
import type { PartitionLog } from '../../storage/log/partition-log.ts'
import type { OffsetAndEpoch } from '../../storage/log/replica-checkpoint.ts'
import type { Replica } from '../replica/replica.ts'
import { decodeMetadataChange, encodeMetadataChange, type MetadataChange } from './metadata-records.ts'

/** Topic id that Kafka reserves for the metadata log. */
export const METADATA_TOPIC_ID = Buffer.from('00000000000000000000000000000001', 'hex')
export const METADATA_LOG: LogIdentity = { topicId: METADATA_TOPIC_ID, partition: 0, incarnation: 0 }
const READ_BYTES = 1 << 20
const DECIDING_MS_MAX = 4

/**
 * Applies the changes of one batch, of which `place` is the last record. The returned promise resolves when
 * this broker has carried out what follows from the changes, such as opening the partitions of a topic.
 */
export type ApplyMetadata = (
  changes: readonly MetadataChange[],
  place: OffsetAndEpoch,
) => Promise<void> | undefined

/** A change that this broker has appended, and that it will replay when it is committed. */
interface OwnChange {
  readonly baseOffset: number
  readonly term: number
  readonly changes: readonly MetadataChange[]
  applied: Promise<void> | undefined
}

/** Appends changes to the metadata log, and replays what is committed. */
export class MetadataLog {
  #replica: Replica
  readonly #replay: ApplyMetadata
  readonly #clock: Clock
  #last: Promise<unknown> = Promise.resolve()
  /** The first offset that is not replayed yet. */
  #replayedEnd = 0
  #isReplaying = false
  /** The time that decisions have taken since the queue of changes last yielded. */
  #decidingMs = 0
  #own: OwnChange | undefined
  #waiting: { end: number; promise: PromiseWithResolvers<void> }[] = []
  /** Called if a committed record cannot be replayed. This broker must not continue then. */
  onFailure: (error: Error) => void = () => {}
  /** Returns the changes with which the next batch must begin, whatever else it has. */
  preamble: () => readonly MetadataChange[] = () => []
  /**
   * Totals since startup, for metrics. `commitMs` is the total time in milliseconds until batches were
   * durable, and `commitMsMax` is the longest time for one batch.
   */
  readonly counters = { records: 0, commits: 0, commitMs: 0, commitMsMax: 0 }

  constructor(replica: Replica, replay: ApplyMetadata, clock: Clock) {
    this.#replica = replica
    this.#replay = replay
    this.#clock = clock
  }

  get replica(): Replica {
    return this.#replica
  }

  get term(): number {
    return this.#replica.term
  }

  get endOffset(): number {
    return this.#replica.log.endOffset
  }

  get highWatermark(): number {
    return this.#replica.log.committedEnd
  }

  /** End of what this broker has replayed. */
  get replayedEnd(): number {
    return this.#replayedEnd
  }

  /** Whether the log contains a record that another broker, or an earlier run, has seen at this place. */
  includes({ term, offset }: OffsetAndEpoch): boolean {
    const { startOffset, epochs } = this.#replica.log
    return offset < startOffset || (offset < this.#replayedEnd && epochs.epochAt(offset) === term)
  }

  /**
   * Replays what is known to be committed, and from now on everything that is committed later. Returns the
   * ids of all topics in the log, even of deleted ones. Throws if the log is damaged, because the broker
   * cannot serve anything without its metadata.
   *
   * `followedTo` is the newest record that this broker has followed before. So it was committed, even if that
   * is not stored with the log.
   */
  async load(followedTo = -1): Promise<ReadonlySet<string>> {
    const topicIds = new Set<string>()
    const { log } = this.#replica
    if (log.damage) throw log.damage
    this.#replayedEnd = log.startOffset
    const note = (changes: readonly MetadataChange[]) => {
      for (const change of changes) if (change.type === 'topic') topicIds.add(change.topicId)
    }
    await this.#replayAll(note, Math.min(followedTo + 1, log.durableEnd))
    this.follow(this.#replica)
    return topicIds
  }

  /** Replays what a replica commits from now on. A new replica gets again what is replayed already. */
  follow(replica: Replica): void {
    this.#replica = replica
    replica.log.onAdvance = () => {
      if (!this.#isReplaying) this.#replayAll().catch(error => this.onFailure(error))
    }
  }

  /** Resolves when this broker has replayed the log up to `end`. */
  async whenReplayed(end: number): Promise<void> {
    if (this.#replayedEnd >= end) return
    const promise = Promise.withResolvers<void>()
    this.#waiting.push({ end, promise })
    await promise.promise
  }

  /**
   * Calls `decide` after all earlier changes have taken effect, and appends the changes that it returns.
   * Resolves when these changes have taken effect. Rejects with the error that `decide` throws, or if this
   * broker is not the controller.
   */
  async change<T>(decide: () => { changes: readonly MetadataChange[]; result: T }): Promise<T> {
    const turn = this.#last.then(async () => {
      // Changes that are refused or only validated never wait for the disk, so thousands could share a turn.
      if (this.#decidingMs > DECIDING_MS_MAX) {
        this.#decidingMs = 0
        await nextTurn(this.#clock)
      }
      this.requireController()
      // A new controller may have committed changes of its predecessor that it has not replayed yet.
      await this.whenReplayed(this.highWatermark)
      const { changes, result } = this.#timed(decide)
      const appended = changes.length > 0 ? this.#append(changes).catch(refuseAsController) : undefined
      return { result, applied: await appended }
    })
    this.#last = turn.catch(() => {})
    const { result, applied } = await turn
    await applied?.done
    return result
  }

  #timed<T>(decide: () => T): T {
    const beganMs = this.#clock.mono()
    try {
      return decide()
    } finally {
      this.#decidingMs += this.#clock.mono() - beganMs
    }
  }

  /** Throws NOT_CONTROLLER unless this broker is the controller. */
  requireController(): void {
    if (this.#replica.isServing) return
    this.#replica.log.requireUsable()
    throw notController()
  }

  /** Appends changes, and waits until they are replayed. What follows from them may still be in progress. */
  async #append(decided: readonly MetadataChange[]): Promise<{ done: Promise<void> | undefined }> {
    const changes = this.preamble().concat(decided)
    const timestamp = this.#clock.wall()
    const records = changes.map(change => ({ ...encodeMetadataChange(change), timestamp }))
    const { baseOffset, flight } = this.#replica.append(buildBatch(records))
    const own: OwnChange = { baseOffset, term: this.#replica.term, changes, applied: undefined }
    this.#own = own
    const begun = this.#clock.mono()
    await flight.committed
    this.#count(records.length, this.#clock.mono() - begun)
    await this.whenReplayed(baseOffset + records.length)
    return { done: own.applied }
  }

  /** Replays everything that is committed, and at least the records below `knownEnd`. */
  async #replayAll(
    note: (changes: readonly MetadataChange[]) => void = () => {},
    knownEnd = 0,
  ): Promise<void> {
    const { log } = this.#replica
    const end = () => Math.max(log.committedEnd, knownEnd)
    assert(!this.#isReplaying, 'one replay runs at a time')
    this.#isReplaying = true
    try {
      while (this.#replayedEnd < end()) {
        const slice = await log.read(this.#replayedEnd, READ_BYTES, end(), true)
        for (const part of slice.parts) {
          for (let at = 0; at < part.length; at += batchBytesOf(part, at)) this.#replayBatch(part, at, note)
        }
        for (const ref of slice.refs) ref.release()
        if (slice.nextOffset === this.#replayedEnd) break
        assert(slice.nextOffset > this.#replayedEnd, 'the replay never goes back')
        this.#replayedEnd = slice.nextOffset
        this.#wake()
      }
    } catch (error) {
      if (!log.isClosed) throw error // otherwise, a new replica takes its place
    } finally {
      this.#isReplaying = false
    }
  }

  #replayBatch(part: Buffer, at: number, note: (changes: readonly MetadataChange[]) => void): void {
    const place = placeOf(part, at)
    const own = this.#own
    const isOwn = own?.baseOffset === baseOffsetOf(part, at) && own.term === place.term
    const changes = isOwn ? own.changes : changesOf(part, at)
    note(changes)
    const applied = this.#replay(changes, place)
    applied?.catch(() => {}) // if nobody waits for it, `Replay` has logged the error
    if (isOwn) own.applied = applied
  }

  #wake(): void {
    const isDone = ({ end }: { end: number }) => end <= this.#replayedEnd
    if (!this.#waiting.some(isDone)) return
    for (const one of this.#waiting) if (isDone(one)) one.promise.resolve()
    this.#waiting = this.#waiting.filter(one => !isDone(one))
  }

  #count(records: number, ms: number): void {
    this.counters.records += records
    this.counters.commits++
    this.counters.commitMs += ms
    this.counters.commitMsMax = Math.max(this.counters.commitMsMax, ms)
  }
}

/** Reads all batches of a metadata log that no replica uses, committed or not. Throws if it is damaged. */
export async function readChanges(
  log: PartitionLog,
  visit: (...batch: Parameters<ApplyMetadata>) => void,
): Promise<void> {
  if (log.damage) throw log.damage
  for (let offset = log.startOffset; offset < log.durableEnd;) {
    const { parts, refs, nextOffset } = await log.read(offset, READ_BYTES, log.durableEnd, true)
    for (const part of parts)
      for (let at = 0; at < part.length; at += batchBytesOf(part, at))
        visit(changesOf(part, at), placeOf(part, at))
    for (const ref of refs) ref.release()
    if (nextOffset === offset) return
    offset = nextOffset
  }
}

function changesOf(part: Buffer, at: number): MetadataChange[] {
  return readRecords(part, at)
    .filter(({ key }) => key !== null)
    .map(({ key, value }) => decodeMetadataChange(key!, value))
}

function placeOf(part: Buffer, at: number): OffsetAndEpoch {
  return { term: leaderEpochOf(part, at), offset: lastOffsetOf(part, at) }
}

/** Throws an error of the log in the words of the controller, who leads it. */
function refuseAsController(error: unknown): never {
  throw errorCodeOf(error) === ErrorCode.NOT_LEADER_OR_FOLLOWER ? notController() : error
}

function notController(): KafkaError {
  return new KafkaError('NOT_CONTROLLER', 'this broker is not the controller')
}
