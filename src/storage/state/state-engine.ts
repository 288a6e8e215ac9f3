/**
 * The key-value engine in which the coordinators, or the blob logs, of one log directory store their state.
 *
 * The engine has no write-ahead log. If a crash loses state, it is restored from the logs of the partitions.
 * If the engine is damaged or fails, its files are deleted. All owners are then loaded again, and fill
 * a new engine.
 *
 * Once a minute, the state is made durable. This shortens the start after a crash, and tells compaction which
 * tombstones are no longer needed. Once in each erasure period, an engine that has changed rewrites its files
 * without what was deleted.
 */
import type { Clock, Timer } from '../../base/clock.ts'
import { CorruptionError, hasCode } from '../../base/disk.ts'
import type { Logger } from '../../base/logger.ts'
import type { EngineStats, KeyValueEngine } from '../engine.ts'
import { ErasurePeriods } from '../erasure-periods.ts'
import { UnknownVersionError } from '../sealed-file.ts'
import {
  isSameStateLocation,
  PartitionState,
  removalOf,
  type StateOwner,
  stateRangesOf,
} from './partition-state.ts'

const SYNC_MS = 60_000
/** Upper bound of all keys. No key begins with this byte. */
const KEYS_END = Buffer.of(0xff)

export interface StateEngineOptions {
  clock: Clock
  open(): Promise<KeyValueEngine>
  /**
   * Returns the partitions whose state is kept when the engine is opened. The state of all other partitions
   * is removed.
   */
  owners(): Promise<readonly StateOwner[]>
  /** Deletes the engine's files. Called only after the engine was closed. */
  discard(): Promise<void>
  /** Called before the engine's files are deleted. `error` is the reason. */
  onDiscard(error: Error): void
}

/** Returns an `onDiscard` that tells the operator. */
export function reportingRebuilds(logger: Logger, folder: string): StateEngineOptions['onDiscard'] {
  return ({ message }) =>
    logger.limited(
      `engine ${folder}`,
      { event: 'engine-rebuilt', folder, error: message },
      `the engine in ${folder} is unusable and will be rebuilt from the log: ${message}`,
    )
}

interface User {
  state: PartitionState
  fail: (error: Error) => void
}

/** Opens the engine when it is first needed, and replaces it after a failure. */
export class StateEngine {
  readonly #options: StateEngineOptions
  readonly #users = new Set<User>()
  /**
   * For each log, the offset below which all records are applied and the results are durable. The key of a
   * log is the result of `nameOf`.
   */
  readonly #durable = new Map<string, number>()
  #opening: Promise<KeyValueEngine> | undefined
  #engine: KeyValueEngine | undefined
  #timer: Timer | undefined
  #syncing: Promise<void> | undefined
  readonly #periods: ErasurePeriods
  /** The engine's `writtenBytes` when its last erasure began. Its files may have anything at first. */
  #erasedAtBytes: number | undefined
  #isClosed = false

  constructor(options: StateEngineOptions) {
    this.#options = options
    this.#periods = new ErasurePeriods(options.clock.mono())
  }

  /** The engine, to look at it. Undefined while it is not open. */
  get opened(): KeyValueEngine | undefined {
    return this.#engine
  }

  /** Statistics of the engine. Undefined while the engine is not open. */
  get stats(): EngineStats | undefined {
    return this.#engine?.stats()
  }

  /**
   * Opens the engine in advance. An error is ignored here, because `openState` either gets the same error or
   * tries again.
   */
  prepare(): void {
    this.#require().catch(() => {})
  }

  /**
   * Opens the state of a partition. If the state is lost later, `fail` is called, and the caller must open
   * the state again.
   */
  async openState(owner: StateOwner, fail: (error: Error) => void): Promise<PartitionState> {
    const engine = await this.#require()
    const discard = (error: Error) => this.#discard(engine, error)
    const state = await PartitionState.open(engine, owner, discard)
    const user = { state, fail }
    this.#users.add(user)
    state.onEnd = () => this.#users.delete(user)
    this.#syncLater()
    return state
  }

  /**
   * Returns the offset below which the log's records are no longer needed, because the results of these
   * records are durable.
   */
  durablyApplied(owner: StateOwner): number {
    return this.#durable.get(nameOf(owner)) ?? 0
  }

  /** Removes the state of a deleted partition. If this fails, the next start removes the state. */
  async forget(owner: StateOwner): Promise<void> {
    const engine = this.#engine
    this.#durable.delete(nameOf(owner))
    const isTaken = [...this.#users].some(({ state }) => isSameStateLocation(state.owner, owner))
    if (!engine || this.#isClosed || isTaken) return
    await engine.write(removalOf(owner)).catch(() => {})
    this.#syncLater()
  }

  /** Closes the engine, which writes the contents of its memory to disk. */
  async close(): Promise<void> {
    this.#isClosed = true
    this.#timer?.cancel()
    for (const { state } of [...this.#users]) state.end()
    await this.#syncing
    const engine = await this.#opening?.catch(() => undefined)
    await engine?.close()
  }

  #require(): Promise<KeyValueEngine> {
    this.#opening ??= this.#open().catch(error => {
      this.#opening = undefined
      throw error
    })
    return this.#opening
  }

  async #open(): Promise<KeyValueEngine> {
    const { open, discard, onDiscard } = this.#options
    try {
      return await this.#start(await open())
    } catch (error) {
      if (!(error instanceof CorruptionError || error instanceof UnknownVersionError)) throw error
      onDiscard(error)
      await discard()
      return await this.#start(await open())
    }
  }

  async #start(engine: KeyValueEngine): Promise<KeyValueEngine> {
    try {
      await removeOthers(engine, await this.#options.owners())
    } catch (error) {
      await engine.close()
      throw error
    }
    this.#engine = engine
    this.#erasedAtBytes = undefined
    return engine
  }

  /**
   * Replaces a failed engine. First, the states of all partitions are closed, so that no owner uses a
   * closed engine.
   */
  #discard(engine: KeyValueEngine, error: Error): void {
    if (engine !== this.#engine || this.#isClosed) return
    this.#engine = undefined
    this.#durable.clear()
    this.#options.onDiscard(error)
    const users = [...this.#users]
    for (const { state } of users) state.end()
    this.#opening = this.#replace(engine).catch(failure => {
      this.#opening = undefined
      throw failure
    })
    // The error is ignored here. The next call of `#require` gets the same error, or tries again.
    this.#opening.catch(() => {})
    for (const { fail } of users) fail(error)
  }

  async #replace(engine: KeyValueEngine): Promise<KeyValueEngine> {
    await this.#syncing
    await engine.close().catch(() => {})
    await this.#options.discard()
    return this.#open()
  }

  #syncLater(): void {
    if (this.#isClosed || this.#timer) return
    this.#timer = this.#options.clock.after(
      SYNC_MS,
      () => {
        this.#timer = undefined
        this.#syncing = this.#sync().finally(() => {
          this.#syncing = undefined
          this.#eraseIfDue()
          if (this.#users.size > 0 || this.#needsErasure) this.#syncLater()
        })
      },
      'state-sync',
    )
  }

  get #needsErasure(): boolean {
    return this.#engine !== undefined && this.#engine.stats().writtenBytes !== this.#erasedAtBytes
  }

  #eraseIfDue(): void {
    if (this.#isClosed || !this.#needsErasure || !this.#periods.beginIfDue(this.#options.clock.mono())) return
    const engine = this.#engine!
    this.#erasedAtBytes = engine.stats().writtenBytes
    engine.erase().catch(error => {
      this.#erasedAtBytes = undefined
      if (hasCode(error, 'ENOSPC')) this.#syncLater()
      else this.#discard(engine, error)
    })
  }

  async #sync(): Promise<void> {
    const engine = this.#engine
    if (!engine) return
    const marks = Array.from(this.#users, ({ state: { owner, applied = 0 } }) => {
      return { key: nameOf(owner), applied }
    })
    if (marks.every(({ key, applied }) => this.#durable.get(key) === applied)) return
    try {
      await engine.sync()
      if (engine === this.#engine) for (const { key, applied } of marks) this.#durable.set(key, applied)
    } catch (error) {
      // If the disk is full, the engine is kept, because the next attempt may succeed.
      if (!hasCode(error, 'ENOSPC')) this.#discard(engine, error as Error)
    }
  }
}

/**
 * Removes the state of all partitions except those of `owners`. State of an earlier log of the same partition
 * is removed when that partition is opened.
 */
async function removeOthers(engine: KeyValueEngine, owners: readonly StateOwner[]): Promise<void> {
  const kept = owners.flatMap(stateRangesOf)
  kept.sort((a, b) => Buffer.compare(a.from, b.from))
  let from: Buffer = Buffer.alloc(0)
  for (const next of [...kept, { from: KEYS_END, to: KEYS_END }]) {
    const others = { from, to: next.from }
    from = next.to
    if (Buffer.compare(others.from, others.to) >= 0) continue
    const [found] = await Array.fromAsync(engine.scan(others, { limit: 1 }))
    if (found) await engine.write([{ type: 'deleteRange', ...others }])
  }
}

function nameOf({ partitionIndex, incarnation }: StateOwner): string {
  return `${partitionIndex} ${incarnation}`
}
