/** The reads and writes that the registry offers to its API and to the check of records. */

import type { QuotaOwner } from '../../../base/owner-quota.ts'
import { SchedulingGroup } from '../../../base/scheduling/scheduling-group.ts'
import type { HostLeaders } from '../../service.ts'
import { decide, type RegistryCommand } from '../state/decisions.ts'
import { RegistryError } from '../state/errors.ts'
import type { AnalyzerView, SchemaAnalyzer } from '../state/matching.ts'
import type { RegistryView } from '../state/queries.ts'
import type { RegistryState, SubjectVersion } from '../state/state.ts'
import { RegistryFollower, type RegistryFollowerOptions } from './registry-follower.ts'
import { DECISION_MS, RegistryWriter } from './registry-writer.ts'

export interface SchemaStoreOptions extends Omit<RegistryView, 'state'>, RegistryFollowerOptions {
  readonly leaders: HostLeaders
  analyzerUntil(deadlineMs: number, signal?: AbortSignal): SchemaAnalyzer
}

interface ReadOptions {
  /** Spares the question to the leader, because an earlier read has asked it late enough. */
  readonly isFresh?: boolean
  /** Ends the work on schemas when nobody waits for the result any more. */
  readonly signal?: AbortSignal
}

/** Its methods reject with a `RegistryError`, or with a `KafkaError` if `_schemas` has no leader. */
export class SchemaStore {
  readonly #options: SchemaStoreOptions
  readonly #follower: RegistryFollower
  readonly #writer: RegistryWriter
  readonly #turns: SchedulingGroup
  #obstacle: string | undefined

  constructor(options: SchemaStoreOptions) {
    const follower = new RegistryFollower(options)
    this.#options = options
    this.#follower = follower
    this.#turns = new SchedulingGroup(options.clock, 'foreground')
    this.#writer = new RegistryWriter({
      ...options,
      follower,
      decide: (state, command, deadlineMs, held) =>
        decide({ ...this.#inspect(state, deadlineMs), held }, command),
    })
  }

  /** The newest state, for metrics. */
  get state(): RegistryState {
    return this.#follower.copy.state
  }

  /** Why no write can be taken now, with the remedy. */
  get obstacle(): string | undefined {
    return this.#writer.validateWritable(this.state)
  }

  start(): Promise<void> {
    return this.#follower.start(() => this.#warnOfObstacle())
  }

  /**
   * Returns a version that `find` finds by its id or its GUID, without a question to the leader. An id never
   * changes its meaning, so only a miss needs `read`.
   */
  peek(find: (state: RegistryState) => SubjectVersion | undefined): SubjectVersion | undefined {
    const copy = this.#follower.currentCopy
    const version = copy && find(copy.state)
    return version && version.offset < copy.committedEnd ? version : undefined
  }

  /** Returns what a version that `peek` has found belongs to. */
  get view(): RegistryView {
    const { limits, defaultLevel } = this.#options
    return { state: this.state, limits, defaultLevel }
  }

  /**
   * Lets `look` read a state with every write that has ended before, on any broker. It may be called again.
   */
  async read<T>(
    look: (inspection: AnalyzerView) => T | Promise<T>,
    { isFresh, signal }: ReadOptions = {},
  ): Promise<T> {
    const deadlineMs = this.#options.clock.mono() + DECISION_MS
    while (true) {
      const known = isFresh ? this.#follower.currentCopy : undefined
      const copy = known && !known.isStale ? known : await this.#follower.sync()
      try {
        const result = await look(this.#inspect(copy.state, deadlineMs, signal))
        if (await this.#follower.whenCommitted(copy)) return result
      } catch (error) {
        if (!(error instanceof RegistryError) || (await this.#follower.whenCommitted(copy))) throw error
      }
    }
  }

  /** Resolves with a state that has every write that has ended before. It may have uncommitted ones too. */
  async sync(): Promise<RegistryState> {
    return (await this.#follower.sync()).state
  }

  async write(command: RegistryCommand, owner: QuotaOwner): Promise<unknown> {
    const response = await this.#writer.write(command, owner)
    // The client that has deleted an id must not find it here afterwards.
    if (command.kind.startsWith('delete-')) await this.#follower.sync().catch(() => {})
    return response
  }

  prepareReset(): Promise<void> {
    return this.#follower.prepareReset()
  }

  close(): void {
    this.#follower.close()
  }

  #inspect(state: RegistryState, deadlineMs: number, signal?: AbortSignal): AnalyzerView {
    const { limits, defaultLevel, analyzerUntil } = this.#options
    return {
      state,
      limits,
      defaultLevel,
      analyzer: analyzerUntil(deadlineMs, signal),
      pause: () => this.#turns.pause(),
    }
  }

  #warnOfObstacle(): void {
    const { obstacle } = this
    if (obstacle && obstacle !== this.#obstacle)
      this.#options.logger.warn(
        { event: 'schemas-not-writable' },
        `the schema registry is rejecting writes: ${obstacle}`,
      )
    this.#obstacle = obstacle
  }
}
