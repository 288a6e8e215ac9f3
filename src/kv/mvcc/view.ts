/**
 * Reads the store as it was at one moment (multiversion concurrency control, MVCC).
 *
 * The engine has the latest version of each key in one place, and older versions in another. A view of the
 * newest revision reads only the former. A view of the past merges both: for each key, it returns the newest
 * version that is not newer than its moment.
 *
 * A scan costs as much as the keys that it passes, however many versions they have.
 */
import { isPromise } from '../../base/built-ins.ts'
import { bytes, encodeMessage, id64, int64, string } from '../../protocol/protobuf/protobuf-message.ts'
import { ProtobufReader } from '../../protocol/protobuf/protobuf-reader.ts'
import { compareKeys } from '../../storage/engine/key-order.ts'
import {
  type EngineEntry,
  type EngineRange,
  type EngineScan,
  type KeyValueEngine,
  NO_VALUE,
  type ScanOptions,
} from '../../storage/engine.ts'
import { KvError } from '../errors.ts'
import { KeyValue } from '../messages.ts'
import {
  type ChangeRevision,
  endOfRevision,
  eventsAfter,
  historyOf,
  historyRange,
  isInSpan,
  isSameHistory,
  type KvSpan,
  keyNameOf,
  keyOfHistory,
  keyOfLatest,
  latestKey,
  latestRange,
  restOf,
  revisionOfHistory,
} from './keys.ts'
import { mergeByKey } from './merge-by-key.ts'

/** A version of a key, with its number among the changes of its revision. */
export interface KeyVersion extends KeyValue, ChangeRevision {
  /** The version as an engine has it, if it comes from there. */
  readonly stored?: Buffer
  /** The user towards whose share it counts, unless this is empty; see `UserShares`. */
  readonly owner?: string
}

/** A version on its way to another region. Clients never see the owner. */
export const OwnedKeyValue = { ...KeyValue, owner: string(8) }

/** The part of an engine, or of its snapshot, that views read. */
export interface EngineReader extends Pick<KeyValueEngine, 'get'> {
  scan(range: EngineRange, options?: ScanOptions): Pick<EngineScan, 'take' | 'close'>
  /** Called after a scan has read some entries. Returns a promise if others must be served first. */
  pause?(entries: number): Promise<void> | undefined
}

export interface ChunkOptions {
  readonly reverse?: boolean
  readonly keysOnly?: boolean
  /** Number of entries that the caller probably needs. */
  readonly expected?: number
}

export interface MvccView {
  /** Returns a promise only if the disk has to be read. */
  get(key: Buffer): KeyVersion | undefined | Promise<KeyVersion | undefined>
  /** Yields the versions in a span, in the order of their keys. Each step yields at least one. */
  scan(span: KvSpan, options?: Omit<ChunkOptions, 'keysOnly'>): AsyncIterable<readonly KeyVersion[]>
  /** Returns the number of keys in a span. May stop as soon as it has found more than `max`. */
  count(span: KvSpan, max?: number): Promise<number>
}

/** The revisions that a store has. */
export interface Revisions {
  readonly revision: number
  /** Revision up to which replaced versions are forgotten. */
  readonly compactedRevision: number
  /** Number of changes of the next revision that the engine has already. No view shows them. */
  readonly partialChanges: number
}

/** Throws if the store does not have a revision. 0 means the newest. */
export function requireRevision(revision: number, { revision: newest, compactedRevision }: Revisions): void {
  if (revision > newest) throw new KvError('FUTURE_REVISION')
  if (revision > 0 && revision < compactedRevision) throw new KvError('COMPACTED')
}

/**
 * Returns a view of a revision; 0 means the newest. Throws if the store does not have the revision. The view
 * also shows the first `changes` of the revision after it.
 */
export function viewAt(wanted: number, engine: EngineReader, revisions: Revisions, changes = 0): MvccView {
  requireRevision(wanted, revisions)
  const revision = wanted > 0 ? wanted : revisions.revision
  if (revision === revisions.revision && revisions.partialChanges === 0) return new LatestView(engine)
  const last = changes > 0 ? { modRevision: revision + 1, change: changes - 1 } : endOfRevision(revision)
  return new PastView(engine, last, revisions.revision - revision <= RECENT_CHANGES)
}

/** Returns a view of a revision that the store has, although it may have parts of later ones. */
export function pastViewAt(revision: number, engine: EngineReader): MvccView {
  return new PastView(engine, endOfRevision(revision), false)
}

/** Largest number of entries that are read at once. */
const CHUNK = 256
/** Number of entries that are read at first, because many ranges have only a few. */
const FIRST_CHUNK = 16
/** Size that a chunk should have at most. A response that waits for its client keeps one. */
const CHUNK_BYTES = 256 << 10
/** Reading this many bytes takes about as long as reading an entry. */
const ENTRY_BYTES = 2 << 10
/** A lookup takes about as long as a scan of this many entries. */
const LOOKUP_ENTRIES = 8
/** A view that hides at most this many changes finds their keys in the list of changes. */
const RECENT_CHANGES = 16
/** Number of versions of a key from which on it is faster to seek the next key. */
const SEEK_VERSIONS = 12
/** Size of older versions from which on it is faster to look up those that are needed. */
const SEEK_BYTES = 64 << 10

/** How a version is stored. The key is in the engine's key. */
const StoredVersion = {
  createRevision: int64(1),
  modRevision: int64(2),
  version: int64(3),
  value: bytes(4),
  lease: id64(5),
  change: int64(6),
  owner: string(7),
}

export function encodeVersion(version: KeyVersion): Buffer {
  return version.stored ?? encodeMessage(StoredVersion, version)
}

/** Hot path: written out, because `decodeStored` would take a fifth of the time of a page. */
export function decodeVersion(key: Buffer, stored: Buffer): KeyVersion {
  const version = {
    key,
    createRevision: 0,
    modRevision: 0,
    version: 0,
    value: NO_VALUE,
    lease: 0n,
    change: 0,
    owner: '',
    stored,
  }
  for (const reader = new ProtobufReader(stored); !reader.isAtEnd;) {
    const number = reader.tag() >>> 3
    if (number === StoredVersion.createRevision.number) version.createRevision = reader.integer()
    else if (number === StoredVersion.modRevision.number) version.modRevision = reader.integer()
    else if (number === StoredVersion.version.number) version.version = reader.integer()
    else if (number === StoredVersion.value.number) version.value = reader.bytes()
    else if (number === StoredVersion.lease.number) version.lease = BigInt.asIntN(64, reader.varint())
    else if (number === StoredVersion.change.number) version.change = reader.integer()
    else if (number === StoredVersion.owner.number) version.owner = reader.text()
    else reader.refuse(number << 3)
  }
  return version
}

/** The newest revision. */
export class LatestView implements MvccView {
  readonly #engine: EngineReader

  constructor(engine: EngineReader) {
    this.#engine = engine
  }

  get(key: Buffer): KeyVersion | undefined | Promise<KeyVersion | undefined> {
    const found = this.#engine.get(latestKey(key))
    if (isPromise(found)) return found.then(stored => stored && decodeVersion(key, stored))
    return found && decodeVersion(key, found)
  }

  async *scan(span: KvSpan, options?: ChunkOptions): AsyncIterable<readonly KeyVersion[]> {
    for await (const entries of chunksOf(this.#engine, latestRange(span), options))
      yield entries.map(({ key, value }) => decodeVersion(keyOfLatest(key), value))
  }

  count(span: KvSpan, max?: number): Promise<number> {
    return countUpTo(chunksOf(this.#engine, latestRange(span), { keysOnly: true, expected: CHUNK }), max)
  }
}

/** A key with older versions. `entry` is the engine key of the newest of them that a view shows. */
interface Older {
  readonly key: Buffer
  entry: Buffer | undefined
  /** The value of that entry, if it was read. */
  stored: Buffer | undefined
}

/** The store just after one of its changes. */
class PastView implements MvccView {
  readonly #engine: EngineReader
  readonly #latest: LatestView
  readonly #last: ChangeRevision
  /** Whether only a few revisions have come since. */
  readonly #isRecent: boolean

  constructor(engine: EngineReader, last: ChangeRevision, isRecent: boolean) {
    this.#engine = engine
    this.#latest = new LatestView(engine)
    this.#last = last
    this.#isRecent = isRecent
  }

  async get(key: Buffer): Promise<KeyVersion | undefined> {
    const latest = await this.#latest.get(key)
    if (latest && this.#shows(latest)) return latest
    // The caller pays only for the version that it gets.
    if (lookupCostOf(latest) > LOOKUP_ENTRIES) await this.#engine.pause?.(lookupCostOf(latest))
    const [entry] = await firstOf(this.#engine, historyOf(key, this.#last), { limit: 1 })
    return entry && entry.value.length > 0 ? decodeVersion(key, entry.value) : undefined
  }

  async *scan(span: KvSpan, options: ChunkOptions = {}): AsyncIterable<readonly KeyVersion[]> {
    const { reverse = false } = options
    const older = (this.#isRecent && (await this.#changedIn(span, reverse))) || this.#olderIn(span, options)
    let shownKey: Buffer | undefined
    for await (const items of mergeByKey<KeyVersion | Older>(
      this.#latest.scan(span, options),
      older,
      reverse,
    )) {
      let [found, bytes]: [KeyVersion[], number] = [[], 0]
      for (const item of items) {
        if (!('entry' in item)) {
          shownKey = this.#shows(item) ? item.key : undefined
          if (shownKey) found.push(item)
        } else if (item.entry && (!shownKey || compareKeys(shownKey, item.key) !== 0)) {
          const reading = item.stored ?? this.#engine.get(item.entry)
          // The cleaner may have removed the entry of a deletion since, if the engine is no snapshot.
          const stored = isPromise(reading) ? await reading : reading
          if (stored?.length) found.push(decodeVersion(item.key, stored))
          bytes += stored?.length ?? 0
        }
        if (bytes < CHUNK_BYTES) continue
        yield found
        ;[found, bytes] = [[], 0]
      }
      if (found.length > 0) yield found
    }
  }

  count(span: KvSpan, max?: number): Promise<number> {
    return countUpTo(this.scan(span, { expected: CHUNK }), max)
  }

  #shows({ modRevision, change }: ChangeRevision): boolean {
    const last = this.#last
    return modRevision < last.modRevision || (modRevision === last.modRevision && change <= last.change)
  }

  /** Returns the keys that have changed since, unless they are many. Other keys need no older version. */
  async #changedIn(span: KvSpan, reverse: boolean): Promise<[readonly Older[]] | undefined> {
    const changes = await firstOf(this.#engine, eventsAfter(this.#last), { limit: RECENT_CHANGES + 1 })
    if (changes.length > RECENT_CHANGES) return undefined
    const keys = changes.map(({ value }) => value.subarray(1)).filter(key => isInSpan(key, span))
    const older: Older[] = []
    for (const key of new Map(keys.map(key => [keyNameOf(key), key])).values())
      older.push(await this.#seek(key))
    return [older.sort((a, b) => (reverse ? b.key.compare(a.key) : a.key.compare(b.key)))]
  }

  /**
   * Yields every key that has older versions. Most versions are not needed. So after a key with many of them,
   * or after large ones, the scan begins again at the next key, and reads no values any more.
   */
  async *#olderIn(span: KvSpan, first: ChunkOptions): AsyncIterable<readonly Older[]> {
    const { reverse = false } = first
    for (let [rest, options] = [span, first]; ; options = { reverse, keysOnly: true }) {
      let open: (Older & { readonly first: Buffer; versions: number }) | undefined
      let [bytes, isAtEnd] = [0, true]
      for await (const entries of chunksOf(this.#engine, historyRange(rest), options)) {
        const done: Older[] = []
        for (const { key: entry, value } of entries) {
          if (!open || !isSameHistory(open.first, entry)) {
            if (open) done.push(open)
            open = {
              key: keyOfHistory(entry),
              entry: undefined,
              stored: undefined,
              first: entry,
              versions: 0,
            }
          }
          open.versions++
          bytes += value.length
          // Newer versions come first, unless the scan is reversed.
          if ((open.entry && !reverse) || !this.#shows(revisionOfHistory(entry))) continue
          open.entry = entry
          open.stored = options.keysOnly ? undefined : value
        }
        yield done
        isAtEnd = open!.versions < SEEK_VERSIONS && bytes < SEEK_BYTES
        if (!isAtEnd) break
      }
      if (open) yield [isAtEnd ? open : await this.#seek(open.key)]
      if (isAtEnd) return
      rest = restOf(rest, open!.key, reverse)
    }
  }

  async #seek(key: Buffer): Promise<Older> {
    const [entry] = await firstOf(this.#engine, historyOf(key, this.#last), { limit: 1, keysOnly: true })
    return { key, entry: entry?.key, stored: undefined }
  }
}

/** Yields the entries of a range in chunks of limited size. Serves others in between. */
export async function* chunksOf(
  engine: EngineReader,
  range: { readonly from: Buffer; readonly to: Buffer },
  { expected = FIRST_CHUNK, ...options }: ChunkOptions = {},
): AsyncIterable<readonly EngineEntry[]> {
  const scan = engine.scan(range, options)
  try {
    for (let count = Math.min(expected, CHUNK); ;) {
      const entries = await scan.take(count)
      if (entries.length === 0) return
      let bytes = 0
      for (const { key, value } of entries) bytes += key.length + value.length
      count = Math.min(2 * count, CHUNK, Math.ceil((entries.length * CHUNK_BYTES) / bytes))
      yield entries
      await engine.pause?.(entries.length + Math.floor(bytes / ENTRY_BYTES))
    }
  } finally {
    scan.close()
  }
}

/** Returns the number of entries that a scan could read in the time of a lookup with this result. */
export function lookupCostOf(version: KeyVersion | undefined): number {
  return LOOKUP_ENTRIES + Math.floor((version?.value.length ?? 0) / ENTRY_BYTES)
}

/** Returns the first few entries of a range. */
async function firstOf(engine: EngineReader, range: EngineRange, options: ScanOptions & { limit: number }) {
  const scan = engine.scan(range, options)
  try {
    const entries: EngineEntry[] = []
    while (entries.length < options.limit) {
      const more = await scan.take(options.limit)
      if (more.length === 0) break
      entries.push(...more)
    }
    return entries
  } finally {
    scan.close()
  }
}

/** Counts items, until there are more than `max`. */
export async function countUpTo(chunks: AsyncIterable<readonly unknown[]>, max = Infinity): Promise<number> {
  let count = 0
  for await (const { length } of chunks) {
    count += length
    if (count > max) break
  }
  return count
}
