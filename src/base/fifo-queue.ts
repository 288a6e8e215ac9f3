/**
 * A first-in, first-out queue.
 *
 * `Array.shift` moves all remaining elements. With tens of thousands of them, emptying an array that way
 * would take seconds. The queue only advances an index, and removes the used part of its array from time to
 * time.
 */

/** The used part is removed when it has at least this many elements, and is at least half of the array. */
const USED_MAX = 64

export class FifoQueue<T> {
  #items: T[] = []
  /** Index of the oldest element. */
  #head = 0

  get length(): number {
    return this.#items.length - this.#head
  }

  push(item: T): void {
    this.#items.push(item)
  }

  /** Returns the oldest element, or undefined if the queue is empty. */
  peek(): T | undefined {
    return this.#items[this.#head]
  }

  /** Replaces the element at an index, if there is one, and returns it. The oldest element has index 0. */
  replace(index: number, item: T): T | undefined {
    if (index >= this.length) return undefined
    const old = this.#items[this.#head + index]
    this.#items[this.#head + index] = item
    return old
  }

  /** Removes and returns the oldest element, or returns undefined if the queue is empty. */
  shift(): T | undefined {
    if (this.#head === this.#items.length) return undefined
    const item = this.#items[this.#head]
    this.#items[this.#head++] = undefined as never // so that the garbage collector can free it
    if (this.#head >= USED_MAX && this.#head * 2 >= this.#items.length) {
      this.#items = this.#items.slice(this.#head)
      this.#head = 0
    }
    return item
  }
}
