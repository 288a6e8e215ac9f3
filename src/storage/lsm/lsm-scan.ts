/**
 * Scans a range of keys. A scan merges memtables and tables, and returns the newest visible version of each
 * key. It skips deleted keys.
 *
 * The versions of a key are next to each other, newest first. A forward scan therefore returns the first
 * visible version of a key, and skips the others. A reverse scan reaches the newest version last. It keeps
 * the newest version so far as a candidate, and returns the candidate when it reaches the next key.
 *
 * Large values are in separate files. A scan returns its entries in chunks. For each chunk, it first collects
 * all entries, and then reads their large values together.
 *
 * Between two keys that it returns, a scan may have to pass any number of hidden entries. After every few of
 * them, it tries to seek instead (`#skip`): over a range that is known to be empty, over the other versions
 * of a key, or over a deleted range. If it must step on for long, it pauses so that others are served, and
 * tells `empty-ranges.ts` what it has found.
 */
import { isPromise } from '../../base/built-ins.ts'
import { type Clock, nextTurn } from '../../base/clock.ts'
import { ChunkedScan, FETCH_BYTES, VISITED_ENTRY } from '../engine/chunked-scan.ts'
import {
  commonPrefixLength,
  compareKeys,
  compareRanges,
  isSameKey,
  successorOf,
} from '../engine/key-order.ts'
import {
  type EngineEntry,
  type EngineRange,
  type EntryVisitor,
  NO_VALUE,
  type ScanOptions,
} from '../engine.ts'
import type { EmptyRanges } from './empty-ranges.ts'
import { MergingCursor } from './merging-cursor.ts'
import { copyInto, DELETE, type LsmCursor, type PendingLoad, PUT_POINTER } from './table/cursor.ts'
import type { DeletedRanges, KeySpan } from './table/range-tombstones.ts'
import { decodePointer } from './table/value-pointer.ts'
import { fetchValues } from './values/value-fetch.ts'
import type { ValueFiles } from './values/value-file.ts'
import type { SortedRun } from './version.ts'

/** Number of steps without a result after which a scan tries to seek. A seek costs about as much. */
const STEPS_PER_SKIP = 8
/** Number of such attempts after which a scan pauses. They take a millisecond or two. */
const SKIPS_PER_TURN = 256
/** Number of steps without a result from which on it pays to remember the range as empty. */
const EMPTY_STEPS_MIN = 64

export interface ScanSource {
  clock: Clock
  values: ValueFiles
  /** Newest first: for each key, the entries of a run are newer than those of all later runs. */
  runs: readonly SortedRun[]
  /** Sequence number of the newest operation that the scan sees. */
  sequence: number
  empty: EmptyRanges
  /** Returns the value that the scan sees for a key. */
  find: (key: Buffer) => Buffer | undefined | Promise<Buffer | undefined>
  /** Returns false if it is certain that no key in a span was put after `sequence`. */
  mayHaveNewerPut: (span: KeySpan) => boolean
  /** Called once, when the scan ends. */
  release: () => void
  /** Adds to the number of returned entries in the engine's statistics. */
  count: (entries: number) => void
}

export class LsmScan extends ChunkedScan {
  readonly #source: ScanSource
  readonly #merged: MergingCursor
  readonly #deleted: DeletedRanges[] = []
  readonly #from: Buffer | undefined
  readonly #to: Buffer | undefined
  readonly #isReverse: boolean
  readonly #keysOnly: boolean
  /** Number of bytes with which all keys of the range begin. `#key` lacks them. */
  readonly #prefixBytes: number
  #isPlaced = false
  /** Undefined from the first copied entry of a fetch on, which later ones must not overtake. */
  #visitor: EntryVisitor | undefined
  #key: Buffer = Buffer.allocUnsafeSlow(64)
  /** Length in bytes of what `#key` has of the previous entry; −1 if there is no previous entry. */
  #keyLength = -1
  /** In a reverse scan, the newest visible version of the current key that was found so far. */
  #candidate: EngineEntry | undefined
  /** True if the value of `#candidate` is a pointer into a value file. */
  #isCandidatePointing = false
  /** Entries that still have a pointer in place of their large value. */
  #withPointers: EngineEntry[] = []
  /** Size of the values of this fetch, with those that are still pointers. */
  #valueBytes = 0
  /** Number of steps since the last entry was added to the result. */
  #steps = 0
  /** Number of attempts to seek since the scan began. */
  #skips = 0
  /** Keys of the first and the last attempt to seek since the last entry was added to the result. */
  #firstSkipped: Buffer | undefined
  #lastSkipped: Buffer | undefined

  constructor(
    source: ScanSource,
    { from, to }: EngineRange,
    { reverse = false, limit, keysOnly = false }: ScanOptions = {},
  ) {
    super(limit)
    this.#source = source
    this.#merged = new MergingCursor(
      source.runs.map(({ cursor }) => cursor),
      reverse,
    )
    for (const { deleted } of source.runs) if (deleted) this.#deleted.push(deleted)
    this.#from = from && Buffer.from(from)
    this.#to = to && Buffer.from(to)
    this.#prefixBytes = from && to ? commonPrefixLength(from, to) : 0
    this.#isReverse = reverse
    this.#keysOnly = keysOnly
  }

  protected fetch(
    max: number,
    visitor?: EntryVisitor,
  ): readonly EngineEntry[] | Promise<readonly EngineEntry[]> {
    const entries: EngineEntry[] = []
    this.#valueBytes = 0
    this.#visitor = this.#keysOnly ? undefined : visitor
    if (this.#isPlaced) return this.#fill(entries, max)
    this.#isPlaced = true
    const pending = this.#merged.seek(this.#isReverse ? this.#to : this.#from)
    return pending ? pending.then(() => this.#begin(entries, max)) : this.#begin(entries, max)
  }

  #begin(entries: EngineEntry[], max: number): readonly EngineEntry[] | Promise<readonly EngineEntry[]> {
    if (this.#prefixBytes > 0) this.#merged.dropRuns(run => this.#isBeyond(run))
    return this.#fill(entries, max)
  }

  protected release(): void {
    this.#source.release()
  }

  #fill(entries: EngineEntry[], max: number): readonly EngineEntry[] | Promise<readonly EngineEntry[]> {
    const merged = this.#merged
    while (entries.length < max && this.#valueBytes < FETCH_BYTES) {
      const { current } = merged
      if (!current || this.#isBeyond(current)) {
        this.#addCandidate(entries)
        if (this.#steps >= STEPS_PER_SKIP) this.#endSkipping(this.#lastSkipped!)
        break
      }
      let pending: PendingLoad
      if (++this.#steps % STEPS_PER_SKIP === 0) pending = this.#skipOrPause(current, entries)
      else {
        if (this.#isReverse) this.#visitBackwards(current, entries)
        else this.#visit(current, entries)
        pending = merged.advance()
      }
      if (pending) return pending.then(() => this.#fill(entries, max))
    }
    this.#source.count(entries.length)
    if (this.#withPointers.length === 0) return entries
    const pending = fetchValues(this.#source.values, this.#withPointers)
    this.#withPointers = []
    return pending ? pending.then(() => entries) : entries
  }

  #visit(current: LsmCursor, entries: EngineEntry[]): void {
    if (current.sequence > this.#source.sequence || !this.#trackKey(current)) return
    if (current.kind === DELETE) return
    const key = this.#deleted.length > 0 ? current.copyKey() : undefined
    if (key && this.#isCovered(key, current.sequence)) return
    if (this.#visitor && current.kind !== PUT_POINTER) this.#lend(current, this.#visitor, entries)
    else this.#add(this.#entryOf(key ?? current.copyKey(), current), this.#isPointing(current), entries)
  }

  #lend(current: LsmCursor, visitor: EntryVisitor, entries: EngineEntry[]): void {
    if (this.#steps >= STEPS_PER_SKIP) this.#endSkipping(current.copyKey())
    this.#steps = 0
    this.#valueBytes += current.valueEnd - current.valueStart
    entries.push(VISITED_ENTRY)
    visitor(current)
  }

  #visitBackwards(current: LsmCursor, entries: EngineEntry[]): void {
    if (current.sequence > this.#source.sequence) return
    if (this.#trackKey(current)) this.#addCandidate(entries)
    this.#candidate = undefined
    if (current.kind === DELETE) return
    const key = current.copyKey()
    if (this.#isCovered(key, current.sequence)) return
    this.#candidate = this.#entryOf(key, current)
    this.#isCandidatePointing = this.#isPointing(current)
  }

  #skipOrPause(current: LsmCursor, entries: EngineEntry[]): PendingLoad {
    // In a reverse scan, entries that are too new may have followed the candidate. It ends the stretch.
    if (this.#candidate && current.compareKey(this.#candidate.key) !== 0)
      return void this.#addCandidate(entries)
    if (++this.#skips % SKIPS_PER_TURN !== 0) return this.#skip(current, entries)
    // The range is remembered bit by bit, because writes during the pause make it harder to verify.
    if (this.#lastSkipped && !this.#rememberEmpty(this.#lastSkipped)) this.#firstSkipped = this.#lastSkipped
    return nextTurn(this.#source.clock).then(() => this.#skip(current, entries))
  }

  /** Seeks over hidden entries from the current one on, if it can. */
  #skip(current: LsmCursor, entries: EngineEntry[]): PendingLoad {
    const { runs, sequence, empty } = this.#source
    const key = current.copyKey()
    const isSameAsLast = this.#lastSkipped?.equals(key)
    this.#firstSkipped ??= key
    this.#lastSkipped = key
    const known = empty.around(key, sequence)
    if (known) {
      this.#candidate = undefined
      return this.#skipOver(known)
    }
    if (isSameAsLast) return this.#skipVersions(current, key, entries)
    // A deleted range hides all entries of older runs. In its own run, newer entries may be among them.
    const index = runs.findIndex(({ deleted }) => deleted && deleted.cover(key, sequence) > 0)
    return index < 0 ? undefined : this.#skipOver(runs[index]!.deleted!.spanAt(key), index + 1)
  }

  /** Looks up a key with many versions as `get` does, and seeks to the next key. */
  #skipVersions(current: LsmCursor, key: Buffer, entries: EngineEntry[]): PendingLoad {
    // A forward scan may have passed the visible version already.
    const isOpen = this.#trackKey(current) || this.#isReverse
    this.#candidate = undefined
    const pass = (value: Buffer | undefined) => {
      if (value) {
        const entry = { key: Buffer.from(key), value: this.#keysOnly ? NO_VALUE : value }
        this.#isCandidatePointing = false
        if (this.#isReverse) this.#candidate = entry
        else this.#add(entry, false, entries)
      }
      return this.#skipOver({ from: key, to: successorOf(key) })
    }
    const found = isOpen ? this.#source.find(key) : undefined
    return isPromise(found) ? found.then(pass) : pass(found)
  }

  #skipOver({ from, to }: KeySpan, firstRun = 0): PendingLoad {
    return this.#merged.skipTo(this.#isReverse ? from : to, firstRun)
  }

  /** Ends a stretch without results at a key, and remembers the stretch if it was long. */
  #endSkipping(key: Buffer): void {
    if (this.#steps >= EMPTY_STEPS_MIN) this.#rememberEmpty(key)
    this.#steps = 0
    this.#firstSkipped = undefined
    this.#lastSkipped = undefined
  }

  /**
   * Remembers that there is no key between `#firstSkipped` and `last`, both excluded. Returns false if that
   * may no longer be true.
   */
  #rememberEmpty(last: Buffer): boolean {
    const { empty, sequence, mayHaveNewerPut } = this.#source
    const [low, high] = this.#isReverse ? [last, this.#firstSkipped!] : [this.#firstSkipped!, last]
    const span = { from: successorOf(low), to: Buffer.from(high) }
    return compareKeys(span.from, span.to) >= 0 || empty.add(span, sequence, mayHaveNewerPut)
  }

  #entryOf(key: Buffer, current: LsmCursor): EngineEntry {
    return { key, value: this.#keysOnly ? NO_VALUE : current.copyValue() }
  }

  #isPointing(current: LsmCursor): boolean {
    return current.kind === PUT_POINTER && !this.#keysOnly
  }

  #addCandidate(entries: EngineEntry[]): void {
    if (this.#candidate) this.#add(this.#candidate, this.#isCandidatePointing, entries)
    this.#candidate = undefined
  }

  #add(entry: EngineEntry, isPointing: boolean, entries: EngineEntry[]): void {
    if (this.#steps >= STEPS_PER_SKIP) this.#endSkipping(entry.key)
    this.#steps = 0
    this.#visitor = undefined
    entries.push(entry)
    this.#valueBytes += isPointing ? decodePointer(entry.value, 0).length : entry.value.length
    if (isPointing) this.#withPointers.push(entry)
  }

  #isBeyond({ key, keyStart, keyEnd }: LsmCursor): boolean {
    const bound = this.#isReverse ? this.#from : this.#to
    if (!bound) return false
    const order = compareRanges(key, keyStart, keyEnd, bound, 0, bound.length)
    return this.#isReverse ? order < 0 : order >= 0
  }

  #isCovered(key: Buffer, sequence: number): boolean {
    for (const deleted of this.#deleted) {
      if (deleted.cover(key, this.#source.sequence) > sequence) return true
    }
    return false
  }

  /**
   * Remembers the key of the current entry. Returns true if this key differs from the key of the previous
   * entry.
   */
  #trackKey({ key, keyStart, keyEnd }: LsmCursor): boolean {
    keyStart += this.#prefixBytes
    const length = keyEnd - keyStart
    if (length === this.#keyLength && isSameKey(this.#key, 0, length, key, keyStart, keyEnd)) return false
    if (length > this.#key.length) this.#key = Buffer.allocUnsafeSlow(length * 2)
    copyInto(this.#key, 0, key, keyStart, keyEnd)
    this.#keyLength = length
    return true
  }
}
