/**
 * Reads one partition of a schedule topic: its committed records into a table, and the content of single
 * jobs. It fetches only when it is asked to, so the table never changes while the caller works with it.
 *
 * Behind a new connection, the partition may have lost records that the table has, through a restore or an
 * unclean election. So the log then checks that its last batch is still there. If not, it empties the table,
 * and throws a retriable error. After any error, the caller can go on with the same log.
 */
import { errorMessageOf } from '../../../base/built-ins.ts'
import { KafkaError } from '../../../protocol/errors.ts'
import { Fetch } from '../../../protocol/messages/fetch.ts'
import type { BatchRecord } from '../../../protocol/record.ts'
import { baseOffsetOf, batchPositions, crcOf } from '../../../protocol/record-batch.ts'
import type { DecodedResponseOf } from '../../../protocol/schema.ts'
import type { BrokerConnection } from '../../broker-connection.ts'
import { topicErrorOf } from '../../error-response.ts'
import { readFetched } from '../../fetched-records.ts'
import type { KafkaClient } from '../../kafka-client.ts'
import { type LeaderOutcome, sendToLeaders } from '../../leader-requests.ts'
import { isolationLevel, type OffsetBounds, readBounds } from '../../offsets.ts'
import { topicPartitionKey } from '../../topic-partition.ts'
import { parseScheduleEvent } from './schedule-record.ts'
import { type RecordPlace, ScheduleTable } from './schedule-table.ts'
import { scheduleTopicOf } from './schedule-topic.ts'

type Fetched = Pick<
  DecodedResponseOf<typeof Fetch>['responses'][number]['partitions'][number],
  'records' | 'abortedTransactions' | 'logStartOffset' | 'highWatermark'
>

/** Where a response has come from. */
interface Source {
  readonly connection: BrokerConnection
  readonly topicId: string
}

interface BatchIdentity {
  readonly offset: number
  readonly crc: number
}

/** The time after which the coordinator aborts the transaction of a worker that has died. */
export const TRANSACTION_TIMEOUT_MS = 15_000
/** Kafka looks for expired transactions every ten seconds. */
const STALL_MS = TRANSACTION_TIMEOUT_MS + 15_000
/** Replaying this much takes a few milliseconds. The worker's jobs share the event loop. */
const REPLAY_BYTES = 256 << 10
const CATCH_UP_WAIT_MS = 500
/** Jobs that are at most this many offsets apart are read with one request. */
const NEIGHBOUR_OFFSETS = 32

export class ScheduleLog {
  /** The topic of the queue. */
  readonly queue: string
  readonly topic: string
  readonly partition: number
  table = new ScheduleTable()
  readonly #client: KafkaClient
  readonly #unreadable: (error: Error) => void
  #source: Source | undefined
  #lastBatch: BatchIdentity | undefined
  #hasReported = false
  #position = 0
  #startOffset = 0

  /**
   * The client must know the schedule topic before the first read. `unreadable` is called for the first
   * record that has another format. Such records stay in the topic.
   */
  constructor(client: KafkaClient, queue: string, partition: number, unreadable: (error: Error) => void) {
    this.#client = client
    this.queue = queue
    this.topic = scheduleTopicOf(queue)
    this.partition = partition
    this.#unreadable = unreadable
  }

  /** Forgets all that was read, and returns the error to throw. */
  startOver(reason: string): KafkaError {
    this.table = new ScheduleTable()
    this.#lastBatch = undefined
    this.#position = this.#startOffset = 0
    return new KafkaError('OFFSET_NOT_AVAILABLE', `rereading ${this.topic}-${this.partition}: ${reason}`)
  }

  /** Replays every record that was acknowledged before the call. Waits for open transactions to end. */
  async catchUp(): Promise<void> {
    const { clock } = this.#client
    const endOffset = await this.poll(0)
    for (let movedMs = clock.mono(); this.#position < endOffset;) {
      const before = this.#position
      await this.poll(CATCH_UP_WAIT_MS)
      if (this.#position > before) movedMs = clock.mono()
      else if (clock.mono() - movedMs > STALL_MS) {
        const remedy = 'check whether it is hanging with loggerhead transaction find-hanging'
        throw new Error(`a transaction has been open at ${this.#place(before)} for too long: ${remedy}`)
      }
    }
  }

  /** Replays some new records, and waits up to `waitMs` if there are none. Returns the high watermark. */
  async poll(waitMs: number): Promise<number> {
    const fetched = await this.#fetch(this.#position, REPLAY_BYTES, waitMs)
    const { logStartOffset, records: bytes, abortedTransactions } = fetched
    if (logStartOffset > this.#startOffset) this.table.dropBefore(logStartOffset)
    this.#startOffset = logStartOffset
    this.#position = Math.max(this.#position, logStartOffset)
    if (bytes?.length)
      for await (const { records, nextOffset } of readFetched(
        bytes,
        this.#position,
        abortedTransactions ?? [],
      )) {
        for (const record of records) this.#replay(record)
        this.#position = nextOffset
        this.#lastBatch = batchesIn(bytes).findLast(({ offset }) => offset < nextOffset) ?? this.#lastBatch
      }
    return fetched.highWatermark
  }

  /** Returns the records of jobs, by offset. It lacks those that were deleted or compacted away. */
  async read(jobs: readonly RecordPlace[]): Promise<Map<number, BatchRecord>> {
    const runs: RecordPlace[][] = []
    for (const job of jobs.toSorted((a, b) => a.offset - b.offset)) {
      const run = runs.at(-1)
      if (run && job.offset - run.at(-1)!.offset <= NEIGHBOUR_OFFSETS) run.push(job)
      else runs.push([job])
    }
    const found = new Map<number, BatchRecord>()
    const reads = runs.map(run => this.#readRun(run, found))
    // A read that outlives this call could empty the table in the middle of a replay.
    await Promise.allSettled(reads)
    await Promise.all(reads)
    return found
  }

  async #readRun(run: readonly RecordPlace[], found: Map<number, BatchRecord>): Promise<void> {
    for (let left = run; left.length > 0;) {
      const [wanted, { offset }] = [new Set(left.map(job => job.offset)), left[0]!]
      // A broker returns at least one batch, however small the limit.
      const maxBytes = left.reduce((sum, job) => sum + job.bytes, 0)
      const { records: bytes, logStartOffset } = await this.#fetch(offset, maxBytes, 0)
      let readTo = Math.max(offset + 1, logStartOffset)
      if (bytes?.length)
        for await (const { records, nextOffset } of readFetched(bytes, offset)) {
          for (const record of records) if (wanted.has(record.offset)) found.set(record.offset, record)
          readTo = nextOffset
        }
      left = left.filter(job => job.offset >= readTo)
    }
  }

  #replay(record: BatchRecord): void {
    try {
      const event = parseScheduleEvent(record)
      if (event) this.table.apply(event, record.offset, record.timestamp)
    } catch (error) {
      const text = `skipped ${this.#place(record.offset)}: ${errorMessageOf(error)}`
      if (!this.#hasReported)
        this.#unreadable(new Error(`${text}. Further unreadable records are skipped silently`))
      this.#hasReported = true
    }
  }

  #place(offset: number): string {
    return `${this.topic}-${this.partition}@${offset}`
  }

  /** An offset before the start of the partition gets a response without records. */
  async #fetch(offset: number, maxBytes: number, waitMs: number): Promise<Fetched> {
    const { source, fetched } = await this.#fetchFromLeader(offset, maxBytes, waitMs)
    const known = this.#source
    if (source.connection === known?.connection && source.topicId === known.topicId) return fetched
    const last = this.#lastBatch
    if (last) {
      const again = await this.#fetchFromLeader(last.offset, 1, 0)
      if (again.source.connection !== source.connection)
        throw new KafkaError('NETWORK_EXCEPTION', `the connection to the leader of ${this.topic} was lost`)
      const [found] = batchesIn(again.fetched.records)
      if (source.topicId !== known?.topicId || found?.offset !== last.offset || found.crc !== last.crc)
        throw this.startOver(`offset ${last.offset} has changed`)
    }
    this.#source = source
    return fetched
  }

  async #fetchFromLeader(offset: number, maxBytes: number, waitMs: number) {
    let source!: Source
    const ask = async (connection: BrokerConnection) => {
      source = { connection, topicId: this.#client.view.topicIdOf(this.topic) }
      // A new source must be checked at once.
      const maxWaitMs = connection === this.#source?.connection ? waitMs : 0
      return new Map([[topicPartitionKey(this), await this.#fetchOnce(source, offset, maxBytes, maxWaitMs)]])
    }
    const [outcome] = await sendToLeaders(this.#client, [this], ask, { trustsView: true })
    if (!(outcome instanceof KafkaError)) return { source, fetched: outcome! }
    if (outcome.error !== 'OFFSET_OUT_OF_RANGE') throw outcome
    const [{ start, end }] = (await readBounds(this.#client, [this])) as [OffsetBounds]
    if (offset >= start) throw this.startOver(`offset ${offset} is beyond the end of the partition`)
    const fetched: Fetched = {
      logStartOffset: start,
      highWatermark: end,
      records: null,
      abortedTransactions: null,
    }
    return { source, fetched }
  }

  async #fetchOnce(
    { connection, topicId }: Source,
    fetchOffset: number,
    maxBytes: number,
    maxWaitMs: number,
  ): Promise<LeaderOutcome<Fetched>> {
    const { topic, partition } = this
    const { view, timeoutMs } = this.#client
    const currentLeaderEpoch = view.findPartition(topic, partition)?.leaderEpoch ?? -1
    const partitions = [{ partition, currentLeaderEpoch, fetchOffset, partitionMaxBytes: maxBytes }]
    const request = {
      maxWaitMs,
      minBytes: 1,
      maxBytes,
      isolationLevel: isolationLevel('read-committed'),
      topics: [{ topic, topicId, partitions }],
    }
    const response = await connection.request(Fetch, request, { timeoutMs: maxWaitMs + timeoutMs })
    const fetched = response.responses[0]?.partitions[0]
    const error = topicErrorOf(topic, response.errorCode || (fetched?.errorCode ?? 0))
    // The leader of a new topic may not know it yet. If it is really gone, the next metadata say so.
    if (error?.error === 'UNKNOWN_TOPIC_ID') return new KafkaError('NOT_LEADER_OR_FOLLOWER', error.message)
    return error ?? fetched ?? new KafkaError('THROTTLING_QUOTA_EXCEEDED', `a quota is throttling ${topic}`)
  }
}

function batchesIn(bytes: Buffer | null): BatchIdentity[] {
  if (!bytes) return []
  return Array.from(batchPositions(bytes), at => ({ offset: baseOffsetOf(bytes, at), crc: crcOf(bytes, at) }))
}
