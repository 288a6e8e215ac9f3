/**
 * Writes random batches to an engine, and remembers the entries that the engine must have after each batch.
 *
 * After a crash, the engine must have exactly the entries that it had after one of these batches. This must
 * be the last durable batch or a later one. Every batch also stores its own number under the key `last`. So
 * this key shows which batch was the last one to survive.
 */
import { expect } from 'vitest'
import type { MemoryDisk } from '../../../src/base/memory/memory-disk.ts'
import { put, SortedModel, texts } from '../../../src/storage/engine/engine.contract.ts'
import { EngineFailedError, type EngineOperation, type KeyValueEngine } from '../../../src/storage/engine.ts'
import type { SeededRandom } from '../fakes/seeded-random.ts'

export type OpenEngine = (disk: MemoryDisk) => Promise<KeyValueEngine>

/** A disk after a crash, and all states in which an engine may be when it opens this disk. */
export interface Moment {
  disk: MemoryDisk
  states: readonly State[]
  /** The number of the last durable batch. The engine must contain this batch. */
  durable: number
  /** The number of the last batch that was written. The engine may contain this batch. */
  written: number
  /**
   * The number of the second-to-last durable batch. The engine must contain this batch even if the last
   * synced write is damaged.
   */
  durableBefore: number
}

export interface Outcome {
  /** The number of batches that the engine refused because the disk was full. */
  refused: number
  /** Whether a write was rejected with an `EngineFailedError`. */
  hasFailed: boolean
}

const LAST = Buffer.from('last')

export class EngineHistory {
  readonly #open: OpenEngine
  #states = [new State()]
  /** The number of the last batch that the engine has acknowledged as durable. */
  #durable = 0
  #durableBefore = 0

  constructor(open: OpenEngine) {
    this.#open = open
  }

  /** The number of the last batch that was written. */
  get written(): number {
    return this.#states.length - 1
  }

  /**
   * Opens the engine, checks its entries, writes random batches, and closes the engine. If the last batches
   * have not survived, removes them from the history first.
   */
  async run(disk: MemoryDisk, random: SeededRandom, batches: number): Promise<Outcome> {
    const outcome = { refused: 0, hasFailed: false }
    const engine = await this.#open(disk)
    const last = await compare(engine, this.moment(disk))
    this.#states.length = last + 1
    this.#durable = last
    let erasing: Promise<void> | undefined
    for (let i = 0; i < batches && !outcome.hasFailed; i++) {
      await this.#write(engine, random, outcome)
      // An erasure runs beside the next batches, so that crashes and faults hit each of its steps.
      if (i % 40 === 15) erasing = engine.erase().catch(allowDiskFault)
      if (i % 40 === 30) await erasing
    }
    await engine.close()
    await erasing
    return outcome
  }

  /** Resets the history to the moment of a crash, and returns the disk as it was at that moment. */
  resume({ disk, states, durable }: Moment): MemoryDisk {
    this.#states = [...states]
    this.#durable = durable
    return disk
  }

  /** Returns the states that are allowed after a crash at this moment. `disk` is the disk after the crash. */
  moment(disk: MemoryDisk): Moment {
    const [durable, durableBefore] = [this.#durable, this.#durableBefore]
    return { disk, states: [...this.#states], durable, written: this.written, durableBefore }
  }

  /**
   * Opens the engine after a crash, and checks its entries. Returns the number of the last batch that the
   * engine contains.
   */
  async check(moment: Moment): Promise<number> {
    const engine = await this.#open(moment.disk)
    const last = await compare(engine, moment)
    // Cuts the power instead of closing the engine, because closing it would take longer.
    moment.disk.powerOff()
    return last
  }

  async #write(engine: KeyValueEngine, random: SeededRandom, outcome: Outcome): Promise<void> {
    const durable = random.below(3) === 0
    const batch = [...randomBatch(random), put(LAST, Buffer.from(String(this.written + 1)))]
    // The state is added before the write begins, because the batch may be on disk even if a crash interrupts
    // the write.
    this.#states.push(new State(this.#states.at(-1), batch))
    try {
      await engine.write(batch, { durable })
      if (!durable) return
      this.#durableBefore = this.#durable
      this.#durable = this.written
    } catch (error) {
      // A batch that was refused because of a full disk must not appear later. After any other failed write,
      // the batch may or may not be there.
      if ((error as NodeJS.ErrnoException).code === 'ENOSPC') {
        this.#states.pop()
        outcome.refused++
      } else if (error instanceof EngineFailedError) outcome.hasFailed = true
      else
        throw new Error(`a write was rejected with an unexpected error: ${String(error)}`, { cause: error })
    }
  }
}

/** The entries of the engine after a batch. They are calculated when they are first needed. */
class State {
  #model: SortedModel | undefined
  #text: string | undefined
  /** The state before `#batch` was applied. */
  #before: State | undefined
  readonly #batch: readonly EngineOperation[]

  constructor(before?: State, batch: readonly EngineOperation[] = []) {
    this.#before = before
    this.#batch = batch
    if (!before) this.#model = new SortedModel()
  }

  get model(): SortedModel {
    const batches: (readonly EngineOperation[])[] = []
    let known: State = this
    for (; !known.#model; known = known.#before!) batches.push(known.#batch)
    if (known !== this) {
      this.#model = known.#model.copy()
      for (const batch of batches.reverse()) for (const operation of batch) this.#model.apply(operation)
      this.#before = undefined
    }
    return this.#model!
  }

  get text(): string {
    this.#text ??= this.model.lines().join('\n')
    return this.#text
  }
}

function allowDiskFault(error: NodeJS.ErrnoException): void {
  if (!error.code && !(error instanceof EngineFailedError) && !/was closed/.test(error.message)) throw error
}

async function compare(engine: KeyValueEngine, { states, durable, written }: Moment): Promise<number> {
  const last = Number((await engine.get(LAST)) ?? 0)
  if (last < durable || last > written)
    throw new Error(
      `the last batch there is ${last}, but ${durable} was durable, and ${written} the last one written`,
    )
  const { model, text } = states[last]!
  const found = (await texts(engine.scan({}))).join('\n')
  // `toEqual` is slow, so it is used only to show the differences.
  if (found !== text) expect(found.split('\n')).toEqual(text.split('\n'))
  for (let number = last % 7; number < KEYS; number += 29) {
    const key = keyOf(number)
    const value = (await engine.get(key))?.toString('latin1')
    if (value !== model.find(key)) expect(`${key}=${value}`).toBe(`${key}=${model.find(key)}`)
  }
  return last
}

/** The number of keys. It is small, so that most batches replace or delete existing entries. */
const KEYS = 200

function randomBatch(random: SeededRandom): EngineOperation[] {
  return Array.from({ length: 1 + random.below(8) }, (): EngineOperation => {
    const kind = random.below(40)
    const key = keyOf(random.below(KEYS))
    if (kind === 0) {
      return { type: 'deleteRange', from: key, to: Buffer.concat([key.subarray(0, 2), Buffer.from([0xff])]) }
    }
    if (kind < 10) return { type: 'delete', key }
    const size = kind === 39 ? 1_500 + random.below(6_000) : random.below(60)
    return put(key, Buffer.alloc(size, 65 + random.below(26)))
  })
}

/**
 * Returns the key with this number. All these keys are greater than the key `last`, under which the number of
 * the latest batch is stored. So no deleted range includes `last`.
 */
function keyOf(number: number): Buffer {
  return Buffer.from(`m${number.toString(36).padStart(2, '0')}`)
}
