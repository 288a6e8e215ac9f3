/**
 * Reads one topic for one caller. It fetches batches, and hands them unopened to a thread.
 *
 * Invariants:
 * - It joins no group and commits nothing. Only writes fill the tail cache, so no read displaces it.
 * - At most two readers of a broker hold fetched batches at a time. The others wait for their turn, and none
 *   keeps its turn while it waits for its browser, or for a leader that is slow.
 * - A leader that does not answer makes only its own partitions fail.
 * - Committed batches are asked for only below an end that a leader has reported. So a leader that has none
 *   there is behind, and never ends the read.
 */

import { waitAtMost, withTimeout } from '../../../base/clock.ts'
import { HttpError } from '../../../base/http/http.ts'
import { Semaphore } from '../../../base/semaphore.ts'
import type { Thread } from '../../../base/thread.ts'
import type { BrokerConnection, RequestOptions } from '../../../client/broker-connection.ts'
import { ConnectionError } from '../../../client/connection-error.ts'
import { topicErrorOf } from '../../../client/error-response.ts'
import type { KafkaClient } from '../../../client/kafka-client.ts'
import { type LeaderOutcome, sendToLeaders } from '../../../client/leader-requests.ts'
import {
  findOffsets,
  type Isolation,
  isolationLevel,
  OffsetSpec,
  requireOffsets,
} from '../../../client/offsets.ts'
import type { DecodingJob, SchemaName } from '../../../client/records/record-codec.ts'
import type { ScanChunk, ScanFilter } from '../../../client/records/record-scan.ts'
import type { SkipJob, SkippedRecords } from '../../../client/records/record-skip.ts'
import { type RecordTask, skipTask } from '../../../client/records/tasks.ts'
import { topicPartitionKey } from '../../../client/topic-partition.ts'
import { ErrorCode, KafkaError } from '../../../protocol/errors.ts'
import { Fetch } from '../../../protocol/messages/fetch.ts'
import { lengthOf, type SchemaLookup } from '../../../schemas/tasks.ts'
import { apiError, apiFailureOf } from '../../api/failure.ts'
import { SchemaRegistry } from '../../registry/contract.ts'
import type { ServiceHost } from '../../service.ts'
import type { ConsoleCall } from '../route.ts'

/** The bytes of one Fetch request. The event loop copies them in less than 5 ms. */
export const FETCH_BYTES_MAX = 2 << 20
const READERS_MAX = 2
/**
 * The buffers for responses that are kept, and shared with the thread. V8 collects its whole heap after every
 * 64 MB of new ones.
 */
const SPARE_MAX = 6
const SPARE_BYTES = FETCH_BYTES_MAX + (64 << 10)
const OFFSETS_TIMEOUT_MS = 3_000
const FETCH_TIMEOUT_MS = 8_000
/** A reader whose leader is frozen, or throttles it, gives up its turn after this time. */
const SLOW_LEADER_MS = 250
/** Each task gets a copy of all schemas that its reader has met. */
const SCHEMAS_MAX = 200
const SCHEMA_BYTES_MAX = 4 << 20

export interface ChunkRequest {
  readonly partition: number
  readonly offset: number
  readonly bytesMax: number
}

export interface FetchedChunk extends Pick<ScanChunk, 'bytes' | 'aborted'> {
  /** The offset at which to go on if there are no bytes. It is the wanted one if its batch did not fit. */
  readonly nextOffset: number
}

/** The parts that all readers of a broker share. */
class Shared {
  readonly thread: Thread
  readonly turns = new Semaphore(READERS_MAX)
  readonly spare: Buffer[] = []

  constructor(host: ServiceHost) {
    this.thread = host.openThread()
  }

  close(): void {
    this.thread.close()
  }
}

export class TopicScanner {
  readonly topic: string
  readonly topicId: string
  readonly partitionCount: number
  readonly #call: ConsoleCall
  readonly #client: KafkaClient
  readonly #schemas: DecodingJob['schemas'][number][] = []
  /** The partitions in which `skip` has failed. It would probably do all their work twice. */
  readonly #onlyFetched = new Set<number>()
  #schemaBytes = 0

  private constructor(call: ConsoleCall, client: KafkaClient, topic: string) {
    this.#call = call
    this.#client = client
    this.topic = topic
    this.topicId = client.view.topicIdOf(topic)
    this.partitionCount = client.view.topics.get(topic)!.partitions.length
  }

  /** Throws if the topic is missing. Its partitions need no leaders. */
  static async open(call: ConsoleCall, topic: string): Promise<TopicScanner> {
    const client = await call.client()
    const [found] = await client.refresh([topic])
    const error = topicErrorOf(topic, found?.errorCode ?? ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
    if (error) throw error
    return new TopicScanner(call, client, topic)
  }

  /** Returns one partition or all. Throws if it does not exist. */
  partitions(only: number | undefined): number[] {
    if (only === undefined) return Array.from({ length: this.partitionCount }, (_, partition) => partition)
    if (only < this.partitionCount) return [only]
    throw new KafkaError('UNKNOWN_TOPIC_OR_PARTITION', `topic ${this.topic} has no partition ${only}`)
  }

  inTurn<Result>(work: () => Promise<Result>): Promise<Result> {
    return this.#call.singleton(Shared).turns.run(() => {
      this.#call.signal.throwIfAborted()
      return work()
    })
  }

  offsets(partitions: readonly number[], timestamp: number, isolation?: Isolation) {
    const questions = partitions.map(partition => ({ topic: this.topic, partition }))
    // To find a time, the leader reads records, which may be in its bucket.
    return this.#askEachLeader(questions, timestamp < 0 ? OFFSETS_TIMEOUT_MS : FETCH_TIMEOUT_MS, some =>
      findOffsets(this.#client, some, timestamp, isolation),
    )
  }

  /** Fetches committed batches in one turn, and lends them to `use`. Their memory is then used again. */
  lend(
    wanted: readonly ChunkRequest[],
    use: (answers: Map<number, LeaderOutcome<FetchedChunk>>) => Promise<void>,
  ): Promise<void> {
    const { spare } = this.#call.singleton(Shared)
    const taken: Buffer[] = []
    const allocate = (bytes: number) => {
      if (bytes < SPARE_BYTES / 16 || bytes > SPARE_BYTES || taken.length === SPARE_MAX)
        return Buffer.allocUnsafeSlow(bytes)
      taken.push(spare.pop() ?? Buffer.from(new SharedArrayBuffer(SPARE_BYTES)))
      return taken.at(-1)!.subarray(0, bytes)
    }
    const fetch = () => this.#fetch(wanted, 'read-committed', allocate)
    return this.#fetchInTurn(fetch, async answers => {
      await use(answers)
      // After a timeout, a response may still be arriving in its buffer.
      if (answers.values().some(answer => answer instanceof KafkaError)) return
      spare.push(...taken.slice(0, SPARE_MAX - spare.length))
    })
  }

  /** Passes over records that do not match, in this broker's replica. Undefined if they must be fetched. */
  async skip(job: Omit<SkipJob, 'extent'>): Promise<SkippedRecords | undefined> {
    const { partition, from } = job
    if (this.#onlyFetched.has(partition)) return undefined
    const { host, principal } = this.#call
    const extent = await host.topics.locate(principal, { topicId: this.topicId, partition, offset: from })
    if (!extent) return undefined
    const skipped = await this.inTurn(() => this.run(skipTask, { ...job, extent }))
    if (!skipped) this.#onlyFetched.add(partition)
    return skipped && skipped.nextOffset > from ? skipped : undefined
  }

  /** Runs a task with the schemas that it needs. Refuses the request if the task finds a fault in its job. */
  async run<Job, Output>(task: RecordTask<Job, Output>, job: Omit<Job, 'topic'>): Promise<Output> {
    for (;;) {
      const input = { ...(job as Job), topic: this.topic, schemas: [...this.#schemas] }
      const outcome = await this.#call.singleton(Shared).thread.run(task, input)
      const hasRoom = input.schemas.length < SCHEMAS_MAX && this.#schemaBytes < SCHEMA_BYTES_MAX
      if (outcome.missing.length > 0 && hasRoom) await this.#lookUp(outcome.missing)
      else if (outcome.missing.length > 0 && input.schemas.length < this.#schemas.length) continue
      else if ('fault' in outcome) throw apiError(400, 'INVALID_REQUEST', outcome.fault)
      else return outcome.output
    }
  }

  /** Yields the outputs of a task for a range of a partition, or only for the `offsets` in its job. */
  async *read<Job extends ScanChunk & ScanFilter, Output extends { nextOffset: number }>(
    task: RecordTask<Job, Output>,
    job: Omit<Job, 'topic' | 'bytes' | 'aborted'>,
  ): AsyncGenerator<Output> {
    const { partition, offsets, to } = job as Job
    // A record that is asked for by its offset may be in a transaction that is open or aborted.
    const isolation = offsets ? 'read-uncommitted' : 'read-committed'
    for (let from = (job as Job).from; from < to;) {
      const bytesMax = offsets
        ? Math.min(FETCH_BYTES_MAX, 1 + (offsets.filter(one => one > from).length << 14))
        : FETCH_BYTES_MAX
      const fetch = () => this.#fetch([{ partition, offset: from, bytesMax }], isolation)
      const { output, nextOffset } = await this.#fetchInTurn(fetch, async answers => {
        const fetched = answers.get(partition)!
        if (fetched instanceof KafkaError) throw fetched
        if (fetched.bytes.length === 0) return { nextOffset: fetched.nextOffset }
        const output = await this.run(task, { ...(job as Job), ...fetched, from })
        return { output, nextOffset: output.nextOffset }
      })
      if (output) yield output
      from = offsets ? Math.min(...offsets.filter(one => one >= nextOffset)) : nextOffset
    }
  }

  /** Yields the records at some offsets of a partition, in their order. Those that are gone are left out. */
  async *records<Job extends ScanChunk & ScanFilter, Item>(
    task: RecordTask<Job, { records: Item[]; nextOffset: number }>,
    job: Omit<Job, 'topic' | 'bytes' | 'aborted' | 'from' | 'to'> & { offsets: readonly number[] },
  ): AsyncGenerator<Item> {
    const range = { from: Math.min(...job.offsets), to: Math.max(...job.offsets) + 1 }
    for await (const { records } of this.read(task, { ...(job as unknown as Job), ...range })) yield* records
  }

  async #fetchInTurn<Answers extends object, Result>(
    fetch: () => Promise<Answers>,
    use: (answers: Answers) => Promise<Result>,
  ): Promise<Result> {
    const first = await this.inTurn(async () => {
      const fetching = fetch()
      const waiting = waitAtMost(this.#client.clock, SLOW_LEADER_MS, fetching, 'console')
      const answers = await waiting.catch(() => undefined)
      return answers ? { result: await use(answers) } : { fetching }
    })
    if (!first.fetching) return first.result
    const answers = await first.fetching
    return this.inTurn(() => use(answers))
  }

  async #askEachLeader<Item extends { partition: number }, Answer>(
    items: readonly Item[],
    timeoutMs: number,
    ask: (items: readonly Item[]) => Promise<LeaderOutcome<Answer>[]>,
  ): Promise<Map<number, LeaderOutcome<Answer>>> {
    const { clock, view } = this.#client
    const byLeader = Map.groupBy(
      items,
      ({ partition }) => view.findPartition(this.topic, partition)?.leader ?? -1,
    )
    const outcomes = new Map<number, LeaderOutcome<Answer>>()
    const askOne = async ([leader, some]: [number, Item[]]) => {
      const reason = leader < 0 ? 'there is no leader' : `the leader, broker ${leader}, is not responding`
      const silence = () => new KafkaError('LEADER_NOT_AVAILABLE', reason)
      const asking = leader < 0 ? Promise.reject(silence()) : ask(some)
      const answers = await withTimeout(clock, timeoutMs, asking, silence, 'console').catch(error => {
        if (!(error instanceof KafkaError || error instanceof ConnectionError)) throw error
        return Array<KafkaError>(some.length).fill(silence())
      })
      // Hundreds of readers may time out in the same turn.
      await this.#call.host.backgroundWork.pause()
      for (const [index, { partition }] of some.entries()) outcomes.set(partition, answers[index]!)
    }
    await Promise.all([...byLeader].map(askOne))
    this.#call.signal.throwIfAborted()
    return outcomes
  }

  #fetch(wanted: readonly ChunkRequest[], isolation: Isolation, allocate?: RequestOptions['allocate']) {
    const items = wanted.map(one => ({ ...one, topic: this.topic }))
    return this.#askEachLeader(items, FETCH_TIMEOUT_MS, some =>
      sendToLeaders(
        this.#client,
        some,
        (leader, asked) => this.#fetchFrom(leader, asked, isolation, allocate),
        {
          trustsView: true,
        },
      ),
    )
  }

  async #fetchFrom(
    leader: BrokerConnection,
    wanted: readonly ChunkRequest[],
    isolation: Isolation,
    allocate: RequestOptions['allocate'],
  ) {
    const { topic, topicId } = this
    const partitions = wanted.map(({ partition, offset, bytesMax }) => ({
      partition,
      fetchOffset: offset,
      partitionMaxBytes: bytesMax,
    }))
    const request = {
      maxWaitMs: 0,
      minBytes: 0,
      maxBytes: FETCH_BYTES_MAX,
      isolationLevel: isolationLevel(isolation),
      topics: [{ topic, topicId, partitions }],
    }
    const { errorCode, responses, throttleTimeMs } = await leader.request(Fetch, request, { allocate })
    const parts = new Map(responses[0]?.partitions.map(part => [part.partitionIndex, part]))
    // A leader sends at least one batch of any size, if it has one at hand and the quota allows it.
    const isEmpty = throttleTimeMs === 0 && parts.values().every(({ records }) => !records?.length)
    const outcomes = new Map<string, LeaderOutcome<FetchedChunk>>()
    for (const { partition, offset } of wanted) {
      const part = parts.get(partition)
      const isBeforeEnd = isolation === 'read-committed' || offset < (part?.highWatermark ?? -1)
      // The leader waits for its bucket or an index. With a temporary error, `sendToLeaders` asks again.
      const isLoading = isEmpty && part?.errorCode === 0 && isBeforeEnd
      const code = isLoading ? ErrorCode.OFFSET_NOT_AVAILABLE : (part?.errorCode ?? errorCode)
      const isOutside = code === ErrorCode.OFFSET_OUT_OF_RANGE
      const [start = offset] = isOutside
        ? await requireOffsets(this.#client, [{ topic, partition }], OffsetSpec.START)
        : []
      const mayPass = isOutside && (start > offset || !isBeforeEnd)
      const fetched = {
        bytes: part?.records ?? Buffer.alloc(0),
        aborted: part?.abortedTransactions ?? [],
        nextOffset: start > offset ? start : isOutside || isEmpty ? Infinity : offset,
      }
      outcomes.set(
        topicPartitionKey({ topic, partition }),
        (!mayPass && topicErrorOf(topic, code, `${topic}-${partition} cannot be read`)) || fetched,
      )
    }
    return outcomes
  }

  /** Looks schemas up as the caller. Without the registry, records are still shown as bytes. */
  async #lookUp(names: readonly SchemaName[]): Promise<void> {
    const { host, principal, signal } = this.#call
    for (const [part, some] of Map.groupBy(names, name => name.part)) {
      const ids = some.map(({ id }) => id)
      const find = async () =>
        (await host.use(SchemaRegistry, { principal, signal })).findSources(ids, `${this.topic}-${part}`)
      const late = () => apiError(503, 'UNAVAILABLE', 'the schema registry is not responding')
      const lookups = await withTimeout(host.clock, OFFSETS_TIMEOUT_MS, find(), late, 'console').catch(
        error => {
          if (!(error instanceof HttpError || error instanceof KafkaError)) throw error
          const { message } = apiFailureOf(error, host)
          return ids.map(
            (id): SchemaLookup => ({ fault: `uses schema ${id}, which cannot be read: ${message}` }),
          )
        },
      )
      for (const [index, found] of lookups.entries()) {
        // The tasks of several partitions may miss the same schema.
        if (this.#schemas.some(known => known.part === part && known.id === ids[index])) continue
        if (this.#schemaBytes >= SCHEMA_BYTES_MAX) return
        this.#schemas.push({ part, id: ids[index]!, found })
        this.#schemaBytes += 'fault' in found ? 0 : lengthOf(found)
      }
    }
  }
}
