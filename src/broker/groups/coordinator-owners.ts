/**
 * Lets the coordinators of groups, transactions and share partitions own their topics. Each partition of
 * these topics stores some of them, and the broker that leads the partition coordinates them.
 */
import type { Clock } from '../../base/clock.ts'
import type { Logger } from '../../base/logger.ts'
import type { Partition } from '../../cluster/partitions/partition.ts'
import type { CoordinatorLog } from '../../coordinator/coordinator-log.ts'
import type { InternalTopic } from '../../state-machines/internal-topic.ts'
import type { InternalTopics } from '../../state-machines/internal-topics.ts'
import type { StateEngine } from '../../storage/state/state-engine.ts'
import { PartitionCoordinatorLog } from './partition-coordinator-log.ts'
import type { StateEngines } from './state-engines.ts'

/** Loading groups for less than this time, in milliseconds, is nothing to report. */
const LONG_MS = 1_000

/** The coordinators of an internal topic on this broker. */
interface Coordinator {
  readonly isLoading: boolean
  lead(partitionIndex: number, log: CoordinatorLog, engine: StateEngine): Promise<void>
  follow(partitionIndex: number, log: CoordinatorLog, engine: StateEngine): void
  resign(partitionIndex: number): void
}

export interface CoordinatorOwnersOptions {
  readonly internalTopics: InternalTopics
  readonly engines: StateEngines
  readonly clock: Clock
  readonly logger: Logger
}

export class CoordinatorOwners {
  readonly #options: CoordinatorOwnersOptions
  readonly #coordinators: Coordinator[] = []
  /** The coordinators that are being started, and since when. */
  #loading: { begun: number; partitions: number } | undefined

  constructor(options: CoordinatorOwnersOptions) {
    this.#options = options
  }

  add(topic: InternalTopic, coordinator: Coordinator): void {
    const { internalTopics, engines } = this.#options
    const logOf = (partition: Partition) => new PartitionCoordinatorLog(internalTopics.logOf(partition))
    this.#coordinators.push(coordinator)
    internalTopics.own(topic, {
      lead: partition =>
        this.#load(() => coordinator.lead(partition.index, logOf(partition), engines.of(partition))),
      follow: partition => coordinator.follow(partition.index, logOf(partition), engines.of(partition)),
      leave: ({ topicId, index }) => {
        coordinator.resign(index)
        void engines.forget(topic.name, topicId, index)
      },
    })
  }

  /** Starts a coordinator. Logs one message when all those that are starting are ready. */
  async #load(lead: () => Promise<void>): Promise<void> {
    const { clock, logger } = this.#options
    this.#loading ??= { begun: clock.mono(), partitions: 0 }
    this.#loading.partitions++
    await lead()
    // Perhaps it has failed, and is tried again.
    if (this.#coordinators.some(({ isLoading }) => isLoading) || !this.#loading) return
    const { begun, partitions } = this.#loading
    this.#loading = undefined
    const ms = Math.round(clock.mono() - begun)
    const level = ms < LONG_MS ? 'debug' : 'info'
    logger[level]({ event: 'groups', partitions, ms }, 'all groups are loaded')
  }
}
