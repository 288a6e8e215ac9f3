/**
 * Passes the writes of a store to its engine. After the process was paused, or busy for a long time, they
 * wait until the lock of the folder has been checked.
 *
 * Invariants:
 * - The engine gets the writes in the order of the calls.
 * - The caller may change its buffers as soon as the call returns.
 */
import type { EngineOperation, KeyValueEngine } from '../storage/engine.ts'
import type { StoreState } from './store-view.ts'

export class WriteQueue {
  readonly #engine: KeyValueEngine
  readonly #state: StoreState
  readonly #unfinished = new Set<Promise<void>>()
  /** The writes that wait for the check of the lock, or for `between`. Undefined if there is neither. */
  #held: (() => void)[] | undefined
  /** Number of operations that the engine has received, even if it has refused them. */
  operations = 0

  constructor(engine: KeyValueEngine, state: StoreState) {
    this.#engine = engine
    this.#state = state
  }

  write(operations: readonly EngineOperation[], durable: boolean): Promise<void> {
    const written = this.#begin(operations, durable)
    const end = () => this.#unfinished.delete(written)
    this.#unfinished.add(written)
    written.then(end, end)
    return written
  }

  /** Resolves when all earlier writes have ended. Until then, they may not even be in the engine's log. */
  async settle(): Promise<void> {
    await Promise.allSettled(this.#unfinished)
  }

  /** Calls `work` at a moment when the engine has no unfinished write. Later writes wait for that moment. */
  async between<T>(work: () => T): Promise<T> {
    while (this.#held) await this.settle()
    const done = this.settle().then(work)
    this.#holdUntil(done)
    return done
  }

  #begin(operations: readonly EngineOperation[], durable: boolean): Promise<void> {
    const held = this.#held ?? this.#holdIfUnchecked()
    if (!held) return this.#pass(operations, durable)
    const copies = operations.map(copyOf)
    return new Promise(resolve => held.push(() => resolve(this.#pass(copies, durable))))
  }

  #holdIfUnchecked(): (() => void)[] | undefined {
    const checking = this.#state.lock?.settle()
    return checking && this.#holdUntil(checking)
  }

  #holdUntil(end: Promise<unknown>): (() => void)[] {
    const held: (() => void)[] = []
    this.#held = held
    const release = () => {
      this.#held = undefined
      for (const pass of held) pass()
    }
    end.then(release, release)
    return held
  }

  async #pass(operations: readonly EngineOperation[], durable: boolean): Promise<void> {
    this.#state.requireUnrefused()
    this.operations += operations.length
    try {
      await this.#engine.write(operations, { durable })
    } catch (error) {
      throw this.#state.errorOf(error)
    }
  }
}

function copyOf(operation: EngineOperation): EngineOperation {
  if (operation.type === 'deleteRange')
    return { ...operation, from: Buffer.from(operation.from), to: Buffer.from(operation.to) }
  const key = Buffer.from(operation.key)
  if (operation.type === 'delete') return { ...operation, key }
  return { ...operation, key, value: Buffer.from(operation.value) }
}
