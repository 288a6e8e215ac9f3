/**
 * Lets a region of the key-value store use a partition as its log.
 *
 * If another broker leads the partition, commands and questions are sent there. The first byte of such a
 * request says what it is, and the rest is its content.
 *
 * The answer to a command or a read says how far the log is committed, so that this broker can apply that at
 * once. It would otherwise hear of it with the leader's next append, for which a quiet log waits long.
 */
import { type Clock, pause } from '../../base/clock.ts'
import type { Cluster } from '../../cluster/cluster.ts'
import { PeerMethod } from '../../cluster/links/peer-methods.ts'
import type { Partition } from '../../cluster/partitions/partition.ts'
import { identityOf } from '../../cluster/partitions/partitions.ts'
import { isEnd, type LoggedRecord } from '../../coordinator/coordinator-log.ts'
import { KvError } from '../../kv/errors.ts'
import type { LoggedCommand, LogPart, RegionLog } from '../../kv/region/region-log.ts'
import { ErrorCode, errorCodeOf, KafkaError } from '../../protocol/errors.ts'
import { buildBatch } from '../../protocol/record.ts'
import { readUnsigned, writeUnsigned } from '../../storage/int64.ts'
import { readCommitted } from '../../cluster/partitions/committed-records.ts'

const APPEND = 1
const READ_END = 2
const QUESTION = 3
const READ_END_BY_LEASE = 4

/** Errors after which a command was certainly not appended: the broker does not lead, or it starts. */
const NOT_DONE = new Set<number>([ErrorCode.NOT_COORDINATOR, ErrorCode.NOT_CONTROLLER])
/** Errors after which another broker may lead. */
const HAS_OTHER_LEADER = new Set<number>([ErrorCode.NOT_LEADER_OR_FOLLOWER, ErrorCode.REQUEST_TIMED_OUT])
const TIMEOUT_MS = 5_000
/**
 * Time that the last try has at least. It ends before the region tells the client that the time is up, so
 * that no command is still on its way then.
 */
const LAST_TRY_MS = 1_500
const RETRY_MS = 20
/** Time after which the followers hear of a commit at the latest, so that their watchers do. */
const TELL_MS = 10

export interface PartitionRegionLogOptions {
  cluster: Cluster
  partition: Partition
  clock: Clock
  /** Answers a question, because this broker leads the region. */
  answer: (question: Buffer) => Promise<Buffer>
  /** Lets the revision jump, because this broker leads a log that has lost commands. */
  jump?: () => Promise<void>
}

export class PartitionRegionLog implements RegionLog {
  readonly incarnation: string
  readonly #options: PartitionRegionLogOptions
  #isTelling = false
  #jumping: Promise<void> | undefined

  constructor(options: PartitionRegionLogOptions) {
    this.#options = options
    this.incarnation = options.partition.incarnation
    if (options.partition.replica.isReplicated) options.partition.watch(() => this.#tellSoon())
  }

  get startOffset(): number {
    return this.#options.partition.log.startOffset
  }

  get committedEnd(): number {
    return this.#options.partition.log.committedEnd
  }

  get sizeBytes(): number {
    return this.#options.partition.log.sizeBytes
  }

  get isLeading(): boolean {
    return this.#options.partition.replica.isServing
  }

  get term(): number {
    return this.#options.partition.replica.term
  }

  async *read(fromOffset: number): AsyncIterable<LogPart> {
    for await (const { start, end, entries } of readCommitted(this.#options.partition, fromOffset)) {
      const records = entries.filter((entry): entry is LoggedRecord => !isEnd(entry))
      const commands = records.map(({ offset, key, value }) => ({ offset, origin: key, command: value! }))
      yield { start, end, commands }
    }
  }

  watch(notify: () => void): void {
    this.#options.partition.watch(notify)
  }

  async append(commands: readonly Omit<LoggedCommand, 'offset'>[], term?: number): Promise<void> {
    const timestamp = this.#options.clock.wall()
    const batch = buildBatch(commands.map(({ origin: key, command: value }) => ({ key, value, timestamp })))
    // With `await`, the commands would stay in memory beside their copy.
    return term === undefined
      ? this.#askLeader(APPEND, batch).then(answer => void this.#hearCommitted(answer))
      : this.#options.partition.appendOwn(batch, term).then(() => {})
  }

  async trim(offset: number): Promise<void> {
    await this.#options.partition.deleteRecordsBefore(offset)
  }

  async extendTo(offset: number): Promise<boolean> {
    const { partition } = this.#options
    const missing = offset - partition.log.endOffset
    if (missing <= 0) return false
    await partition.appendOwn(buildBatch([], { lastOffset: missing - 1 }), this.term)
    return true
  }

  async findReadEnd(byLease: boolean): Promise<number> {
    return this.#hearCommitted(await this.#askLeader(byLease ? READ_END_BY_LEASE : READ_END, NOTHING))
  }

  ask(question: Buffer): Promise<Buffer> {
    return this.#askLeader(QUESTION, question)
  }

  /**
   * Serves a request of this broker or of another one. Rejects with NOT_COORDINATOR if nothing was done.
   * `term` is that in which the request has arrived. In a later one, its sender may have gone on elsewhere.
   */
  async serve(kind: number, content: Buffer, term = this.term): Promise<Buffer> {
    const { partition, answer } = this.#options
    if (partition.replica.jump) await this.jumpIfDue()
    if (!this.isLeading || this.term !== term) throw new KafkaError('NOT_COORDINATOR')
    if (kind === APPEND) {
      await partition.appendOwn(content, term)
      return this.#committed()
    }
    const answered = kind === QUESTION ? await answer(content) : undefined
    // An answer may take a while. It does not count if the leader has changed meanwhile, even to and fro.
    if (!this.isLeading || partition.replica.term !== term) throw new KafkaError('NOT_COORDINATOR')
    await partition.replica.confirm(kind === READ_END_BY_LEASE)
    return answered ?? this.#committed()
  }

  /** Resolves when the revision has jumped, if it must. Rejects with NOT_COORDINATOR if it cannot now. */
  async jumpIfDue(): Promise<void> {
    const { replica } = this.#options.partition
    const due = replica.jump
    if (!due || !this.isLeading) return
    const jump = async () => {
      await this.#options.jump?.()
      if (replica.jump === due) replica.endJump()
    }
    this.#jumping ??= jump().finally(() => {
      this.#jumping = undefined
    })
    await this.#jumping.catch(() => {})
    if (replica.jump) throw new KafkaError('NOT_COORDINATOR')
  }

  /** Returns the term, and the end of what is committed. */
  #committed(): Buffer {
    const { replica } = this.#options.partition
    const answer = Buffer.allocUnsafe(12)
    answer.writeUInt32BE(replica.term)
    writeUnsigned(answer, replica.majorityEnd, 4)
    return answer
  }

  /** Takes in what `#committed` has returned, on this broker or on another one. Returns the end. */
  #hearCommitted(answer: Buffer): number {
    const end = readUnsigned(answer, 4)
    this.#options.partition.replica.heardCommitted(answer.readUInt32BE(0), end)
    return end
  }

  /** Tells the followers what is committed, if the next append does not come soon. */
  #tellSoon(): void {
    if (this.#isTelling || !this.isLeading) return
    this.#isTelling = true
    const tell = () => {
      this.#isTelling = false
      this.#options.partition.replica.followers?.tellCommitted()
    }
    this.#options.clock.after(TELL_MS, tell, 'kv-commits')
  }

  /** Sends a request to the leader. While there is none, tries again for some seconds. */
  async #askLeader(kind: number, content: Buffer): Promise<Buffer> {
    const { clock } = this.#options
    const deadline = clock.mono() + TIMEOUT_MS
    while (clock.mono() < deadline) {
      const timeoutMs = Math.min(TIMEOUT_MS, deadline + LAST_TRY_MS - clock.mono())
      try {
        return await (this.isLeading ? this.serve(kind, content) : this.#askOther(kind, content, timeoutMs))
      } catch (error) {
        const code = errorCodeOf(error)
        // Only a command must not be repeated if it may have been carried out.
        const mayRepeat = NOT_DONE.has(code) || (kind !== APPEND && HAS_OTHER_LEADER.has(code))
        if (!mayRepeat) throw new KvError(nameOf(code))
        await pause(clock, RETRY_MS, 'kv-leader')
      }
    }
    throw new KvError('NO_LEADER')
  }

  #askOther(kind: number, content: Buffer, timeoutMs: number): Promise<Buffer> {
    const { cluster, partition } = this.#options
    const topic = cluster.metadata.findTopicById(partition.topicId)
    const leader = topic && cluster.quorum?.replicas.leaders.find(identityOf(topic, partition.index))
    if (!leader || leader.nodeId === cluster.nodeId) throw new KafkaError('NOT_COORDINATOR')
    const body = Buffer.concat([Buffer.of(kind), content])
    return cluster.peers.call(leader.nodeId, PeerMethod.CALL_KV_LEADER, body, timeoutMs)
  }
}

const NOTHING = Buffer.alloc(0)

function nameOf(code: number) {
  if (code === ErrorCode.REQUEST_TIMED_OUT) return 'TIMED_OUT'
  if (code === ErrorCode.MESSAGE_TOO_LARGE) return 'REQUEST_TOO_LARGE'
  return code === ErrorCode.KAFKA_STORAGE_ERROR ? 'NO_SPACE' : 'LEADER_CHANGED'
}
