/**
 * The coordinator of one partition of `__share_group_state`.
 *
 * The requests for one share partition run one after another, each until its record is durable and in the
 * store. So the store is all the state there is. Requests for different share partitions share an append.
 *
 * The topic is not compacted, because updates are differences with equal keys. Instead, this class writes a
 * snapshot of every share partition when the log has grown, and then deletes the log before them. It
 * also does so in the erasure period after a deletion, so that a group's name leaves a log that hardly grows.
 */
import { KafkaError } from '../../protocol/errors.ts'
import { ErasurePeriods } from '../../storage/erasure-periods.ts'
import { applyLog } from '../apply-log.ts'
import type { DeadlineEntry } from '../deadline-queue.ts'
import type { StateBatches } from '../delivery/state-batches.ts'
import { RecordWriter } from '../record-writer.ts'
import type { PartitionContext, PartitionCoordinator } from '../runtime.ts'
import {
  FIRST_STATE_EPOCH,
  requireEpochs,
  type ShareEpochs,
  type ShareKey,
  type ShareState,
  shareCoordinatorKey,
  snapshotRecord,
  updateRecord,
  withUpdate,
} from './share-state.ts'
import { ShareStateStore, type StoredShareState } from './share-state-store.ts'

export interface ShareStateWorld {
  readonly updatesPerSnapshot: number
  hasPartition(topicId: string, partition: number): boolean
  /** Resolves when this broker knows all topics that exist. */
  confirmMetadata(): Promise<void>
}

const SWEEP_MS = 60_000
/** A log is cut when it has this many records, and several for each share partition. */
const RECORDS_MIN = 10_000
const RECORDS_PER_STATE = 4
/** No window of a leader has as many. Each write costs time in proportion to them. */
const BATCHES_MAX = 60_000

export class ShareStatePartition implements PartitionCoordinator, DeadlineEntry {
  wakeAt: number
  /** Whether the next sweep must look for the states of deleted topics. */
  hasLostTopic = true
  readonly #context: PartitionContext
  readonly #world: ShareStateWorld
  readonly #store: ShareStateStore
  readonly #writer: RecordWriter
  /** For each share partition with requests under way, the end of the last one. */
  readonly #queues = new Map<string, Promise<unknown>>()
  #lastCreated = 0
  /** The number of share partitions at the last sweep. */
  #states = 0
  readonly #periods: ErasurePeriods
  /** The end of the log after the last deletion. An earlier coordinator may have deleted anything. */
  #deletedEnd: number
  #isDropped = false

  private constructor(context: PartitionContext, world: ShareStateWorld, store: ShareStateStore) {
    this.#context = context
    this.#world = world
    this.#store = store
    this.#writer = new RecordWriter(context, store)
    this.#periods = new ErasurePeriods(context.clock.mono())
    this.#deletedEnd = context.log.endOffset
    this.wakeAt = context.clock.mono() + SWEEP_MS
    context.deadlines.watch(this)
  }

  /** Applies the new records of the log to the store. */
  static async open(context: PartitionContext, world: ShareStateWorld): Promise<ShareStatePartition> {
    const { log, engine, partitionIndex, fail } = context
    const state = await engine.openState(
      { kind: 'shares', partitionIndex, incarnation: log.incarnation },
      fail,
    )
    try {
      const store = await ShareStateStore.open(state)
      await applyLog(context, store)
      await log.jumpIfDue?.(async () => {}) // an older state only causes more deliveries
      return new ShareStatePartition(context, world, store)
    } catch (error) {
      state.end()
      throw error
    }
  }

  /** Creates a state, or replaces it with one in which nothing was delivered. */
  initialize(key: ShareKey, { stateEpoch, startOffset }: { stateEpoch: number; startOffset: number }) {
    return this.#inOrder(key, async stored => {
      const old = stored?.state
      if (old && stateEpoch === FIRST_STATE_EPOCH) return await this.#confirm({})
      if (old) requireEpochs(old, { stateEpoch })
      const wall = this.#context.clock.wall()
      this.#lastCreated = Math.max(wall, this.#lastCreated + 1, (old?.createTimestamp ?? 0) + 1)
      await this.#writeSnapshot(key, {
        snapshotEpoch: old?.snapshotEpoch ?? -1,
        stateEpoch,
        leaderEpoch: 0,
        createTimestamp: this.#lastCreated,
        writeTimestamp: wall,
        startOffset,
        deliveryCompleteCount: startOffset < 0 ? -1 : 0,
        stateBatches: [],
      })
      return {}
    })
  }

  /** Returns the state to the leader of the data partition. From then on, earlier leaders cannot write. */
  read(key: ShareKey, { leaderEpoch }: { leaderEpoch: number }): Promise<ShareState> {
    return this.#inOrder(key, async stored => {
      const { state } = await this.#require(stored)
      requireEpochs(state, { leaderEpoch })
      if (leaderEpoch <= state.leaderEpoch) return await this.#confirm(state)
      await this.#writeSnapshot(key, { ...state, leaderEpoch })
      return state
    })
  }

  write(key: ShareKey, update: StateBatches & ShareEpochs) {
    return this.#inOrder(key, async stored => {
      const { state, updates } = stored ?? (await this.#require(stored))
      requireEpochs(state, update)
      if (state.stateBatches.length > BATCHES_MAX)
        throw new KafkaError('INVALID_REQUEST', `The state has more than ${BATCHES_MAX} batches.`)
      if (updates >= this.#world.updatesPerSnapshot) await this.#writeSnapshot(key, withUpdate(state, update))
      else await this.#writer.appendUnlimited([updateRecord(key, state, update)])
      return {}
    })
  }

  delete(key: ShareKey, _: object) {
    return this.#inOrder(key, async stored => {
      if (!stored) return await this.#confirm({})
      await this.#writer.appendUnlimited([snapshotRecord(key, null)])
      this.#deletedEnd = this.#context.log.endOffset
      return {}
    })
  }

  summarize(key: ShareKey, _: object): Promise<ShareStateSummary> {
    return this.#inOrder(key, stored => this.#confirm(stored?.state ?? NO_SUMMARY))
  }

  wake(): void {
    const { clock, deadlines, logger, partitionIndex } = this.#context
    this.wakeAt = Infinity
    const report = (err: unknown) =>
      this.#isDropped ||
      logger.limited(
        'share sweep',
        { partition: partitionIndex, err },
        'could not delete old records from the log',
      )
    const again = () => {
      if (this.#isDropped) return
      this.wakeAt = clock.mono() + SWEEP_MS
      deadlines.watch(this)
    }
    this.#sweep().catch(report).then(again)
  }

  drop(): void {
    this.#isDropped = true
    this.#context.deadlines.forget(this)
    this.#writer.close()
    this.#store.state.end()
  }

  /** Deletes the states of deleted topics. If it is time, replaces the log with snapshots. */
  async #sweep(): Promise<void> {
    const { log, clock } = this.#context
    const isNewPeriod = this.#periods.beginIfDue(clock.mono())
    const { startOffset, endOffset } = log
    const isLong = endOffset - startOffset > Math.max(RECORDS_MIN, RECORDS_PER_STATE * this.#states)
    const hasDeleted = this.#deletedEnd > startOffset && endOffset - startOffset > this.#states
    const isCut = isLong || (isNewPeriod && hasDeleted)
    if (!isCut && !this.hasLostTopic) return
    // The end of the log may be ahead of the store, whose keys must include all states below the cut.
    const cut = this.#store.state.applied ?? startOffset
    let states = 0
    for await (const keys of this.#store.keys()) {
      await Promise.all(keys.map(key => this.#tend(key, isCut ? cut : 0)))
      states += keys.length
    }
    this.#states = states
    this.hasLostTopic = false
    if (isCut) await log.deleteBefore?.(cut)
  }

  /** Deletes a state whose topic is gone. Otherwise makes sure that it needs no record below `cut`. */
  async #tend(key: ShareKey, cut: number): Promise<void> {
    const exists = () => this.#world.hasPartition(key.topicId, key.partition)
    if (!exists()) await this.#world.confirmMetadata()
    if (!exists()) await this.delete(key, {})
    else if (cut > 0)
      await this.#inOrder(key, async stored => {
        if (stored && stored.snapshotOffset < cut) await this.#writeSnapshot(key, stored.state)
      })
  }

  #inOrder<T>(key: ShareKey, serve: (stored: StoredShareState | undefined) => Promise<T>): Promise<T> {
    if (!this.#writer.hasRoom)
      return Promise.reject(
        new KafkaError('COORDINATOR_NOT_AVAILABLE', 'too many records are waiting to be written to the log'),
      )
    const name = shareCoordinatorKey(key)
    const run = async () => await serve(await this.#store.find(key))
    const result = this.#queues.get(name)?.then(run) ?? run()
    const leave = () => this.#queues.get(name) === ended && this.#queues.delete(name)
    const ended: Promise<unknown> = result.then(leave, leave)
    this.#queues.set(name, ended)
    return result
  }

  #writeSnapshot(key: ShareKey, state: ShareState): Promise<void> {
    const snapshotEpoch = (state.snapshotEpoch + 1) | 0
    const snapshot = { ...state, snapshotEpoch, writeTimestamp: this.#context.clock.wall() }
    return this.#writer.appendUnlimited([snapshotRecord(key, snapshot)])
  }

  async #require(stored: StoredShareState | undefined): Promise<StoredShareState> {
    if (stored) return stored
    await this.#confirm({})
    throw new KafkaError('INVALID_REQUEST', 'The share partition is not initialized.')
  }

  /** A response that has caused no append could otherwise come from a coordinator that was replaced. */
  async #confirm<T>(result: T): Promise<T> {
    await this.#context.log.confirm?.()
    return result
  }
}

export type ShareStateSummary = Pick<
  ShareState,
  'stateEpoch' | 'leaderEpoch' | 'startOffset' | 'deliveryCompleteCount'
>

export const NO_SUMMARY: ShareStateSummary = {
  stateEpoch: 0,
  leaderEpoch: 0,
  startOffset: -1,
  deliveryCompleteCount: -1,
}
