/**
 * Runs the commands of a blob log on its leader. A command does not wait for the commit of the one before it:
 * it sees that one's records in memory. Several batches can therefore wait for the same sync.
 *
 * Invariants:
 * - A batch is appended only where its command has expected it, and in the same term. So the log never has a
 *   decision that rests on records which it lacks.
 * - An answer leaves when all that its command has seen is committed, even if it is a refusal.
 */

import type { BufferPool, BufferRef } from '../base/buffer-pool.ts'
import { type Clock, withTimeout } from '../base/clock.ts'
import { FifoQueue } from '../base/fifo-queue.ts'
import type { RetentionClock } from '../base/retention-clock.ts'
import type { SchedulingGroup } from '../base/scheduling/scheduling-group.ts'
import { Semaphore } from '../base/semaphore.ts'
import { Subscribers } from '../base/subscribers.ts'
import { skipLostOffsets } from '../cluster/partitions/offset-jump.ts'
import type { Partition } from '../cluster/partitions/partition.ts'
import { KafkaError } from '../protocol/errors.ts'
import type { KeyedRecord } from '../protocol/logged-entry.ts'
import { buildBatch } from '../protocol/record.ts'
import type { ReplayHandle } from '../state-machines/replicated-log.ts'
import type { EngineRange } from '../storage/engine.ts'
import type { BlobIndex } from './blob-index.ts'
import {
  type BlobEntry,
  type BlobMachine,
  type BlobTransaction,
  type BlobView,
  CommandError,
  isBlobCorruption,
} from './blob-log.ts'
import { type CommandTicket, decideOnce } from './receipts.ts'

/** Commands wait while the records that are not applied yet have this size, or are this many. */
const UNAPPLIED_BYTES_MAX = 8 << 20
const UNAPPLIED_RECORDS_MAX = 4_096
/** A leader whose followers answer, but store nothing, keeps its office and commits nothing. */
const TIMEOUT_MS = 10_000
const timedOut = () => new KafkaError('REQUEST_TIMED_OUT', 'the replicas did not store the write in time')

/** The free space of the disk on which a log is. */
export interface BlobDiskSpace {
  isFull(): boolean
  /** Returns whether the disk of another replica is full. */
  hasFullPeer(): boolean
  /** Returns whether a majority of the voters may have more free space than this replica. */
  isAmongFullest(): boolean
  /** Returns how many more bytes of data this disk takes. */
  freeBytes(): number
  /** Returns how many bytes even a full disk can do without. */
  spareBytes(): number
  /** Returns why new data is refused now, if it is. The disks of the followers count too. */
  validateSpace(): string | undefined
  recordWritten(bytes: number): void
}

export interface CommandRunnerOptions {
  readonly partition: Partition
  readonly index: BlobIndex
  readonly replay: ReplayHandle
  readonly machine: Pick<BlobMachine, 'isData'>
  readonly room: BlobDiskSpace
  readonly pool: BufferPool
  readonly clock: Clock
  readonly time: RetentionClock
  readonly backgroundWork: SchedulingGroup
}

/** Replaces the value of an appended data record, whose buffer the caller may use again. */
const IN_LOG = Buffer.alloc(0)

/** Records by their keys in Latin-1. */
type Records = Map<string, KeyedRecord>

/** A command is late when its caller has been told of a timeout. */
type Attempt = { readonly isLate: boolean; readonly ticket: CommandTicket | undefined }

export class CommandRunner {
  /** Notified with the key of each value that a command has put, when it is committed. */
  readonly onPut = new Subscribers<[key: Buffer]>()
  readonly #options: CommandRunnerOptions
  readonly #turn = new Semaphore(1)
  /** The newest record of each key that is appended, and not yet in the index. */
  readonly #unapplied: Records = new Map()
  readonly #batches = new FifoQueue<{ end: number; bytes: number; records: Records }>()
  #unappliedBytes = 0
  /** The term and the end of the log after the last command. */
  #term = -1
  #end = -1
  #termBeganMs = 0

  constructor(options: CommandRunnerOptions) {
    this.#options = options
  }

  /** Runs a command, once for each ticket. Rejects with NOT_COORDINATOR only if it has changed nothing. */
  run<Output>(
    command: (transaction: BlobTransaction) => Promise<Output>,
    ticket?: CommandTicket,
  ): Promise<Output> {
    const attempt = { isLate: false, ticket }
    const abandon = () => {
      attempt.isLate = true
      return timedOut()
    }
    return withTimeout(this.#options.clock, TIMEOUT_MS, this.#run(command, attempt), abandon, 'blob-command')
  }

  async #run<Output>(
    command: (transaction: BlobTransaction) => Promise<Output>,
    attempt: Attempt,
  ): Promise<Output> {
    const { outcome, records, committed } = await this.#turn.run(() => this.#decide(command, attempt))
    await committed
    for (const { key, value } of records.values()) if (value) this.onPut.notify(key)
    if (outcome instanceof CommandError) throw outcome
    return outcome
  }

  /** Forgets the records that the index has now. */
  trim(): void {
    const { applied } = this.#options.index
    while (this.#batches.length > 0 && this.#batches.peek()!.end <= applied) {
      const { bytes, records } = this.#batches.shift()!
      this.#unappliedBytes -= bytes
      for (const [name, record] of records)
        if (this.#unapplied.get(name) === record) this.#unapplied.delete(name)
    }
  }

  async #decide<Output>(command: (transaction: BlobTransaction) => Promise<Output>, attempt: Attempt) {
    const { index, room, clock, backgroundWork } = this.#options
    await backgroundWork.pause()
    if (attempt.isLate) throw timedOut()
    await this.#prepare()
    const [term, end] = [this.#term, this.#end]
    const tenure = { term, ms: Math.round(clock.mono() - this.#termBeganMs) }
    const moment = { nowMs: clock.wall(), offset: end, tenure, ageOf: this.#ageOf }
    const transaction = new WriteSet(index.current, this.#unapplied, () => this.#reach(end), room, moment)
    const decide = () =>
      command(transaction).catch(error => {
        if (!(error instanceof CommandError)) throw error
        transaction.discard()
        return error
      })
    const { ticket } = attempt
    const outcome = (await (ticket ? decideOnce(transaction, ticket, decide) : decide())) as
      | Output
      | CommandError
    // The caller has got an error by now, and may have put other bytes into the buffer of `data`.
    if (attempt.isLate) throw timedOut()
    const { records } = transaction
    if (records.size === 0) return { outcome, records, committed: this.#confirm(term, end) }
    return { outcome, records, ...(await this.#append(transaction, term)) }
  }

  readonly #ageOf = (timestampMs: number): number => {
    const { time } = this.#options
    time.read()
    return time.ageOf(timestampMs)
  }

  async #append({ records, readNames, nowMs: timestamp, offset }: WriteSet, term: number) {
    const { partition, machine, room, pool } = this.#options
    let ref: BufferRef | undefined
    const allocate = (bytes: number) => {
      ref = pool.acquire(bytes)
      return ref.buffer.subarray(0, bytes)
    }
    const stamped = Array.from(records.values(), ({ key, value }) => ({ key, value, timestamp }))
    const batch = buildBatch(stamped, { allocate })
    // A record that is changed in part is often changed again at once. That must not wait for its commit.
    for (const [name, record] of records)
      if (record.value && machine.isData(record.key))
        record.value = readNames.has(name) ? Buffer.from(record.value) : IN_LOG
    const appended = await partition.appendAt(batch, term, offset, ref).finally(() => ref!.release())
    if (!appended) throw new KafkaError('NOT_COORDINATOR')
    room.recordWritten(batch.length)
    this.#end = offset + records.size
    this.#batches.push({ end: this.#end, bytes: batch.length, records })
    this.#unappliedBytes += batch.length
    for (const [name, record] of records) this.#unapplied.set(name, record)
    return appended
  }

  /** Waits until the index and the unapplied records together are the whole log. */
  async #prepare(): Promise<void> {
    const { partition, clock } = this.#options
    const { replica } = partition
    if (!replica.isServing) throw new KafkaError('NOT_COORDINATOR')
    if (replica.jump) skipLostOffsets(replica, clock)
    const [term, end] = [replica.term, partition.log.endOffset]
    if (term !== this.#term || end !== this.#end) {
      await this.#reach(end)
      while (this.#batches.length > 0) this.#batches.shift()
      this.#unapplied.clear()
      this.#unappliedBytes = 0
      if (term !== this.#term) this.#termBeganMs = clock.mono()
      this.#term = term
      this.#end = end
    }
    for (this.trim(); this.#isCrowded; this.trim()) await this.#reach(this.#batches.peek()!.end)
  }

  get #isCrowded(): boolean {
    return this.#unappliedBytes >= UNAPPLIED_BYTES_MAX || this.#unapplied.size >= UNAPPLIED_RECORDS_MAX
  }

  /** Waits until the index has applied the log up to an offset that this leader has appended. */
  async #reach(end: number): Promise<void> {
    const { partition, replay, clock } = this.#options
    try {
      // This fails at once when the leadership ends.
      await withTimeout(clock, TIMEOUT_MS, partition.log.whenCommitted(end), timedOut, 'blob-command')
      await replay.reach(end)
    } catch (error) {
      throw isBlobCorruption(error) ? error : new KafkaError('NOT_COORDINATOR')
    }
  }

  /** Resolves when a command without records is known to have seen the newest state. */
  async #confirm(term: number, end: number): Promise<void> {
    const { log, replica } = this.#options.partition
    const isConfirmed = await Promise.all([log.whenCommitted(end), replica.confirm()]).catch(() => false)
    if (!isConfirmed || !replica.isServing || replica.term !== term) throw new KafkaError('NOT_COORDINATOR')
  }
}

/** Collects the records of one command, on top of those that are not applied yet, on top of the index. */
class WriteSet implements BlobTransaction {
  readonly records: Records = new Map()
  /** The keys whose values the command has asked for, in Latin-1. */
  readonly readNames = new Set<string>()
  readonly nowMs: number
  readonly ageOf: BlobTransaction['ageOf']
  readonly offset: number
  readonly tenure: BlobTransaction['tenure']
  readonly #index: BlobView
  readonly #unapplied: Records
  readonly #applyAll: () => Promise<void>
  readonly #room: BlobDiskSpace

  constructor(
    index: BlobView,
    unapplied: Records,
    applyAll: () => Promise<void>,
    room: BlobDiskSpace,
    { nowMs, ageOf, offset, tenure }: Pick<BlobTransaction, 'nowMs' | 'ageOf' | 'offset' | 'tenure'>,
  ) {
    this.#index = index
    this.#unapplied = unapplied
    this.#applyAll = applyAll
    this.#room = room
    this.nowMs = nowMs
    this.ageOf = ageOf
    this.offset = offset
    this.tenure = tenure
  }

  get hasChanges(): boolean {
    return this.records.size > 0
  }

  get hasRoom(): boolean {
    return this.#room.validateSpace() === undefined
  }

  async get(key: Buffer): Promise<Buffer | undefined> {
    const name = key.toString('latin1')
    const record = this.#find(name)
    this.readNames.add(name)
    if (record && record.value !== IN_LOG) return record.value ?? undefined
    if (record) await this.#applyAll()
    return this.#index.get(key)
  }

  async getEach(keys: readonly Buffer[], take: (value: Buffer, index: number) => void): Promise<void> {
    for (const [index, key] of keys.entries()) {
      const value = await this.get(key)
      if (value) take(value, index)
    }
  }

  async has(key: Buffer): Promise<boolean> {
    const record = this.#find(key.toString('latin1'))
    return record ? record.value !== null : this.#index.has(key)
  }

  /** Few commands scan, and fewer meet an unapplied record. Those wait for the index instead of merging. */
  async scan(range: Required<EngineRange>, limit: number): Promise<BlobEntry[]> {
    const [from, to] = [range.from.toString('latin1'), range.to.toString('latin1')]
    if (this.#unapplied.keys().some(name => name >= from && name < to)) await this.#applyAll()
    return this.#index.scan(range, limit)
  }

  requireRoom(): void {
    const refusal = this.#room.validateSpace()
    if (refusal) throw new KafkaError('KAFKA_STORAGE_ERROR', refusal)
  }

  put(key: Buffer, value: Buffer): void {
    this.records.set(key.toString('latin1'), { key, value })
  }

  delete(key: Buffer): void {
    this.records.set(key.toString('latin1'), { key, value: null })
  }

  discard(): void {
    this.records.clear()
  }

  #find(name: string): KeyedRecord | undefined {
    return this.records.get(name) ?? this.#unapplied.get(name)
  }
}
