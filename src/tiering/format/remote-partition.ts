/**
 * The objects of one partition in a store: reads and checks its manifests, pages and indexes, and finds its
 * newest mark.
 *
 * No object ever changes, so a cached one is never stale. All archives of a broker share one cache, and one
 * request serves all who wait for an object.
 *
 * Reads reject with `ObjectStoreError`, `CorruptionError` or `UnknownVersionError`.
 */
import { LRUCache } from 'lru-cache'
import { crc32c } from '../../base/crc32c.ts'
import { CorruptionError } from '../../base/disk.ts'
import { listPages, type ObjectStore } from '../../base/objects/object-store.ts'
import {
  isPage,
  type ManifestPage,
  type Piece,
  parseManifest,
  parsePage,
  type RemoteManifest,
  spansOf,
} from './manifest.ts'
import { idOfMark, indexName, MARKS_PREFIX, manifestName, markName, pageName, pieceName } from './names.ts'
import { type PieceIndex, parsePieceIndex } from './piece.ts'

/** A parsed object takes about this many times its bytes in the store. */
const MEMORY_FACTOR = 4
const ENTRY_BYTES = 500

/** The parsed objects that were used last, by their URLs. */
export class RemoteMetadataCache {
  readonly #parsed: LRUCache<string, object>
  readonly #loading = new Map<string, Promise<object>>()

  constructor(bytesMax = 32 << 20) {
    this.#parsed = new LRUCache({ maxSize: bytesMax })
  }

  async load<T extends object>(url: string, get: () => Promise<Buffer>, parse: (bytes: Buffer) => T) {
    const known = this.#parsed.get(url) ?? this.#loading.get(url)
    if (known) return known as T | Promise<T>
    const loading = get().then(bytes => this.set(url, parse(bytes), bytes.length))
    this.#loading.set(url, loading)
    return loading.finally(() => this.#loading.delete(url))
  }

  peek(url: string): object | undefined {
    return this.#parsed.get(url)
  }

  set<T extends object>(url: string, parsed: T, storedBytes: number): T {
    // Readers find an object only here, so even the largest one must fit.
    const size = Math.min(ENTRY_BYTES + storedBytes * MEMORY_FACTOR, this.#parsed.maxSize >> 2)
    this.#parsed.set(url, parsed, { size })
    return parsed
  }

  delete(url: string): void {
    this.#parsed.delete(url)
  }

  /** Visits every entry. */
  deleteBelow(prefix: string): void {
    for (const url of [...this.#parsed.keys()]) if (url.startsWith(prefix)) this.#parsed.delete(url)
  }
}

export class RemotePartition {
  readonly store: ObjectStore
  /** The beginning of the names of all its objects. The names that the methods take follow it. */
  readonly prefix: string
  readonly cache: RemoteMetadataCache

  /** `topicPrefix` comes from the function of that name. */
  constructor(store: ObjectStore, topicPrefix: string, partition: number, cache: RemoteMetadataCache) {
    this.store = store
    this.prefix = `${topicPrefix}${partition}/`
    this.cache = cache
  }

  urlOf(name: string): string {
    return `${this.store.url}/${this.prefix}${name}`
  }

  /** Returns a manifest, a page or an index if it is in memory. */
  peek<T extends object>(name: string): T | undefined {
    return this.cache.peek(this.urlOf(name)) as T | undefined
  }

  manifest(id: string): Promise<RemoteManifest> {
    return this.#load(manifestName(id), (bytes, url) => {
      const manifest = parseManifest(bytes, url)
      if (manifest.id !== id) throw new CorruptionError(url, 0, `it is the manifest ${manifest.id}`)
      return manifest
    })
  }

  /** Lets the next read of a manifest ask the store, which may have lost it. */
  forgetManifest(id: string): void {
    this.cache.delete(this.urlOf(manifestName(id)))
  }

  async page(page: ManifestPage): Promise<readonly Piece[]> {
    const pieces = await this.pageNamed(pageName(page))
    if (pieces[0]?.startOffset === page.startOffset && pieces.at(-1)!.endOffset === page.endOffset)
      return pieces
    throw new CorruptionError(this.urlOf(pageName(page)), 0, 'its offsets do not match its manifest')
  }

  pageNamed(name: string): Promise<readonly Piece[]> {
    return this.#load(name, parsePage)
  }

  index(piece: Piece): Promise<PieceIndex> {
    return this.#load(indexName(piece), (bytes, url) => {
      const index = parsePieceIndex(bytes, url)
      if (crc32c(bytes, 0, bytes.length) === piece.indexCrc) return index
      throw new CorruptionError(url, 0, 'it is the index of another piece')
    })
  }

  /** Returns all bytes of a piece, without caching them. Only their number is checked. */
  async piece(piece: Piece): Promise<Buffer> {
    const name = pieceName(piece)
    const bytes = await this.store.get(this.prefix + name)
    if (bytes.length === piece.bytes) return bytes
    throw new CorruptionError(this.urlOf(name), 0, `it has ${bytes.length} bytes instead of ${piece.bytes}`)
  }

  /** Yields the pieces that end after `offset`, in order. Reads a page only when it is reached. */
  async *piecesFrom(manifest: RemoteManifest, offset: number): AsyncGenerator<Piece> {
    for (const span of spansOf(manifest)) {
      if (span.endOffset <= offset) continue
      if (isPage(span)) yield* (await this.page(span)).filter(({ endOffset }) => endOffset > offset)
      else yield span
    }
  }

  /** Returns the id of the newest manifest that is marked as accepted, or '' if there is none. */
  async newestMark(): Promise<string> {
    for (let after: string | undefined; ;) {
      const [first] = await this.store.list(this.prefix + MARKS_PREFIX, 1, after)
      const id = first ? idOfMark(first.name.slice(this.prefix.length)) : ''
      if (id !== undefined) return id
      after = first!.name // not a mark
    }
  }

  /** Yields the names of all objects, or of those in a folder, a thousand at a time. */
  async *names(folder = ''): AsyncGenerator<string[]> {
    for await (const objects of listPages(this.store, this.prefix + folder))
      yield objects.map(({ name }) => name.slice(this.prefix.length))
  }

  put(name: string, parts: readonly Buffer[]): Promise<void> {
    return this.store.put(this.prefix + name, parts)
  }

  putMark(id: string): Promise<void> {
    return this.put(markName(id), [])
  }

  delete(name: string): Promise<void> {
    this.cache.delete(this.urlOf(name))
    return this.store.delete(this.prefix + name)
  }

  #load<T extends object>(name: string, parse: (bytes: Buffer, url: string) => T): Promise<T> {
    const url = this.urlOf(name)
    const get = () => this.store.get(this.prefix + name)
    return this.cache.load(url, get, bytes => parse(bytes, url))
  }
}
