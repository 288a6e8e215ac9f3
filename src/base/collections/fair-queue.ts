/**
 * A queue that takes turns among its flows (round robin). However many items one flow has, the first item of
 * another waits for only one of them.
 *
 * Invariant: the items of a flow leave in the order of their arrival.
 */
import { LinkedList, type ListNode } from './linked-list.ts'

export class FairQueue<T, Flow = string> {
  /** The flows that have items. The first one is next. */
  readonly #order = new LinkedList<Flow>()
  readonly #flows = new Map<Flow, { readonly items: LinkedList<T>; place: ListNode<Flow> }>()
  length = 0

  /** Adds an item, and returns the handle with which `delete` removes it. */
  push(flow: Flow, item: T): ListNode<T> {
    if (!this.#flows.has(flow))
      this.#flows.set(flow, { items: new LinkedList(), place: this.#order.push(flow) })
    this.length++
    return this.#flows.get(flow)!.items.push(item)
  }

  has(flow: Flow): boolean {
    return this.#flows.has(flow)
  }

  peek(): T | undefined {
    return this.#flows.get(this.nextFlow!)?.items.first?.item
  }

  get flows(): Flow[] {
    return [...this.#flows.keys()]
  }

  get nextFlow(): Flow | undefined {
    return this.#order.first?.item
  }

  /** Removes the oldest item of a flow, which goes to the end of the line. */
  shift(flow: Flow = this.nextFlow!): T | undefined {
    const queued = this.#flows.get(flow)
    if (!queued) return undefined
    const node = queued.items.first!
    this.delete(flow, node)
    if (this.#order.delete(queued.place)) queued.place = this.#order.push(flow)
    return node.item
  }

  /** Removes an item, and returns whether it was still waiting. */
  delete(flow: Flow, node: ListNode<T>): boolean {
    const queued = this.#flows.get(flow)
    if (!queued?.items.delete(node)) return false
    this.length--
    if (queued.items.length === 0) {
      this.#flows.delete(flow)
      this.#order.delete(queued.place)
    }
    return true
  }
}
