/**
 * Reads a file of bbolt.
 *
 * Invariant: reading a damaged file ends, because a tree may use each page only once.
 */
import { CorruptionError, type File } from '../../base/disk.ts'
import {
  BOLT_MAGIC,
  BOLT_PAGE_HEADER_BYTES,
  BOLT_VERSION,
  BUCKET_BYTES,
  checksumOf,
  ELEMENT_BYTES,
  IS_BUCKET,
  META_BYTES,
  PageKind,
} from './bolt-format.ts'

export interface BoltEntry {
  readonly key: Buffer
  readonly value: Buffer
}
interface LeafEntry extends BoltEntry {
  readonly isBucket: boolean
}

interface Meta {
  readonly pageBytes: number
  /** Page of the root bucket. */
  readonly root: number
  /** End of the used pages. */
  readonly pages: number
  readonly transaction: bigint
}

const PAGE_BYTES_MIN = 1_024
const PAGE_BYTES_MAX = 65_536

export class BoltFile {
  readonly #file: File
  readonly #meta: Meta
  /** The buckets by name. Each value says where the bucket's root is. */
  readonly #buckets = new Map<string, Buffer>()

  private constructor(file: File, meta: Meta) {
    this.#file = file
    this.#meta = meta
  }

  /** Throws a `CorruptionError` if the file is damaged, or is not one of bbolt. */
  static async open(file: File): Promise<BoltFile> {
    const meta = await findMeta(file)
    const bolt = new BoltFile(file, meta)
    const size = await file.size()
    if (bolt.size > size) throw new CorruptionError(file.path, size, `its size should be ${bolt.size} bytes`)
    for await (const entries of bolt.#leavesFrom(meta.root, new Uint8Array(meta.pages)))
      for (const { key, value, isBucket } of entries) if (isBucket) bolt.#buckets.set(key.toString(), value)
    return bolt
  }

  /** Number of bytes that the pages take. Something else may follow them. */
  get size(): number {
    return this.#meta.pages * this.#meta.pageBytes
  }

  get buckets(): readonly string[] {
    return [...this.#buckets.keys()]
  }

  /**
   * Yields the entries of a bucket in the order of their keys, many at a time. Yields nothing if there is no
   * such bucket.
   */
  async *entriesOf(bucket: string): AsyncIterable<readonly BoltEntry[]> {
    const value = this.#buckets.get(bucket)
    if (!value) return
    if (value.length < BUCKET_BYTES) throw this.#damaged(this.#meta.root, `has no root for ${bucket}`)
    const root = Number(value.readBigUInt64LE(0))
    const leaves =
      root === 0
        ? [this.#entriesIn(value.subarray(BUCKET_BYTES), this.#meta.root)]
        : this.#leavesFrom(root, new Uint8Array(this.#meta.pages))
    let last: Buffer | undefined
    for await (const entries of leaves) {
      for (const { key } of entries) {
        if (last && last.compare(key) >= 0) throw this.#damaged(root, `leads to keys out of order`)
        last = key
      }
      yield entries
    }
  }

  /** Yields the leaves below a page. `seen` has a 1 for each page that was read. */
  async *#leavesFrom(id: number, seen: Uint8Array): AsyncIterable<readonly LeafEntry[]> {
    const page = await this.#readPage(id, seen)
    const kind = page.readUInt16LE(8)
    if (kind === PageKind.LEAF) yield this.#entriesIn(page, id)
    else if (kind !== PageKind.BRANCH) throw this.#damaged(id, 'is neither a branch nor a leaf')
    else
      for (const element of this.#elementsOf(page, id))
        yield* this.#leavesFrom(Number(page.readBigUInt64LE(element + 8)), seen)
  }

  /** Reads a page with those in which it continues. */
  async #readPage(id: number, seen: Uint8Array): Promise<Buffer> {
    const { pageBytes, pages } = this.#meta
    if (id < 2 || id >= pages) throw this.#damaged(id, 'is outside the file')
    const first = await readAt(this.#file, id * pageBytes, pageBytes)
    const end = id + first.readUInt32LE(12) + 1
    if (first.readBigUInt64LE(0) !== BigInt(id)) throw this.#damaged(id, 'has the id of another page')
    if (end > pages) throw this.#damaged(id, 'extends beyond the end of the file')
    if (seen.subarray(id, end).includes(1)) throw this.#damaged(id, 'is used twice')
    seen.fill(1, id, end)
    return end === id + 1 ? first : readAt(this.#file, id * pageBytes, (end - id) * pageBytes)
  }

  #entriesIn(page: Buffer, id: number): LeafEntry[] {
    return this.#elementsOf(page, id).map(element => {
      const keyAt = element + page.readUInt32LE(element + 4)
      const valueAt = keyAt + page.readUInt32LE(element + 8)
      const end = valueAt + page.readUInt32LE(element + 12)
      if (end > page.length) throw this.#damaged(id, 'has an entry that is longer than the page')
      const isBucket = (page.readUInt32LE(element) & IS_BUCKET) !== 0
      return { key: page.subarray(keyAt, valueAt), value: page.subarray(valueAt, end), isBucket }
    })
  }

  /** Returns the positions of a page's elements. */
  #elementsOf(page: Buffer, id: number): number[] {
    const count = page.length < BOLT_PAGE_HEADER_BYTES ? Infinity : page.readUInt16LE(10)
    if (BOLT_PAGE_HEADER_BYTES + count * ELEMENT_BYTES > page.length)
      throw this.#damaged(id, 'has more elements than it has room for')
    return Array.from({ length: count }, (_, index) => BOLT_PAGE_HEADER_BYTES + index * ELEMENT_BYTES)
  }

  #damaged(page: number, what: string): CorruptionError {
    return new CorruptionError(this.#file.path, page * this.#meta.pageBytes, `page ${page} ${what}`)
  }
}

/** Returns bytes of a file: fewer than `length` only at its end. */
async function readAt(file: File, position: number, length: number): Promise<Buffer> {
  const bytes = Buffer.allocUnsafe(length)
  return bytes.subarray(0, await file.read(position, bytes))
}

/** Returns the newer of the two metas, or the one that is valid. */
async function findMeta(file: File): Promise<Meta> {
  const first = await readMeta(file, 0)
  const second = first && (await readMeta(file, first.pageBytes))
  if (first) return second && second.transaction > first.transaction ? second : first
  // Only a valid meta says how long a page is.
  for (let pageBytes = PAGE_BYTES_MIN; pageBytes <= PAGE_BYTES_MAX; pageBytes *= 2) {
    const found = await readMeta(file, pageBytes)
    if (found?.pageBytes === pageBytes) return found
  }
  throw new CorruptionError(file.path, 0, 'it does not start with the header of an etcd database')
}

async function readMeta(file: File, position: number): Promise<Meta | undefined> {
  const page = await readAt(file, position, BOLT_PAGE_HEADER_BYTES + META_BYTES)
  if (page.length < BOLT_PAGE_HEADER_BYTES + META_BYTES) return undefined
  const meta = page.subarray(BOLT_PAGE_HEADER_BYTES)
  const isValid =
    meta.readUInt32LE(0) === BOLT_MAGIC &&
    meta.readUInt32LE(4) === BOLT_VERSION &&
    meta.readBigUInt64LE(56) === checksumOf(meta)
  if (!isValid) return undefined
  return {
    pageBytes: meta.readUInt32LE(8),
    root: Number(meta.readBigUInt64LE(16)),
    pages: Number(meta.readBigUInt64LE(40)),
    transaction: meta.readBigUInt64LE(48),
  }
}
