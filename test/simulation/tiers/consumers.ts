/**
 * The consumers of tiered topics. They send single requests, and compare each response with what the
 * `Witness` has seen.
 *
 * - The records are those of the log, at both isolation levels.
 * - A start never goes back, unless a replaced leader reports it.
 * - OFFSET_OUT_OF_RANGE occurs only below the start.
 */
import { pause } from '../../../src/base/clock.ts'
import { errorOf } from '../../../src/client/error-response.ts'
import { readFetched } from '../../../src/client/fetched-records.ts'
import type { KafkaClient } from '../../../src/client/kafka-client.ts'
import { OffsetSpec } from '../../../src/client/offsets.ts'
import { ErrorCode } from '../../../src/protocol/errors.ts'
import { Fetch } from '../../../src/protocol/messages/fetch.ts'
import { ListOffsets } from '../../../src/protocol/messages/list-offsets.ts'
import type { BatchRecord } from '../../../src/protocol/record.ts'
import type { WorkloadEnvironment } from '../../workloads/environment.ts'
import type { Reading } from './committed-log.ts'
import type { Witness, Witnessed } from './witness.ts'

const TIMEOUT_MS = 5_000
const FETCH_BYTES_MAX = 6_000
const FETCHES_MAX = 6

export class Consumers {
  readonly counts = { recordsFromBucket: 0, abortedInBucket: 0, outOfRange: 0, timestamps: 0 }
  readonly #stage: WorkloadEnvironment
  readonly #witness: Witness
  readonly #fail: (text: string) => void
  /** The highest start that a client has heard of, by the leader epoch from which on it counts. */
  readonly #starts = new Map<Witnessed, Map<number, number>>()

  constructor(stage: WorkloadEnvironment, witness: Witness, fail: (text: string) => void) {
    this.#stage = stage
    this.#witness = witness
    this.#fail = fail
  }

  /** Reads a little from the start of a partition, from a random offset, or from a random time. */
  async sample(client: KafkaClient, seen: Witnessed): Promise<void> {
    const { random } = this.#stage
    const isCommitted = random.below(2) === 0
    if (seen.topic === 'kept' && random.below(4) === 0) return this.#searchTime(client, seen)
    let offset: number | undefined =
      random.below(2) === 0 ? await this.#startOf(client, seen) : random.below(seen.log.endOffset + 1)
    for (let left = random.below(FETCHES_MAX); offset !== undefined && left >= 0; left--)
      offset = (await this.#fetch(client, seen, offset, isCommitted, 1 + random.below(FETCH_BYTES_MAX)))?.to
  }

  /** Reads a quiet partition from its start to its end. Rejects after an error or an empty response. */
  async readAll(client: KafkaClient, seen: Witnessed, isCommitted: boolean): Promise<void> {
    const from = await this.#startOf(client, seen)
    const records: BatchRecord[] = []
    let to = from
    while (to < seen.log.endOffset) {
      const reading = await this.#fetch(client, seen, to, isCommitted, 1 << 20)
      if (!reading || reading.to === to) throw new Error(`${seen.log.name} returns nothing at ${to}`)
      records.push(...reading.records)
      to = reading.to
    }
    const stale =
      isCommitted && seen.log.isCompacted && seen.log.findStaleKey({ from, to, records, isCommitted })
    if (stale) this.#fail(`${seen.log.name}: ${stale}`)
  }

  /** Notes that the partition begins at `start` or later for every leader from `epoch` on. */
  noteStart(seen: Witnessed, epoch: number, start: number): void {
    const starts = this.#starts.get(seen) ?? new Map<number, number>()
    this.#starts.set(seen, starts.set(epoch, Math.max(start, starts.get(epoch) ?? 0)))
  }

  /** Finds the leader. `checkStart` judges the start in the response to a request that is sent now. */
  async #toLeader(client: KafkaClient, seen: Witnessed) {
    await client.refresh([seen.topic])
    const view = client.view.findPartition(seen.topic, seen.index)
    if (!view || view.leader < 0 || client.view.topicIdOf(seen.topic) !== seen.topicId)
      throw new Error(`${seen.log.name} has no leader`)
    const connection = await client.toLeader(view.leader)
    const epoch = view.leaderEpoch
    const known = [...(this.#starts.get(seen) ?? [])].filter(([since]) => since <= epoch)
    const checkStart = (start: number, isCaughtUp = true) => {
      this.#witness.noteOffsets()
      const least = Math.max(0, ...known.map(([, start]) => start))
      const says = `node ${view.leader} says in epoch ${epoch} that ${seen.log.name} begins at ${start}`
      if (isCaughtUp && start < least) this.#fail(`${says}, although ${least} was reported before`)
      if (start > seen.highestStart) this.#fail(`${says}, and not at ${seen.highestStart}`)
      // Without tiering, a leader reports a start before its followers have it.
      if (seen.topic !== 'switched') this.noteStart(seen, epoch, start)
    }
    const deletedBelow = seen.trims.reduce(
      (end, trim) => (trim.epoch <= epoch ? Math.max(end, trim.offset) : end),
      0,
    )
    return { connection, epoch, checkStart, deletedBelow }
  }

  async #listOffset(client: KafkaClient, seen: Witnessed, timestamp: number) {
    const { connection, epoch, checkStart } = await this.#toLeader(client, seen)
    const partitions = [{ partitionIndex: seen.index, currentLeaderEpoch: epoch, timestamp }]
    const request = { replicaId: -1, topics: [{ name: seen.topic, partitions }], timeoutMs: TIMEOUT_MS }
    const { topics } = await connection.request(ListOffsets, request, { timeoutMs: TIMEOUT_MS })
    const { errorCode, offset } = topics[0]!.partitions[0]!
    if (errorCode !== 0) throw errorOf(errorCode)
    return { offset, epoch, checkStart }
  }

  async #startOf(client: KafkaClient, seen: Witnessed): Promise<number> {
    const { offset, checkStart } = await this.#listOffset(client, seen, OffsetSpec.START)
    // The request names no topic id, so another topic with this name may have responded.
    if (seen.topic !== 'recreated') checkStart(offset)
    return offset
  }

  async #searchTime(client: KafkaClient, seen: Witnessed): Promise<void> {
    const { batches, name } = seen.log
    const { timestamp } = batches[this.#stage.random.below(batches.length || 1)] ?? { timestamp: -1 }
    if (timestamp < 0) return
    const first = batches.find(batch => batch.timestamp >= timestamp)!
    const expected = first.records.find(record => record.timestamp >= timestamp)?.offset ?? first.baseOffset
    const { offset, epoch } = await this.#listOffset(client, seen, timestamp)
    this.counts.timestamps++
    if (offset !== expected && !(offset === -1 && epoch < seen.highestEpoch))
      this.#fail(`${name} has the time ${timestamp} at ${expected}, and not at ${offset}`)
  }

  /** Returns undefined if the offset is out of range. */
  async #fetch(client: KafkaClient, seen: Witnessed, from: number, isCommitted: boolean, bytes: number) {
    const { log, topic, topicId, index: partition } = seen
    const { connection, epoch, checkStart, deletedBelow } = await this.#toLeader(client, seen)
    const partitions = [{ partition, currentLeaderEpoch: epoch, fetchOffset: from, partitionMaxBytes: bytes }]
    const limits = { maxWaitMs: 200, minBytes: 1, maxBytes: bytes, isolationLevel: Number(isCommitted) }
    const request = { ...limits, topics: [{ topic, topicId, partitions }] }
    const response = await connection.request(Fetch, request, { timeoutMs: TIMEOUT_MS })
    const result = response.responses[0]?.partitions[0]
    if (result?.errorCode === ErrorCode.OFFSET_OUT_OF_RANGE) return this.#checkRange(seen, from, epoch)
    if (result?.errorCode !== 0) throw errorOf(result?.errorCode ?? response.errorCode)
    // A new leader serves its own disk before it has caught up with the controller.
    checkStart(result.logStartOffset, false)
    const reading = { from, to: from, records: [] as BatchRecord[], isCommitted } satisfies Reading
    const aborted = result.abortedTransactions ?? []
    for await (const { records, nextOffset } of readFetched(
      result.records ?? Buffer.alloc(0),
      from,
      aborted,
    )) {
      reading.records.push(...records)
      reading.to = nextOffset
    }
    if (reading.to === from) return reading
    if (from < deletedBelow) this.#fail(`${log.name} has ${from} again, although it was deleted`)
    // After a restart, the witness reads from the disk, which takes a moment.
    while (log.endOffset < result.highWatermark) await pause(this.#stage.clock, 10)
    const difference = log.findDifference(reading)
    const level = isCommitted ? 'read_committed' : 'read_uncommitted'
    if (difference) this.#fail(`a fetch of ${log.name} at ${from} with ${level}: ${difference}`)
    if (from < seen.localStart) {
      this.counts.recordsFromBucket += reading.records.length
      this.counts.abortedInBucket += aborted.length
    }
    return reading
  }

  #checkRange(seen: Witnessed, offset: number, epoch: number): undefined {
    this.#witness.noteOffsets()
    this.counts.outOfRange++
    const isOfNextLeader = epoch < (seen.log.batchAt(offset - 1)?.epoch ?? Infinity)
    if (offset >= seen.highestStart && !isOfNextLeader)
      this.#fail(`${offset} of ${seen.log.name} is out of range, but the start is ${seen.highestStart}`)
  }
}
