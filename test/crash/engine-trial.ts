/**
 * Stops the process of a storage engine at random moments, again and again with the same folder.
 *
 * After each stop, the engine must contain only complete batches, and every batch that it had promised to
 * keep. If it contains a batch, it must also contain all batches that were written before. Finally, the files
 * of the engine are checked for damage.
 */
import { fileURLToPath } from 'node:url'
import { openMemoryEngine } from '../../src/storage/engine/memory-engine.ts'
import type { KeyValueEngine } from '../../src/storage/engine.ts'
import type { Draw } from '../support/harness/draw.ts'
import { launchLines, sleep, until } from '../support/harness/process.ts'
import { batchOf, type EngineKind, lastKey, openEngine, seenKey, WRITERS } from './engine-batches.ts'
import { findingsIn, firstDifference } from './engine-comparison.ts'

const program = fileURLToPath(new URL('./engine-writer.ts', import.meta.url))

export interface End {
  /** Ends the process by calling `kill`. Some implementations also cut the power. */
  cut: (kill: () => void) => Promise<void>
  /**
   * The batches that the engine must still contain after the process has ended in this way: all batches that
   * were written, or only those that were reported as durable.
   */
  promise: 'written' | 'durable'
  /** Whether the process reports batches as durable without syncing them. */
  skipsSyncs?: boolean
}

export class EngineTrial {
  readonly #kind: EngineKind
  readonly #folder: string
  readonly #draw: Draw
  /** The expected contents of the engine, without the keys that begin with `seen/`. */
  readonly #model = openMemoryEngine()
  /**
   * For each writer, the number of the last batch that the engine still contained after the previous stop of
   * the process.
   */
  #last: number[] = new Array(WRITERS).fill(0)
  #round: number
  /** The number of batches that the engine had to keep, and still contained after the process was stopped. */
  proven = 0

  constructor(kind: EngineKind, folder: string, draw: Draw) {
    this.#kind = kind
    this.#folder = folder
    this.#draw = draw
    this.#round = draw(2 ** 30)
  }

  /**
   * Starts the process that writes to the engine, stops it, and checks the files of the engine. Returns the
   * problems.
   */
  async play({ cut, promise, skipsSyncs }: End): Promise<string[]> {
    this.#round++
    const written = [...this.#last]
    const promised = [...this.#last]
    let isOpen = false
    const args = [
      this.#kind,
      this.#folder,
      `${this.#round}`,
      skipsSyncs ? 'skips-syncs' : 'syncs',
      this.#last.join(),
    ]
    const writer = launchLines(process.execPath, [program, ...args], `${this.#folder}.log`, line => {
      isOpen = true
      const [number, batch, how] = line.split(' ')
      if (batch === undefined) return
      written[Number(number)] = Number(batch)
      if (how === promise || promise === 'written') promised[Number(number)] = Number(batch)
    })
    const hasPromised = () => promised.every((number, other) => number > this.#last[other]!)
    if (skipsSyncs) await until('something to lose', () => hasPromised() || !writer.isRunning, 60_000, 5)
    // Sometimes the process is stopped while it opens the engine.
    else if (this.#draw(5) > 0)
      await until('the engine to be open', () => isOpen || !writer.isRunning, 60_000, 5)
    await sleep(this.#draw(500))
    if (!writer.isRunning) return [`the writers ended by themselves; see ${this.#folder}.log`]
    await cut(() => writer.kill('SIGKILL'))
    await writer.drained
    return this.#judge(written, promised)
  }

  async #judge(written: readonly number[], promised: readonly number[]): Promise<string[]> {
    const engine = await openEngine(this.#kind, this.#folder)
    const problems = await this.#compare(engine, written, promised)
    await engine.close()
    return [...problems, ...(await findingsIn(this.#folder))]
  }

  async #compare(
    engine: KeyValueEngine,
    written: readonly number[],
    promised: readonly number[],
  ): Promise<string[]> {
    const found = await Promise.all(written.map((_, writer) => numberAt(engine, lastKey(writer))))
    const problems = await this.#wrongNumbers(engine, found, written, promised)
    if (problems.length > 0) return problems
    this.proven += promised.reduce((sum, number, writer) => sum + number - this.#last[writer]!, 0)
    await this.#follow(found)
    return firstDifference(engine, this.#model)
  }

  async #wrongNumbers(
    engine: KeyValueEngine,
    found: readonly number[],
    written: readonly number[],
    promised: readonly number[],
  ): Promise<string[]> {
    const problems: string[] = []
    for (const [writer, number] of found.entries()) {
      if (number < promised[writer]!)
        problems.push(`writer ${writer}: batch ${promised[writer]} is lost; its last one is ${number}`)
      // When the process was stopped, the writer may have written one more batch than it had reported.
      if (number > written[writer]! + 1) problems.push(`writer ${writer}: batch ${number} was never written`)
      const seen = String((await engine.get(seenKey(writer))) ?? '').split(',')
      for (const [other, before] of seen.entries()) {
        if (Number(before) > found[other]!)
          problems.push(
            `batch ${number} of writer ${writer} is there, and ${before} of ${other} before it is not`,
          )
      }
    }
    return problems
  }

  async #follow(found: readonly number[]): Promise<void> {
    for (const [writer, last] of found.entries()) {
      for (let number = this.#last[writer]! + 1; number <= last; number++)
        await this.#model.write(batchOf(this.#round, writer, number))
    }
    this.#last = [...found]
  }
}

async function numberAt(engine: KeyValueEngine, key: Buffer): Promise<number> {
  return Number((await engine.get(key)) ?? 0)
}
