/**
 * Stores recent samples in rings of a fixed size. Time is cut into slots, which brokers with the same wall
 * clock share.
 *
 * Invariants: a slot without a sample reads as NaN, never as an older value. A table never has more than its
 * maximum of rows, and a row that holds no sample of the window is removed by `sweep`.
 */

export const SLOT_MS = 5_000
/** The slots of the window, which is 15 minutes. */
export const SLOTS = 180

export function slotAt(wallMs: number): number {
  return Math.floor(wallMs / SLOT_MS)
}

/** The samples of one or more series, four bytes each. */
export class SampleRing {
  /** The slot of the newest sample. */
  lastSlot = -Infinity
  readonly #samples: Float32Array

  constructor(seriesCount = 1) {
    this.#samples = new Float32Array(seriesCount * SLOTS).fill(Number.NaN)
  }

  /** Sets the slots from `from` to `to` to one value for each series. `to` must not be before `lastSlot`. */
  write(from: number, to: number, values: readonly number[]): void {
    for (let slot = Math.max(Math.min(from, this.lastSlot + 1), to - SLOTS + 1, 0); slot <= to; slot++)
      for (const [series, value] of values.entries())
        this.#samples[series * SLOTS + (slot % SLOTS)] = slot < from ? Number.NaN : value
    this.lastSlot = to
  }

  read(slot: number, series = 0): number {
    const isKept = slot >= 0 && slot <= this.lastSlot && slot > this.lastSlot - SLOTS
    return isKept ? this.#samples[series * SLOTS + (slot % SLOTS)]! : Number.NaN
  }
}

/** Rings by key. */
export class SampleTable {
  readonly rings = new Map<string, SampleRing>()
  readonly #rowsMax: number
  readonly #seriesCount: number

  constructor(rowsMax: number, seriesCount = 1) {
    this.#rowsMax = rowsMax
    this.#seriesCount = seriesCount
  }

  get isFull(): boolean {
    return this.rings.size >= this.#rowsMax
  }

  /** Returns the ring of a key, which it adds if necessary. Returns undefined if the table is full. */
  ensure(key: string): SampleRing | undefined {
    if (!this.rings.has(key) && !this.isFull) this.rings.set(key, new SampleRing(this.#seriesCount))
    return this.rings.get(key)
  }

  /** Removes the rows that have left the window, and those whose key is obsolete. */
  sweep(slot: number, isObsolete: (key: string) => boolean): void {
    for (const [key, { lastSlot }] of this.rings)
      if (lastSlot <= slot - SLOTS || isObsolete(key)) this.rings.delete(key)
  }
}

/** Returns one value for each slot of the window that ends with `lastSlot`, oldest first. */
export function windowOf<Value>(lastSlot: number, read: (slot: number) => Value): Value[] {
  return Array.from({ length: SLOTS }, (_, at) => read(lastSlot - SLOTS + 1 + at))
}
