/**
 * One partition as the queue of one share group, on the partition's leader. It connects the pure
 * `SharePartition` with the share coordinator, the clock, the dead letters and the fetches that wait.
 *
 * One write is under way at a time. What changes meanwhile goes into the next one. If the coordinator moves,
 * the write is repeated, and members keep their locks. If the coordinator refuses it, the queue ends, and the
 * next fetch loads another.
 *
 * Invariants:
 * - No record is delivered before the start offset is durable, or while the coordinator cannot be reached.
 * - `saved` resolves only when all earlier changes are durable. A queue that has ended confirms nothing.
 */
import { backoffMs } from '../../base/backoff.ts'
import { type Clock, nextTurn } from '../../base/clock.ts'
import { Digest } from '../../base/digest.ts'
import type { Logger } from '../../base/logger.ts'
import { Semaphore } from '../../base/semaphore.ts'
import type { Partition } from '../../cluster/partitions/partition.ts'
import type { DeadlineEntry, DeadlineQueue } from '../../coordinator/deadline-queue.ts'
import { offsetCountOf } from '../../coordinator/delivery/in-flight-ranges.ts'
import {
  type ArchivedOffsets,
  type DeliveryCounts,
  SharePartition,
} from '../../coordinator/delivery/share-partition.ts'
import type { StateBatches } from '../../coordinator/delivery/state-batches.ts'
import type { ShareEpochs, ShareKey } from '../../coordinator/share-state/share-state.ts'
import { errorCodeOf } from '../../protocol/error-code-of.ts'
import { ErrorCode, KafkaError } from '../../protocol/errors.ts'
import type { AbandonedRecords } from './abandoned-records.ts'
import type { DeadLetterSource, DeadLetters } from './dead-letters.ts'
import type { MemberDrain } from './member-drain.ts'
import { deliverableEndOf, firstOffsetOf, type ShareQueueSettings } from './share-queue-settings.ts'
import { isRefusal, type ShareStateClient } from './share-state-client.ts'

/** The parts that all queues of a broker use. */
export interface ShareQueueContext {
  readonly clock: Clock
  readonly logger: Logger
  readonly deadlines: DeadlineQueue
  readonly states: ShareStateClient
  readonly deadLetters: DeadLetters
  readonly abandoned: AbandonedRecords
  /** Counts the delivered and unfinished records of all queues. */
  addUnfinished(records: number): void
  /** Returns whether a group may have lost its position in a partition through a restore. */
  isRecentlyRestored(partition: Partition): boolean
  /**
   * Returns a time at which this broker already led a partition. Stored back-offs count from it: those of
   * its own term were over when the queue ended. Otherwise members that stay briefly would never get a retry.
   */
  ledSince(partition: Partition): number
  onEnd(queue: ShareQueue): void
}

/** The settings and the counters of all queues of one group. */
export interface ShareQueueGroup {
  readonly id: string
  settings: ShareQueueSettings
  readonly counts: DeliveryCounts & { deadLetters: number }
  readonly drain: MemberDrain
}

const LETTER_BACKOFF = { minMs: 100, maxMs: 5_000 }
/** More than any window. Only a state that a client has written by hand has more, in few ranges. */
const COUNTED_MAX = 30_000
const STALL_RETRY_MS = 100
const BUCKET_WAIT_MS = 500
const CAUSES = {
  reject: { event: 'share-records-given-up', why: 'a member rejected them' },
  exhausted: { event: 'share-records-given-up', why: 'their last delivery attempt failed' },
  deleted: {
    event: 'share-records-skipped',
    why: 'they were deleted before the group finished processing them',
  },
} as const

export class ShareQueue implements DeadlineEntry, DeadLetterSource {
  readonly group: ShareQueueGroup
  readonly partition: Partition
  /** Undefined until the state is loaded, and after the end. */
  core: SharePartition | undefined
  /** Why the queue has ended. */
  error: KafkaError | undefined
  /** Resolves when the first try to load the state is over. */
  readonly loading: Promise<void>
  /**
   * Lets one fetch at a time read a file. Otherwise all would read the same records, and one would get them.
   */
  readonly reads = new Semaphore(1)
  /** The size of a record in the last read, from which the size of the next one follows. */
  bytesPerRecord = 0
  /** The time since which suspects have been waiting, on the monotonic clock. Infinity if none does. */
  suspectsSince = Infinity
  readonly #world: ShareQueueContext
  readonly #key: ShareKey
  readonly #term: number
  #epochs: ShareEpochs | undefined
  /** The fetches that wait for records, in the order of their arrival. */
  readonly #waiters = new Set<() => void>()
  /** The write that is under way, and the one after it. */
  #write: Write | undefined
  #nextWrite: Write | undefined
  /** The time at which the last successful write was sent. No later leader had read the state by then. */
  #ledAt = Number.NEGATIVE_INFINITY
  /** The offsets whose batches are on their way from the bucket. */
  readonly #coldOffsets = new Set<number>()
  #givenUp: Digest<ArchivedOffsets['cause']> | undefined
  #users = 0
  #unfinished = 0
  #isWriting = false
  #isStalled = false
  #isSendingLetters = false
  #haveLettersFailed = false

  constructor(group: ShareQueueGroup, partition: Partition, world: ShareQueueContext) {
    this.group = group
    this.partition = partition
    this.#world = world
    this.#key = { groupId: group.id, topicId: partition.topicId, partition: partition.index }
    this.#term = partition.leaderEpoch
    partition.watch(this.offer)
    const loading = this.#load()
    // The start offset for a time may need the bucket, and the other partitions of a fetch wait for this.
    this.loading = partition.tier ? Promise.race([loading, this.#rest(BUCKET_WAIT_MS)]) : loading
  }

  get groupId(): string {
    return this.group.id
  }

  get settings(): ShareQueueSettings {
    return this.group.settings
  }

  get wakeAt(): number {
    return this.core?.wakeAt ?? Infinity
  }

  /** Whether a fetch would get something now. */
  get hasRecords(): boolean {
    return this.#canDeliver(this.core?.nextOffset)
  }

  /** Whether a free member would get a suspect now. */
  get hasSuspect(): boolean {
    return this.suspectsSince < Infinity && this.#canDeliver(this.core?.nextSuspect)
  }

  #canDeliver(offset: number | undefined): boolean {
    if (offset === undefined || this.#isStalled || this.#coldOffsets.has(offset)) return false
    return offset < deliverableEndOf(this.partition, this.settings)
  }

  /** The number of records that wait for their dead letters, if the last try to write these has failed. */
  get unwrittenLetters(): number {
    return this.#haveLettersFailed ? (this.core?.ranges.sizes.archiving ?? 0) : 0
  }

  get hasWaiters(): boolean {
    return this.#waiters.size > 0
  }

  /** Keeps the queue loaded, until `release`. */
  retain(): void {
    this.#users++
  }

  release(): void {
    this.#users--
    this.#endIfUnused()
  }

  /** Calls `wake` once, when it is the turn of this fetch. `wake` must call `unwait`. */
  wait(wake: () => void): void {
    this.#waiters.add(wake)
  }

  unwait(wake: () => void): void {
    this.#waiters.delete(wake)
  }

  /** Wakes the first waiting fetch if there are records. That fetch calls this again when it is done. */
  readonly offer = (): void => {
    if (this.#waiters.size > 0 && this.hasRecords) this.#waiters.values().next().value!()
  }

  /** Lets fetches wait, or serve their other partitions, until the batch at an offset has arrived. */
  awaitBucket(offset: number, loading: Promise<void>): void {
    this.#coldOffsets.add(offset)
    void loading.then(() => {
      this.#coldOffsets.delete(offset)
      this.offer()
    })
  }

  /** Changes the state, and begins all that follows from the change. Throws if there is no state. */
  change<T>(run: (core: SharePartition, now: number) => T): T {
    const { core } = this
    if (!core) throw this.error ?? new KafkaError('INVALID_RECORD_STATE', 'The partition has a new leader.')
    const result = run(core, this.#world.clock.mono())
    for (const one of core.takeArchived()) this.#recordGivenUp(one)
    this.#count(Math.min(core.ranges.unfinished, COUNTED_MAX))
    this.#trackSuspects(core)
    this.#world.deadlines.watch(this)
    if (core.hasChanges) {
      this.#nextWrite ??= newWrite()
      if (!this.#isWriting) void this.#writeAll(core)
    }
    if (core.ranges.sizes.archiving > 0 && !this.#isSendingLetters) void this.#sendLetters(core)
    return result
  }

  /** Resolves when all changes so far are durable. After a rejection, they may still become so. */
  saved(): Promise<void> | undefined {
    return (this.#nextWrite ?? this.#write)?.promise
  }

  /**
   * Returns a promise unless this broker has certainly led the partition after a time. A leader that was
   * replaced could otherwise deliver a record that a member has accepted at its successor.
   */
  confirmSince(time: number): Promise<void> | undefined {
    return this.#ledAt > time ? undefined : this.partition.replica.confirm()
  }

  /** Ends the queue if an operator has replaced or deleted its state. Otherwise only a write would tell. */
  async verify(): Promise<void> {
    const epochs = this.#epochs
    if (!epochs) return await this.loading
    try {
      const { createTimestamp } = await this.#world.states.call('read', this.#key, {
        leaderEpoch: this.#term,
      })
      if (createTimestamp !== epochs.createTimestamp) throw new KafkaError('FENCED_STATE_EPOCH')
    } catch (error) {
      if (isRefusal(error)) this.#endAfter(error)
    }
  }

  wake(locksDueAt?: number): void {
    if (!this.core) return
    this.change((core, now) => core.tick(now, locksDueAt))
    this.offer()
    this.#endIfUnused()
  }

  /** Finishes the available records that retention or an operator has deleted. */
  skipDeleted(): void {
    if (!this.core) return
    const first = Math.min(this.core.nextOffset, this.core.nextSuspect)
    const start = this.partition.logStartOffset
    if (first < start) this.change(core => core.discard(first, start - 1, () => true))
  }

  archive(first: number, last: number, letters: number): void {
    this.change(core => core.archive(first, last))
    this.group.counts.deadLetters += letters
    this.offer()
  }

  /** Forgets all locks, and fails the requests that wait. */
  end(error: KafkaError): void {
    if (this.error) return
    this.error = error
    this.core = undefined
    this.#givenUp?.flush()
    this.#count(0)
    this.partition.unwatch(this.offer)
    this.#world.deadlines.forget(this)
    this.#world.onEnd(this)
    this.#failWrites(error)
    for (const wake of [...this.#waiters]) wake()
  }

  /** Reads the state. While the coordinator cannot be reached, tries on after the promise has resolved. */
  async #load(): Promise<void> {
    const { states, clock } = this.#world
    try {
      const stored = await states.call('read', this.#key, { leaderEpoch: this.#term })
      const epochs = {
        stateEpoch: stored.stateEpoch,
        leaderEpoch: this.#term,
        createTimestamp: stored.createTimestamp,
      }
      let state: StateBatches = stored
      if (stored.startOffset < 0 && !this.error) {
        const startOffset = await firstOffsetOf(this.partition, this.settings, clock.wall())
        state = { startOffset, deliveryCompleteCount: 0, stateBatches: [] }
        await states.call('write', this.#key, { ...state, ...epochs })
        const { isResetByDefault } = this.settings
        const skips = startOffset > this.partition.logStartOffset
        if (skips && (isResetByDefault || this.#world.isRecentlyRestored(this.partition))) {
          const why = isResetByDefault
            ? 'share.auto.offset.reset is not set'
            : 'it has no position after a restore'
          const remedy =
            "To deliver them, stop the group's members and run `loggerhead group seek GROUP --to start`"
          this.#warn(
            { event: 'share-backlog-skipped' },
            `skipped the records before offset ${startOffset}, because ${why}. ${remedy}`,
          )
        }
      }
      if (this.error) return
      this.#epochs = epochs
      this.core = new SharePartition(
        withinLog(state, this.partition),
        this.group,
        this.#world.ledSince(this.partition),
      )
      this.wake()
    } catch (error) {
      if (isRefusal(error)) this.#endAfter(error)
      else void this.#stall(error).then(() => (this.error ? undefined : this.#load()))
    }
  }

  async #writeAll(core: SharePartition): Promise<void> {
    const { clock } = this.#world
    this.#isWriting = true
    // The acknowledgements of other members may have arrived in the same turn.
    await (this.#users > 1 ? nextTurn(clock) : undefined)
    while (this.#nextWrite && !this.error) {
      this.#write = this.#nextWrite
      this.#nextWrite = undefined
      const update = core.takeUpdate()
      await this.#store(update)
      if (this.error) return
      this.#write.resolve()
      this.#write = undefined
      this.change((_, now) => core.onDurable(update, now))
      this.offer()
    }
    this.#isWriting = false
    this.#endIfUnused()
  }

  /** Resolves when an update is durable, or the queue has ended. */
  async #store(update: StateBatches): Promise<void> {
    const { states, clock } = this.#world
    while (!this.error) {
      try {
        const sentAt = clock.mono()
        await states.call('write', this.#key, { ...update, ...this.#epochs! })
        this.#ledAt = sentAt
        this.#isStalled = false
        return
      } catch (error) {
        if (isRefusal(error)) return this.#endAfter(error)
        this.#isStalled = true
        this.#failWrites(error)
        await this.#stall(error)
      }
    }
  }

  /**
   * Fails the requests that wait for writes. The writes themselves go on, and later requests wait for them.
   */
  #failWrites(error: unknown): void {
    this.#write?.reject(error)
    this.#nextWrite?.reject(error)
    if (this.error) return
    this.#write &&= newWrite()
    this.#nextWrite &&= newWrite()
  }

  async #stall(error: unknown): Promise<void> {
    if (this.error) return
    this.#warn(
      { event: 'share-state-stalled' },
      `cannot deliver records at the moment: ${(error as Error).message}`,
    )
    await this.#rest(STALL_RETRY_MS)
    this.#endIfUnused()
  }

  async #sendLetters(core: SharePartition): Promise<void> {
    const { deadLetters } = this.#world
    this.#isSendingLetters = true
    let retries = 0
    while (core.ranges.sizes.archiving > 0 && !this.error) {
      try {
        await deadLetters.write(
          this,
          core.ranges.all.filter(({ status }) => status.state === 'archiving'),
        )
        retries = 0
        this.#haveLettersFailed = false
      } catch (error) {
        if (this.error) return
        this.#haveLettersFailed = true
        const text = `is holding ${core.ranges.sizes.archiving} records whose dead letters cannot be written`
        this.#warn({ event: 'dead-letter-failed' }, `${text}: ${(error as Error).message}`)
        await this.#rest(backoffMs(retries++, LETTER_BACKOFF))
        await this.verify() // without sessions and writes, nothing else would tell that the group is gone
      }
    }
    this.#isSendingLetters = false
    this.#endIfUnused()
  }

  /** Waits for some time. A broker that stops must leave no timer, so the promise then stays pending. */
  #rest(ms: number): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>()
    const sleeper = {
      wakeAt: this.#world.clock.mono() + ms,
      wake() {
        this.wakeAt = Infinity
        resolve()
      },
    }
    this.#world.deadlines.watch(sleeper)
    return promise
  }

  /** Ends the queue, because the coordinator has refused it. */
  #endAfter(refusal: unknown): void {
    const code = errorCodeOf(refusal)
    if (code === ErrorCode.FENCED_LEADER_EPOCH) {
      this.#warn({ event: 'share-state-fenced' }, `has a newer leader than the one in epoch ${this.#term}`)
      this.end(new KafkaError('NOT_LEADER_OR_FOLLOWER', 'The partition has a newer leader.'))
    } else if (this.core || code === ErrorCode.FENCED_STATE_EPOCH)
      this.end(new KafkaError('INVALID_RECORD_STATE', 'The offsets of the group were altered or deleted.'))
    else {
      const text =
        'has no state: if the client is a member, stop all members and set the offsets with `loggerhead group seek --topics`'
      this.#warn({ event: 'share-state-missing' }, text)
      this.end(new KafkaError('UNKNOWN_TOPIC_OR_PARTITION', `The share partition ${text}.`))
    }
  }

  #endIfUnused(): void {
    const isBusy = this.#isWriting || this.#isSendingLetters || this.core?.isAtRest === false
    if (this.#users === 0 && !isBusy)
      this.end(new KafkaError('INVALID_RECORD_STATE', 'The member has no locks.'))
  }

  #count(unfinished: number): void {
    const growth = unfinished - this.#unfinished
    this.#unfinished = unfinished
    if (growth !== 0) this.#world.addUnfinished(growth)
  }

  #trackSuspects({ nextSuspect }: SharePartition): void {
    if (nextSuspect === Infinity) this.suspectsSince = Infinity
    else if (this.suspectsSince === Infinity) {
      this.suspectsSince = this.#world.clock.mono()
      // The first fetch in the line may be that of a busy member.
      for (const wake of [...this.#waiters]) wake()
    }
  }

  #recordGivenUp(range: ArchivedOffsets): void {
    const { first, last, cause } = range
    this.#world.abandoned.add(this.#key, range)
    this.#givenUp ??= new Digest(this.#world.clock, (...report) => this.#logGivenUp(...report))
    this.#givenUp.add(cause, first === last ? `${first}` : `${first}-${last}`, offsetCountOf(range))
  }

  #logGivenUp(cause: ArchivedOffsets['cause'], records: number, offsets: string): void {
    const { topic, index: partition } = this.partition
    const { event, why } = CAUSES[cause]
    const text = `${this.#name} gave up on the records at ${offsets}: ${why}`
    this.#world.logger.warn({ event, group: this.groupId, topic, partition, records, offsets }, text)
  }

  get #name(): string {
    return `${this.partition.topic}-${this.partition.index} of share group ${this.groupId}`
  }

  #warn({ event }: { event: string }, text: string): void {
    const { topic, index: partition } = this.partition
    const fields = { event, group: this.groupId, topic, partition }
    this.#world.logger.limited(`${event} ${this.groupId}`, fields, `${this.#name} ${text}`)
  }
}

/** A restored log can be shorter than the state says. So can any log, after a client has written a state. */
function withinLog(state: StateBatches, { log: { endOffset }, rules }: Partition): StateBatches {
  if (rules.isRestoring) return state // its records are still to come
  const stateBatches = state.stateBatches
    .filter(({ firstOffset }) => firstOffset < endOffset)
    .map(batch => ({ ...batch, lastOffset: Math.min(batch.lastOffset, endOffset - 1) }))
  return { ...state, stateBatches }
}

type Write = PromiseWithResolvers<void>

/** Nobody may wait for a write, such as that of an expired lock. */
function newWrite(): Write {
  const write = Promise.withResolvers<void>()
  write.promise.catch(() => {})
  return write
}
