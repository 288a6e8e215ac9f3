/**
 * Implements `ReplicatedLog` with a partition. If another broker leads it, requests are sent there.
 *
 * With the committed end in a response, this broker can apply the records at once. It would otherwise hear of
 * it with the leader's next append, for which a quiet log waits long.
 *
 * Invariant: an append is sent again only if it was certainly not carried out.
 */
import type { Clock } from '../base/clock.ts'
import { type LeaderRouter, retryAtLeader } from '../cluster/leader-router.ts'
import { skipLostOffsets } from '../cluster/partitions/offset-jump.ts'
import type { Partition } from '../cluster/partitions/partition.ts'
import { NotAppliedError, rethrowAsNotApplied } from '../protocol/call-error.ts'
import { KafkaError } from '../protocol/errors.ts'
import type { KeyedRecord } from '../protocol/logged-entry.ts'
import {
  bytesCodec,
  type PeerCodec,
  type PeerMethod,
  peerMethod,
  schemaCodec,
} from '../protocol/peer-method.ts'
import { buildBatch } from '../protocol/record.ts'
import { bool, int32, int64 } from '../protocol/schema.ts'
import { readCommittedRecords } from './committed-records.ts'
import { LogReplay, type LogReplayOptions } from './log-replay.ts'
import type { CommittedPart, ReplayHandle, ReplicatedLog } from './replicated-log.ts'

/** The leader's term, and the end of what is committed. */
interface Committed {
  readonly term: number
  readonly end: number
}

const committedCodec: PeerCodec<Committed> = schemaCodec({ term: int32, end: int64 })
export const replicatedAppendMethod = peerMethod('replicated-log.append', {
  input: bytesCodec,
  output: committedCodec,
})
const readIndexMethod = peerMethod('replicated-log.readIndex', {
  input: schemaCodec({ byLease: bool }),
  output: committedCodec,
  idempotency: 'read-only',
})
const queryMethod = peerMethod('replicated-log.query', {
  input: bytesCodec,
  output: bytesCodec,
  idempotency: 'read-only',
})

const TIMEOUT_MS = 5_000
/**
 * Time that the last try has at least. It ends before the key-value store tells its client that the time is
 * up, so that no command is still on its way then.
 */
const LAST_TRY_MS = 1_500
/** Time after which the followers hear of a commit at the latest, so that their watchers do. */
const TELL_MS = 10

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
  readonly leaders: Pick<LeaderRouter, 'callOnce'>
}

export class PartitionReplicatedLog implements ReplicatedLog {
  readonly incarnation: string
  /** For what only some owners need, such as transactions. */
  readonly partition: Partition
  readonly #options: PartitionReplicatedLogOptions
  readonly #watchers: (() => void)[] = []
  readonly #replays: LogReplay[] = []
  readonly #closing = { aborted: false }
  #isTelling = false
  #jumping: Promise<void> | undefined

  constructor(options: PartitionReplicatedLogOptions) {
    this.#options = options
    this.partition = options.partition
    this.incarnation = options.partition.incarnation
  }

  /** Begins to serve the logs of other brokers. `openLog` takes long if the state is being rebuilt. */
  static serve(
    leaders: Pick<LeaderRouter, 'handle'>,
    openLog: (partition: Partition) => Promise<PartitionReplicatedLog>,
  ): void {
    const handle = <Input, Output>(
      method: PeerMethod<Input, Output>,
      serve: (log: PartitionReplicatedLog, input: Input, term: number) => Promise<Output>,
    ) =>
      leaders.handle(method, async (partition, input) => {
        // In a later term than that of its arrival, the sender of a request may have gone on elsewhere.
        const { term } = partition.replica
        return serve(await openLog(partition).catch(rethrowAsNotApplied), input, term)
      })
    handle(replicatedAppendMethod, (log, batch, term) => {
      log.#options.admit?.(batch)
      return log.#serveAppend(batch, term)
    })
    handle(readIndexMethod, (log, input, term) => log.#serveReadIndex(input, term))
    handle(queryMethod, (log, request, term) => log.#serveQuery(request, term))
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
      ? this.#ask(replicatedAppendMethod, batch, this.#serveAppend).then(response =>
          this.#hearCommitted(response),
        )
      : this.partition.appendOwn(batch, term).then(baseOffset => baseOffset + count)
  }

  async readIndex(byLease = false): Promise<number> {
    return this.#hearCommitted(await this.#ask(readIndexMethod, { byLease }, this.#serveReadIndex))
  }

  /**
   * Lets `LeaderDuties.serve` answer a request. That broker has led before and after it has answered. If the
   * leader changes meanwhile, the next one gets the request again.
   */
  callLeader(request: Buffer): Promise<Buffer> {
    return this.#ask(queryMethod, request, this.#serveQuery)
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
    if (replica.jump) throw new NotAppliedError()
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
    this.#closing.aborted = true
    for (const notify of this.#watchers.splice(0)) this.partition.unwatch(notify)
    for (const replay of this.#replays.splice(0)) replay.close()
  }

  #requireRecords(fromOffset: number): void {
    const { log, topic, index } = this.partition
    if (log.startOffset <= fromOffset || log.settings.isCompacted) return
    const text = `${topic}-${index} has lost its records before offset ${log.startOffset}: restore a backup`
    throw new KafkaError('OFFSET_OUT_OF_RANGE', text)
  }

  #watch(notify: () => void): void {
    this.#watchers.push(notify)
    this.partition.watch(notify)
  }

  async #serveAppend(batch: Buffer, term: number): Promise<Committed> {
    if (this.partition.replica.jump) await this.jumpIfDue()
    this.#requireLeading(term)
    await this.partition.appendOwn(batch, term)
    return this.#committed()
  }

  async #serveReadIndex({ byLease }: { byLease: boolean }, term: number): Promise<Committed> {
    if (this.partition.replica.jump) await this.jumpIfDue()
    this.#requireLeading(term)
    await this.partition.replica.confirm(byLease)
    return this.#committed()
  }

  async #serveQuery(request: Buffer, term: number): Promise<Buffer> {
    if (this.partition.replica.jump) await this.jumpIfDue()
    this.#requireLeading(term)
    const response = await this.#options.serve!(request)
    // A response may take a while. It does not count if the leader has changed meanwhile, even to and fro.
    this.#requireLeading(term)
    await this.partition.replica.confirm()
    return response
  }

  #requireLeading(term: number): void {
    if (!this.isLeading || this.term !== term) throw new NotAppliedError()
  }

  #committed(): Committed {
    const { term, majorityEnd } = this.partition.replica
    return { term, end: majorityEnd }
  }

  /** Takes in what `#committed` has returned, on this broker or on another one. Returns the end. */
  #hearCommitted({ term, end }: Committed): number {
    this.partition.replica.heardCommitted(term, end)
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

  /** Calls the leader. On this broker, `serve` runs directly, because the machine may still be opening. */
  #ask<Input, Output>(
    method: PeerMethod<Input, Output>,
    input: Input,
    serve: (input: Input, term: number) => Promise<Output>,
  ): Promise<Output> {
    const { clock, leaders, partition } = this.#options
    const { topic, topicId, index } = partition
    const { idempotency } = method
    const policy = { subject: `${topic}-${index}`, idempotency, searchMs: TIMEOUT_MS, signal: this.#closing }
    return retryAtLeader(clock, policy, leftMs =>
      this.isLeading
        ? serve.call(this, input, this.term)
        : leaders.callOnce({ topicId, index }, method, input, Math.min(TIMEOUT_MS, leftMs + LAST_TRY_MS)),
    )
  }
}
