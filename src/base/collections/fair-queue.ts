/**
 * A queue that takes turns among its flows (round robin). However many items one flow has, the first item of
 * another waits for only one of them.
 *
 * Invariant: the items of a flow leave in the order of their arrival.
 */
import { addToSet } from './maps.ts'
export class FairQueue<T, Flow = string> {
  /** The flows that have items. The first one is next. */
  readonly #flows = new Map<Flow, Set<T>>()
  length = 0

  push(flow: Flow, item: T): void {
    addToSet(this.#flows, flow, item)
    this.length++
  }

  has(flow: Flow): boolean {
    return this.#flows.has(flow)
  }

  peek(): T | undefined {
    const [items] = this.#flows.values()
    return items?.values().next().value
  }

  get nextFlow(): Flow | undefined {
    return this.#flows.keys().next().value
  }

  /** Removes the oldest item of a flow, which goes to the end of the line. */
  shift(flow: Flow | undefined = this.nextFlow): T | undefined {
    if (flow === undefined) return undefined
    const items = this.#flows.get(flow)
    if (!items) return undefined
    const [item] = items
    this.delete(flow, item!)
    if (this.#flows.delete(flow)) this.#flows.set(flow, items)
    return item
  }

  /** Removes an item, and returns whether it was still waiting. */
  delete(flow: Flow, item: T): boolean {
    const items = this.#flows.get(flow)
    if (!items?.delete(item)) return false
    if (items.size === 0) this.#flows.delete(flow)
    this.length--
    return true
  }
}
