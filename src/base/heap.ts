/** A binary heap: adds an item, and takes the smallest one, in logarithmic time. */

export class Heap<T> {
  readonly #compare: (a: T, b: T) => number
  readonly #items: T[]

  /** `sorted` are the first items, smallest first. The heap keeps the array. */
  constructor(compare: (a: T, b: T) => number, sorted: T[] = []) {
    this.#compare = compare
    this.#items = sorted
  }

  get size(): number {
    return this.#items.length
  }

  /** The smallest item. */
  get first(): T | undefined {
    return this.#items[0]
  }

  push(item: T): void {
    const items = this.#items
    let index = items.length
    while (index > 0) {
      const parent = (index - 1) >> 1
      if (this.#compare(items[parent]!, item) <= 0) break
      items[index] = items[parent]!
      index = parent
    }
    items[index] = item
  }

  /** Removes the smallest item, and returns it. */
  pop(): T | undefined {
    const items = this.#items
    const first = items[0]
    const moved = items.pop()!
    if (items.length === 0) return first
    let index = 0
    for (let child = 1; child < items.length; child = 2 * index + 1) {
      if (child + 1 < items.length && this.#compare(items[child + 1]!, items[child]!) < 0) child++
      if (this.#compare(items[child]!, moved) >= 0) break
      items[index] = items[child]!
      index = child
    }
    items[index] = moved
    return first
  }
}
