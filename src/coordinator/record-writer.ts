/**
 * Appends the records of a coordinator to its log, and applies them to the state when they are durable.
 *
 * Records from the same turn of the event loop share a batch. So do records that arrive while another batch
 * is being appended. The records of one call to `append` are always in the same batch. A batch with records
 * of a transaction has no others, and so has the entry that ends one.
 *
 * Invariants:
 * - Records are stored and applied in the order of the calls to `append`, one batch at a time.
 * - After the first failure nothing more is appended, because later decisions may depend on the lost records.
 *   A producer that may not write to its transaction is no failure: only its own call is refused.
 */
import type { Clock } from '../base/clock.ts'
import { KafkaError } from '../protocol/errors.ts'
import type { KeyedRecord, StateRecord } from '../protocol/logged-entry.ts'
import { BATCH_HEADER_BYTES, type ProducerIdAndEpoch } from '../protocol/record-batch.ts'
import type { TransactionEnd } from '../protocol/record-control.ts'
import type { AppliedStore } from './apply-log.ts'
import type { CoordinatorLog } from './coordinator-log.ts'
import type { PartitionContext } from './runtime.ts'

/** Requests are refused while at least this many bytes are waiting to be appended. */
const UNSAVED_BYTES_MAX = 16 * 1024 * 1024
/** Upper bound for the number of bytes that a record needs in a batch in addition to its key and value. */
const RECORD_OVERHEAD_BYTES = 32
const DEFAULT_BATCH_BYTES_MAX = 1_048_588
/** The duration of an append says something about the next one for this long. */
const RECENT_MS = 3_000

interface Unit {
  records: StateRecord[]
  /** The producer to whose transaction the records belong, or the end of a transaction. */
  transaction: ProducerIdAndEpoch | TransactionEnd | undefined
  bytes: number
  resolve: () => void
  reject: (error: unknown) => void
}

/** The only writer of a coordinator's log. */
export class RecordWriter {
  readonly #log: CoordinatorLog
  readonly #clock: Clock
  readonly #store: Pick<AppliedStore, 'apply'>
  readonly #defaultBatchBytesMax: number
  readonly #fail: (error: unknown) => void
  #units: Unit[] = []
  #unsavedBytes = 0
  #isFlushing = false
  #appendingSince: number | undefined
  #lastAppend = { endedAt: Number.NEGATIVE_INFINITY, ms: 0 }
  #failure: { error: unknown } | null = null
  /** The promise that the latest call to `append` has returned. */
  #last: Promise<void> = Promise.resolve()

  /**
   * `fail` is called at most once, after the first failure. The promises of the lost records are rejected
   * afterwards. `defaultBatchBytesMax` applies if the log has no limit of its own.
   */
  constructor(
    { log, clock, fail }: Pick<PartitionContext, 'log' | 'clock' | 'fail'>,
    store: Pick<AppliedStore, 'apply'>,
    defaultBatchBytesMax = DEFAULT_BATCH_BYTES_MAX,
  ) {
    this.#log = log
    this.#clock = clock
    this.#fail = fail
    this.#store = store
    this.#defaultBatchBytesMax = defaultBatchBytesMax
  }

  /** False if requests should be refused, because too many records are waiting to be appended. */
  get hasRoom(): boolean {
    return this.#unsavedBytes < UNSAVED_BYTES_MAX
  }

  /**
   * Appends the records in one batch. Resolves when they are durable and applied. With `producer`, the
   * records are part of the producer's transaction, and count when it is committed.
   */
  append(records: readonly KeyedRecord[], producer?: ProducerIdAndEpoch): Promise<void> {
    if (bytesOf(records) + BATCH_HEADER_BYTES > this.#batchBytesMax())
      return Promise.reject(this.#failure?.error ?? new KafkaError('RECORD_LIST_TOO_LARGE'))
    return this.#add(records, producer)
  }

  /**
   * Like `append`, but the batch may be larger than the topic's limit. It is for the coordinator's own
   * decisions, whose size follows from the size of a group, and which must reach the log whole or not at all.
   */
  appendUnlimited(records: readonly KeyedRecord[]): Promise<void> {
    return this.#add(records, undefined)
  }

  /** Duration of the append in progress, or of one that has just ended, whichever is longer. */
  get appendMs(): number {
    const now = this.#clock.mono()
    const { endedAt, ms } = this.#lastAppend
    return Math.max(now - (this.#appendingSince ?? now), now - endedAt < RECENT_MS ? ms : 0)
  }

  /** Appends the end of a transaction. Resolves when it is durable and applied. */
  appendEnd(end: TransactionEnd): Promise<void> {
    return this.#add([], end)
  }

  #add(records: readonly KeyedRecord[], transaction: Unit['transaction']): Promise<void> {
    if (this.#failure !== null) return Promise.reject(this.#failure.error)
    const bytes = bytesOf(records)
    const timestamp = this.#clock.wall()
    const stamped = records.map(({ key, value }) => ({ key, value, timestamp }))
    const done = new Promise<void>((resolve, reject) => {
      this.#units.push({ records: stamped, transaction, bytes, resolve, reject })
    })
    this.#unsavedBytes += bytes
    this.#last = done
    if (!this.#isFlushing) {
      this.#isFlushing = true
      this.#clock.soon(() => void this.#flush())
    }
    return done
  }

  /**
   * Appends records in one batch, or in several if they do not fit into one. After a crash, the log may have
   * only some of these batches.
   */
  async appendAll(records: readonly KeyedRecord[]): Promise<void> {
    const batchBytesMax = this.#batchBytesMax()
    const written: Promise<void>[] = []
    let from = 0
    let bytes = BATCH_HEADER_BYTES
    for (let i = 0; i <= records.length; i++) {
      const size = i < records.length ? bytesOf([records[i]!]) : Number.POSITIVE_INFINITY
      if (bytes + size <= batchBytesMax) {
        bytes += size
      } else if (i > from) {
        written.push(this.append(records.slice(from, i)))
        from = i
        bytes = BATCH_HEADER_BYTES + size
      }
    }
    await Promise.all(written)
  }

  /** Resolves when all earlier appends are applied, or have failed. */
  async settled(): Promise<void> {
    await this.#last.catch(() => {})
  }

  /**
   * Stops the writer. If an append is in progress, its records may still reach the log, but its promise
   * rejects, because another coordinator may act on them.
   */
  close(): void {
    this.#failure ??= { error: new KafkaError('NOT_COORDINATOR') }
  }

  async #flush(): Promise<void> {
    if (this.#failure !== null) this.#stop(this.#failure.error, []) // closed since the last call to `append`
    while (this.#units.length > 0) {
      const batch = this.#takeBatch()
      const [{ transaction }] = batch
      const fault = transaction && this.#log.validateAppend(transaction)
      if (fault) {
        this.#unsavedBytes -= batch[0].bytes
        batch[0].reject(fault)
        continue
      }
      const begun = this.#clock.mono()
      this.#appendingSince = begun
      try {
        if (transaction && 'isCommit' in transaction) await this.#writeEnd(transaction)
        else
          await this.#writeRecords(
            batch.flatMap(unit => unit.records),
            transaction,
          )
      } catch (error) {
        this.#stop(error, batch)
        return
      }
      const endedAt = this.#clock.mono()
      this.#appendingSince = undefined
      this.#lastAppend = { endedAt, ms: endedAt - begun }
      for (const unit of batch) {
        this.#unsavedBytes -= unit.bytes
        unit.resolve()
      }
    }
    this.#isFlushing = false
  }

  async #writeRecords(
    records: readonly StateRecord[],
    producer: ProducerIdAndEpoch | undefined,
  ): Promise<void> {
    const first = await this.#log.append(records, producer)
    this.#requireOpen()
    const producerId = producer?.producerId
    const logged = records.map(({ key, value }, i) => ({ offset: first + i, key, value, producerId }))
    await this.#store.apply(logged, first + records.length)
    this.#requireOpen()
  }

  async #writeEnd(end: TransactionEnd): Promise<void> {
    const appended = await this.#log.appendEnd(end)
    this.#requireOpen()
    const { producerId, isCommit } = end
    // If the end was there already, the state may lack it: perhaps the engine failed before it was committed,
    // and was filled again from the records that were committed by then.
    const offset = appended ?? this.#log.endOffset - 1
    await this.#store.apply([{ offset, producerId, isCommit }], offset + 1)
    this.#requireOpen()
  }

  /** Throws if the writer was closed during a wait. Another coordinator may have taken over since. */
  #requireOpen(): void {
    if (this.#failure !== null) throw this.#failure.error
  }

  #batchBytesMax(): number {
    return this.#log.batchBytesMax ?? this.#defaultBatchBytesMax
  }

  #takeBatch(): [Unit, ...Unit[]] {
    const batchBytesMax = this.#batchBytesMax()
    let bytes = BATCH_HEADER_BYTES
    let count = 0
    for (const unit of this.#units) {
      bytes += unit.bytes
      if (count > 0 && (bytes > batchBytesMax || unit.transaction)) break
      count++
      if (unit.transaction) break
    }
    return this.#units.splice(0, count) as [Unit, ...Unit[]]
  }

  #stop(error: unknown, batch: Unit[]): void {
    const isFirst = this.#failure === null
    this.#failure ??= { error }
    const lost = [...batch, ...this.#units]
    this.#units = []
    if (isFirst) this.#fail(error)
    for (const unit of lost) unit.reject(error)
  }
}

function bytesOf(records: readonly KeyedRecord[]): number {
  let bytes = 0
  for (const { key, value } of records) bytes += key.length + (value?.length ?? 0) + RECORD_OVERHEAD_BYTES
  return bytes
}

/**
 * Ids up to this length cost little memory in the index of an engine, so their stored keys are not counted.
 */
export const ORDINARY_ID_LENGTH = 255
