/**
 * The deleted ranges of a memtable, as a balanced search tree (an AVL tree) of their bounds. A node says
 * which delete is the newest for the keys from its bound up to the next bound:
 *
 *   deletes:   1: c──────────m    2: a────e    3: g──i
 *   nodes:     a→2   e→1   g→3   i→1   m→0 (none)
 *
 * A new range replaces the bounds inside it by its own two. However the ranges overlap, n of them therefore
 * make at most 2n nodes, and adding one or looking up a key takes O(log n).
 *
 * A tree never changes. Adding a range returns a new tree, which shares most nodes with the old one. So older
 * deletes need no place in the tree: a scan or a snapshot keeps the tree of its own moment.
 */
import { compareRanges } from '../engine/key-order.ts'
import type { TombstoneFragments } from './merging-fragments.ts'
import type { DeletedRanges, KeySpan } from './table/range-tombstones.ts'

/** A key in a chunk of the memtable: `bytes[start, end)`. */
export interface KeySlice {
  readonly bytes: Buffer
  readonly start: number
  readonly end: number
}

interface Bound extends KeySlice {
  /** Sequence number of the newest delete that covers the keys up to the next bound; 0 if there is none. */
  readonly sequence: number
}

type Tree = Node | undefined

class Node {
  readonly left: Tree
  readonly bound: Bound
  readonly right: Tree
  readonly height: number
  /** Greatest sequence number in this node and below it. */
  readonly newest: number

  constructor(left: Tree, bound: Bound, right: Tree) {
    this.left = left
    this.bound = bound
    this.right = right
    this.height = 1 + Math.max(heightOf(left), heightOf(right))
    this.newest = Math.max(left?.newest ?? 0, bound.sequence, right?.newest ?? 0)
  }
}

export class RangeTree implements DeletedRanges {
  static readonly EMPTY: RangeTree = new RangeTree(undefined)

  readonly #root: Tree

  private constructor(root: Tree) {
    this.#root = root
  }

  get isEmpty(): boolean {
    return this.#root === undefined
  }

  /** Number of nodes that a lookup visits at most. */
  get height(): number {
    return heightOf(this.#root)
  }

  /** Sequence number of the newest delete; 0 if there is none. */
  get newest(): number {
    return this.#root?.newest ?? 0
  }

  /** Returns a tree that also has this delete, which must be newer than all others. */
  with(from: KeySlice, to: KeySlice, sequence: number): RangeTree {
    if (compare(from, to) >= 0) return this
    return new RangeTree(withRange(this.#root, boundOf(from, sequence), to, 0))
  }

  /** Needs no `sequenceMax`, because a reader sees all deletes of the tree that it has. */
  cover(key: Buffer): number {
    let sequence = 0
    for (let node = this.#root; node;) {
      const { bound } = node
      if (compareRanges(bound.bytes, bound.start, bound.end, key, 0, key.length) > 0) node = node.left
      else {
        sequence = bound.sequence
        node = node.right
      }
    }
    return sequence
  }

  spanAt(key: Buffer): KeySpan {
    const place = { bytes: key, start: 0, end: key.length }
    let from: Bound | undefined
    let to: Bound | undefined
    for (let node = this.#root; node; node = node.bound === to ? node.left : node.right) {
      if (compare(node.bound, place) > 0) to = node.bound
      else from = node.bound
    }
    return { from: keyOf(from!), to: keyOf(to!) }
  }

  /** Iterates in order over the fragments whose delete is newer than `sequence`. */
  *fragmentsAfter(sequence: number): TombstoneFragments {
    const path: Node[] = []
    for (let node = this.#root; ;) {
      for (; node && node.newest > sequence; node = node.left) path.push(node)
      if (path.length === 0) return
      const { bound, right } = path.pop()!
      if (bound.sequence > sequence) {
        const next = right ? firstOf(right) : path.at(-1)!
        yield { from: keyOf(bound), to: keyOf(next.bound), sequences: [bound.sequence] }
      }
      node = right
    }
  }
}

/** Adds a range to a subtree. `covering` is the sequence number of the last bound before this subtree. */
function withRange(tree: Tree, from: Bound, to: KeySlice, covering: number): Node {
  if (tree && compare(tree.bound, from) < 0)
    return join(tree.left, tree.bound, withRange(tree.right, from, to, tree.bound.sequence))
  if (tree && compare(tree.bound, to) > 0)
    return join(withRange(tree.left, from, to, covering), tree.bound, tree.right)
  return join(before(tree, from), from, startingAt(tree, to, covering))
}

/** Returns the bounds that are less than a key. */
function before(tree: Tree, key: KeySlice): Tree {
  if (!tree) return undefined
  if (compare(tree.bound, key) >= 0) return before(tree.left, key)
  return join(tree.left, tree.bound, before(tree.right, key))
}

/** Returns the bounds that are greater than a key, and a new one at the key for the delete that covers it. */
function startingAt(tree: Tree, key: KeySlice, covering: number): Node {
  if (!tree) return new Node(undefined, boundOf(key, covering), undefined)
  if (compare(tree.bound, key) <= 0) return startingAt(tree.right, key, tree.bound.sequence)
  return join(startingAt(tree.left, key, covering), tree.bound, tree.right)
}

/** Returns a balanced tree of two trees of any heights, and a bound that is between them. */
function join(left: Tree, bound: Bound, right: Tree): Node {
  const lean = heightOf(left) - heightOf(right)
  if (lean > 1) return balanced(left!.left, left!.bound, join(left!.right, bound, right))
  if (lean < -1) return balanced(join(left, bound, right!.left), right!.bound, right!.right)
  return new Node(left, bound, right)
}

/** Returns a node for two trees whose heights differ by at most 2. Rotates if they differ by 2. */
function balanced(left: Tree, bound: Bound, right: Tree): Node {
  const lean = heightOf(left) - heightOf(right)
  if (lean > 1) {
    const { left: outer, bound: top, right: inner } = left!
    if (heightOf(outer) >= heightOf(inner)) return new Node(outer, top, new Node(inner, bound, right))
    return new Node(new Node(outer, top, inner!.left), inner!.bound, new Node(inner!.right, bound, right))
  }
  if (lean < -1) {
    const { left: inner, bound: top, right: outer } = right!
    if (heightOf(outer) >= heightOf(inner)) return new Node(new Node(left, bound, inner), top, outer)
    return new Node(new Node(left, bound, inner!.left), inner!.bound, new Node(inner!.right, top, outer))
  }
  return new Node(left, bound, right)
}

function heightOf(tree: Tree): number {
  return tree ? tree.height : 0
}

function firstOf(node: Node): Node {
  return node.left ? firstOf(node.left) : node
}

function boundOf({ bytes, start, end }: KeySlice, sequence: number): Bound {
  return { bytes, start, end, sequence }
}

function keyOf({ bytes, start, end }: KeySlice): Buffer {
  return bytes.subarray(start, end)
}

function compare(a: KeySlice, b: KeySlice): number {
  return compareRanges(a.bytes, a.start, a.end, b.bytes, b.start, b.end)
}
