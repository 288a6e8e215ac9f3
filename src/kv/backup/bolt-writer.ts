/**
 * Writes a file of bbolt from sorted entries, page after page.
 *
 * The first page says where the root is, and how long the file is. So the entries are read twice: first for
 * the layout, for which the lengths of the values suffice, and then for their bytes.
 */
import {
  BOLT_MAGIC,
  BOLT_PAGE_HEADER_BYTES,
  BOLT_VERSION,
  checksumOf,
  ELEMENT_BYTES,
  IS_BUCKET,
  META_BYTES,
  PageKind,
} from './bolt-format.ts'
import {
  BoltTree,
  bucketAt,
  type FilledPage,
  type LeafElement,
  PAGE_BYTES,
  PageList,
  type Sized,
} from './bolt-tree.ts'

/** A bucket with its entries in the order of their keys. */
export interface NewBucket<Value extends Sized = Buffer> {
  readonly name: string
  readonly entries: Chunks<LeafElement<Value>>
}
type Chunks<T> = AsyncIterable<readonly T[]> | Iterable<readonly T[]>

export interface BoltLayout {
  /** Page of the root bucket. */
  readonly root: number
  /** Number of pages in the file. */
  readonly pages: number
}

const FREE_LIST_PAGE = 2
const FIRST_PAGE = 3

export function sizeOfFile({ pages }: BoltLayout): number {
  return pages * PAGE_BYTES
}

/** Returns the layout of a file with these buckets, which are in the order of their names. */
export async function planBolt(buckets: Iterable<NewBucket<Sized>>): Promise<BoltLayout> {
  const filling = fillPages(buckets)
  for (;;) {
    const { done, value } = await filling.next()
    if (done) return value
  }
}

/** Yields the bytes of a file. The buckets must be those from which the layout was made. */
export async function* writeBolt(buckets: Iterable<NewBucket>, layout: BoltLayout): AsyncIterable<Buffer> {
  yield Buffer.concat([
    metaPage(0, layout),
    metaPage(1, layout),
    emptyPage(FREE_LIST_PAGE, PageKind.FREE_LIST),
  ])
  const filling = fillPages(buckets)
  for (;;) {
    const { done, value } = await filling.next()
    if (!done) {
      for (const page of value) yield encodePage(page)
      continue
    }
    if (value.root !== layout.root || value.pages !== layout.pages)
      throw new Error('the entries have changed since the layout was made')
    return
  }
}

async function* fillPages<Value extends Sized>(
  buckets: Iterable<NewBucket<Value>>,
): AsyncGenerator<readonly FilledPage<Value | Buffer>[], BoltLayout> {
  const pages = new PageList<Value | Buffer>(FIRST_PAGE)
  const root = new BoltTree(pages)
  for (const { name, entries } of buckets) {
    const bucket = new BoltTree(pages)
    let isEmpty = true
    for await (const chunk of entries) {
      for (const entry of chunk) bucket.add(entry)
      if (chunk.length > 0) isEmpty = false
      yield pages.take()
    }
    const value = isEmpty ? EMPTY_BUCKET : bucketAt(bucket.finish())
    root.add({ key: Buffer.from(name), value, isBucket: true })
  }
  const rootPage = root.finish()
  yield pages.take()
  return { root: rootPage, pages: pages.end }
}

function metaPage(transaction: number, { root, pages }: BoltLayout): Buffer {
  const page = emptyPage(transaction, PageKind.META)
  const meta = page.subarray(BOLT_PAGE_HEADER_BYTES, BOLT_PAGE_HEADER_BYTES + META_BYTES)
  meta.writeUInt32LE(BOLT_MAGIC, 0)
  meta.writeUInt32LE(BOLT_VERSION, 4)
  meta.writeUInt32LE(PAGE_BYTES, 8)
  bucketAt(root).copy(meta, 16)
  meta.writeBigUInt64LE(BigInt(FREE_LIST_PAGE), 32)
  meta.writeBigUInt64LE(BigInt(pages), 40)
  meta.writeBigUInt64LE(BigInt(transaction), 48)
  meta.writeBigUInt64LE(checksumOf(meta), 56)
  return page
}

function emptyPage(id: number, kind: number, pages = 1): Buffer {
  const page = Buffer.alloc(pages * PAGE_BYTES)
  page.writeBigUInt64LE(BigInt(id), 0)
  page.writeUInt16LE(kind, 8)
  page.writeUInt32LE(pages - 1, 12)
  return page
}

/** A bucket without entries is stored inside its parent: no root, and a leaf that is only a header. */
const EMPTY_BUCKET = Buffer.concat([
  bucketAt(0),
  emptyPage(0, PageKind.LEAF).subarray(0, BOLT_PAGE_HEADER_BYTES),
])

function encodePage(filled: FilledPage<Buffer>): Buffer {
  const { id, kind, pages, elements } = filled
  const page = emptyPage(id, kind, pages)
  page.writeUInt16LE(elements.length, 10)
  let element = BOLT_PAGE_HEADER_BYTES
  let content = element + elements.length * ELEMENT_BYTES
  for (const one of elements) {
    const value = 'value' in one ? one.value : NO_VALUE
    if ('value' in one) {
      page.writeUInt32LE(one.isBucket ? IS_BUCKET : 0, element)
      page.writeUInt32LE(content - element, element + 4)
      page.writeUInt32LE(one.key.length, element + 8)
      page.writeUInt32LE(value.length, element + 12)
    } else {
      page.writeUInt32LE(content - element, element)
      page.writeUInt32LE(one.key.length, element + 4)
      page.writeBigUInt64LE(BigInt(one.child), element + 8)
    }
    one.key.copy(page, content)
    value.copy(page, content + one.key.length)
    content += one.key.length + value.length
    element += ELEMENT_BYTES
  }
  return page
}

const NO_VALUE = Buffer.alloc(0)
