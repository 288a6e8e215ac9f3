/**
 * One partition as request handlers see it: who leads it, which records are committed, and how to append and
 * read.
 *
 * The partition's `Replica` knows who leads, and which records are committed. Code that uses this class does
 * not know how many replicas there are.
 *
 * Invariants:
 * - Batches are appended in the order in which they arrive, even if another thread validates some of them.
 * - Clients read only below the high watermark.
 */
import type { BufferRef } from '../../base/buffer-pool.ts'
import { isPromise } from '../../base/built-ins.ts'
import type { Clock } from '../../base/clock.ts'
import { Semaphore } from '../../base/semaphore.ts'
import { errorCodeOf } from '../../protocol/error-code-of.ts'
import { ErrorCode, type ErrorName, KafkaError } from '../../protocol/errors.ts'
import { GROUP_TOPIC } from '../../protocol/internal/topic-names.ts'
import { type OffsetGap, offsetsBetween } from '../../protocol/offset-gaps.ts'
import {
  baseSequenceOf,
  isTransactional,
  NO_PRODUCER_ID,
  type ProducerIdAndEpoch,
  producerIdOf,
  producerOf,
  stampLogAppendTime,
} from '../../protocol/record-batch.ts'
import { checkBatch } from '../../protocol/record-batch-check.ts'
import { buildEndTransactionMarker, type TransactionEnd } from '../../protocol/record-control.ts'
import type { LogDirectory } from '../../storage/directory/log-directory.ts'
import type { EpochEnd } from '../../storage/log/leader-epochs.ts'
import { isGap } from '../../storage/log/offset-gaps.ts'
import type { PartitionLog } from '../../storage/log/partition-log.ts'
import type { ProducerEntry } from '../../storage/log/producers/producer-snapshot.ts'
import type { TimestampedOffset } from '../../storage/log/timestamp-search.ts'
import type { Replica } from '../replica/replica.ts'
import { joinedVersionOf } from '../replica/replica-id.ts'
import { BatchValidator, mayGrow, type StorageRules } from './batch-validator.ts'
import { describeLoss } from './loss-record.ts'
import { skipLostOffsets, skipOffsets } from './offset-jump.ts'
import { LATEST_TIMESTAMP, lookUpOffset } from './offset-lookup.ts'
import { beingRestored, type PartitionTier } from './partition-tier.ts'
import { PostponedBatches } from './postponed-batches.ts'
import type { ProduceBudget } from './produce-budget.ts'
import { type PartitionSlice, type PendingRemoteRead, untilLoaded } from './remote-reader.ts'
import { TopicTraffic } from './topic-traffic.ts'
import { TransactionVerifier } from './transaction-verifier.ts'

/** A topic's settings that apply to appended batches. */
export interface PartitionRules extends StorageRules {
  readonly stampsAppendTime: boolean
  readonly minInsyncReplicas: number
  /**
   * Whether no client keeps the offsets. After a loss, the topic's owner lets other counters jump instead.
   */
  readonly hasOwnCounters?: boolean
  /** The setting `loggerhead.accepted.loss.offset`. */
  readonly acceptedLossOffset?: number
  /** Whether only the topic's owner in the broker may append and delete records. */
  readonly isInternal?: boolean
  /** Whether producers wait for the end of `remote restore`, and the offset at which they then go on. */
  readonly isRestoring?: boolean
  readonly nextOffset?: number
}

export interface PartitionAppendResult {
  baseOffset: number
  /** Append time in milliseconds, or −1 if the records keep the producer's timestamps. */
  logAppendTimeMs: number
  logStartOffset: number
  /** Resolves when the batch is as durable as the topic's settings demand. */
  done: Promise<void>
}

export const IsolationLevel = { READ_UNCOMMITTED: 0, READ_COMMITTED: 1 } as const

export function requireIsolationLevel(level: number): void {
  if (level === IsolationLevel.READ_UNCOMMITTED || level === IsolationLevel.READ_COMMITTED) return
  throw new KafkaError('INVALID_REQUEST', `unknown isolation level ${level}`)
}

/** The value of `acks` with which a producer waits until its records are committed. */
const ALL = -1

/** In a DeleteRecords request, this offset means the high watermark. */
const HIGH_WATERMARK = -1

const READY = Promise.resolve()

/** A partition of which this node has a replica. Only its leader answers clients. */
export class Partition {
  readonly topic: string
  readonly topicId: string
  readonly index: number
  /** Counters that all partitions of the topic share. */
  readonly traffic: TopicTraffic
  rules: PartitionRules
  readonly #clock: Clock
  readonly #validator: BatchValidator
  /**
   * Runs appends one at a time, in order of arrival. A batch that another thread validates therefore keeps
   * its place in the order.
   */
  readonly #appends = new Semaphore(1)
  readonly #watchers = new Set<(partition: Partition) => void>()
  readonly #verifier = new TransactionVerifier()
  readonly #postponed: PostponedBatches
  readonly replica: Replica
  /** Resolves when what depends on this partition is ready, after this broker has begun to lead it. */
  ready: Promise<void> = READY
  /** Set while the topic has its history in a bucket. */
  tier: PartitionTier | undefined
  /**
   * The lowest offset that a new record may get. Groups pass the offsets between the log's end and it unread.
   */
  offsetFloor = 0
  /** The offset of the newest `LOSS_RECORD`, which the index of a blob log reports. */
  lossOffset: number | undefined

  constructor(
    names: { topic: string; topicId: string; index: number },
    replica: Replica,
    rules: PartitionRules,
    clock: Clock,
    traffic = new TopicTraffic(),
    validator = new BatchValidator(clock),
    postponed = new PostponedBatches(clock),
  ) {
    this.topic = names.topic
    this.topicId = names.topicId
    this.index = names.index
    this.rules = rules
    this.#clock = clock
    this.traffic = traffic
    this.#validator = validator
    this.#postponed = postponed
    this.replica = replica
    this.#watchLog()
  }

  /**
   * Names this copy of the log. State that was derived from an earlier copy must not be used with this one,
   * because the earlier copy may have had records that the others gave up.
   */
  get incarnation(): string {
    const joinedVersion = joinedVersionOf(this.replica.id)
    return joinedVersion > 0 ? `${this.topicId}.${joinedVersion}` : this.topicId
  }

  get log(): PartitionLog {
    return this.replica.log
  }

  /**
   * Waits until all appended records are durable, and then calls `run`. New appends, and those that a leader
   * sends, wait until `run` has ended.
   */
  whileQuiet<T>(run: () => Promise<T>): Promise<T> {
    return this.#appends.run(async () => {
      await this.log.settle()
      if (this.replica.isServing) await this.log.whenCommitted(this.log.endOffset)
      return this.replica.whileHeld(run)
    })
  }

  /** Resolves when earlier appends have their offsets. Later ones wait until the caller calls the result. */
  pauseAppends(): Promise<() => void> {
    return new Promise(paused => void this.#appends.run(() => new Promise<void>(resume => paused(resume))))
  }

  /** Switches to the copy of the log in another directory. */
  moveTo(directory: LogDirectory, log: PartitionLog): void {
    this.log.onAdvance = () => {}
    this.replica.moveTo(directory, log)
    this.#watchLog()
  }

  /**
   * Begins a new leader epoch of a partition that no other broker has. Resolves when the partition serves
   * clients. A damaged partition serves none.
   */
  async lead(): Promise<void> {
    if (!this.log.damage) await this.replica.lead()
  }

  get leaderEpoch(): number {
    return this.replica.term
  }

  /** First offset of the partition. With tiering, it may be below the start of the log. */
  get logStartOffset(): number {
    return this.tier ? this.tier.startOffset : this.log.startOffset
  }

  /**
   * Returns the number of offsets from a group's committed offset to the high watermark. Deleted records and
   * gaps do not count.
   */
  lagOf(committedOffset: number, gaps: readonly OffsetGap[]): number {
    return offsetsBetween(Math.max(committedOffset, this.logStartOffset), this.highWatermark, gaps)
  }

  /** First offset that consumers cannot read yet. */
  get highWatermark(): number {
    return this.tier?.heldAt ?? this.log.committedEnd
  }

  /**
   * First offset that consumers with isolation level read_committed cannot read yet. An open transaction may
   * have begun in records that are deleted by now.
   */
  get lastStableOffset(): number {
    const { producers, committedEnd, startOffset } = this.log
    return Math.max(startOffset, producers.lastStableOffset(this.tier?.heldStableAt ?? committedEnd))
  }

  /**
   * Throws if the log is damaged, if this broker does not serve the partition, or if the client's leader
   * epoch is not the current one. −1 means that the client does not track epochs.
   *
   * `whileElected` is the error for the moment at which this broker already leads, but does not know yet what
   * is committed.
   */
  requireLeader(epochOfClient: number, whileElected: ErrorName = 'NOT_LEADER_OR_FOLLOWER'): void {
    if (this.log.damage) throw new KafkaError('KAFKA_STORAGE_ERROR', this.log.damage.message)
    this.replica.requireServing(whileElected)
    this.requireEpoch(epochOfClient)
  }

  /** Throws if the client's leader epoch is not the current one. −1 means that it does not track epochs. */
  requireEpoch(epochOfClient: number): void {
    if (epochOfClient === -1 || epochOfClient === this.leaderEpoch) return
    if (epochOfClient < this.leaderEpoch) throw new KafkaError('FENCED_LEADER_EPOCH')
    throw new KafkaError('UNKNOWN_LEADER_EPOCH')
  }

  /**
   * Checks and appends the batch that a producer sent for this partition. Updates the batch's header in
   * place. The caller must not change the bytes afterwards.
   *
   * Usually returns the answer itself. Returns a promise if the validation of this batch or an earlier
   * one is deferred, or if the partition is moving to another directory. Unless `epoch` is −1, the batch is
   * stored only in this leader epoch. With a `valueRefusal`, it may have only tombstones.
   */
  append(
    records: Buffer,
    ref: BufferRef | null,
    acks = ALL,
    epoch = -1,
    budget?: ProduceBudget,
    valueRefusal?: string,
    now = this.#clock.wall(),
  ): PartitionAppendResult | Promise<PartitionAppendResult> {
    const { log } = this
    const rules = valueRefusal ? { ...this.rules, valueRefusal } : this.rules
    this.requireOpenToClients()
    log.requireUsable()
    if (rules.isRestoring) throw beingRestored(this.topic)
    this.tier?.requireWritable()
    this.replica.requireServing() // only the leader's state of a producer may refuse or acknowledge a batch
    if (acks === ALL) this.replica.followers?.requireInSync(rules.minInsyncReplicas)
    if (checkBatch(records, 0, records.length, rules) !== records.length) {
      throw new KafkaError('INVALID_RECORD', 'a request must contain exactly one record batch per partition')
    }
    if (this.#appends.isBusy && mayGrow(records, rules)) {
      // It waits in its small form, which is all that its request accounts for.
      const validate = this.#validate.bind(this, records, rules, now, budget)
      return this.#appendInTurn(validate, records, ref, acks, epoch)
    }
    const valid = this.#validate(records, rules, now, budget)
    if (isPromise(valid) || this.#appends.isBusy) return this.#appendInTurn(valid, records, ref, acks, epoch)
    try {
      this.requireEpoch(epoch)
      return this.#appendNow(valid, records, rules, ref, acks)
    } catch (error) {
      return this.#refuse(error)
    }
  }

  #validate(records: Buffer, rules: PartitionRules, nowMs: number, budget: ProduceBudget | undefined) {
    try {
      return this.#validator.validate(records, rules, this.log.decompressor.limits, nowMs, budget)
    } catch (error) {
      return this.#postpone(records, error)
    }
  }

  /**
   * Throws the error of an append. A gap in a producer's sequence ends most producers, and the missing
   * batches may be with a newer leader. So this broker first makes sure that it still leads.
   */
  #refuse(error: unknown): Promise<never> {
    const isGap = errorCodeOf(error) === ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER
    const confirming = isGap ? this.replica.confirm() : undefined
    if (!confirming) throw error
    return confirming.then(() => Promise.reject(error))
  }

  /**
   * Appends a batch after all earlier ones. While the batch waits, the reference to the request's bytes is
   * retained. Otherwise, the bytes could be reused if the client disconnected.
   */
  async #appendInTurn(
    validation: Buffer | Promise<Buffer> | (() => Buffer | Promise<Buffer>),
    records: Buffer,
    ref: BufferRef | null,
    acks: number,
    epoch: number,
  ): Promise<PartitionAppendResult> {
    const { rules } = this
    ref?.retain()
    // The batch may be refused long before its turn. Node ends a process that leaves a rejection unhandled.
    if (typeof validation !== 'function' && isPromise(validation)) validation.catch(() => {})
    try {
      return await this.#appends.run(async () => {
        const valid = typeof validation === 'function' ? validation() : validation
        const batch = isPromise(valid) ? await valid.catch(error => this.#postpone(records, error)) : valid
        this.replica.requireServing() // otherwise the state of the producer may be that of an old leader
        this.requireEpoch(epoch)
        return this.#appendNow(batch, records, rules, ref, acks)
      })
    } catch (error) {
      return this.#refuse(error)
    } finally {
      ref?.release()
    }
  }

  /**
   * Throws the error of a batch, and remembers if its producer will send it again. That cannot be left to the
   * caller: by the time it sees a rejection, the next batch may have had its turn.
   */
  #postpone(batch: Buffer, error: unknown): never {
    this.#postponed.record(this, batch, error)
    throw error
  }

  /** `ref` belongs to `sent`, which is `batch` itself unless the topic has its own codec. */
  #appendNow(
    batch: Buffer,
    sent: Buffer,
    rules: PartitionRules,
    ref: BufferRef | null,
    acks: number,
  ): PartitionAppendResult {
    const { log } = this
    if (this.replica.jump && !rules.hasOwnCounters) skipLostOffsets(this.replica, this.#clock)
    skipOffsets(this.replica, this.offsetFloor, this.#clock)
    if (producerIdOf(batch, 0) !== NO_PRODUCER_ID) {
      if (!log.producers.has(producerIdOf(batch, 0))) this.#postponed.requireTurn(this, batch)
      const verdict = log.producers.check(batch, 0)
      if (verdict.kind === 'append') this.#enterTransaction(batch)
      else {
        const { baseOffset, lastOffset, timestamp } = verdict
        this.#requireOpen(batch, baseOffset)
        const logAppendTimeMs = rules.stampsAppendTime ? timestamp : -1
        const committed = log.whenCommitted(lastOffset + 1)
        return {
          baseOffset,
          logAppendTimeMs,
          logStartOffset: this.logStartOffset,
          done: acks === ALL ? this.#whenAcked(committed, lastOffset + 1, rules) : committed,
        }
      }
    }
    const now = rules.stampsAppendTime ? this.#clock.wall() : -1
    if (rules.stampsAppendTime) stampLogAppendTime(batch, 0, now)
    const { baseOffset, flight } = this.replica.append(batch, batch === sent ? ref : null)
    if (batch.length > sent.length) this.#validator.hold(batch.length - sent.length, flight.landed)
    const { endOffset } = log
    const done = acks === ALL ? this.#whenAcked(flight.committed, endOffset, rules) : flight.landed
    return { baseOffset, logAppendTimeMs: now, logStartOffset: this.logStartOffset, done }
  }

  /**
   * Throws if a batch has the sequence of one that belongs to an ended transaction. Some old clients use a
   * sequence again if they got no answer, even for other records. These must not count as stored.
   */
  #requireOpen(batch: Buffer, baseOffset: number): void {
    if (!isTransactional(batch, 0) || this.log.producers.isOpenAt(producerIdOf(batch, 0), baseOffset)) return
    const text = 'a batch from an earlier transaction has the same sequence number'
    throw new KafkaError('OUT_OF_ORDER_SEQUENCE_NUMBER', text)
  }

  /**
   * Throws if the batch would begin a transaction of which the coordinator does not know. Also throws if the
   * batch is not the first one of its transaction. The coordinator may not have answered in time for the
   * first one, which the client then sends again.
   */
  #enterTransaction(batch: Buffer): void {
    const { producers } = this.log
    const producer = producerOf(batch, 0)
    if (!isTransactional(batch, 0) || producers.isInTransaction(producer)) return
    // If the producer has written here before, its sequence was checked already.
    const sequence = producers.has(producer.producerId) ? 0 : baseSequenceOf(batch, 0)
    this.#verifier.enter(producer, this.leaderEpoch, sequence)
  }

  /**
   * Returns a promise if a producer must wait before it can write to its transaction here. `ask` lets the
   * coordinator add the partition to the transaction, and rejects if that is impossible. For `sequence`, see
   * `TransactionVerifier.admit`.
   */
  admit(producer: ProducerIdAndEpoch, ask: () => Promise<void>, sequence = 0): Promise<void> | undefined {
    this.replica.requireServing()
    if (this.log.producers.isInTransaction(producer)) return undefined
    if (this.#verifier.isAdmitted(producer, this.leaderEpoch)) return undefined
    return this.#verifier.admit(producer, this.leaderEpoch, ask, sequence)
  }

  /**
   * Returns why a coordinator may not write to a producer's transaction, or may not end it. Returns undefined
   * if it may.
   */
  validateTransaction(entry: ProducerIdAndEpoch | TransactionEnd): KafkaError | undefined {
    const { producers } = this.log
    try {
      if ('isCommit' in entry) producers.checkEnd(entry)
      else producers.requireCurrent(entry)
    } catch (error) {
      if (error instanceof KafkaError) return error
      throw error
    }
    const isIn = 'isCommit' in entry || producers.isInTransaction(entry)
    return isIn ? undefined : this.#verifier.validate(entry, this.leaderEpoch)
  }

  /**
   * Appends the marker that ends a transaction. Resolves with its offset when it is committed. Resolves with
   * undefined if the same marker is already there. With `term`, this broker must lead in that term.
   */
  async endTransaction(end: TransactionEnd, term?: number): Promise<number | undefined> {
    if (this.topic !== GROUP_TOPIC) this.requireOpenToClients() // only offsets are part of transactions
    // The transaction has no records here, and a marker would take the offset of one that is still to come.
    if (this.tier?.isReadOnly) return undefined
    const append = () => {
      this.#requireTerm(term)
      this.replica.requireServing()
      const present = this.log.producers.checkEnd(end)
      // Even if the same marker is there, a transaction without records may have ended since.
      this.#verifier.end(end)
      if (present !== undefined) return { present }
      return this.replica.append(buildEndTransactionMarker(end, this.#clock.wall()))
    }
    const appended = this.#appends.isBusy ? await this.#appends.run(async () => append()) : append()
    if ('present' in appended) {
      await this.log.whenCommitted(appended.present + 1)
      return undefined
    }
    await this.#whenAcked(appended.flight.committed, appended.baseOffset + 1, this.rules)
    return appended.baseOffset
  }

  /**
   * Returns a promise that resolves when a record is committed, and durable on as many replicas as the topic
   * demands. That can be more than a majority.
   */
  #whenAcked(
    committed: Promise<void>,
    endOffset: number,
    { minInsyncReplicas }: PartitionRules,
  ): Promise<void> {
    const replicas = this.replica.voters.members.length
    const needed = Math.min(minInsyncReplicas, replicas)
    if (needed <= (replicas >> 1) + 1) return committed
    return committed.then(() => this.replica.followers?.whenSyncedBy(needed, endOffset))
  }

  /**
   * Appends a batch that the broker itself has made. Resolves with the batch's base offset, once the batch is
   * as durable as the topic's settings demand. With `term`, this broker must lead in that term.
   */
  async appendOwn(batch: Buffer, term?: number): Promise<number> {
    const append = () => {
      this.#requireTerm(term)
      this.#enterTransaction(batch)
      return this.replica.append(batch)
    }
    const { baseOffset, flight } = this.#appends.isBusy
      ? await this.#appends.run(async () => append())
      : append()
    await flight.committed
    return baseOffset
  }

  /**
   * Appends a batch that the broker has decided on, if nobody else has appended since: the log must end at
   * `endOffset`, in `term`. Resolves with undefined if it does not. Does not wait for the commit.
   */
  appendAt(
    batch: Buffer,
    term: number,
    endOffset: number,
    ref: BufferRef | null = null,
  ): Promise<{ committed: Promise<void> } | undefined> {
    return this.#appends.run(async () => {
      if (!this.replica.isServing || term !== this.leaderEpoch) return undefined
      skipLostOffsets(this.replica, this.#clock)
      if (endOffset !== this.log.endOffset) return undefined
      this.replica.followers?.requireInSync(this.rules.minInsyncReplicas)
      const { flight } = this.replica.append(batch, ref)
      return { committed: this.#whenAcked(flight.committed, this.log.endOffset, this.rules) }
    })
  }

  /** Says which records a blob log lacks, and what to do, until an operator has accepted the loss. */
  get loss(): string | undefined {
    const { topic, lossOffset, rules } = this
    return lossOffset === undefined || lossOffset === rules.acceptedLossOffset
      ? undefined
      : describeLoss(topic, lossOffset)
  }

  /**
   * Throws for an internal topic. Kafka exempts the client id `__admin_client`, but anybody can claim that.
   */
  requireOpenToClients(): void {
    if (this.rules.isInternal)
      throw new KafkaError('INVALID_TOPIC_EXCEPTION', `only the broker may write to ${this.topic}`)
  }

  #requireTerm(term: number | undefined): void {
    if (term === undefined || term === this.leaderEpoch) return
    throw new KafkaError('NOT_LEADER_OR_FOLLOWER', 'the leader has changed')
  }

  /**
   * Returns whole batches, beginning with the batch that contains `offset`. Leaves out batches that the
   * isolation level hides. With `needsOne`, the first batch is returned even if it is larger than `bytesMax`.
   *
   * If compaction has left nothing in the bucket, the slice is empty, and its `nextOffset` is the local
   * start. If the log has no further batch that the level shows, it is where the next one will begin.
   */
  read(offset: number, bytesMax: number, isolation: number, needsOne: boolean): Promise<PartitionSlice> {
    return untilLoaded(() => this.tryRead(offset, bytesMax, isolation, needsOne))
  }

  /** Reads like `read`, but never waits for the bucket. Returns a promise only if a file must be read. */
  tryRead(
    offset: number,
    bytesMax: number,
    isolation: number,
    needsOne: boolean,
  ): PartitionSlice | Promise<PartitionSlice> {
    const { log, tier } = this
    const limit = this.#readLimit(isolation)
    if (tier && offset < tier.localStart) {
      const listsAborted = isolation === IsolationLevel.READ_COMMITTED
      return tier.read(offset, { bytesMax, limit, needsOne, listsAborted })
    }
    // In a restore or a mount, the offset of a consumer may arrive before its records do.
    if (offset > log.endOffset && (tier?.isMounted || this.rules.nextOffset || this.rules.isRestoring))
      throw new KafkaError('OFFSET_NOT_AVAILABLE')
    // After a change of the leader, the high watermark may be lower than the offset that a consumer has
    // reached. Such a consumer gets an empty answer. An error would make it begin again at the first or the
    // last record.
    if (offset < log.startOffset || offset > log.endOffset) throw new KafkaError('OFFSET_OUT_OF_RANGE')
    const slice = log.read(offset, bytesMax, limit, needsOne)
    if (!isPromise(slice)) return slice
    const passGap = (read: PartitionSlice) =>
      needsOne && read.bytes === 0 ? this.#passGap(log, read, limit) : read
    return slice.then(passGap).catch(error => {
      // During the read, the partition may have moved, or the records may have left for the bucket.
      if (this.log === log && !(this.tier && offset < log.startOffset)) throw error
      return this.tryRead(offset, bytesMax, isolation, needsOne)
    })
  }

  /** Moves an empty slice to `limit` if no batch precedes that. Otherwise, its reader might wait forever. */
  async #passGap(log: PartitionLog, empty: PartitionSlice, limit: number): Promise<PartitionSlice> {
    const from = empty.nextOffset
    if (from < (this.tier?.localStart ?? log.startOffset) || from >= limit) return empty
    return (await isGap(log, from, limit)) ? { ...empty, nextOffset: limit } : empty
  }

  /** Returns whether a read from this offset needs no disk access. */
  isInMemory(offset: number): boolean {
    return offset >= this.log.endOffset || this.log.tailFrom(offset) !== undefined
  }

  /**
   * Deletes the records below `offset`. −1 means the high watermark. Resolves with the new log start offset
   * when it is durable. Disk space is freed later, one segment at a time. Only with `ignoresPolicy` can the
   * records of a compacted topic be deleted.
   */
  async deleteRecordsBefore(offset: number, { ignoresPolicy = false } = {}): Promise<number> {
    const { tier } = this
    if (tier) {
      // The controller comes first. Otherwise, the records would return from the bucket after a crash.
      const target = await this.#appends.run(async () => this.#checkDeletion(offset, ignoresPolicy))
      await tier.catchUp()
      await tier.moveStart(target)
      await this.#moveStart(target)
      return this.logStartOffset
    }
    // Appends wait until the new log start offset is chosen, but not until it is durable.
    const move = async () => ({ moved: this.#moveStart(this.#checkDeletion(offset, ignoresPolicy)) })
    return (await this.#appends.run(move)).moved
  }

  /** Returns the offset below which a deletion removes records. Throws if it may not. */
  #checkDeletion(offset: number, ignoresPolicy: boolean): number {
    const { log } = this
    this.replica.requireServing()
    log.requireUsable()
    if (!ignoresPolicy) {
      this.requireOpenToClients()
      this.tier?.requireWritable()
    }
    if (!log.settings.isDeleted && !ignoresPolicy) {
      throw new KafkaError(
        'POLICY_VIOLATION',
        `Records of partition ${this.topic}-${this.index} can not be deleted due to the configured policy`,
      )
    }
    const target = offset === HIGH_WATERMARK ? this.highWatermark : offset
    if (target < 0 || target > this.highWatermark) {
      throw new KafkaError(
        'OFFSET_OUT_OF_RANGE',
        `${offset} is not between 0 and the high watermark ${this.highWatermark}`,
      )
    }
    return target
  }

  async #moveStart(target: number): Promise<number> {
    const moved = await this.log.moveStart(target)
    if (this.replica.isReplicated) await this.replica.followers?.whenDeletedBelow(moved)
    return moved
  }

  /**
   * Finds the first record at or after a timestamp, and returns its offset, or −1 if there is no such record.
   * Some negative timestamps have a special meaning, such as the start or the end of the log.
   */
  async offsetAt(timestamp: number, isolation: number): Promise<TimestampedOffset> {
    if (this.tier && timestamp !== LATEST_TIMESTAMP) await this.tier.catchUp()
    const read = (offset: number, bytesMax: number) => this.read(offset, bytesMax, isolation, true)
    return lookUpOffset(this, timestamp, this.#readLimit(isolation), read)
  }

  /** Returns the greatest epoch that is not above `epoch`, and its end offset (OffsetForLeaderEpoch). */
  endOffsetForEpoch(epoch: number): EpochEnd | PendingRemoteRead {
    if (this.tier) return this.tier.endOffsetForEpoch(epoch)
    return this.log.epochs.endOffsetFor(epoch, this.log.committedEnd)
  }

  /**
   * Returns the state of each idempotent producer that has written to this partition, up to the last
   * committed record.
   */
  producers(): ProducerEntry[] {
    return this.log.producers.entriesAt(this.log.committedEnd)
  }

  /** Calls `notify` after each advance of the high watermark or the log start, until `unwatch` is called. */
  watch(notify: (partition: Partition) => void): void {
    this.#watchers.add(notify)
  }

  unwatch(notify: (partition: Partition) => void): void {
    this.#watchers.delete(notify)
  }

  #watchLog(): void {
    this.log.onAdvance = () => {
      for (const notify of this.#watchers) notify(this)
    }
  }

  #readLimit(isolation: number): number {
    return isolation === IsolationLevel.READ_COMMITTED ? this.lastStableOffset : this.highWatermark
  }
}
