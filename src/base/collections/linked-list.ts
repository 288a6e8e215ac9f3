/**
 * A doubly linked list, for items that come and go with each request.
 *
 * Hot path: a `Set` would do, but V8 replaces its table after a few deletions. A long-lived set allocates
 * these tables in the old generation, where they keep their former items alive until a full collection.
 *
 * Invariant: nothing in the list refers to a removed item, and a removed node refers to no other.
 */

/** The place of an item. Only its list changes it. */
export class ListNode<T> {
  readonly item: T
  previous: ListNode<T> | undefined
  next: ListNode<T> | undefined

  constructor(item: T) {
    this.item = item
  }
}

export class LinkedList<T> {
  length = 0
  first: ListNode<T> | undefined
  #last: ListNode<T> | undefined

  push(item: T): ListNode<T> {
    const node = new ListNode(item)
    node.previous = this.#last
    if (this.#last) this.#last.next = node
    else this.first = node
    this.#last = node
    this.length++
    return node
  }

  /** Returns whether a node that this list has made is still in it. */
  has(node: ListNode<T>): boolean {
    return node.previous !== undefined || node === this.first
  }

  /** Removes a node that this list has made. Returns false if it was removed before. */
  delete(node: ListNode<T>): boolean {
    if (!this.has(node)) return false
    const { previous, next } = node
    if (previous) previous.next = next
    else this.first = next
    if (next) next.previous = previous
    else this.#last = previous
    node.previous = node.next = undefined
    this.length--
    return true
  }

  /** Returns a copy, so that the caller may change the list meanwhile. */
  nodes(): ListNode<T>[] {
    const nodes = []
    for (let node = this.first; node; node = node.next) nodes.push(node)
    return nodes
  }
}
