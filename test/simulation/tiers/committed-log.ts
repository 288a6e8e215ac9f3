/**
 * The reference for one partition: every batch that its replicas have committed. Nothing is ever removed from
 * it. So it is what a consumer would see on a topic without tiering, retention and compaction.
 */
import { type BatchRecord, readRecords } from '../../../src/protocol/record.ts'
import * as header from '../../../src/protocol/record-batch.ts'
import { ControlType, controlTypeOf } from '../../../src/protocol/record-control.ts'

export interface CommittedBatch {
  readonly baseOffset: number
  readonly endOffset: number
  readonly epoch: number
  readonly timestamp: number
  readonly bytes: number
  /** Empty for a marker. */
  readonly records: readonly BatchRecord[]
  /** `open` until the marker of its transaction is committed. */
  outcome: 'committed' | 'aborted' | 'open'
}

/** The records that a reader has found between two offsets. */
export interface Reading {
  readonly from: number
  readonly to: number
  readonly records: readonly BatchRecord[]
  readonly isCommitted: boolean
  /** The offset from which on a restore has lost the records. These replace no earlier ones. */
  readonly horizon?: number
}

export const textOf = ({ offset, timestamp, key, value }: BatchRecord) =>
  `${offset} (${key}=${value}, ${timestamp})`

export class CommittedLog {
  readonly name: string
  readonly batches: CommittedBatch[] = []
  readonly isCompacted: boolean
  /** The batches of each producer's open transaction. */
  readonly #open = new Map<number, CommittedBatch[]>()

  constructor(name: string, isCompacted: boolean) {
    this.name = name
    this.isCompacted = isCompacted
  }

  get endOffset(): number {
    return this.batches.at(-1)?.endOffset ?? 0
  }

  get stableOffset(): number {
    return Math.min(this.endOffset, ...Array.from(this.#open.values(), ([first]) => first!.baseOffset))
  }

  /** Adds the batches that continue the log. */
  add(bytes: Buffer): void {
    for (const at of header.batchPositions(bytes)) {
      if (header.baseOffsetOf(bytes, at) !== this.endOffset) continue
      const records = readRecords(bytes, at)
      const isMarker = header.isControl(bytes, at)
      const isOpen = header.isTransactional(bytes, at) && !isMarker
      const batch: CommittedBatch = {
        baseOffset: this.endOffset,
        endOffset: header.lastOffsetOf(bytes, at) + 1,
        epoch: header.leaderEpochOf(bytes, at),
        timestamp: header.maxTimestampOf(bytes, at),
        bytes: header.batchBytesOf(bytes, at),
        records: isMarker ? [] : records,
        outcome: isOpen ? 'open' : 'committed',
      }
      this.batches.push(batch)
      const producerId = header.producerIdOf(bytes, at)
      if (isOpen) this.#open.set(producerId, [...(this.#open.get(producerId) ?? []), batch])
      if (!isMarker) continue
      const isAbort = controlTypeOf(records[0]!.key) === ControlType.ABORT
      for (const one of this.#open.get(producerId) ?? []) one.outcome = isAbort ? 'aborted' : 'committed'
      this.#open.delete(producerId)
    }
  }

  batchAt(offset: number): CommittedBatch | undefined {
    return this.batches.find(({ endOffset }) => endOffset > offset)
  }

  /** Returns undefined if the log has no such record. */
  outcomeOf(record: BatchRecord): CommittedBatch['outcome'] | undefined {
    const batch = this.batchAt(record.offset)
    return batch?.records.some(one => textOf(one) === textOf(record)) ? batch.outcome : undefined
  }

  /** Returns the highest start that these limits allow at a time. −1 is no limit. */
  expiredBelow(retentionMs: number, retentionBytes: number, wallMs: number, start = 0): number {
    let bytes = this.batches.reduce((sum, batch) => sum + batch.bytes, 0)
    for (const batch of this.batches) {
      bytes -= batch.bytes
      if (batch.endOffset <= start) continue // a deleted batch keeps no later one
      const isOld = retentionMs >= 0 && wallMs - batch.timestamp > retentionMs
      if (!isOld && !(retentionBytes >= 0 && bytes >= retentionBytes)) return batch.baseOffset
    }
    return this.endOffset
  }

  /** Returns how a reading differs from this log, or undefined if it is right. */
  findDifference({ from, to, records, isCommitted, horizon = Infinity }: Reading): string | undefined {
    if (to > (isCommitted ? this.stableOffset : this.endOffset)) return `${to - 1} is not decided yet`
    let next = 0
    for (const { records: all, outcome } of this.batches) {
      if (isCommitted && outcome === 'aborted') continue
      for (const record of all.filter(({ offset }) => offset >= from && offset < to)) {
        const found = records[next]
        if (found && textOf(found) === textOf(record)) next++
        else if (!this.#mayBeCompacted(record, outcome, horizon))
          return `${textOf(record)} is expected, and not ${found ? textOf(found) : `the end at ${to}`}`
      }
    }
    return next < records.length ? `${textOf(records[next]!)} is not expected` : undefined
  }

  /** Returns a key whose last committed record before `to` is not the last one in a reading from 0. */
  findStaleKey({ to, records }: Reading): string | undefined {
    const found = new Map(records.map(record => [String(record.key), record]))
    for (const [key, record] of found) {
      const later = this.#successorOf(record)
      const isHidden = later && this.#successorOf(later, to) // by a record that the reader has not reached
      if (later && later.offset < to && !isHidden)
        return `${key} ends at ${record.offset}, not ${textOf(later)}`
    }
    return undefined
  }

  #mayBeCompacted(record: BatchRecord, outcome: CommittedBatch['outcome'], horizon: number): boolean {
    if (!this.isCompacted) return false
    return (
      outcome === 'aborted' ||
      record.value === null ||
      (this.#successorOf(record)?.offset ?? Infinity) < horizon
    )
  }

  /** Returns the next committed record with the same key, from an offset on. */
  #successorOf({ key, offset }: BatchRecord, from = offset + 1): BatchRecord | undefined {
    for (const { outcome, endOffset, records } of this.batches) {
      if (outcome !== 'committed' || endOffset <= from) continue
      const found = records.find(one => one.offset >= from && key !== null && one.key?.equals(key))
      if (found) return found
    }
    return undefined
  }
}
