/**
 * Implements `ReplicatedLog` with a partition. If another broker leads it, requests are sent there:
 *
 *     request                              response
 *     1  a batch to append                 term (4 bytes), end of what is committed (8)
 *     2  ReadIndex                         the same
 *     3  a request for the state machine   its response
 *     4  ReadIndex by a read lease         as for 2
 *
 * With the committed end in a response, this broker can apply the records at once. It would otherwise hear of
 * it with the leader's next append, for which a quiet log waits long.
 *
 * Invariant: an append is sent again only if it was certainly not carried out.
 */
import { type Clock, pause } from '../base/clock.ts'
import { skipLostOffsets } from '../cluster/partitions/offset-jump.ts'
import type { Partition } from '../cluster/partitions/partition.ts'
import { errorCodeOf } from '../protocol/error-code-of.ts'
import { ErrorCode, KafkaError } from '../protocol/errors.ts'
import type { KeyedRecord } from '../protocol/logged-entry.ts'
import { buildBatch } from '../protocol/record.ts'
import { readUint64, writeUint64 } from '../storage/int64.ts'
import { readCommittedRecords } from './committed-records.ts'
import { LogReplay, type LogReplayOptions } from './log-replay.ts'
import type { CommittedPart, ReplayHandle, ReplicatedLog } from './replicated-log.ts'

const APPEND = 1
const READ_INDEX = 2
const CALL = 3
const READ_INDEX_BY_LEASE = 4

/** Errors after which a request was certainly not carried out: the broker does not lead, or it starts. */
const NOT_DONE = new Set<number>([ErrorCode.NOT_COORDINATOR, ErrorCode.NOT_CONTROLLER])
/** Errors after which another broker may lead. */
const HAS_OTHER_LEADER = new Set<number>([ErrorCode.NOT_LEADER_OR_FOLLOWER, ErrorCode.REQUEST_TIMED_OUT])
const TIMEOUT_MS = 5_000
/**
 * Time that the last try has at least. It ends before the key-value store tells its client that the time is
 * up, so that no command is still on its way then.
 */
const LAST_TRY_MS = 1_500
const RETRY_MS = 20
/** Time after which the followers hear of a commit at the latest, so that their watchers do. */
const TELL_MS = 10
const NOTHING = Buffer.alloc(0)

/** The work that a state machine does for its log while this broker leads. */
export interface LeaderDuties {
  /** Answers a request of `callLeader`. */
  readonly serve?: (request: Buffer) => Promise<Buffer>
  /** Throws if a batch must not be appended now. */
  readonly admit?: (batch: Buffer) => void
  /** Lets the machine's own counters jump, because the log has lost records. Otherwise its offsets jump. */
  readonly jump?: () => Promise<void>
}

export interface PartitionReplicatedLogOptions extends LeaderDuties {
  readonly partition: Partition
  readonly clock: Clock
  /** Sends a request, in parts, to `serve` on the leader. Throws NOT_COORDINATOR if no other broker leads. */
  readonly askLeader: (request: readonly Buffer[], timeoutMs: number) => Promise<Buffer>
}

export class PartitionReplicatedLog implements ReplicatedLog {
  readonly incarnation: string
  /** For what only some owners need, such as transactions. */
  readonly partition: Partition
  readonly #options: PartitionReplicatedLogOptions
  readonly #watchers: (() => void)[] = []
  readonly #replays: LogReplay[] = []
  #isTelling = false
  #isClosed = false
  #jumping: Promise<void> | undefined

  constructor(options: PartitionReplicatedLogOptions) {
    this.#options = options
    this.partition = options.partition
    this.incarnation = options.partition.incarnation
  }

  get startOffset(): number {
    return this.partition.log.startOffset
  }

  get committedEnd(): number {
    return this.partition.log.committedEnd
  }

  get sizeBytes(): number {
    return this.partition.log.sizeBytes
  }

  get isLeading(): boolean {
    return this.partition.replica.isServing
  }

  get term(): number {
    return this.partition.replica.term
  }

  read(fromOffset: number, partBytes?: number): AsyncIterable<CommittedPart> {
    return readCommittedRecords(this.partition, fromOffset, partBytes)
  }

  watch(notify: () => void): void {
    // All replicas run the same machine. If this one watches, so do the followers.
    if (this.#watchers.length === 0) this.#watch(() => this.#tellSoon())
    this.#watch(notify)
  }

  replay(apply: LogReplayOptions['apply'], fromOffset = 0): ReplayHandle {
    const requireRecords = (offset: number) => this.#requireRecords(offset)
    const replay = new LogReplay({ log: this, apply, fromOffset, requireRecords, clock: this.#options.clock })
    this.#replays.push(replay)
    return replay
  }

  async append(records: readonly KeyedRecord[], term?: number): Promise<number> {
    const timestamp = this.#options.clock.wall()
    const batch = buildBatch(records.map(({ key, value }) => ({ key, value, timestamp })))
    this.#options.admit?.(batch)
    const count = records.length
    // With `await`, the records would stay in memory beside their copy.
    return term === undefined
      ? this.#ask(APPEND, batch).then(response => this.#hearCommitted(response))
      : this.partition.appendOwn(batch, term).then(baseOffset => baseOffset + count)
  }

  async readIndex(byLease = false): Promise<number> {
    return this.#hearCommitted(await this.#ask(byLease ? READ_INDEX_BY_LEASE : READ_INDEX, NOTHING))
  }

  callLeader(request: Buffer): Promise<Buffer> {
    return this.#ask(CALL, request)
  }

  /**
   * Serves a request of another broker. Rejects with NOT_COORDINATOR if nothing was done. `term` is that in
   * which the request has arrived. In a later one, its sender may have gone on elsewhere.
   */
  serve(request: Buffer, term: number): Promise<Buffer> {
    if (request[0] === APPEND) this.#options.admit?.(request.subarray(1))
    return this.#serve(request[0]!, request.subarray(1), term)
  }

  /** Resolves when the leader has jumped, if it must. Rejects with NOT_COORDINATOR if it cannot now. */
  async jumpIfDue(): Promise<void> {
    const { replica } = this.partition
    if (!replica.jump || !this.isLeading) return
    const { jump, clock } = this.#options
    const run = async () => (jump ? this.jumpWith(jump) : skipLostOffsets(replica, clock))
    this.#jumping ??= run().finally(() => {
      this.#jumping = undefined
    })
    await this.#jumping.catch(() => {})
    if (replica.jump) throw new KafkaError('NOT_COORDINATOR')
  }

  /** Calls `jump` if the log has lost records. After it has succeeded, the log counts as whole again. */
  async jumpWith(jump: () => Promise<void>): Promise<void> {
    const { replica } = this.partition
    const due = replica.jump
    if (!due) return
    await jump()
    if (replica.jump === due) replica.endJump()
  }

  /** Ends all watches and replays, and the search for a leader. */
  close(): void {
    this.#isClosed = true
    for (const notify of this.#watchers.splice(0)) this.partition.unwatch(notify)
    for (const replay of this.#replays.splice(0)) replay.close()
  }

  #requireRecords(fromOffset: number): void {
    const { log, topic, index } = this.partition
    if (log.startOffset <= fromOffset || log.settings.isCompacted) return
    const text = `${topic}-${index} has lost its records below offset ${log.startOffset}: restore a backup`
    throw new KafkaError('OFFSET_OUT_OF_RANGE', text)
  }

  #watch(notify: () => void): void {
    this.#watchers.push(notify)
    this.partition.watch(notify)
  }

  async #serve(kind: number, content: Buffer, term: number): Promise<Buffer> {
    const { partition, serve } = this.#options
    if (partition.replica.jump) await this.jumpIfDue()
    this.#requireLeading(term)
    if (kind === APPEND) {
      await partition.appendOwn(content, term)
      return this.#committed()
    }
    if (kind === CALL && !serve) throw new KafkaError('INVALID_REQUEST', 'the state machine has no `serve`')
    const response = kind === CALL ? await serve!(content) : undefined
    // A response may take a while. It does not count if the leader has changed meanwhile, even to and fro.
    this.#requireLeading(term)
    await partition.replica.confirm(kind === READ_INDEX_BY_LEASE)
    return response ?? this.#committed()
  }

  #requireLeading(term: number): void {
    if (!this.isLeading || this.term !== term) throw new KafkaError('NOT_COORDINATOR')
  }

  /** Returns the term, and the end of what is committed. */
  #committed(): Buffer {
    const { replica } = this.partition
    const response = Buffer.allocUnsafe(12)
    response.writeUInt32BE(replica.term)
    writeUint64(response, replica.majorityEnd, 4)
    return response
  }

  /** Takes in what `#committed` has returned, on this broker or on another one. Returns the end. */
  #hearCommitted(response: Buffer): number {
    const end = readUint64(response, 4)
    this.partition.replica.heardCommitted(response.readUInt32BE(0), end)
    return end
  }

  /** Tells the followers what is committed, if the next append does not come soon. */
  #tellSoon(): void {
    if (this.#isTelling || !this.isLeading || !this.partition.replica.isReplicated) return
    this.#isTelling = true
    const tell = () => {
      this.#isTelling = false
      this.partition.replica.followers?.tellCommitted()
    }
    this.#options.clock.after(TELL_MS, tell, 'tell-commits')
  }

  /** Sends a request to the leader. While there is none, tries again for some seconds. */
  async #ask(kind: number, content: Buffer): Promise<Buffer> {
    const { clock, askLeader } = this.#options
    const deadline = clock.mono() + TIMEOUT_MS
    while (clock.mono() < deadline && !this.#isClosed) {
      const timeoutMs = Math.min(TIMEOUT_MS, deadline + LAST_TRY_MS - clock.mono())
      try {
        return await (this.isLeading
          ? this.#serve(kind, content, this.term)
          : askLeader([Buffer.of(kind), content], timeoutMs))
      } catch (error) {
        const code = errorCodeOf(error)
        if (!NOT_DONE.has(code) && (kind === APPEND || !HAS_OTHER_LEADER.has(code))) throw error
        await pause(clock, RETRY_MS, 'await-leader')
      }
    }
    throw new KafkaError(
      'LEADER_NOT_AVAILABLE',
      `${this.partition.topic}-${this.partition.index} has no leader`,
    )
  }
}
