/**
 * Sorts changes by their revision, without keeping them in memory: it notes only the place and the size of
 * each, in 21 bytes.
 *
 * A store can have millions of changes. So the sort pauses often, to let the broker serve its clients.
 */
import type { ChangeRevision } from '../mvcc/keys.ts'
import type { BoltEntry } from './bolt-reader.ts'

const FIRST_CAPACITY = 4_096
/** Number of steps between two pauses, which take a few milliseconds. */
const STEPS = 16_384

export class RevisionOrder {
  #revisions = new Float64Array(FIRST_CAPACITY)
  #changes = new Uint32Array(FIRST_CAPACITY)
  #keyBytes = new Uint8Array(FIRST_CAPACITY)
  #valueBytes = new Uint32Array(FIRST_CAPACITY)
  /** The changes in the order of their revisions, as positions in the other arrays. */
  #order = new Uint32Array(0)
  #length = 0

  get length(): number {
    return this.#length
  }

  /** Notes a change, and how long its key and value are in the file. */
  add({ modRevision, change }: ChangeRevision, { key, value }: BoltEntry): void {
    if (this.#length === this.#revisions.length) this.#grow()
    this.#revisions[this.#length] = modRevision
    this.#changes[this.#length] = change
    this.#keyBytes[this.#length] = key.length
    this.#valueBytes[this.#length] = value.length
    this.#length++
  }

  async sort(pause: () => Promise<void>): Promise<void> {
    let runs: Uint32Array<ArrayBuffer>[] = []
    for (let from = 0; from < this.#length; from += STEPS) {
      const run = new Uint32Array(Math.min(STEPS, this.#length - from)).map((_, index) => from + index)
      runs.push(run.sort((a, b) => this.#compare(a, b)))
      await pause()
    }
    while (runs.length > 1) {
      const merged: Uint32Array<ArrayBuffer>[] = []
      for (let i = 0; i < runs.length; i += 2) merged.push(await this.#merge(runs[i]!, runs[i + 1], pause))
      runs = merged
    }
    this.#order = runs[0] ?? this.#order
  }

  /** Returns how long the key and value at an index of the order are. */
  sizeAt(index: number): { readonly keyBytes: number; readonly valueBytes: number } {
    const at = this.#order[index]!
    return { keyBytes: this.#keyBytes[at]!, valueBytes: this.#valueBytes[at]! }
  }

  /** Returns the index of a change in the order. It must be one of those that were added. */
  indexOf({ modRevision, change }: ChangeRevision): number {
    let from = 0
    let to = this.#length - 1
    while (from < to) {
      const middle = (from + to) >>> 1
      const at = this.#order[middle]!
      const order = this.#revisions[at]! - modRevision || this.#changes[at]! - change
      if (order < 0) from = middle + 1
      else to = middle
    }
    return from
  }

  #compare(a: number, b: number): number {
    return this.#revisions[a]! - this.#revisions[b]! || this.#changes[a]! - this.#changes[b]!
  }

  async #merge(
    a: Uint32Array<ArrayBuffer>,
    b: Uint32Array<ArrayBuffer> | undefined,
    pause: () => Promise<void>,
  ): Promise<Uint32Array<ArrayBuffer>> {
    if (!b) return a
    const merged = new Uint32Array(a.length + b.length)
    let atA = 0
    let atB = 0
    for (let i = 0; i < merged.length; i++) {
      const takesA = atB === b.length || (atA < a.length && this.#compare(a[atA]!, b[atB]!) < 0)
      merged[i] = takesA ? a[atA++]! : b[atB++]!
      if (i % STEPS === 0) await pause()
    }
    return merged
  }

  #grow(): void {
    const capacity = this.#length * 2
    const old = [this.#revisions, this.#changes, this.#keyBytes, this.#valueBytes] as const
    this.#revisions = new Float64Array(capacity)
    this.#changes = new Uint32Array(capacity)
    this.#keyBytes = new Uint8Array(capacity)
    this.#valueBytes = new Uint32Array(capacity)
    this.#revisions.set(old[0])
    this.#changes.set(old[1])
    this.#keyBytes.set(old[2])
    this.#valueBytes.set(old[3])
  }
}
