/**
 * Finds the items whose span of keys has a key. It is an interval tree: an AVL tree, ordered by the starts of
 * the spans, in which each node knows the highest end below it.
 *
 * Adding and deleting take O(log n) steps, and so does finding, for each span that is found. Items with the
 * same span share a node. Keys are latin1 strings here, because V8 compares them much faster than buffers.
 */
import { type KvSpan, keyNameOf } from './keys.ts'
import { spanNamesOf } from './span-set.ts'

interface Interval {
  readonly from: string
  readonly to: string
}

interface Node<T> extends Interval {
  readonly items: Set<T>
  left: Node<T> | undefined
  right: Node<T> | undefined
  height: number
  /** Highest end of this span and of those below it. */
  toMax: string
}

export class SpanIndex<T extends { readonly span: KvSpan }> {
  #root: Node<T> | undefined
  readonly #nodes = new Map<T, Node<T>>()
  /** Number of nodes that `find` has visited so far. */
  visits = 0

  get size(): number {
    return this.#nodes.size
  }

  /** Returns the items in the order in which they were added. */
  items(): Iterable<T> {
    return this.#nodes.keys()
  }

  add(item: T): void {
    const [from, to] = spanNamesOf(item.span)
    this.#root = this.#insert(this.#root, { from, to }, item)
  }

  delete(item: T): void {
    const node = this.#nodes.get(item)
    if (!node) return
    this.#nodes.delete(item)
    node.items.delete(item)
    if (node.items.size === 0) this.#root = without(this.#root!, node)
  }

  /** Returns the items whose span has a key. */
  find(key: Buffer): T[] {
    const found: T[] = []
    if (this.#root) this.#collect(this.#root, keyNameOf(key), found)
    return found
  }

  #collect(top: Node<T> | undefined, key: string, found: T[]): void {
    for (let node = top; node && key < node.toMax; node = node.right) {
      this.visits++
      this.#collect(node.left, key, found)
      if (key < node.from) return
      if (key < node.to) for (const item of node.items) found.push(item)
    }
  }

  #insert(top: Node<T> | undefined, interval: Interval, item: T): Node<T> {
    const node = top ?? leafOf<T>(interval)
    const order = compare(interval, node)
    if (order < 0) node.left = this.#insert(node.left, interval, item)
    else if (order > 0) node.right = this.#insert(node.right, interval, item)
    else {
      node.items.add(item)
      this.#nodes.set(item, node)
    }
    return balanced(node)
  }
}

function leafOf<T>({ from, to }: Interval): Node<T> {
  return { from, to, items: new Set(), left: undefined, right: undefined, height: 1, toMax: to }
}

function compare(one: Interval, other: Interval): number {
  if (one.from !== other.from) return one.from < other.from ? -1 : 1
  return one.to === other.to ? 0 : one.to < other.to ? -1 : 1
}

/** Returns a tree without one of its nodes. */
function without<T>(top: Node<T>, node: Node<T>): Node<T> | undefined {
  if (top !== node) {
    const side = compare(node, top) < 0 ? 'left' : 'right'
    top[side] = without(top[side]!, node)
    return balanced(top)
  }
  if (!node.left || !node.right) return node.left ?? node.right
  let successor = node.right
  while (successor.left) successor = successor.left
  successor.right = without(node.right, successor)
  successor.left = node.left
  return balanced(successor)
}

type Side = 'left' | 'right'

const heightOf = (node: Node<unknown> | undefined) => node?.height ?? 0

/** Returns the top of a tree after one of its sides has grown or shrunk by one level. */
function balanced<T>(node: Node<T>): Node<T> {
  const lean = heightOf(node.left) - heightOf(node.right)
  if (Math.abs(lean) < 2) return measured(node)
  const [high, low]: [Side, Side] = lean > 0 ? ['left', 'right'] : ['right', 'left']
  const child = node[high]!
  if (heightOf(child[low]) > heightOf(child[high])) node[high] = rotated(child, low, high)
  return rotated(node, high, low)
}

/** Lets the child on one side take the place of its parent, and returns it. */
function rotated<T>(parent: Node<T>, side: Side, otherSide: Side): Node<T> {
  const child = parent[side]!
  parent[side] = child[otherSide]
  child[otherSide] = measured(parent)
  return measured(child)
}

function measured<T>(node: Node<T>): Node<T> {
  const { left, right } = node
  node.height = 1 + Math.max(heightOf(left), heightOf(right))
  node.toMax = left && left.toMax > node.to ? left.toMax : node.to
  if (right && right.toMax > node.toMax) node.toMax = right.toMax
  return node
}
