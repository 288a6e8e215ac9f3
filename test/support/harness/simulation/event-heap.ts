/** A binary heap of work, ordered by time. Work with the same time has the order in which it was added. */

export interface ScheduledEvent {
  readonly at: number
  readonly run: () => void
  /** Takes the event out of the heap. It does nothing if the event has already run. */
  cancel(): void
}

interface Entry extends ScheduledEvent {
  readonly order: number
  isCancelled: boolean
}

export class EventHeap {
  readonly #entries: Entry[] = []
  #order = 0

  /** Time of the next event, or undefined if there is none. */
  get nextTime(): number | undefined {
    while (this.#entries[0]?.isCancelled) this.#removeFirst()
    return this.#entries[0]?.at
  }

  push(at: number, run: () => void): ScheduledEvent {
    const entry: Entry = {
      at,
      run,
      order: this.#order++,
      isCancelled: false,
      cancel() {
        this.isCancelled = true
      },
    }
    const entries = this.#entries
    let index = entries.length
    while (index > 0) {
      const parent = (index - 1) >> 1
      if (!isBefore(entry, entries[parent]!)) break
      entries[index] = entries[parent]!
      index = parent
    }
    entries[index] = entry
    return entry
  }

  pop(): ScheduledEvent | undefined {
    return this.nextTime === undefined ? undefined : this.#removeFirst()
  }

  #removeFirst(): Entry {
    const entries = this.#entries
    const first = entries[0]!
    const moved = entries.pop()!
    if (entries.length === 0) return first
    let index = 0
    for (;;) {
      let child = index * 2 + 1
      if (child + 1 < entries.length && isBefore(entries[child + 1]!, entries[child]!)) child++
      if (child >= entries.length || !isBefore(entries[child]!, moved)) break
      entries[index] = entries[child]!
      index = child
    }
    entries[index] = moved
    return first
  }
}

function isBefore(a: Entry, b: Entry): boolean {
  return a.at < b.at || (a.at === b.at && a.order < b.order)
}
