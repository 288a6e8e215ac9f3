/**
 * Keeps this broker's copy of the state in step with `_schemas`, also if another program writes there.
 *
 * On the leader, the state also has the records that are not committed yet, so that the next decision can
 * build on them, and many writes share one sync. If one of them fails, the copy is stale, and is built again.
 *
 * Invariants:
 * - After `sync`, the state has every record that was committed before the call.
 * - Nothing that was read from a state may be told to a client before `whenCommitted` has resolved with true.
 * - A copy has missed no tombstone of a record that it has. A gap in the offsets may hide one. So a copy
 *   takes gaps only while it is built, and from one edition of the log. Any other gap makes it stale.
 */

import type { BackgroundTask, BackgroundTasks } from '../../../base/background-tasks.ts'
import { type Clock, nextTurn, pause, withTimeout } from '../../../base/clock.ts'
import { FifoQueue } from '../../../base/fifo-queue.ts'
import type { Logger } from '../../../base/logger.ts'
import { SchedulingGroup } from '../../../base/scheduling/scheduling-group.ts'
import { Semaphore } from '../../../base/semaphore.ts'
import { KafkaError } from '../../../protocol/errors.ts'
import type { SharedLog, SharedLogPosition, SharedRecord } from '../../../state-machines/shared-log.ts'
import type { PastTopics } from '../../service.ts'
import { type LoggedText, RegistryState } from '../state/state.ts'

/** Time after which a broker without requests hears of a deletion, and no longer finds its id. */
const POLL_MS = 1_000
const TIMEOUT_MS = 5_000
const RETRY_MS = 2

/** A state, and the topic from which it was built. */
export class StateReplica {
  readonly topicId: string | undefined
  readonly state: RegistryState
  isStale = false
  /** The batches in the state that are not known to be committed. One that fails stays here. */
  readonly #pending = new FifoQueue<number>()
  #lastCommit: Promise<void> | undefined

  constructor(topicId: string | undefined, state: RegistryState) {
    this.topicId = topicId
    this.state = state
  }

  /** The offset below which the state has only committed records. */
  get committedEnd(): number {
    return this.#pending.peek() ?? this.state.end
  }

  /** Resolves when it is known whether all that the state has now is committed. Undefined if it is. */
  get commit(): Promise<void> | undefined {
    return this.#pending.length > 0 ? this.#lastCommit : undefined
  }

  /** Applies a batch that this broker has appended. */
  applyAhead(records: readonly LoggedText[], committed: Promise<void>): void {
    this.#pending.push(records[0]!.offset)
    for (const record of records) if (record.offset >= this.state.end) this.state.apply(record)
    const outcome = committed.then(
      () => true,
      () => false,
    )
    this.#lastCommit = Promise.all([outcome, this.#lastCommit]).then(([isCommitted]) => {
      if (!isCommitted) this.isStale = true
      if (!this.isStale) this.#pending.shift()
    })
  }
}

export interface RegistryFollowerOptions {
  readonly log: SharedLog
  readonly clock: Clock
  readonly tasks: BackgroundTasks
  readonly logger: Logger
  readonly pastTopics: PastTopics
}

export class RegistryFollower {
  readonly #options: RegistryFollowerOptions
  readonly #turns: SchedulingGroup
  readonly #reading = new Semaphore(1)
  #copy = new StateReplica(undefined, new RegistryState())
  /** The question to the leader that is under way, and the one for which later callers wait. */
  #asking: Promise<StateReplica> | undefined
  #next: Promise<StateReplica> | undefined
  #task: BackgroundTask | undefined
  #isClosed = false

  constructor(options: RegistryFollowerOptions) {
    this.#options = options
    this.#turns = new SchedulingGroup(options.clock, 'foreground')
  }

  /** The newest copy. It may lag, be stale, or be of a deleted topic. */
  get copy(): StateReplica {
    return this.#copy
  }

  /**
   * The copy, if its topic still exists. Without any question to the leader, only an id is safe to read in
   * it.
   */
  get currentCopy(): StateReplica | undefined {
    return this.#copy.topicId === this.#options.log.topicId ? this.#copy : undefined
  }

  /** Reads what this broker's own replica has, which needs no leader, and begins to poll. */
  async start(afterPoll: () => void): Promise<void> {
    const { log, tasks } = this.#options
    const { topicId, localEnd } = log
    // If this fails, the first request tries again, and gets the error.
    if (topicId !== undefined && localEnd > 0)
      await this.#catchUp({ topicId, offset: localEnd }).catch(() => {})
    if (this.#isClosed) return
    this.#task = tasks.create('schema-follower', { everyMs: POLL_MS }, async task => {
      if ((log.topicId ?? this.#copy.topicId) !== undefined) await this.sync().catch(task.reportFailure)
      if (!task.isStopped) afterPoll()
    })
    this.#task.schedule(0)
  }

  /** Resolves with a copy that has all that was committed before the call. Callers share their questions. */
  sync(): Promise<StateReplica> {
    const ask = () => {
      this.#next = undefined
      this.#asking = this.#ask().finally(() => {
        this.#asking = undefined
      })
      return this.#asking
    }
    if (!this.#asking && !this.#next) return ask()
    this.#next ??= this.#asking!.then(ask, ask)
    return this.#next
  }

  /** Resolves with whether all that a copy has now is committed. If not, the caller must read again. */
  async whenCommitted(copy: StateReplica): Promise<boolean> {
    const { commit } = copy
    const late = () => new KafkaError('REQUEST_TIMED_OUT', 'too few replicas of _schemas are responding')
    if (commit) await withTimeout(this.#options.clock, TIMEOUT_MS, commit, late, 'commit-schemas')
    return !copy.isStale
  }

  /** Notes the topic and its ids, because a reset is about to delete it. */
  async prepareReset(): Promise<void> {
    const { topicId, state } = await this.sync()
    if (topicId !== undefined) this.#options.pastTopics.resetIds.add(topicId)
    this.#retireIds(state)
  }

  close(): void {
    this.#isClosed = true
    this.#task?.stop()
  }

  async #ask(): Promise<StateReplica> {
    while (true) {
      const known = this.#copy
      const { committedEnd } = known
      const place = await this.#options.log.readIndex()
      // The log has lost records, in a forced recovery.
      if (place && place.topicId === known.topicId && place.offset < committedEnd) known.isStale = true
      try {
        return await this.#catchUp(place)
      } catch (error) {
        if (!(error instanceof KafkaError) || error.error !== 'UNKNOWN_TOPIC_ID') throw error
      }
    }
  }

  async #catchUp(place: SharedLogPosition | undefined): Promise<StateReplica> {
    const isUsable = () => this.#copy.topicId === place?.topicId && !this.#copy.isStale
    if (isUsable() && this.#copy.state.end >= (place?.offset ?? 0)) return this.#copy
    return this.#reading.run(async () => {
      if (place && isUsable()) await this.#read(this.#copy, place, false)
      if (isUsable()) return this.#copy
      if (this.#copy.topicId !== place?.topicId && this.#copy.topicId !== undefined) this.#leaveTopic()
      // Until the new copy is whole, the old one answers for ids.
      this.#copy = await this.#build(place)
      return this.#copy
    })
  }

  async #build(place: SharedLogPosition | undefined): Promise<StateReplica> {
    const { clock, pastTopics } = this.#options
    const deadlineMs = clock.mono() + TIMEOUT_MS
    for (let tries = 0; tries < 2 || clock.mono() < deadlineMs; tries++) {
      const copy = new StateReplica(place?.topicId, new RegistryState(pastTopics.highestIds))
      if (place) await this.#read(copy, place, true)
      if (copy.isStale) continue
      if (place) this.#skipUnknownIds(copy.state)
      return copy
    }
    throw new KafkaError('REQUEST_TIMED_OUT', '_schemas is compacted more often than it can be read')
  }

  #skipUnknownIds(state: RegistryState): void {
    const { log, clock, pastTopics } = this.#options
    state.skipCompactedIds()
    // Only a reset reads a topic to its end before it deletes it.
    const followsDeletion = log.hasPredecessor && pastTopics.resetIds.size === 0
    if (followsDeletion && state.savedIds.size === 0) state.jumpIds(clock.wall())
  }

  #leaveTopic(): void {
    const { topicId, state } = this.#copy
    const { highestIds, subjects } = state
    this.#retireIds(state)
    const text = `the topic _schemas was deleted, and with it ${subjects.size} subjects: records with their ids can no longer be read, unless you restore them`
    if (subjects.size > 0 && !this.#options.pastTopics.resetIds.has(topicId!))
      this.#options.logger.warn({ event: 'schemas-deleted', subjects: subjects.size }, text)
    this.#copy = new StateReplica(undefined, new RegistryState(highestIds))
  }

  #retireIds({ highestIds }: RegistryState): void {
    const past = this.#options.pastTopics.highestIds
    for (const [context, id] of highestIds) past.set(context, Math.max(id, past.get(context) ?? 0))
  }

  async #read(copy: StateReplica, { topicId, offset }: SharedLogPosition, isNew: boolean): Promise<void> {
    const { log, clock } = this.#options
    const { state } = copy
    const editions = new Set<number>()
    let wantedEnd = offset
    for (let movedAt = clock.mono(); state.end < wantedEnd && !copy.isStale;) {
      if (this.#isClosed || clock.mono() - movedAt > TIMEOUT_MS)
        throw new KafkaError('REQUEST_TIMED_OUT', '_schemas cannot be read')
      const from = state.end
      const { records, end, committedEnd, edition } = await log.read({ topicId, offset: from }, wantedEnd)
      if (end > from) editions.add(edition)
      const hasGap = records.length !== end - from
      // The record that has replaced a missing one may be newer than the place.
      if (hasGap) wantedEnd = Math.max(wantedEnd, committedEnd)
      if (hasGap && (!isNew || editions.size > 1)) copy.isStale = true
      for (const record of copy.isStale ? [] : records) {
        if (record.offset >= state.end) this.#apply(state, record)
        // Another writer's batch may have thousands of records.
        const turn = this.#turns.pause()
        if (turn) await turn
      }
      if (!copy.isStale) state.end = Math.max(state.end, end)
      if (end > from) movedAt = clock.mono()
      // The leader's own disk may be slower than the majority.
      if (state.end < wantedEnd) await (end > from ? nextTurn(clock) : pause(clock, RETRY_MS, 'read-schemas'))
    }
  }

  #apply(state: RegistryState, { offset, timestamp, key, value, isLoss }: SharedRecord): void {
    if (isLoss) {
      const text =
        `_schemas has lost records below offset ${offset + 1}, so schemas may be missing, and new ones ` +
        'get much higher ids. This is expected after a restore, and then affects only schemas newer than ' +
        'the backup'
      this.#options.logger.limited('schemas-lost', { event: 'schemas-lost', offset }, text)
    }
    const reason = state.apply({
      offset,
      timestamp,
      isLoss,
      key: key?.toString() ?? null,
      value: value?.toString() ?? null,
    })
    if (reason === undefined) return
    const fields = { event: 'schema-record-skipped', offset, reason }
    this.#options.logger.limited(
      'schema-record-skipped',
      fields,
      `the record at offset ${offset} of _schemas is skipped: ${reason}`,
    )
  }
}
