/**
 * Lists objects, versions and uploads, in the order of the UTF-8 bytes of their names. With a delimiter, all
 * names with a common prefix count as one item, and the scan seeks past them. So a page costs what it shows,
 * however many names there are.
 */
import type { BlobView } from '../../../blob-log/blob-log.ts'
import { parseJsonValue } from '../../../blob-log/records.ts'
import { successorOf } from '../../../storage/engine/key-order.ts'
import { prefixRange } from '../../../storage/engine/prefix-range.ts'
import type { EngineEntry } from '../../../storage/engine.ts'
import { idOfKey, isId, nameKey, objectNameOf, uploadKey, versionKey, wholeNameKey } from './keys.ts'
import type { MultipartUpload, ObjectVersion, VersionEntry } from './model.ts'
import { currentOf, findObjectVersion, olderOf, versionNumberOf } from './versions.ts'

export interface ListingQuery {
  readonly prefix?: string | undefined
  readonly delimiter?: string | undefined
  /** The page begins after this name, and after its common prefix if it has one. */
  readonly after?: string | undefined
  readonly max: number
}

/** `last` is the name or the prefix with which the page ends. It is set only if more follows. */
export interface ListingPage<Item> {
  readonly items: Item[]
  readonly prefixes: string[]
  readonly last?: string | undefined
}

/** A listing leaves out the headers, which may be large. */
type Listed<Value> = Omit<Value, 'headers'> & { readonly key: string }

export type ListedVersion = Listed<VersionEntry> & { readonly isLatest: boolean }

const READ_MAX = 256
/**
 * Escaping is by far the slowest part of a page. S3 lets a page end early, and only contrived names cause it.
 */
const ESCAPES_MAX = 50_000
const ESCAPED_IN_XML = /(?:[&<>"]|[^ -\ufffd])+/g

/** Reads the names under one letter. */
class Cursor {
  readonly #view: BlobView
  readonly #letter: 'c' | 'v' | 'u'
  readonly #to: Buffer
  #from: Buffer
  #entries: EngineEntry[] = []
  #at = 0
  /** Grows while the entries are used, and shrinks after a seek, which may well be followed by another. */
  #readSize = 1
  #hasEnded = false

  constructor(view: BlobView, letter: 'c' | 'v' | 'u', prefix: string) {
    const { from, to } = prefixRange(nameKey(letter, prefix))
    this.#view = view
    this.#letter = letter
    this.#from = from
    this.#to = to
  }

  /** The next entry, after `fill`. */
  get entry(): EngineEntry | undefined {
    return this.#entries[this.#at]
  }

  /** Returns a promise if entries must be read. */
  fill(): Promise<void> | undefined {
    return this.entry || this.#hasEnded ? undefined : this.#read()
  }

  advance(): void {
    this.#at++
  }

  /** Skips all keys below one. */
  seek(key: Buffer): void {
    while (this.entry && this.entry.key.compare(key) < 0) this.#at++
    if (key.compare(this.#from) <= 0) return
    this.#from = key
    this.#readSize = 1
  }

  skipPrefix(prefix: string): void {
    this.seek(prefixRange(nameKey(this.#letter, prefix)).to)
  }

  skipName(name: string): void {
    const letter = this.#letter
    this.seek(letter === 'c' ? successorOf(nameKey('c', name)) : prefixRange(wholeNameKey(letter, name)).to)
  }

  async #read(): Promise<void> {
    const range = { from: this.#from, to: this.#to }
    this.#entries = range.from.compare(range.to) < 0 ? await this.#view.scan(range, this.#readSize) : []
    this.#at = 0
    this.#hasEnded = this.#entries.length < this.#readSize
    this.#readSize = Math.min(READ_MAX, this.#readSize * 4)
    if (!this.#hasEnded) this.#from = successorOf(this.#entries.at(-1)!.key)
  }
}

export function listObjects(
  view: BlobView,
  listing: ListingQuery,
): Promise<ListingPage<Listed<ObjectVersion>>> {
  return pageOf(cursorsOf(view, ['c'], listing), listing, (key, { value }) =>
    listed<ObjectVersion>(key, value),
  )
}

/** With `afterId`, the page begins with the older versions of the name in `after`. */
export async function listVersions(
  view: BlobView,
  listing: ListingQuery & { afterId?: string | undefined },
): Promise<ListingPage<ListedVersion>> {
  const { after, afterId } = listing
  let from: Buffer | undefined
  /** The last name whose newest version has gone by. */
  let seen: string | undefined
  if (after !== undefined && afterId !== undefined) {
    // A client may have deleted the version since the last page. A page ends with `null` only at the newest.
    const number =
      afterId === 'null'
        ? (await findObjectVersion(view, after, afterId))?.version.number
        : versionNumberOf(afterId)
    const newest = (await currentOf(view, after)) ?? (await olderOf(view, after, 1))[0]?.version
    const isWhole = number === undefined || !newest || newest.number < number
    from = isWhole ? nameKey('v', after) : successorOf(versionKey(after, number))
    if (!isWhole) seen = after
  }
  const cursors = cursorsOf(view, ['c', 'v'], listing, cursors => {
    if (!from) return false
    cursors[0]!.seek(seen === undefined ? nameKey('c', after!) : successorOf(nameKey('c', after!)))
    cursors[1]!.seek(from)
    return true
  })
  return pageOf(cursors, listing, (key, { value }) => {
    const isLatest = key !== seen
    seen = key
    return { ...listed<VersionEntry>(key, value), isLatest }
  })
}

/** With `afterId`, the page begins with the later uploads of the name in `after`. */
export function listUploads(
  view: BlobView,
  listing: ListingQuery & { afterId?: string | undefined },
): Promise<ListingPage<Listed<MultipartUpload> & { readonly uploadId: string }>> {
  const { after = '', afterId = '' } = listing
  const cursors = cursorsOf(view, ['u'], listing, ([cursor]) => {
    if (isId(afterId)) cursor!.seek(successorOf(uploadKey(after, afterId)))
    return isId(afterId)
  })
  return pageOf(cursors, listing, (key, entry) => ({
    ...listed<MultipartUpload>(key, entry.value),
    uploadId: idOfKey(entry.key),
  }))
}

/** Returns cursors at the start of a page. `seekWithin` returns true if it has moved them into a name. */
function cursorsOf(
  view: BlobView,
  letters: readonly ('c' | 'v' | 'u')[],
  listing: ListingQuery,
  seekWithin?: (cursors: readonly Cursor[]) => boolean,
): Cursor[] {
  const { prefix = '', after } = listing
  const cursors = letters.map(letter => new Cursor(view, letter, prefix))
  if (!after) return cursors
  const common = commonPrefixOf(after, listing)
  if (common !== undefined) for (const cursor of cursors) cursor.skipPrefix(common)
  else if (!seekWithin?.(cursors)) for (const cursor of cursors) cursor.skipName(after)
  return cursors
}

/** Merges cursors. For the same name, the first one goes first. */
async function pageOf<Item>(
  cursors: readonly Cursor[],
  listing: ListingQuery,
  itemOf: (name: string, entry: EngineEntry) => Item,
): Promise<ListingPage<Item>> {
  const items: Item[] = []
  const prefixes: string[] = []
  let escapes = 0
  for (let last: string | undefined; ;) {
    let next: { cursor: Cursor; name: string } | undefined
    for (const cursor of cursors) {
      const filling = cursor.fill()
      if (filling) await filling
      const name = cursor.entry && objectNameOf(cursor.entry.key)
      if (name !== undefined && (!next || Buffer.from(name).compare(Buffer.from(next.name)) < 0))
        next = { cursor, name }
    }
    if (!next || items.length + prefixes.length >= listing.max || escapes >= ESCAPES_MAX)
      return { items, prefixes, last: next && last }
    const common = commonPrefixOf(next.name, listing)
    last = common ?? next.name
    escapes += last.length - last.replace(ESCAPED_IN_XML, '').length
    if (common === undefined) {
      items.push(itemOf(next.name, next.cursor.entry!))
      next.cursor.advance()
    } else {
      prefixes.push(common)
      for (const cursor of cursors) cursor.skipPrefix(common)
    }
  }
}

function commonPrefixOf(name: string, { prefix = '', delimiter }: ListingQuery): string | undefined {
  const at = delimiter && name.startsWith(prefix) ? name.indexOf(delimiter, prefix.length) : -1
  return at < 0 ? undefined : name.slice(0, at + delimiter!.length)
}

function listed<Value extends VersionEntry | MultipartUpload>(key: string, value: Buffer): Listed<Value> {
  return Object.assign(parseJsonValue<Value>(value), { key, headers: undefined })
}
