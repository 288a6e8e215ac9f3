/**
 * The idempotent and transactional producers of one partition (KIP-98). This code detects duplicates and gaps
 * in sequences, fences old epochs, and knows the open transactions. The rules are those of Kafka 4.4.
 *
 * The state of a producer is a chain of revisions, newest first. Each batch or marker adds a revision, and
 * does not change older ones. A truncation therefore only removes the newest revisions. The state at the
 * commit offset, and at any later offset, can still be read. Committed revisions are kept only while they are
 * needed to find duplicates.
 *
 * Invariants:
 * - A committed revision is never rolled back.
 * - `#pending` has the uncommitted revisions in log order, from index `#pendingAt` on.
 * - `#latest` has the newest revision of each producer. The producer that has not written for the longest
 *   time comes first.
 */
import { invariant } from '../../../base/assert.ts'
import type { AgeOf } from '../../../base/retention-clock.ts'
import { KafkaError } from '../../../protocol/errors.ts'
import {
  baseOffsetOf,
  baseSequenceOf,
  isControl,
  isTransactional,
  lastOffsetDeltaOf,
  lastOffsetOf,
  lastSequenceOf,
  maxTimestampOf,
  type ProducerIdAndEpoch,
  producerEpochOf,
  producerIdOf,
} from '../../../protocol/record-batch.ts'
import type { TransactionEnd } from '../../../protocol/record-control.ts'
import { EARLIER_BATCH_ROWS_MAX, formatEarlierBatches, parseEarlierBatches } from './earlier-batches.ts'
import { type EndMarker, findEndMarker } from './end-marker.ts'
import type { ProducerHolder, ProducerLimit } from './producer-limit.ts'
import { firstSequenceOf, formatProducerSnapshot, type ProducerEntry } from './producer-snapshot.ts'

/**
 * Number of batches per producer that are kept to find duplicates. Idempotent clients have at most this many
 * requests in progress.
 */
const BATCHES_KEPT = 5
const SEQUENCE_MAX = 0x7fff_ffff

export type SequenceCheck = { kind: 'append' } | DuplicateBatch

/** The first copy of a batch that a producer has sent again. */
export interface DuplicateBatch {
  kind: 'duplicate'
  baseOffset: number
  lastOffset: number
  timestamp: number
  /** True if the first copy of the batch is not committed yet. */
  isPending: boolean
}

/** A transaction that has ended, and whose marker is committed. */
export interface CompletedTransaction {
  producerId: number
  firstOffset: number
  /** Offset of the marker. */
  lastOffset: number
  /**
   * First offset of the oldest transaction that is still open after the marker. If there is none, the offset
   * after the marker.
   */
  lastStableOffset: number
  isAborted: boolean
}

export interface ProducerStateOptions {
  /** `producer.id.expiration.ms`, which can change while logs are open. */
  expirationMs: number
  limit: ProducerLimit
}

/** The state of a producer after one of its batches or markers. Only `previous` can change. */
interface Revision extends Readonly<ProducerEntry> {
  readonly marker: (EndMarker & { readonly offset: number }) | undefined
  previous: Revision | undefined
}

const APPEND: SequenceCheck = { kind: 'append' }
const NONE: readonly CompletedTransaction[] = []

/** The producers of one partition. */
export class ProducerState implements ProducerHolder {
  readonly #options: ProducerStateOptions
  readonly #limit: ProducerLimit
  readonly #latest = new Map<number, Revision>()
  /** The producer ids of the transactions that are open at the commit offset, by ascending first offset. */
  readonly #open = new Map<number, number>()
  #pending: Revision[] = []
  #pendingAt = 0
  #committedOffset = 0

  constructor(options: ProducerStateOptions) {
    this.#options = options
    this.#limit = options.limit
    this.#limit.add(this)
  }

  get producerCount(): number {
    return this.#latest.size
  }

  /** Returns the highest producer id below `limit`, or −1 if there is none. */
  highestIdBelow(limit: number): number {
    let highest = -1
    for (const id of this.#latest.keys()) if (id < limit) highest = Math.max(highest, id)
    return highest
  }

  get committedOffset(): number {
    return this.#committedOffset
  }

  /**
   * Replaces all producers. `entries` has their state at `offset`, and everything below `offset` is
   * committed. Does not check whether the producers have expired. `earlierBatches` is from
   * `earlierBatchesAt`.
   */
  load(entries: Iterable<ProducerEntry>, offset: number, earlierBatches: readonly string[] = []): void {
    this.#limit.leave(this.#latest.size)
    this.#latest.clear()
    this.#open.clear()
    this.#pending = []
    this.#pendingAt = 0
    this.#committedOffset = offset
    const open: ProducerEntry[] = []
    const batchesBefore = parseEarlierBatches(earlierBatches)
    for (const entry of entries) {
      invariant(entry.lastOffset < offset, `producer ${entry.producerId} is beyond ${offset}`)
      let previous: Revision | undefined
      for (const batch of batchesBefore(entry).reverse()) previous = { ...batch, marker: undefined, previous }
      this.#latest.set(entry.producerId, { ...entry, marker: undefined, previous })
      this.#limit.enter(this)
      if (entry.currentTxnFirstOffset >= 0) open.push(entry)
    }
    open.sort((a, b) => a.currentTxnFirstOffset - b.currentTxnFirstOffset)
    for (const { currentTxnFirstOffset, producerId } of open)
      this.#open.set(currentTxnFirstOffset, producerId)
  }

  /** Removes all producers, and stops counting them towards the limit. */
  close(): void {
    this.#limit.remove(this)
    this.#latest.clear()
  }

  /**
   * Checks a batch before it is appended. Returns the first copy if the producer has sent the batch before,
   * otherwise `{ kind: 'append' }`. If the batch is invalid, throws the error that the producer gets. Batches
   * from a coordinator have no sequence, so their sequence is not checked.
   */
  check(batch: Buffer, at: number, origin: 'client' | 'coordinator' = 'client'): SequenceCheck {
    const latest = this.#latest.get(producerIdOf(batch, at))
    if (!latest) return APPEND
    const epoch = producerEpochOf(batch, at)
    const sequence = baseSequenceOf(batch, at)
    const isSameEpoch = epoch === latest.producerEpoch
    const isInSequence = origin === 'coordinator' || sequence === (isSameEpoch ? sequenceAfter(latest) : 0)
    if (isSameEpoch && !isInSequence) {
      const first = findBatch(latest, sequence, lastSequenceOf(batch, at))
      if (first) return this.#duplicateOf(first)
    }
    requireEpoch(latest, epoch)
    if (!isInSequence) throw outOfOrder(latest, epoch, sequence)
    if (latest.currentTxnFirstOffset >= 0 && !isTransactional(batch, at)) {
      throw new KafkaError('INVALID_TXN_STATE', `producer ${latest.producerId} has an open transaction`)
    }
    return APPEND
  }

  /** Returns whether the state has a batch or a marker of a producer. */
  has(producerId: number): boolean {
    return this.#latest.has(producerId)
  }

  /** Returns whether a producer has begun a transaction in its present epoch. */
  isInTransaction({ producerId, producerEpoch }: ProducerIdAndEpoch): boolean {
    const latest = this.#latest.get(producerId)
    return latest?.producerEpoch === producerEpoch && latest.currentTxnFirstOffset >= 0
  }

  /** Returns the newest state of a producer, if it has an open transaction in any epoch. */
  findInTransaction(producerId: number): Readonly<ProducerEntry> | undefined {
    const latest = this.#latest.get(producerId)
    return latest && latest.currentTxnFirstOffset >= 0 ? latest : undefined
  }

  /** Returns the newest state of the producers that hold back the last stable offset, and have no marker. */
  inTransaction(): Readonly<ProducerEntry>[] {
    if (this.#open.size === 0) return []
    return [...this.#open.values()].flatMap(producerId => this.findInTransaction(producerId) ?? [])
  }

  /** Returns whether a batch at this offset belongs to an open transaction of a producer. */
  isOpenAt(producerId: number, offset: number): boolean {
    const first = this.#latest.get(producerId)?.currentTxnFirstOffset ?? -1
    return first >= 0 && offset >= first
  }

  /** Throws if a producer with this id and a higher epoch has written. */
  requireCurrent({ producerId, producerEpoch }: ProducerIdAndEpoch): void {
    const latest = this.#latest.get(producerId)
    if (latest) requireEpoch(latest, producerEpoch)
  }

  /**
   * Checks the marker of a transaction before it is appended. Returns the offset of the same marker if it is
   * the last entry of the producer. Otherwise the marker must be appended, even if no transaction is open,
   * because it fences the epochs below its own.
   *
   * Throws if a later coordinator or a later epoch has written, so that the marker would end another
   * transaction.
   */
  checkEnd(end: TransactionEnd): number | undefined {
    if (end.lastOffset !== undefined && this.findInTransaction(end.producerId)?.lastOffset !== end.lastOffset)
      throw new KafkaError('INVALID_TXN_STATE', 'the transaction has ended or has new records')
    const latest = this.#latest.get(end.producerId)
    if (!latest) return undefined
    const { marker, producerEpoch, coordinatorEpoch, currentTxnFirstOffset } = latest
    if (end.coordinatorEpoch < coordinatorEpoch)
      throw new KafkaError(
        'TRANSACTION_COORDINATOR_FENCED',
        `the coordinator was fenced by coordinator epoch ${coordinatorEpoch}`,
      )
    requireEpoch(latest, end.producerEpoch)
    if (end.producerEpoch > producerEpoch) return undefined
    const isSame = marker && end.coordinatorEpoch === coordinatorEpoch && marker.isAbort !== end.isCommit
    if (isSame) return marker.offset
    if (end.hasNewEpoch && currentTxnFirstOffset >= 0)
      throw new KafkaError('INVALID_PRODUCER_EPOCH', 'the marker belongs to an earlier transaction')
    return undefined
  }

  /**
   * Adds a batch to the state of the producer that sent it. The batch must already have its offsets in the
   * log. Does not check the batch's sequence and epoch.
   */
  append(batch: Buffer, at: number): void {
    const baseOffset = baseOffsetOf(batch, at)
    const offset = lastOffsetOf(batch, at)
    invariant(baseOffset >= this.#committedOffset, 'a batch begins below the commit offset')
    const producerId = producerIdOf(batch, at)
    if (producerId < 0) return
    const producerEpoch = producerEpochOf(batch, at)
    const lastTimestamp = maxTimestampOf(batch, at)
    const previous = this.#latest.get(producerId)
    if (!isControl(batch, at)) {
      const openSince = previous?.currentTxnFirstOffset ?? -1
      this.#push({
        producerId,
        producerEpoch,
        lastSequence: lastSequenceOf(batch, at),
        lastOffset: offset,
        offsetDelta: lastOffsetDeltaOf(batch, at),
        lastTimestamp,
        coordinatorEpoch: previous?.coordinatorEpoch ?? -1,
        currentTxnFirstOffset: openSince < 0 && isTransactional(batch, at) ? baseOffset : openSince,
        marker: undefined,
        previous,
      })
      return
    }
    const marker = findEndMarker(batch, at)
    if (!marker) return // compaction has emptied this marker's batch
    const same = previous?.producerEpoch === producerEpoch ? previous : undefined
    this.#push({
      producerId,
      producerEpoch,
      lastSequence: same?.lastSequence ?? -1,
      lastOffset: same?.lastOffset ?? -1,
      offsetDelta: same?.offsetDelta ?? 0,
      lastTimestamp,
      coordinatorEpoch: marker.coordinatorEpoch,
      currentTxnFirstOffset: -1,
      marker: { ...marker, offset },
      previous,
    })
  }

  /**
   * Marks everything below `offset` as committed. Returns the transactions whose markers are newly committed,
   * in log order.
   */
  commitTo(offset: number): readonly CompletedTransaction[] {
    if (offset <= this.#committedOffset) return NONE
    this.#committedOffset = offset
    let completed: CompletedTransaction[] | undefined
    for (; this.#pendingAt < this.#pending.length; this.#pendingAt++) {
      const revision = this.#pending[this.#pendingAt]!
      if (offsetOf(revision) >= offset) break
      if (revision.currentTxnFirstOffset >= 0)
        this.#open.set(revision.currentTxnFirstOffset, revision.producerId)
      const transaction = this.#complete(revision)
      if (transaction) {
        completed ??= []
        completed.push(transaction)
      }
      forgetOldBatches(revision)
    }
    this.#sweepQueue()
    return completed ?? NONE
  }

  /** Rolls back all batches from `endOffset` on. `endOffset` must not be below the commit offset. */
  truncateTo(endOffset: number): void {
    invariant(
      endOffset >= this.#committedOffset,
      `truncated at ${endOffset}, below the commit offset ${this.#committedOffset}`,
    )
    while (this.#pending.length > this.#pendingAt && offsetOf(this.#pending.at(-1)!) >= endOffset) {
      const { producerId, previous } = this.#pending.pop()!
      if (previous) this.#latest.set(producerId, previous)
      else this.#forget(producerId)
    }
  }

  /**
   * Returns the first offset of the oldest open transaction. Returns the high watermark if that is lower, or
   * if no transaction is open.
   */
  lastStableOffset(highWatermark: number): number {
    return this.#open.size === 0 ? highWatermark : Math.min(this.#open.keys().next().value!, highWatermark)
  }

  /**
   * Removes producers that have not written for `producer.id.expiration.ms`. Returns the number of removed
   * producers.
   */
  removeExpired(ageOf: AgeOf): number {
    const before = this.#latest.size
    for (const revision of this.#latest.values()) {
      if (revision.currentTxnFirstOffset >= 0 || this.#isPending(revision)) continue
      if (ageOf(revision.lastTimestamp) >= this.#options.expirationMs) this.#forget(revision.producerId)
    }
    return before - this.#latest.size
  }

  forgetOldest(): boolean {
    for (const revision of this.#latest.values()) {
      if (this.#isPending(revision) || revision.currentTxnFirstOffset >= 0) continue
      this.#forget(revision.producerId)
      return true
    }
    return false
  }

  /**
   * Returns the producers as they were when the log ended at `offset`. `offset` must not be below the commit
   * offset.
   */
  entriesAt(offset: number): ProducerEntry[] {
    return this.#revisionsAt(offset)
  }

  #revisionsAt(offset: number): Revision[] {
    invariant(offset >= this.#committedOffset, `the producers at ${offset} are no longer known`)
    const entries: Revision[] = []
    for (const latest of this.#latest.values()) {
      let revision: Revision | undefined = latest
      while (revision && offsetOf(revision) >= offset) revision = revision.previous
      if (revision) entries.push(revision)
    }
    return entries
  }

  /** Returns the content of the `.snapshot` file for an offset. */
  snapshotAt(offset: number): Buffer {
    return formatProducerSnapshot(this.entriesAt(offset))
  }

  /** Returns what that file lacks to find duplicates: rows for the latest producers with several batches. */
  earlierBatchesAt(offset: number): string[] {
    const rows: string[] = []
    for (const revision of this.#revisionsAt(offset).reverse()) {
      if (rows.length === EARLIER_BATCH_ROWS_MAX) break
      const earlier = earlierBatchesOf(revision)
      if (earlier.length > 0) rows.push(formatEarlierBatches(revision, earlier))
    }
    return rows.reverse()
  }

  #push(revision: Revision): void {
    const { producerId, previous } = revision
    this.#pending.push(revision)
    // A map does not move an existing key. The old entry is therefore removed first, so that the map stays in
    // the order of last use.
    if (previous && this.#latest.size > 1) this.#latest.delete(producerId)
    this.#latest.set(producerId, revision)
    if (!previous) this.#limit.enter(this)
  }

  #complete({ producerId, previous, marker }: Revision): CompletedTransaction | undefined {
    const firstOffset = previous?.currentTxnFirstOffset ?? -1
    if (!marker || firstOffset < 0) return undefined
    this.#open.delete(firstOffset)
    const { offset: lastOffset, isAbort: isAborted } = marker
    return {
      producerId,
      firstOffset,
      lastOffset,
      lastStableOffset: this.lastStableOffset(lastOffset + 1),
      isAborted,
    }
  }

  #duplicateOf(batch: Revision): DuplicateBatch {
    return {
      kind: 'duplicate',
      baseOffset: batch.lastOffset - batch.offsetDelta,
      lastOffset: batch.lastOffset,
      timestamp: batch.lastTimestamp,
      isPending: this.#isPending(batch),
    }
  }

  #isPending(revision: Revision): boolean {
    return offsetOf(revision) >= this.#committedOffset
  }

  #forget(producerId: number): void {
    if (this.#latest.delete(producerId)) this.#limit.leave()
  }

  /**
   * Removes committed revisions from `#pending`, but only if they are at least half of the array. Otherwise,
   * each commit would copy the array.
   */
  #sweepQueue(): void {
    if (this.#pendingAt === 0 || this.#pendingAt < this.#pending.length / 2) return
    this.#pending = this.#pending.slice(this.#pendingAt)
    this.#pendingAt = 0
  }
}

/** Returns the last offset of the batch or marker that has led to this state of the producer. */
function offsetOf(revision: Revision): number {
  return revision.marker ? revision.marker.offset : revision.lastOffset
}

/**
 * Returns true if a batch has led to this state of the producer. Otherwise, the state comes from a marker, or
 * from a snapshot that has no batch of the producer's epoch.
 */
function isBatch(revision: Revision): boolean {
  return revision.marker === undefined && revision.lastOffset >= 0
}

/**
 * Returns the batch with exactly these sequences, or undefined if it is not among the last `BATCHES_KEPT`
 * batches of the newest epoch.
 */
function findBatch(latest: Revision, firstSequence: number, lastSequence: number): Revision | undefined {
  let left = BATCHES_KEPT
  for (let next: Revision | undefined = latest; next && left > 0; next = next.previous) {
    if (next.producerEpoch !== latest.producerEpoch) return undefined
    if (!isBatch(next)) continue
    if (next.lastSequence === lastSequence && firstSequenceOf(next) === firstSequence) return next
    left--
  }
  return undefined
}

/** Returns the batches that `findBatch` finds besides the last one, newest first. */
function earlierBatchesOf({ previous, producerEpoch, lastOffset }: Revision): Revision[] {
  const batches: Revision[] = []
  for (let next = previous; next && batches.length < BATCHES_KEPT - 1; next = next.previous) {
    if (next.producerEpoch !== producerEpoch) break
    if (isBatch(next) && next.lastOffset < lastOffset) batches.push(next)
  }
  return batches
}

/**
 * Removes older states of a producer, after its state `revision` was committed. Keeps the states of its last
 * `BATCHES_KEPT` batches in the same epoch, which are needed to detect duplicates.
 */
function forgetOldBatches(revision: Revision): void {
  let oldest = revision
  let kept = isBatch(revision) ? 1 : 0
  for (let next = oldest.previous; next && kept < BATCHES_KEPT; next = oldest.previous) {
    if (next.producerEpoch !== revision.producerEpoch) break
    if (isBatch(next)) {
      oldest = next
      kept++
    } else oldest.previous = next.previous
  }
  oldest.previous = undefined
}

/** Returns the next sequence. An epoch begins with sequence 0. After 2^31−1, sequences continue at 0. */
function sequenceAfter({ lastSequence }: Revision): number {
  return lastSequence === SEQUENCE_MAX ? 0 : lastSequence + 1
}

function requireEpoch(latest: Revision, epoch: number): void {
  if (epoch >= latest.producerEpoch) return
  throw new KafkaError(
    'INVALID_PRODUCER_EPOCH',
    `producer ${latest.producerId} now has epoch ${latest.producerEpoch}, but the batch has epoch ${epoch}`,
  )
}

function outOfOrder(
  { producerId, producerEpoch, lastSequence }: Revision,
  epoch: number,
  sequence: number,
): KafkaError {
  return new KafkaError(
    'OUT_OF_ORDER_SEQUENCE_NUMBER',
    `producer ${producerId} is at epoch ${producerEpoch} and sequence ${lastSequence}; the batch has ` +
      `epoch ${epoch} and starts at ${sequence}`,
  )
}
