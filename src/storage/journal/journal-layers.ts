/**
 * Remembers whose records are in which part of a journal file, so that only deleted ones cost an erasure.
 *
 * Each use of the file overwrites it from the beginning, but may end earlier than the use before. What is
 * left of each use is a layer:
 *
 *     │ newest use          │ an earlier one │ a still earlier one │ zeros │
 */
import type { LogIdentity } from './journal-entry.ts'

interface Layer {
  end: number
  /** The lowest offset of each log. */
  readonly offsets: Map<LogIdentity, number>
  hasDeleted: boolean
}

export class JournalLayers {
  /** Newest first, which is the order of their positions. */
  readonly #layers: Layer[] = []

  /** Nobody knows what the first `usedBytes` contain, which are from before the start. */
  constructor(usedBytes = 0) {
    if (usedBytes > 0) this.#layers.push({ end: usedBytes, offsets: new Map(), hasDeleted: true })
  }

  get hasDeleted(): boolean {
    return this.#layers.some(layer => layer.hasDeleted)
  }

  beginUse(): void {
    this.#layers.unshift({ end: 0, offsets: new Map(), hasDeleted: false })
  }

  /** Notes that the frames of the present use reach up to a position. */
  extendTo(end: number): void {
    const layers = this.#layers
    layers[0]!.end = end
    while (layers.length > 1 && layers[1]!.end <= end) layers.splice(1, 1)
  }

  /** Notes that the present use has records of a log from this offset on. */
  add(log: LogIdentity, offset: number): void {
    const { offsets } = this.#layers[0]!
    if (offset < (offsets.get(log) ?? Infinity)) offsets.set(log, offset)
  }

  markDeleted(log: LogIdentity, endOffset: number): void {
    for (const layer of this.#layers) layer.hasDeleted ||= (layer.offsets.get(log) ?? Infinity) < endOffset
  }

  /** Calls `zero` for each layer that may have deleted records. The file must not be in use. */
  async erase(zero: (from: number, to: number) => Promise<void>): Promise<void> {
    for (const [index, layer] of this.#layers.entries()) {
      if (!layer.hasDeleted) continue
      await zero(this.#layers[index - 1]?.end ?? 0, layer.end)
      layer.offsets.clear()
      layer.hasDeleted = false
    }
  }
}
