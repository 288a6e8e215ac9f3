/**
 * Carries out at the share coordinator what the share groups of one partition have decided: it creates,
 * replaces and deletes the states of their partitions.
 *
 * Invariants:
 * - A decision is durable in `__consumer_offsets` before the share coordinator hears of it.
 * - A group has one such task at a time. While that of an operator runs, no member can join.
 */
import { type Clock, waitAtMost } from '../../../base/clock.ts'
import { forEachConcurrently, Semaphore } from '../../../base/semaphore.ts'
import { errorCodeOf } from '../../../protocol/error-code-of.ts'
import { ErrorCode, KafkaError } from '../../../protocol/errors.ts'
import type { CoordinatorLogger } from '../../coordinator-logger.ts'
import { FIRST_STATE_EPOCH, type ShareKey } from '../../share-state/share-state.ts'
import type { Group } from '../group.ts'
import type { ShareGroup } from './share-group.ts'
import type { ShareStateChange } from './share-topics.ts'

/**
 * The calls to the share coordinator. Each tries for some seconds, and then rejects. If the topic was
 * deleted, it rejects at once with UNKNOWN_TOPIC_OR_PARTITION.
 */
export interface ShareStateCalls {
  initialize(key: ShareKey, start: { stateEpoch: number; startOffset: number }): Promise<unknown>
  delete(key: ShareKey): Promise<unknown>
}

/** The partition of `__consumer_offsets` that has the groups. */
interface Owner {
  find(groupId: string): { readonly group: Group } | undefined
  step<T>(group: ShareGroup, run: () => T): Promise<T>
  confirm(): Promise<void> | undefined
}

export interface NewStartOffset {
  readonly topicName: string
  readonly topicId: string
  readonly partition: number
  readonly startOffset: number
}

/** The number of calls that one task has under way. */
export const CALLS_AT_ONCE = 128

export class ShareStates {
  readonly #owner: Owner
  readonly #calls: ShareStateCalls
  readonly #context: { readonly clock: Clock; readonly logger: CoordinatorLogger }
  readonly #tasks = new WeakMap<ShareGroup, Tasks>()

  constructor(owner: Owner, calls: ShareStateCalls, context: { clock: Clock; logger: CoordinatorLogger }) {
    this.#owner = owner
    this.#calls = calls
    this.#context = context
  }

  /** Begins the changes of a group that are due, unless they are under way. */
  tend(group: ShareGroup): void {
    if (!group.isChangeDue) return
    const tasks = this.#tasksOf(group)
    const report = (err: unknown) => {
      const text = 'a share group is waiting for the share coordinator'
      if (this.#has(group)) this.#context.logger.limited('share states', { group: group.id, err }, text)
    }
    const again = () => {
      tasks.tending = undefined
      if (this.#has(group)) this.tend(group)
    }
    tasks.tending ??= tasks.turns
      .run(() => this.#settle(group))
      .catch(report)
      .then(again)
  }

  /** Resolves when the changes that are under way have ended, or after `limitMs`. */
  async whenChangesSettled(group: ShareGroup, limitMs: number): Promise<void> {
    const { tending } = this.#tasksOf(group)
    if (tending) await waitAtMost(this.#context.clock, limitMs, tending, 'share join').catch(() => {})
  }

  requireJoinable(group: ShareGroup): void {
    if (this.#tasksOf(group).operators > 0)
      throw new KafkaError('COORDINATOR_LOAD_IN_PROGRESS', 'The offsets of the group are being changed.')
  }

  /** Replaces the states of some partitions. Returns the error of each that has failed. */
  alter(group: ShareGroup, starts: readonly NewStartOffset[]): Promise<Map<NewStartOffset, unknown>> {
    return this.#operate(group, async () => {
      const names = [...new Set(starts.map(({ topicName }) => topicName))]
      const stateEpoch = await this.#step(group, () => group.beginAlteration(names))
      await this.#settle(group)
      const errors = new Map<NewStartOffset, unknown>()
      await forEachConcurrently(CALLS_AT_ONCE, starts, async start => {
        const { topicId, partition, startOffset } = start
        await this.#calls
          .initialize({ groupId: group.id, topicId, partition }, { stateEpoch, startOffset })
          .catch(error => errors.set(start, error))
      })
      return errors
    })
  }

  /** Deletes the states of some topics, or of all. Then calls `last`, while still no member can join. */
  delete<T>(group: ShareGroup, topicIds: readonly string[] | undefined, last: () => T): Promise<Awaited<T>> {
    return this.#operate(group, async (): Promise<Awaited<T>> => {
      await this.#step(group, () => group.beginDeletion(topicIds ?? group.topics.ids()))
      await this.#settle(group)
      return await last()
    })
  }

  async #operate<T>(group: ShareGroup, run: () => Promise<T>): Promise<T> {
    group.requireEmpty()
    const tasks = this.#tasksOf(group)
    tasks.operators++
    try {
      return await tasks.turns.run(() => this.#settle(group).then(run))
    } finally {
      tasks.operators--
    }
  }

  /** Carries out all changes of a group. If some fail, the others still count. */
  async #settle(group: ShareGroup): Promise<void> {
    if (group.topics.isSettled) return
    const changes = await this.#step(group, () => group.takeChanges())
    const left = new Map(changes.map(change => [change, change.partitions.length]))
    const calls = changes.flatMap(change => change.partitions.map(partition => ({ change, partition })))
    let hasSucceeded = false
    try {
      // A coordinator that was replaced must not delete the states of a new group with the same id.
      await this.#owner.confirm()
      await forEachConcurrently(CALLS_AT_ONCE, calls, async ({ change, partition }) => {
        await this.#call(group, change, partition).catch(ignoreDeletedTopic)
        left.set(change, left.get(change)! - 1)
      })
      hasSucceeded = true
    } finally {
      const done = changes.filter(change => left.get(change) === 0)
      await this.#step(group, () => group.onChanged(done, hasSucceeded))
    }
  }

  #call(group: ShareGroup, { topicId, startOffset }: ShareStateChange, partition: number): Promise<unknown> {
    if (!this.#has(group)) throw new KafkaError('NOT_COORDINATOR')
    const key = { groupId: group.id, topicId, partition }
    if (startOffset === undefined) return this.#calls.delete(key)
    return this.#calls.initialize(key, { stateEpoch: FIRST_STATE_EPOCH, startOffset })
  }

  /** A step of a group that was deleted or dropped meanwhile would bring it back. */
  #step<T>(group: ShareGroup, run: () => T): Promise<T> {
    return this.#has(group) ? this.#owner.step(group, run) : Promise.reject(new KafkaError('NOT_COORDINATOR'))
  }

  #has(group: ShareGroup): boolean {
    return this.#owner.find(group.id)?.group === group
  }

  #tasksOf(group: ShareGroup): Tasks {
    return this.#tasks.getOrInsertComputed(group, () => ({ turns: new Semaphore(1), operators: 0 }))
  }
}

/** The states of a deleted topic go with it, so no change is left to do. */
function ignoreDeletedTopic(error: unknown): void {
  if (errorCodeOf(error) !== ErrorCode.UNKNOWN_TOPIC_OR_PARTITION) throw error
}

interface Tasks {
  readonly turns: Semaphore
  tending?: Promise<void> | undefined
  /** The number of requests of operators that run or wait. */
  operators: number
}
