/**
 * Collects the changes of several commands, so that the engine writes them together.
 *
 * A write of the engine costs more than most commands, because the engine logs it. Later commands see what
 * earlier ones have changed, although the engine does not have it yet.
 */
import { invariant } from '../../base/assert.ts'
import type {
  EngineOperation,
  EngineRange,
  EngineScan,
  KeyValueEngine,
  ScanOptions,
} from '../../storage/engine.ts'
import { EVERYTHING, isLookedUp } from './keys.ts'
import type { EngineReader } from './view.ts'

/** Number of entries after which others are served. */
const PAUSE_ENTRIES = 2_048

export class EngineBatch implements EngineReader {
  readonly #engine: KeyValueEngine
  /** Writes everything that was collected. */
  readonly #flush: () => Promise<void>
  readonly #pause: () => Promise<void>
  /** Number of entries that were scanned since others were served. */
  #scanned = 0
  #operations: EngineOperation[] = []
  /** The changed values that may be looked up, by key as a latin1 string; null if a key was deleted. */
  #values = new Map<string, Buffer | null>()

  /** Whether nothing counts that the engine has. */
  #isEmptied = false

  constructor(engine: KeyValueEngine, flush: () => Promise<void>, pause: () => Promise<void>) {
    this.#engine = engine
    this.#flush = flush
    this.#pause = pause
  }

  pause(entries: number): Promise<void> | undefined {
    this.#scanned += entries
    if (this.#scanned < PAUSE_ENTRIES) return undefined
    this.#scanned = 0
    return this.#pause()
  }

  /** Number of operations that were collected. */
  get size(): number {
    return this.#operations.length
  }

  add(operations: readonly EngineOperation[]): void {
    for (const operation of operations) {
      this.#operations.push(operation)
      if (operation.type === 'deleteRange') {
        if (operation !== EVERYTHING) continue // the machine writes the batch before the next command
        this.#values.clear()
        this.#isEmptied = true
        continue
      }
      const { type, key } = operation
      if (isLookedUp(key)) this.#values.set(key.toString('latin1'), type === 'put' ? operation.value : null)
    }
  }

  /** Returns what was collected, and begins again. */
  take(): EngineOperation[] {
    const operations = this.#operations
    this.#operations = []
    this.#values = new Map() // after `clear`, an old table would keep the next one in memory
    this.#isEmptied = false
    return operations
  }

  get(key: Buffer): Buffer | undefined | Promise<Buffer | undefined> {
    if (this.#operations.length === 0) return this.#engine.get(key)
    invariant(isLookedUp(key), 'changes and older versions are only scanned')
    const value = this.#values.get(key.toString('latin1'))
    if (value === undefined && !this.#isEmptied) return this.#engine.get(key)
    return value ?? undefined
  }

  /** Scans the engine, after everything that was collected is written. */
  scan(range: EngineRange, options?: ScanOptions): Pick<EngineScan, 'take' | 'close'> {
    if (this.#operations.length === 0) return this.#engine.scan(range, options)
    let scan: EngineScan | undefined
    return {
      take: async max => {
        if (!scan) {
          await this.#flush()
          scan = this.#engine.scan(range, options)
        }
        return scan.take(max)
      },
      close: () => scan?.close(),
    }
  }
}
