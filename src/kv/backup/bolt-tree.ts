/**
 * Distributes the sorted entries of a bbolt bucket to pages, from left to right.
 *
 * Invariants:
 * - Only the pages that are being filled are in memory: one for each level of the tree.
 * - A branch has at least two children. bbolt relies on this when it deletes entries.
 * - The layout depends only on the keys and on the lengths of the values.
 */
import { BOLT_PAGE_HEADER_BYTES, BUCKET_BYTES, ELEMENT_BYTES, PageKind } from './bolt-format.ts'

export const PAGE_BYTES = 4_096

/** The part of a value that the layout depends on. */
export interface Sized {
  readonly length: number
}

export interface LeafElement<Value extends Sized> {
  readonly key: Buffer
  readonly value: Value
  readonly isBucket?: boolean
}

interface BranchElement {
  readonly key: Buffer
  readonly child: number
}

/** A page whose place in the file is known. */
export type FilledPage<Value extends Sized> = {
  readonly id: number
  /** Number of pages that it takes in the file. */
  readonly pages: number
} & (
  | { readonly kind: typeof PageKind.LEAF; readonly elements: readonly LeafElement<Value>[] }
  | { readonly kind: typeof PageKind.BRANCH; readonly elements: readonly BranchElement[] }
)

/** Gives pages their places in the file. */
export class PageList<Value extends Sized> {
  /** Id of the next page. */
  end: number
  #filled: FilledPage<Value>[] = []

  constructor(firstPage: number) {
    this.end = firstPage
  }

  /** Returns the pages that were filled since the last call. */
  take(): readonly FilledPage<Value>[] {
    const filled = this.#filled
    this.#filled = []
    return filled
  }

  add(isLeaf: boolean, elements: readonly (LeafElement<Value> | BranchElement)[], bytes: number): number {
    const id = this.end
    const pages = Math.ceil((BOLT_PAGE_HEADER_BYTES + bytes) / PAGE_BYTES)
    this.#filled.push(
      isLeaf
        ? { id, pages, kind: PageKind.LEAF, elements: elements as readonly LeafElement<Value>[] }
        : { id, pages, kind: PageKind.BRANCH, elements: elements as readonly BranchElement[] },
    )
    this.end += pages
    return id
  }
}

/** The elements of a level that have no page yet. */
interface Level<Value extends Sized> {
  elements: (LeafElement<Value> | BranchElement)[]
  /** Number of elements that fit into one page. */
  fitting: number
  /** Total size of those that fit. */
  bytes: number
}

export class BoltTree<Value extends Sized> {
  readonly #pages: PageList<Value>
  /** The leaves are the first level. */
  readonly #levels: Level<Value>[] = [emptyLevel()]

  constructor(pages: PageList<Value>) {
    this.#pages = pages
  }

  /** Adds an entry, whose key comes after all others. */
  add(element: LeafElement<Value>): void {
    this.#add(0, element)
  }

  /** Fills the last pages. Returns the id of the root. */
  finish(): number {
    for (let depth = 0; ; depth++) {
      const { elements, fitting } = this.#levels[depth]!
      const min = minOf(depth)
      if (elements.length > fitting && elements.length >= 2 * min) this.#fill(depth, elements.length - min)
      const isRoot = depth === this.#levels.length - 1
      const child = this.#write(depth, this.#levels[depth]!.elements)
      if (isRoot) return child.child
      this.#add(depth + 1, child)
    }
  }

  #add(depth: number, element: LeafElement<Value> | BranchElement): void {
    this.#levels[depth] ??= emptyLevel()
    const level = this.#levels[depth]!
    const bytes = level.bytes + sizeOf(element)
    const fits = BOLT_PAGE_HEADER_BYTES + bytes <= PAGE_BYTES || level.elements.length < minOf(depth)
    if (fits && level.fitting === level.elements.length) {
      level.fitting++
      level.bytes = bytes
    }
    level.elements.push(element)
    // The rest is enough for another page.
    if (level.elements.length === level.fitting + minOf(depth)) this.#fill(depth, level.fitting)
  }

  /** Makes a page of the first elements of a level. */
  #fill(depth: number, count: number): void {
    const { elements } = this.#levels[depth]!
    this.#levels[depth] = emptyLevel()
    this.#add(depth + 1, this.#write(depth, elements.slice(0, count)))
    for (const element of elements.slice(count)) this.#add(depth, element)
  }

  #write(depth: number, elements: Level<Value>['elements']): BranchElement {
    const bytes = elements.reduce((sum, element) => sum + sizeOf(element), 0)
    return { key: elements[0]?.key ?? NO_KEY, child: this.#pages.add(depth === 0, elements, bytes) }
  }
}

const NO_KEY = Buffer.alloc(0)

function emptyLevel<Value extends Sized>(): Level<Value> {
  return { elements: [], fitting: 0, bytes: 0 }
}

/** Returns the least number of elements in a page. */
function minOf(depth: number): number {
  return depth === 0 ? 1 : 2
}

function sizeOf(element: LeafElement<Sized> | BranchElement): number {
  return ELEMENT_BYTES + element.key.length + ('value' in element ? element.value.length : 0)
}

/** Returns the value by which a bucket is found: where its root is. */
export function bucketAt(root: number): Buffer {
  const value = Buffer.alloc(BUCKET_BYTES)
  value.writeBigUInt64LE(BigInt(root))
  return value
}
