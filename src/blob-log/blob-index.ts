/**
 * The index of a blob log on one replica: for each key, where its record is in the log. It can be rebuilt
 * from the log at any time. Its entries in the `PartitionState`:
 *
 *     k key            offset (6) │ size of the record (4) │ value, unless it is data
 *     l offset (6)     live bytes of the stretch that starts there (6)
 *     e                leader epoch of the last applied offset (4)
 *
 * Invariant: entries, counters and the applied offset change in one batch of the engine.
 */

import { assert } from '../base/assert.ts'
import type { TurnBudget } from '../base/clock.ts'
import { CorruptionError } from '../base/disk.ts'
import type { Semaphore } from '../base/semaphore.ts'
import { LOSS_RECORD } from '../cluster/partitions/loss-record.ts'
import type { Partition } from '../cluster/partitions/partition.ts'
import { KafkaError } from '../protocol/errors.ts'
import { isTransactionMarker, type LoggedRecord } from '../protocol/logged-entry.ts'
import { readCommittedRecords } from '../state-machines/committed-records.ts'
import type { CommittedPart } from '../state-machines/replicated-log.ts'
import { prefixRange } from '../storage/engine/prefix-range.ts'
import { type EngineOperation, type EngineRange, type EngineSnapshot, NO_VALUE } from '../storage/engine.ts'
import type { PartitionState } from '../storage/state/partition-state.ts'
import type { BlobEntry, BlobView } from './blob-log.ts'
import { LiveBytes } from './live-bytes.ts'

const [KEY, LIVE, EPOCH] = Buffer.from('kle') as unknown as [number, number, number]
const POINTER_BYTES = 10
/** The usual size of a record in its batch, beyond its key and value. */
const RECORD_OVERHEAD_BYTES = 12
/** A read takes this much more than the record, so that it usually gets the whole batch at once. */
const BATCH_SPARE_BYTES = 1_024
const RECORD_SPARE_BYTES = 96
/** Data records whose offsets differ by no more than this are read together. */
const RUN_GAP_MAX = 4

const offsetOf = (entry: Buffer) => entry.readUIntBE(0, 6)
const sizeOf = (entry: Buffer) => entry.readUInt32BE(6)

/** Returns the size with which a record counts in `LiveBytes`. */
export function liveBytesOf(key: Buffer, value: Buffer): number {
  return key.length + value.length + RECORD_OVERHEAD_BYTES
}

export interface BlobIndexOptions {
  readonly state: PartitionState
  readonly partition: Partition
  readonly isData: (key: Buffer) => boolean
  /** Bounds the reads of all blob logs. Each holds whole batches, however few bytes its caller wants. */
  readonly readSlots: Semaphore
  readonly turnBudget: TurnBudget
}

export class BlobIndex {
  readonly live = new LiveBytes()
  /** The records that are applied now, as opposed to a snapshot. */
  readonly current: IndexView
  /** Number of times that offsets were missing. Compaction may have removed records there. */
  holes = 0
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
    return new IndexView(this.#options, this.#options.state.snapshot())
  }

  sync(): Promise<void> {
    return this.#options.state.sync()
  }

  async apply({ entries, end }: CommittedPart): Promise<void> {
    assert(end > this.applied, 'a part is applied once')
    const { state, partition, turnBudget } = this.#options
    const change: Change = { operations: [], entries: new Map(), liveBytes: new Map() }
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
      if (i % 64 === 63) await turnBudget.pause()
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
    await state.apply(operations, end)
    for (const [start, more] of liveBytes) this.live.add(start, more)
  }

  #add(change: Change, record: LoggedRecord, key: Buffer, name: string, old: Buffer | undefined): void {
    const count = (start: number, bytes: number) =>
      change.liveBytes.set(start, (change.liveBytes.get(start) ?? 0) + bytes)
    if (old) {
      const offset = offsetOf(old)
      count(offset < this.applied ? this.live.startOf(offset) : this.#stretchOf(offset), -sizeOf(old))
    }
    if (record.value === null) {
      change.entries.set(name, undefined)
      if (old) change.operations.push({ type: 'delete', key })
      return
    }
    const size = liveBytesOf(record.key, record.value)
    const kept = this.#options.isData(record.key) ? NO_VALUE : record.value
    const value = Buffer.allocUnsafe(POINTER_BYTES + kept.length)
    value.writeUIntBE(record.offset, 0, 6)
    value.writeUInt32BE(size, 6)
    value.set(kept, POINTER_BYTES)
    change.entries.set(name, value)
    change.operations.push({ type: 'put', key, value })
    count(this.#stretchOf(record.offset), size)
  }

  /** Returns the start of the stretch for a new record. */
  #stretchOf(offset: number): number {
    const segment = this.#options.partition.log.segments.findLast(({ baseOffset }) => baseOffset <= offset)
    return Math.max(segment?.baseOffset ?? 0, this.live.lastStart)
  }
}

/** The effect of one part of the log, while it is put together. */
interface Change {
  readonly operations: EngineOperation[]
  readonly entries: Map<string, Buffer | undefined>
  readonly liveBytes: Map<number, number>
}

/** The place of a data record in the log, and that of its key in a list. */
interface Pointer extends Record<'index' | 'offset' | 'size', number> {
  readonly key: Buffer
}

export class IndexView implements BlobView {
  readonly #options: BlobIndexOptions
  readonly #snapshot: EngineSnapshot | undefined
  #isReleased = false

  constructor(options: BlobIndexOptions, snapshot?: EngineSnapshot) {
    this.#options = options
    this.#snapshot = snapshot
  }

  async get(key: Buffer): Promise<Buffer | undefined> {
    if (!this.#options.isData(key)) return (await this.#entryOf(key))?.subarray(POINTER_BYTES)
    let copy: Buffer | undefined
    await this.getEach([key], value => {
      copy = Buffer.from(value)
    })
    return copy
  }

  async getEach(keys: readonly Buffer[], take: (value: Buffer, index: number) => void): Promise<void> {
    const pointers: Pointer[] = []
    for (const [index, key] of keys.entries()) {
      const entry = await this.#entryOf(key)
      if (entry) pointers.push({ key, index, offset: offsetOf(entry), size: sizeOf(entry) })
    }
    const runs: Pointer[][] = []
    for (const pointer of pointers.sort((a, b) => a.offset - b.offset)) {
      const run = runs.at(-1)
      if (run && pointer.offset - run.at(-1)!.offset <= RUN_GAP_MAX) run.push(pointer)
      else runs.push([pointer])
    }
    // After a failure too, no read may call `take` when the caller has its memory back.
    const outcomes = await Promise.allSettled(runs.map(run => this.#readRun(run, take)))
    for (const outcome of outcomes) if (outcome.status === 'rejected') throw outcome.reason
  }

  async has(key: Buffer): Promise<boolean> {
    return (await this.#entryOf(key)) !== undefined
  }

  /** Returns whether the record of a key at an offset is its newest one. */
  async pointsAt(key: Buffer, offset: number): Promise<boolean> {
    const entry = await this.#entryOf(key)
    return entry !== undefined && offsetOf(entry) === offset
  }

  /** Yields the live records from one offset up to, but without, another. It reads the whole index. */
  async *recordsBetween(from: number, to: number): AsyncGenerator<{ key: Buffer; offset: number }> {
    const { state, turnBudget } = this.#options
    const prefix = state.key(KEY)
    for await (const entries of state.scan(prefixRange(prefix), {}, this.#snapshot)) {
      for (const { key, value } of entries) {
        const offset = offsetOf(value)
        if (offset >= from && offset < to) yield { key: Buffer.from(key.subarray(prefix.length)), offset }
      }
      await turnBudget.pause()
    }
  }

  async scan(range: Required<EngineRange>, limit: number): Promise<BlobEntry[]> {
    const { state, turnBudget } = this.#options
    await turnBudget.pause()
    this.#requireOpen()
    const [from, to] = [state.key(KEY, range.from), state.key(KEY, range.to)]
    const prefixBytes = from.length - range.from.length
    const found: BlobEntry[] = []
    for await (const entries of state.scan({ from, to }, { limit }, this.#snapshot))
      for (const { key, value } of entries) {
        const valueBytes = sizeOf(value) - (key.length - prefixBytes) - RECORD_OVERHEAD_BYTES
        found.push({ key: key.subarray(prefixBytes), value: value.subarray(POINTER_BYTES), valueBytes })
      }
    return found
  }

  /** Ends a snapshot. It may be called again. */
  release(): void {
    if (!this.#isReleased) this.#snapshot?.release()
    this.#isReleased = true
  }

  #entryOf(key: Buffer) {
    const { state } = this.#options
    this.#requireOpen()
    return state.get(state.key(KEY, key), this.#snapshot)
  }

  /** Reads records that are near each other, in the order of their offsets. */
  async #readRun(run: readonly Pointer[], take: (value: Buffer, index: number) => void): Promise<void> {
    const { partition, readSlots } = this.#options
    const bytes = run.reduce((sum, { size }) => sum + size + RECORD_SPARE_BYTES, BATCH_SPARE_BYTES)
    let done = 0
    const waiting = readSlots.acquire()
    if (waiting) await waiting
    try {
      for await (const { entries, end } of readCommittedRecords(partition, run[0]!.offset, bytes)) {
        for (const { offset, key, value } of entries as LoggedRecord[])
          while (run[done]?.offset === offset && value && key.equals(run[done]!.key))
            take(value, run[done++]!.index)
        if (done === run.length) return
        if (run[done]!.offset < end) break
      }
    } catch (error) {
      if (!(error instanceof CorruptionError)) throw error
    } finally {
      readSlots.release()
    }
    this.#requireOpen()
    throw new KafkaError(
      'CORRUPT_MESSAGE',
      `${partition.log.folder} cannot read its record at offset ${run[done]!.offset}`,
    )
  }

  #requireOpen(): void {
    if (this.#isReleased) throw new KafkaError('REQUEST_TIMED_OUT', 'the view has ended')
  }
}

function uint(value: number, length: number): Buffer {
  const bytes = Buffer.allocUnsafe(length)
  bytes.writeUIntBE(value, 0, length)
  return bytes
}
