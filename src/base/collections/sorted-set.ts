/**
 * A set of texts that yields them in order. It keeps them in short sorted runs, so a change moves few of
 * them, and no reader has to sort.
 */

const RUN_LENGTH_MAX = 512

export class SortedSet {
  /** No run is empty, and each has only texts above those of the one before. */
  readonly #runs: string[][] = []

  /** The number of texts. It takes one step for each run. */
  get size(): number {
    return this.#runs.reduce((sum, run) => sum + run.length, 0)
  }

  has(text: string): boolean {
    const run = this.#runs[this.#findRun(text)] ?? []
    return run[partitionPoint(run, one => one < text)] === text
  }

  add(text: string): void {
    const index = Math.min(this.#findRun(text), this.#runs.length - 1)
    const run = this.#runs[index]
    if (!run) return void this.#runs.push([text])
    const at = partitionPoint(run, one => one < text)
    if (run[at] !== text) run.splice(at, 0, text)
    if (run.length > RUN_LENGTH_MAX) this.#runs.splice(index + 1, 0, run.splice(RUN_LENGTH_MAX / 2))
  }

  delete(text: string): void {
    const index = this.#findRun(text)
    const run = this.#runs[index] ?? []
    const at = partitionPoint(run, one => one < text)
    if (run[at] !== text) return
    run.splice(at, 1)
    if (run.length === 0) this.#runs.splice(index, 1)
  }

  /** Yields the texts from `start` on. The set may change meanwhile: a text that stays in it comes once. */
  *from(start = ''): Generator<string> {
    for (let next = start; ;) {
      const texts = this.#runs[this.#findRun(next)]?.filter(text => text >= next)
      if (!texts) return
      yield* texts
      next = `${texts.at(-1)}\0`
    }
  }

  /** Returns the place of the first run that ends at or above a text. */
  #findRun(text: string): number {
    return partitionPoint(this.#runs, run => run.at(-1)! < text)
  }
}

/** Returns the number of items at the beginning of an array for which `isBefore` is true. Binary search. */
export function partitionPoint<T>(items: readonly T[], isBefore: (item: T) => boolean): number {
  let [low, high] = [0, items.length]
  while (low < high) {
    const middle = (low + high) >>> 1
    if (isBefore(items[middle]!)) low = middle + 1
    else high = middle
  }
  return low
}
