/**
 * Follows the coordinators of an internal topic on other brokers, so that this broker can take over quickly.
 *
 * Their logs are replicated anyway. Every few seconds, this class applies their new records to
 * the engine, as a coordinator does. If this broker becomes the coordinator, only the records of the last
 * seconds are left to be read.
 */
import type { BackgroundTask, BackgroundTasks } from '../base/background-tasks.ts'
import type { Clock } from '../base/clock.ts'
import type { PartitionState, StateKind } from '../storage/state/partition-state.ts'
import type { StateEngine } from '../storage/state/state-engine.ts'
import { type AppliedStore, applyLog } from './apply-log.ts'
import type { CoordinatorLog } from './coordinator-log.ts'
import type { CoordinatorLogger } from './coordinator-logger.ts'

const ROUND_MS = 2_000

interface Followed {
  readonly log: CoordinatorLog
  readonly engine: StateEngine
  store: AppliedStore | undefined
  /** End of the log when its records were last applied. */
  appliedEnd: number
  /** The work in progress on the partition's state. */
  work: Promise<void>
  isOver: boolean
}

export interface CoordinatorStandbyOptions {
  readonly kind: StateKind
  readonly clock: Clock
  readonly tasks: BackgroundTasks
  readonly logger: CoordinatorLogger
  readonly openStore: (state: PartitionState) => Promise<AppliedStore>
}

export class CoordinatorStandby {
  readonly #options: CoordinatorStandbyOptions
  readonly #followed = new Map<number, Followed>()
  readonly #task: BackgroundTask

  constructor(options: CoordinatorStandbyOptions) {
    this.#options = options
    this.#task = options.tasks.create('coordinator-standby', {}, () => this.#runRound())
  }

  /** Begins to follow a partition that another broker leads. */
  follow(partitionIndex: number, log: CoordinatorLog, engine: StateEngine): void {
    if (this.#followed.has(partitionIndex)) return
    const followed = { log, engine, store: undefined, appliedEnd: -1, work: Promise.resolve(), isOver: false }
    this.#followed.set(partitionIndex, followed)
    this.#task.schedule(ROUND_MS)
  }

  /** Stops following a partition. Resolves when nothing uses its state any more. */
  async leave(partitionIndex: number): Promise<void> {
    const followed = this.#followed.get(partitionIndex)
    if (!followed) return
    this.#followed.delete(partitionIndex)
    followed.isOver = true
    await followed.work
    followed.store?.state.end()
  }

  close(): void {
    this.#task.stop()
    for (const followed of this.#followed.values()) followed.isOver = true
    this.#followed.clear()
  }

  async #runRound(): Promise<void> {
    const { kind, logger } = this.#options
    for (const [partitionIndex, followed] of this.#followed) {
      if (followed.log.endOffset === followed.appliedEnd) continue
      followed.work = this.#apply(partitionIndex, followed).catch(error => {
        followed.store = undefined // it is opened again in the next round
        this.#task.countFailure()
        const fields = { partition: partitionIndex, err: error }
        const text = `cannot update the standby copy of another broker's ${kind} at the moment`
        logger.limited(`standby ${kind}`, fields, text)
      })
      await followed.work
    }
    if (this.#followed.size > 0) this.#task.schedule(ROUND_MS)
  }

  async #apply(partitionIndex: number, followed: Followed): Promise<void> {
    const { log, engine } = followed
    const { kind, logger, openStore } = this.#options
    if (followed.isOver) return
    const { endOffset } = log
    if (!followed.store) {
      const lose = () => {
        followed.store = undefined
        followed.appliedEnd = -1
      }
      const state = await engine.openState({ kind, partitionIndex, incarnation: log.incarnation }, lose)
      followed.store = await openStore(state)
    }
    const isStale = () => followed.isOver
    await applyLog({ log, partitionIndex, logger, isStale }, followed.store)
    if (!followed.isOver) followed.appliedEnd = endOffset
  }
}
