/**
 * Runs the coordinators of an internal topic, one for each partition that this node leads. The state of the
 * other partitions is followed, so that this node can take over quickly.
 *
 * A coordinator is loaded from its log. Until it is loaded, clients get an error and try again. If an append
 * fails, the coordinator is dropped and loaded again, because its state in memory may contain changes that
 * were not stored.
 *
 * Invariant: a dropped coordinator sends no successful responses.
 */
import type { Clock, Timer } from '../base/clock.ts'
import { Semaphore } from '../base/semaphore.ts'
import { errorCodeOf } from '../protocol/error-code-of.ts'
import { ErrorCode, KafkaError } from '../protocol/errors.ts'
import { DecodeError } from '../protocol/reader.ts'
import type { StateEngine } from '../storage/state/state-engine.ts'
import type { CoordinatorLog } from './coordinator-log.ts'
import type { CoordinatorLogger } from './coordinator-logger.ts'
import { CoordinatorStandby, type CoordinatorStandbyOptions } from './coordinator-standby.ts'
import { DeadlineQueue } from './deadline-queue.ts'

/** The state machine of one partition. */
export interface PartitionCoordinator {
  /** Stops the coordinator, and answers its waiting requests with `errorCode`. */
  drop(errorCode: number): void
}

export interface PartitionContext {
  readonly partitionIndex: number
  readonly log: CoordinatorLog
  /** The key-value engine in which the coordinator stores its state. */
  readonly engine: StateEngine
  readonly clock: Clock
  readonly deadlines: DeadlineQueue
  readonly logger: CoordinatorLogger
  /** Must be called if an append fails. The runtime then drops the coordinator and loads it again. */
  readonly fail: (error: unknown) => void
  /**
   * Returns whether the coordinator is no longer needed, because this node has resigned from the partition.
   * Loading can then stop.
   */
  readonly isStale: () => boolean
}

interface Led<C> {
  log: CoordinatorLog
  engine: StateEngine
  /** The partition's coordinator, or null while it is being loaded. */
  coordinator: C | null
  /** When the coordinator was last loaded again after a failed append, on the monotonic clock. */
  reloadedAt: number
  /** The timer for the next attempt to load the coordinator. */
  retry?: Timer
}

/** Manages the coordinators of all partitions that this node leads. */
export class CoordinatorRuntime<C extends PartitionCoordinator> {
  readonly clock: Clock
  readonly deadlines: DeadlineQueue
  readonly #logger: CoordinatorLogger
  readonly #open: (context: PartitionContext) => Promise<C>
  readonly #standby: CoordinatorStandby
  readonly #led = new Map<number, Led<C>>()
  readonly #loads = new Semaphore(LOADS_AT_ONCE)

  constructor(
    options: CoordinatorStandbyOptions & {
      /** Loads a coordinator from its log. */
      readonly open: (context: PartitionContext) => Promise<C>
    },
  ) {
    this.clock = options.clock
    this.deadlines = new DeadlineQueue(options.clock, options.logger)
    this.#logger = options.logger
    this.#open = options.open
    this.#standby = new CoordinatorStandby(options)
  }

  /**
   * Starts the coordinator of a partition that this node now leads. Resolves when the coordinator is ready,
   * when loading has failed for the first time, or when the node has resigned from the partition.
   */
  async lead(partitionIndex: number, log: CoordinatorLog, engine: StateEngine): Promise<void> {
    this.#drop(partitionIndex)
    const led: Led<C> = { log, engine, coordinator: null, reloadedAt: Number.NEGATIVE_INFINITY }
    this.#led.set(partitionIndex, led)
    await this.#load(partitionIndex, led)
  }

  /** Leaves a partition to the node that leads it, and follows its state, to be able to take over. */
  follow(partitionIndex: number, log: CoordinatorLog, engine: StateEngine): void {
    this.#drop(partitionIndex)
    this.#standby.follow(partitionIndex, log, engine)
  }

  /** Stops coordinating or following a partition. */
  resign(partitionIndex: number): void {
    this.#drop(partitionIndex)
    void this.#standby.leave(partitionIndex)
  }

  #drop(partitionIndex: number): void {
    const led = this.#led.get(partitionIndex)
    this.#led.delete(partitionIndex)
    led?.retry?.cancel()
    led?.coordinator?.drop(ErrorCode.NOT_COORDINATOR)
  }

  require(partitionIndex: number): C {
    const led = this.#led.get(partitionIndex)
    if (led === undefined) throw new KafkaError('NOT_COORDINATOR')
    if (led.coordinator === null) throw new KafkaError('COORDINATOR_LOAD_IN_PROGRESS')
    return led.coordinator
  }

  /** Yields the coordinators that are loaded. */
  *coordinators(): IterableIterator<C> {
    for (const { coordinator } of this.#led.values()) if (coordinator !== null) yield coordinator
  }

  get isLoading(): boolean {
    return [...this.#led.values()].some(({ coordinator }) => coordinator === null)
  }

  close(): void {
    for (const partitionIndex of [...this.#led.keys()]) this.#drop(partitionIndex)
    this.deadlines.close()
    this.#standby.close()
  }

  async #load(partitionIndex: number, led: Led<C>): Promise<void> {
    const { clock, deadlines } = this
    const isStale = () => this.#led.get(partitionIndex) !== led
    let opened: C | null = null
    /** The first failure while the coordinator was being loaded. It may append before that has ended. */
    let early: { error: unknown } | undefined
    const fail = (error: unknown) => {
      if (opened === null) early ??= { error }
      else if (led.coordinator === opened) this.#reload(partitionIndex, led, opened, error)
    }
    try {
      const { log, engine } = led
      const context = { partitionIndex, log, engine, clock, deadlines, logger: this.#logger, fail, isStale }
      opened = await this.#loads.run(async () => {
        if (isStale()) return null
        await this.#standby.leave(partitionIndex)
        return await this.#open(context)
      })
    } catch (error) {
      if (isStale()) return
      // If a disk has failed, loading fails every second for each partition. The rate of this message is
      // therefore limited.
      const fields = { partition: partitionIndex, err: error }
      const text = error instanceof DecodeError ? UNDECODABLE : 'coordinator could not be loaded; retrying'
      this.#logger.limited('load', fields, text)
      this.#loadLater(partitionIndex, led, RELOAD_DELAY_MS)
      return
    }
    if (isStale() || opened === null) {
      opened?.drop(ErrorCode.NOT_COORDINATOR)
      return
    }
    led.coordinator = opened
    if (early) this.#reload(partitionIndex, led, opened, early.error)
  }

  #reload(partitionIndex: number, led: Led<C>, failed: C, error: unknown): void {
    // If the disk is full, every append fails. The rate of this message is therefore limited.
    const fields = { partition: partitionIndex, err: error }
    this.#logger.limited(`reload ${partitionIndex}`, fields, 'append failed; reloading the coordinator')
    led.coordinator = null
    failed.drop(appendErrorCode(error))
    // A coordinator may append records as soon as it is loaded. If that fails again and again, for example
    // because this node has just lost the leadership, it must not keep the event loop busy.
    const delayMs = Math.max(0, led.reloadedAt + RELOAD_DELAY_MS - this.clock.mono())
    led.reloadedAt = this.clock.mono() + delayMs
    if (delayMs === 0) void this.#load(partitionIndex, led)
    else this.#loadLater(partitionIndex, led, delayMs)
  }

  #loadLater(partitionIndex: number, led: Led<C>, delayMs: number): void {
    if (this.#led.get(partitionIndex) !== led) return
    led.retry = this.clock.after(delayMs, () => void this.#load(partitionIndex, led), 'coordinator reload')
  }
}

const UNDECODABLE =
  'coordinator could not be loaded, because its log contains a record that this version cannot decode; ' +
  'serve the directory with the broker that wrote it. loggerhead dump shows the record'
const RELOAD_DELAY_MS = 1_000
/**
 * Maximum number of logs that are read at the same time. For each of these logs, some records are in memory.
 */
const LOADS_AT_ONCE = 4

/** Converts the error of a failed append to the error code that Kafka returns to group members. */
export function appendErrorCode(error: unknown): number {
  const code = errorCodeOf(error)
  switch (code) {
    case ErrorCode.UNKNOWN_TOPIC_OR_PARTITION:
    case ErrorCode.NOT_ENOUGH_REPLICAS:
    case ErrorCode.NOT_ENOUGH_REPLICAS_AFTER_APPEND:
    case ErrorCode.NOT_CONTROLLER:
    case ErrorCode.REQUEST_TIMED_OUT:
      return ErrorCode.COORDINATOR_NOT_AVAILABLE
    case ErrorCode.NOT_LEADER_OR_FOLLOWER:
    case ErrorCode.KAFKA_STORAGE_ERROR:
      return ErrorCode.NOT_COORDINATOR
    case ErrorCode.MESSAGE_TOO_LARGE:
    case ErrorCode.RECORD_LIST_TOO_LARGE:
    case ErrorCode.INVALID_FETCH_SIZE:
      return ErrorCode.UNKNOWN_SERVER_ERROR
    default:
      return code
  }
}
