/**
 * The index of a blob log on one replica: for each key, where its record is in the log. It can be rebuilt
 * from the log at any time. Its entries in the `PartitionState`:
 *
 *     k key            offset (6) │ size of the record (4) │ value, or for data the hint of `data-reader`
 *     l offset (6)     live bytes of the stretch that starts there (6)
 *     e                leader epoch of the last applied offset (4)
 *
 * The entry of a data record may lack its hint, as those of earlier versions do.
 *
 * Invariant: entries, counters and the applied offset change in one batch of the engine.
 */

import { assert } from '../base/assert.ts'
import { ownCopyOf } from '../base/buffer-pool.ts'
import { isPromise } from '../base/built-ins.ts'
import { crc32c } from '../base/crc32c.ts'
import { LOSS_RECORD } from '../cluster/partitions/loss-record.ts'
import { KafkaError } from '../protocol/errors.ts'
import { isTransactionMarker, type LoggedRecord } from '../protocol/logged-entry.ts'
import { readRecords } from '../protocol/record.ts'
import { batchBytesOf, isControl, lastOffsetOf } from '../protocol/record-batch.ts'
import type { CommittedPart } from '../state-machines/replicated-log.ts'
import { borrowedEntryOf } from '../storage/engine/chunked-scan.ts'
import { compareKeys, compareRanges, successorOf } from '../storage/engine/key-order.ts'
import { prefixRange } from '../storage/engine/prefix-range.ts'
import {
  type BorrowedEntry,
  type EngineOperation,
  type EngineRange,
  type EngineSnapshot,
  type EntryVisitor,
  NO_VALUE,
} from '../storage/engine.ts'
import { findSegmentAt } from '../storage/log/segment-search.ts'
import { copyOfRange } from '../storage/lsm/table/cursor.ts'
import type { PartitionState } from '../storage/state/partition-state.ts'
import type { BlobEntry, BlobQueryView, BlockRead, KeyVisitor } from './blob-log.ts'
import {
  allowsHints,
  DataPointer,
  type DataReaderOptions,
  HINT_BYTES,
  readValues,
  type TakeValue,
  writeHint,
} from './data-reader.ts'
import { LiveBytes } from './live-bytes.ts'

const [KEY, LIVE, EPOCH] = Buffer.from('kle') as unknown as [number, number, number]
const POINTER_BYTES = 10
/** The usual size of a record in its batch, beyond its key and value. */
const RECORD_OVERHEAD_BYTES = 12
/** From this number of keys on, one scan costs less than a lookup for each. */
const SCAN_KEYS_MIN = 8
const RECENT_VALUES_MAX = 16
const RECENT_ENTRY_BYTES_MAX = 1_024

const offsetOf = (entry: Buffer, at = 0) => entry.readUIntBE(at, 6)
const sizeOf = (entry: Buffer, at = 0) => entry.readUInt32BE(at + 6)
const valueBytesOf = ({ value, valueStart, keyEnd }: BorrowedEntry, keyAt: number) =>
  sizeOf(value, valueStart) - (keyEnd - keyAt) - RECORD_OVERHEAD_BYTES

/** Returns the size with which a record counts in `LiveBytes`. */
export function liveBytesOf(key: Buffer, value: Buffer): number {
  return key.length + value.length + RECORD_OVERHEAD_BYTES
}

/** Small values by their keys in Latin-1. Each read of a volume or file needs the same header and inode. */
type RecentValues = Map<string, Buffer>

export interface BlobIndexOptions extends DataReaderOptions {
  readonly state: PartitionState
  readonly isData: (key: Buffer) => boolean
}

export class BlobIndex {
  readonly live = new LiveBytes()
  /** The records that are applied now, as opposed to a snapshot. */
  readonly current: IndexView
  /** Number of times that offsets were missing. Compaction may have removed records there. */
  holes = 0
  /** Called when the record at `cause` replaces or deletes the record at `offset`. */
  onDeath: (offset: number, cause: number, isData: boolean) => void = () => {}
  /** Shared by the snapshots of one state. Undefined while the engine changes to the next one. */
  #recent: RecentValues | undefined = new Map()
  readonly #options: BlobIndexOptions

  private constructor(options: BlobIndexOptions) {
    this.#options = options
    this.current = new IndexView(options)
  }

  /** `recordLoss` commits a `LOSS_RECORD`. */
  static async open(options: BlobIndexOptions, recordLoss: () => Promise<unknown>): Promise<BlobIndex> {
    const { state, partition } = options
    const index = new BlobIndex(options)
    // A repair, or a crash of a log that is not synced, can remove records that the index has applied.
    const { endOffset, epochs } = partition.log
    const epoch = (await state.get(state.frontKey(EPOCH)))?.readInt32BE()
    if (index.applied > endOffset || (state.applied && epoch !== epochs.epochAt(index.applied - 1))) {
      // Other replicas send these records again. Without those, this index is the only witness.
      if (!partition.replica.isReplicated) await recordLoss()
      await state.clear()
    }
    const loss = await state.get(state.key(KEY, LOSS_RECORD.key))
    // Nothing moves the start of a blob log but the loss of its first segments.
    partition.lossOffset = loss ? offsetOf(loss) : partition.log.startOffset || undefined
    for await (const entries of state.scan(prefixRange(state.frontKey(LIVE))))
      for (const { key, value } of entries)
        index.live.add(key.readUIntBE(key.length - 6, 6), value.readUIntBE(0, 6))
    return index
  }

  /** The first offset that is not applied. */
  get applied(): number {
    return this.#options.state.applied ?? 0
  }

  /** Returns the records that are applied now. Release it. */
  snapshot(): IndexView {
    return new IndexView(this.#options, this.#options.state.snapshot(), this.#recent)
  }

  sync(): Promise<void> {
    return this.#options.state.sync()
  }

  async apply({ entries, end, batches = [] }: CommittedPart): Promise<void> {
    assert(end > this.applied, 'a part is applied once')
    const { state, partition, backgroundWork } = this.#options
    const change: Change = {
      operations: [],
      entries: new Map(),
      liveBytes: new Map(),
      batchOf: batchFinder(batches),
    }
    for (const [i, record] of entries.entries()) {
      if (isTransactionMarker(record)) continue
      if (record.key[0] === 0 && record.key.equals(LOSS_RECORD.key)) partition.lossOffset = record.offset
      const key = state.key(KEY, record.key)
      const name = key.toString('latin1')
      this.#add(
        change,
        record,
        key,
        name,
        change.entries.has(name) ? change.entries.get(name) : await state.get(key),
      )
      if (i % 64 === 63) await backgroundWork.pause()
    }
    const { operations, liveBytes } = change
    for (const [start, more] of liveBytes) {
      const key = state.frontKey(LIVE, uint(start, 6))
      const bytes = this.live.between(start, start + 1) + more
      operations.push(bytes > 0 ? { type: 'put', key, value: uint(bytes, 6) } : { type: 'delete', key })
    }
    const epoch = uint(partition.log.epochs.epochAt(end - 1) >>> 0, 4)
    operations.push({ type: 'put', key: state.frontKey(EPOCH), value: epoch })
    // Before the engine shows the part, so that no reader sees it without knowing of the hole.
    if (entries.length < end - this.applied) this.holes++
    this.#recent = undefined
    await state.apply(operations, end)
    this.#recent = new Map()
    for (const [start, more] of liveBytes) this.live.add(start, more)
  }

  #add(change: Change, record: LoggedRecord, key: Buffer, name: string, old: Buffer | undefined): void {
    const count = (start: number, bytes: number) =>
      change.liveBytes.set(start, (change.liveBytes.get(start) ?? 0) + bytes)
    const isData = this.#options.isData(record.key)
    if (old) {
      const offset = offsetOf(old)
      this.onDeath(offset, record.offset, isData)
      count(offset < this.applied ? this.live.startOf(offset) : this.#stretchOf(offset), -sizeOf(old))
    }
    if (record.value === null) {
      change.entries.set(name, undefined)
      if (old) change.operations.push({ type: 'delete', key })
      return
    }
    const size = liveBytesOf(record.key, record.value)
    const batch = isData ? change.batchOf(record.offset) : undefined
    const value = Buffer.allocUnsafe(POINTER_BYTES + (batch ? HINT_BYTES : isData ? 0 : record.value.length))
    value.writeUIntBE(record.offset, 0, 6)
    value.writeUInt32BE(size, 6)
    if (batch) writeHint(value, POINTER_BYTES, record, batch)
    else if (!isData) value.set(record.value, POINTER_BYTES)
    change.entries.set(name, value)
    change.operations.push({ type: 'put', key, value })
    count(this.#stretchOf(record.offset), size)
  }

  /** Returns the start of the stretch for a new record. */
  #stretchOf(offset: number): number {
    const segment = findSegmentAt(this.#options.partition.log.segments, offset)
    return Math.max(segment?.baseOffset ?? 0, this.live.lastStart)
  }
}

/** The effect of one part of the log, while it is put together. */
interface Change {
  readonly operations: EngineOperation[]
  readonly entries: Map<string, Buffer | undefined>
  readonly liveBytes: Map<number, number>
  readonly batchOf: ReturnType<typeof batchFinder>
}

/** Returns a function that takes ascending offsets, and returns the batch of each if that allows hints. */
function batchFinder(buffers: readonly Buffer[]): (offset: number) => Buffer | undefined {
  let [index, at, lastOffset] = [0, 0, -1]
  let found: Buffer | undefined
  return offset => {
    while (offset > lastOffset && index < buffers.length) {
      const buffer = buffers[index]!
      const batch = buffer.subarray(at, at + batchBytesOf(buffer, at))
      lastOffset = lastOffsetOf(batch, 0)
      found = allowsHints(batch, offset) ? batch : undefined
      at += batch.length
      if (at === buffer.length) [index, at] = [index + 1, 0]
    }
    return found
  }
}

function pointerOf(entry: BorrowedEntry, keyAt: number, place: number): DataPointer {
  const { key, keyEnd, value, valueStart } = entry
  const pointer = new DataPointer(
    offsetOf(value, valueStart),
    keyEnd - keyAt,
    valueBytesOf(entry, keyAt),
    place,
  )
  if (valueStart + POINTER_BYTES < entry.valueEnd) pointer.readHint(value, valueStart + POINTER_BYTES)
  else pointer.checksum = crc32c(key, keyAt, keyEnd) | 0
  return pointer
}

function inlineValueOf({ value, valueStart, valueEnd }: BorrowedEntry): Buffer {
  return copyOfRange(value, valueStart + POINTER_BYTES, valueEnd)
}

/** Gets an entry of the index, and the position at which the record's key begins in its key. */
type IndexVisitor = (entry: BorrowedEntry, keyAt: number) => void

export class IndexView implements BlobQueryView {
  readonly #options: BlobIndexOptions
  readonly #snapshot: EngineSnapshot | undefined
  readonly #recent: RecentValues | undefined
  #isReleased = false

  constructor(options: BlobIndexOptions, snapshot?: EngineSnapshot, recent?: RecentValues) {
    this.#recent = recent
    this.#options = options
    this.#snapshot = snapshot
  }

  async get(key: Buffer, into?: Buffer): Promise<Buffer | undefined> {
    const isData = this.#options.isData(key)
    const name = this.#recent && !isData ? key.toString('latin1') : ''
    const known = this.#recent?.get(name)
    if (known && !this.#isReleased) return known
    const found = this.#entryOf(key)
    const entry = isPromise(found) ? await found : found
    if (!entry || !isData) return entry && this.#remember(name, entry.subarray(POINTER_BYTES))
    let kept: Buffer | undefined
    const keep: TakeValue = (bytes, start, end) => {
      if (bytes === into) kept = into.subarray(start, end)
      else if (into && end - start <= into.length) kept = into.subarray(0, bytes.copy(into, 0, start, end))
      else kept = copyOfRange(bytes, start, end)
    }
    await this.#readValues([pointerOf(borrowedEntryOf(key, entry), 0, 0)], keep, into)
    return kept
  }

  async getEach(keys: readonly Buffer[], take: (value: Buffer, index: number) => void): Promise<void> {
    const pointers: DataPointer[] = []
    const values: { value: Buffer; index: number }[] = []
    let index = 0
    const add: IndexVisitor = (entry, keyAt) => {
      if (this.#options.isData(keys[index]!)) pointers.push(pointerOf(entry, keyAt, index))
      else values.push({ value: inlineValueOf(entry), index })
    }
    const match: IndexVisitor = (entry, keyAt) => {
      for (let order = -1; order < 0;) {
        order = compareRanges(keys[index]!, 0, keys[index]!.length, entry.key, keyAt, entry.keyEnd)
        if (order === 0) add(entry, keyAt)
        if (order <= 0) index++
      }
    }
    // If other keys are between them, the scan ends early, and the rest is looked up.
    if (keys.length >= SCAN_KEYS_MIN && isAscending(keys))
      await this.#visit({ from: keys[0]!, to: successorOf(keys.at(-1)!) }, keys.length, match)
    for (; index < keys.length; index++) await this.#visitKey(keys[index]!, add)
    for (const found of values) take(found.value, found.index)
    await this.#readValues(pointers, (bytes, start, end, place) => take(bytes.subarray(start, end), place))
  }

  async readBlocks({ first, last, placeOf, length, into }: BlockRead): Promise<Buffer> {
    const memory = into ?? Buffer.allocUnsafe(length)
    const pointers: DataPointer[] = []
    const add: IndexVisitor = (entry, keyAt) => {
      const valueBytes = valueBytesOf(entry, keyAt)
      const place = placeOf(entry.key, keyAt, valueBytes)
      if (place !== undefined && Math.max(0, place) < Math.min(length, place + valueBytes))
        pointers.push(pointerOf(entry, keyAt, place))
    }
    if (compareKeys(first, last) === 0) await this.#visitKey(first, add)
    else await this.#visit({ from: first, to: successorOf(last) }, Infinity, add)
    const move: TakeValue = (bytes, start, end, place) =>
      bytes.copy(
        memory,
        Math.max(0, place),
        start - Math.min(0, place),
        Math.min(end, start + length - place),
      )
    await this.#readValues(pointers, move, into)
    // The rest of the memory has other records, or the bytes of another client.
    let filled = 0
    for (const { place, valueBytes } of pointers) {
      if (filled < place) memory.fill(0, filled, place)
      filled = place + valueBytes
    }
    if (filled < length) memory.fill(0, filled, length)
    return memory.length === length ? memory : memory.subarray(0, length)
  }

  async visitKeys(range: Required<EngineRange>, limit: number, visitor: KeyVisitor<void>): Promise<number> {
    await this.#options.backgroundWork.pause()
    return this.#visit(range, limit, (entry, keyAt) => visitor(entry.key, keyAt, valueBytesOf(entry, keyAt)))
  }

  async has(key: Buffer): Promise<boolean> {
    return (await this.#entryOf(key)) !== undefined
  }

  /** Returns whether the record of a key at an offset is its newest one. */
  async pointsAt(key: Buffer, offset: number): Promise<boolean> {
    const entry = await this.#entryOf(key)
    return entry !== undefined && offsetOf(entry) === offset
  }

  /** Returns whether a batch has data that was deleted or replaced. */
  async hasDeadData(buffer: Buffer, at: number): Promise<boolean> {
    if (isControl(buffer, at)) return false
    for (const { key, value, offset } of readRecords(buffer, at))
      if (key && value && this.#options.isData(key) && !(await this.pointsAt(key, offset))) return true
    return false
  }

  /** Yields the live records from one offset up to, but without, another. It reads the whole index. */
  async *recordsBetween(from: number, to: number): AsyncGenerator<{ key: Buffer; offset: number }> {
    const { state, backgroundWork } = this.#options
    const prefix = state.key(KEY)
    for await (const entries of state.scan(prefixRange(prefix), {}, this.#snapshot)) {
      for (const { key, value } of entries) {
        const offset = offsetOf(value)
        if (offset >= from && offset < to) yield { key: Buffer.from(key.subarray(prefix.length)), offset }
      }
      await backgroundWork.pause()
    }
  }

  async scan(range: Required<EngineRange>, limit: number): Promise<BlobEntry[]> {
    const { backgroundWork, isData } = this.#options
    await backgroundWork.pause()
    const found: BlobEntry[] = []
    await this.#visit(range, limit, (entry, keyAt) => {
      const key = copyOfRange(entry.key, keyAt, entry.keyEnd)
      found.push({
        key,
        value: isData(key) ? NO_VALUE : inlineValueOf(entry),
        valueBytes: valueBytesOf(entry, keyAt),
      })
    })
    return found
  }

  /** Ends a snapshot. It may be called again. */
  release(): void {
    if (!this.#isReleased) this.#snapshot?.release()
    this.#isReleased = true
  }

  #remember(name: string, value: Buffer): Buffer {
    if (name === '' || name.length + value.length > RECENT_ENTRY_BYTES_MAX) return value
    if (this.#recent!.size === RECENT_VALUES_MAX) this.#recent!.clear()
    this.#recent!.set(name, ownCopyOf(value))
    return value
  }

  #entryOf(key: Buffer) {
    const { state } = this.#options
    this.#requireOpen()
    return state.get(state.key(KEY, key), this.#snapshot)
  }

  #visitKey(key: Buffer, visitor: IndexVisitor): Promise<void> | void {
    const show = (entry: Buffer | undefined) => entry && visitor(borrowedEntryOf(key, entry), 0)
    const found = this.#entryOf(key)
    return isPromise(found) ? found.then(show) : show(found)
  }

  #visit(range: Required<EngineRange>, limit: number, visitor: IndexVisitor): Promise<number> {
    const { state, backgroundWork } = this.#options
    this.#requireOpen()
    const keys = { from: state.key(KEY, range.from), to: state.key(KEY, range.to) }
    const prefixBytes = keys.from.length - range.from.length
    const visit: EntryVisitor = entry => visitor(entry, entry.keyStart + prefixBytes)
    return state.visit(keys, { limit, visit, pause: () => backgroundWork.pause() }, this.#snapshot)
  }

  #readValues(pointers: DataPointer[], take: TakeValue, memory?: Buffer): Promise<void> | undefined {
    if (pointers.length === 0) return undefined
    return readValues(this.#options, pointers, take, memory).catch(error => {
      // The records of a view that has ended may have been collected, which is no damage.
      this.#requireOpen()
      throw error
    })
  }

  #requireOpen(): void {
    if (this.#isReleased) throw new KafkaError('REQUEST_TIMED_OUT', 'the read view has expired')
  }
}

function isAscending(keys: readonly Buffer[]): boolean {
  return keys.every((key, index) => index === 0 || compareKeys(keys[index - 1]!, key) < 0)
}

function uint(value: number, length: number): Buffer {
  const bytes = Buffer.allocUnsafe(length)
  bytes.writeUIntBE(value, 0, length)
  return bytes
}
