/**
 * Models what a log must contain, for random tests with crashes.
 *
 * A crash may remove batches from the end of the log, but only batches that were not promised to be durable.
 * The model then continues with the remaining batches. The log start offset after a crash must be between the
 * highest one that was acknowledged and the highest one that was requested.
 *
 * In these tests, batches below the log start offset stay on disk, because nothing removes their segments.
 * After a power cut, these batches may end before the log start offset. The log then begins again at the log
 * start offset.
 */
import { expect } from 'vitest'
import { readRecords } from '../../../src/protocol/record.ts'
import { leaderEpochOf, producerIdOf } from '../../../src/protocol/record-batch.ts'
import type { LogIdentity } from '../../../src/storage/journal/journal-entry.ts'
import type { LogSettings } from '../../../src/storage/log/log-settings.ts'
import type { PartitionLog } from '../../../src/storage/log/partition-log.ts'
import { ProducerLimit } from '../../../src/storage/log/producers/producer-limit.ts'
import { ProducerState } from '../../../src/storage/log/producers/producer-state.ts'
import { findLargestTimestamp, findOffsetAtTimestamp } from '../../../src/storage/log/timestamp-search.ts'

/**
 * An appended batch with the header that the log has written. `isAcked` and `isDurable` determine which
 * crashes the batch must survive.
 */
export interface ModelBatch {
  baseOffset: number
  endOffset: number
  bytes: Buffer
  /** Whether the producer has received a response. */
  isAcked: boolean
  /** Whether the batch must survive a power cut. True once the batch is known to be synced to disk. */
  isDurable: boolean
  /** Whether a truncation has begun to remove the batch. After a crash, it may or may not be there. */
  isReplaced: boolean
}

export const PRODUCER_OPTIONS = () => ({ expirationMs: 86_400_000, limit: new ProducerLimit(1_000) })

/** The model of one partition's log. */
export class LogModel {
  readonly identity: LogIdentity
  readonly topic: string
  readonly settings: LogSettings
  readonly directory: number
  batches: ModelBatch[] = []
  /** The highest leader epoch of all batches, including those that a crash has removed. */
  highestEpoch = -1
  /**
   * The highest log start offset that was requested. `startAcked` is the highest one that was acknowledged.
   */
  startAsked = 0
  startAcked = 0
  /**
   * The log start offset, if a power cut has removed the batches just before it. The log then continues at
   * this offset, and has forgotten all producers. Older batches may still be on disk. In all other cases,
   * `anewAt` is 0.
   */
  anewAt = 0
  /** The next sequence number of each idempotent producer, by producer id. */
  sequences = new Map<number, number>()
  /**
   * Whether the partition has other replicas. The test then decides what is committed, and truncates the rest
   * from time to time, as a follower does when the leader changes.
   */
  readonly isShared: boolean
  /** True during a truncation or a restart. Nothing is appended then. */
  isTruncating = false
  /** The offset at which the log is about to begin again. A crash leaves the old log or the new one. */
  restartAt: number | undefined
  /** Number of times that the log has begun again. */
  restarts = 0
  log: PartitionLog | undefined

  constructor(
    identity: LogIdentity,
    topic: string,
    settings: LogSettings,
    directory: number,
    isShared = false,
  ) {
    this.isShared = isShared
    this.identity = identity
    this.topic = topic
    this.settings = settings
    this.directory = directory
  }

  get name(): string {
    return `${this.topic}-${this.identity.partition}`
  }

  get endOffset(): number {
    return Math.max(this.anewAt, this.batches.at(-1)?.endOffset ?? 0)
  }

  /**
   * Returns the number of batches that must survive a crash. A power cut may remove batches that are not
   * durable. `kill -9` may only remove batches that were not acknowledged.
   */
  promised(afterPowerCut: boolean): number {
    return this.batches.findLastIndex(batch => (afterPowerCut ? batch.isDurable : batch.isAcked)) + 1
  }

  /** Marks the batches from `offset` on as replaced, because a truncation begins. */
  beginTruncation(offset: number): void {
    this.isTruncating = true
    for (const batch of this.batches) {
      if (batch.baseOffset < offset) continue
      batch.isReplaced = true
      batch.isAcked = batch.isDurable = false
    }
  }

  /** Removes the replaced batches, which must not reappear after a crash. */
  endTruncation(): void {
    this.batches = this.batches.filter(batch => !batch.isReplaced)
    this.#countSequences()
  }

  /** Removes all batches, because the log has begun again at `restartAt`. */
  endRestart(): void {
    this.batches = []
    this.anewAt = this.startAsked = this.startAcked = this.restartAt!
    this.restartAt = undefined
    this.restarts++
    this.#countSequences()
  }

  #countSequences(): void {
    this.sequences.clear()
    for (const { bytes } of this.#sinceAnew) {
      const id = producerIdOf(bytes, 0)
      if (id >= 0) this.sequences.set(id, (this.sequences.get(id) ?? 0) + readRecords(bytes).length)
    }
  }

  /**
   * Checks that the recovered log contains all batches that must survive the crash. From then on, the model
   * expects the batches that are in this log.
   */
  async adopt(log: PartitionLog, afterPowerCut: boolean): Promise<void> {
    expect(log.damage, `${this.name} is not damaged`).toBeUndefined()
    const isEmpty = log.sizeBytes === 0 && log.endOffset === log.startOffset
    if (isEmpty && log.startOffset === this.restartAt) this.endRestart()
    this.restartAt = undefined
    const count = this.#countLeft(log)
    const promised = this.promised(afterPowerCut)
    if (count < promised)
      throw new Error(`${this.name} lost ${promised - count} of ${promised} promised batches`)
    this.batches = this.batches.slice(0, count)
    this.isTruncating = false
    for (const batch of this.batches) {
      batch.isAcked = batch.isDurable = true
      batch.isReplaced = false
    }
    if (log.startOffset > this.endOffset) this.anewAt = log.startOffset
    expect(log.startOffset, `start of ${this.name}`).toBeGreaterThanOrEqual(this.startAcked)
    expect(log.startOffset, `start of ${this.name}`).toBeLessThanOrEqual(this.startAsked)
    this.startAsked = this.startAcked = log.startOffset
    await this.#checkBytes(log)
    this.log = log
    this.#checkOffsets(log)
    this.#checkProducers(log)
    this.#checkEpochs(log)
  }

  /** Returns the number of batches that are left in the log. Calculates it from the size of the segments. */
  #countLeft(log: PartitionLog): number {
    let left = log.sizeBytes
    let count = 0
    for (; left > 0; count++) {
      const batch = this.batches[count]
      if (!batch) throw new Error(`${this.name} contains ${left} bytes that were never appended`)
      left -= batch.bytes.length
    }
    if (left < 0) throw new Error(`${this.name} ends within a batch`)
    return count
  }

  /** The batches that end after the log start offset. Consumers can read at least their last record. */
  get #readable(): ModelBatch[] {
    return this.batches.filter(batch => batch.endOffset > this.startAcked)
  }

  async #checkBytes(log: PartitionLog): Promise<void> {
    const bytes = Buffer.concat(await readAll(log))
    let length = 0
    for (const batch of this.#readable) {
      const same = bytes.subarray(length, length + batch.bytes.length).equals(batch.bytes)
      if (!same) throw new Error(`${this.name} has other contents at offset ${batch.baseOffset}`)
      length += batch.bytes.length
    }
    if (length < bytes.length)
      throw new Error(`${this.name} returns ${bytes.length - length} bytes that were never appended`)
  }

  #checkOffsets(log: PartitionLog): void {
    const { startOffset, endOffset, durableEnd } = log
    const end = this.endOffset
    // Another replica may know that more is committed.
    const committedEnd = this.isShared && log.committedEnd < end ? end : log.committedEnd
    expect({ name: this.name, startOffset, endOffset, durableEnd, committedEnd }).toEqual({
      name: this.name,
      startOffset: this.startAcked,
      endOffset: end,
      durableEnd: end,
      committedEnd: end,
    })
  }

  #checkProducers(log: PartitionLog): void {
    const reference = new ProducerState(PRODUCER_OPTIONS())
    this.#countSequences()
    for (const { bytes } of this.#sinceAnew) reference.append(bytes, 0)
    reference.commitTo(this.endOffset)
    const sorted = (state: ProducerState) =>
      state
        .entriesAt(this.endOffset)
        .map(({ producerId, producerEpoch, lastSequence, lastOffset, offsetDelta }) =>
          [producerId, producerEpoch, lastSequence, lastOffset, offsetDelta].join(),
        )
        .sort()
    expect(sorted(log.producers), `producers of ${this.name}`).toEqual(sorted(reference))
    for (const { bytes, baseOffset } of this.#sinceAnew) {
      if (producerIdOf(bytes, 0) < 0 || !this.#isLastOfProducer(bytes)) continue
      const retry = Buffer.from(bytes)
      expect(log.producers.check(retry, 0), `a retry to ${this.name}`).toMatchObject({
        kind: 'duplicate',
        baseOffset,
      })
    }
  }

  get #sinceAnew(): ModelBatch[] {
    return this.batches.filter(batch => batch.baseOffset >= this.anewAt)
  }

  #isLastOfProducer(bytes: Buffer): boolean {
    const id = producerIdOf(bytes, 0)
    return this.batches.findLast(batch => producerIdOf(batch.bytes, 0) === id)?.bytes === bytes
  }

  #checkEpochs(log: PartitionLog): void {
    const starts: { epoch: number; startOffset: number }[] = []
    for (const { bytes, baseOffset } of this.batches) {
      const epoch = leaderEpochOf(bytes, 0)
      if (epoch !== starts.at(-1)?.epoch) starts.push({ epoch, startOffset: baseOffset })
    }
    // The newest epoch begins at the end of the log, and has no records yet.
    const used = log.epochs.entries.filter(({ startOffset }) => startOffset < this.endOffset)
    expect(used, `epochs of ${this.name}`).toEqual(starts)
    if (this.highestEpoch >= 0) expect(log.term, `term of ${this.name}`).toBeGreaterThan(this.highestEpoch)
  }

  /** Checks that searches by offset and by timestamp find the right batches and records. */
  async checkLookups(): Promise<void> {
    const log = this.log!
    const limit = log.endOffset
    for (const batch of this.#readable) {
      if (batch.endOffset > limit) break
      for (const offset of new Set([Math.max(log.startOffset, batch.baseOffset), batch.endOffset - 1])) {
        const slice = await log.read(offset, batch.bytes.length, limit, true)
        const isSame = Buffer.concat(slice.parts).equals(batch.bytes)
        for (const ref of slice.refs) ref.release()
        if (!isSame) {
          throw new Error(`${this.name} returns another batch for offset ${offset}`)
        }
      }
    }
    await this.#checkTimes(log, limit)
  }

  async #checkTimes(log: PartitionLog, limit: number): Promise<void> {
    const records = this.batches
      .filter(batch => batch.endOffset <= limit)
      .flatMap(batch => readRecords(batch.bytes))
      .filter(record => record.offset >= log.startOffset)
    const times = [...new Set(records.map(record => record.timestamp))].filter(time => time >= 0)
    for (const time of times.slice(0, 12)) {
      const wanted = records.find(record => record.timestamp >= time)!
      const found = await findOffsetAtTimestamp(log, time, limit)
      expect(found?.offset, `${this.name} at time ${time}`).toBe(wanted.offset)
    }
    const largest = Math.max(-1, ...times)
    const found = await findLargestTimestamp(log, limit)
    expect(found?.offset, `the largest time of ${this.name}`).toBe(
      records.find(record => largest >= 0 && record.timestamp === largest)?.offset,
    )
  }
}

/** Returns all batches of a log, in parts of about `bytesMax` bytes. */
export async function readAll(log: PartitionLog, bytesMax = 1 << 20): Promise<Buffer[]> {
  const parts: Buffer[] = []
  for (let offset = log.startOffset; offset < log.endOffset;) {
    const slice = await log.read(offset, bytesMax, log.endOffset, true)
    if (slice.nextOffset === offset)
      throw new Error(`${log.folder} returns nothing at ${offset} of ${log.endOffset}`)
    parts.push(Buffer.concat(slice.parts))
    for (const ref of slice.refs) ref.release()
    offset = slice.nextOffset
  }
  return parts
}
