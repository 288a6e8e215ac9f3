/**
 * The share coordinator (KIP-932). It stores which records of a partition a share group has finished.
 *
 *     group coordinator ── initialize, delete, summarize ──► share coordinator ◄── read, write ── leader of
 *     members, assignments                                   __share_group_state                the partition
 *
 * A share partition is a partition as one group sees it. The hash of its name chooses its coordinator.
 */
import type { BackgroundTasks } from '../base/background-tasks.ts'
import type { Clock } from '../base/clock.ts'
import { errorName, KafkaError } from '../protocol/errors.ts'
import type { CoordinatorLogger } from './coordinator-logger.ts'
import { coordinatorPartition } from './group-coordinator.ts'
import { appendErrorCode, CoordinatorRuntime } from './runtime.ts'
import { type ShareKey, shareCoordinatorKey } from './share-state/share-state.ts'
import { ShareStatePartition, type ShareStateWorld } from './share-state/share-state-partition.ts'
import { ShareStateStore } from './share-state/share-state-store.ts'

export type ShareMethod = 'initialize' | 'read' | 'write' | 'delete' | 'summarize'
export type ShareInputOf<M extends ShareMethod> = Parameters<ShareStatePartition[M]>[1]
export type ShareOutputOf<M extends ShareMethod> = Awaited<ReturnType<ShareStatePartition[M]>>

export interface ShareCoordinatorOptions {
  /** Returns the number of partitions of `__share_group_state`, even before the topic exists. */
  readonly partitions: () => number
  readonly clock: Clock
  readonly tasks: BackgroundTasks
  readonly logger: CoordinatorLogger
  readonly world: ShareStateWorld
}

export class ShareCoordinator {
  readonly runtime: CoordinatorRuntime<ShareStatePartition>
  readonly #options: ShareCoordinatorOptions

  constructor(options: ShareCoordinatorOptions) {
    const { clock, tasks, logger, world } = options
    this.#options = options
    this.runtime = new CoordinatorRuntime({
      kind: 'shares',
      tasks,
      clock,
      logger,
      openStore: ShareStateStore.open,
      open: context => ShareStatePartition.open(context, world),
    })
  }

  coordinatorPartition(key: ShareKey): number {
    return coordinatorPartition(shareCoordinatorKey(key), this.#options.partitions())
  }

  /** Serves one share partition of a request. Rejects with the error for the response. */
  async serve<M extends ShareMethod>(
    method: M,
    key: ShareKey,
    input: ShareInputOf<M>,
  ): Promise<ShareOutputOf<M>> {
    const partition = this.runtime.require(this.coordinatorPartition(key))
    if (!this.#options.world.hasPartition(key.topicId, key.partition))
      throw new KafkaError('UNKNOWN_TOPIC_OR_PARTITION')
    try {
      return (await partition[method](key, input as never)) as ShareOutputOf<M>
    } catch (error) {
      if (!(error instanceof KafkaError)) throw error
      throw new KafkaError(errorName(appendErrorCode(error))!, error.message)
    }
  }

  onTopicDeleted(): void {
    for (const partition of this.runtime.coordinators()) partition.hasLostTopic = true
  }
}
