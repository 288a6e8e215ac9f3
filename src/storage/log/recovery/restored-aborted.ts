/**
 * Rebuilds the index of aborted transactions of one segment from the batches.
 *
 * A transaction may begin in an earlier segment. The producer snapshot at the beginning of the segment has
 * the transactions that were open there. If it is missing, an older one is used, or all batches of the log.
 * If no batch of a transaction is left, no reader needs to know of it.
 */
import {
  baseOffsetOf,
  isControl,
  isTransactional,
  lastOffsetOf,
  producerIdOf,
} from '../../../protocol/record-batch.ts'
import type { LogEnvironment } from '../log-environment.ts'
import { SegmentGoneError } from '../log-segment.ts'
import { type AbortedTransaction, AbortedTransactions } from '../producers/aborted-transactions.ts'
import { findEndMarker } from '../producers/end-marker.ts'
import { batchesFrom, type DurableLog, findProducers } from './restored-files.ts'

/** Returns the aborted transactions whose marker is in the segment that begins at `baseOffset`. */
export async function restoreAborted(
  environment: LogEnvironment,
  log: DurableLog,
  baseOffset: number,
): Promise<AbortedTransactions> {
  const { segments, end } = log
  const segment = segments.find(one => one.baseOffset === baseOffset)
  if (!segment) throw new SegmentGoneError(log.path)
  const position = baseOffset === end.segment ? end.position : segment.sizeBytes
  const upToSegment = { ...log, end: { ...end, segment: baseOffset, position } }
  const start = await findProducers(environment, log, baseOffset + 1)
  const open = new OpenTransactions()
  for (const { producerId, currentTxnFirstOffset: first } of start?.entries ?? [])
    if (first >= 0) open.begin(producerId, first)
  const aborted = new AbortedTransactions()
  for await (const { buffer, at } of batchesFrom(upToSegment, start?.offset ?? 0)) {
    const transaction = open.read(buffer, at)
    if (transaction && transaction.lastOffset >= baseOffset) aborted.append(transaction)
  }
  return aborted
}

class OpenTransactions {
  /** First offsets of the open transactions, by producer id. */
  readonly #first = new Map<number, number>()

  begin(producerId: number, firstOffset: number): void {
    if (!this.#first.has(producerId)) this.#first.set(producerId, firstOffset)
  }

  /** Reads the next batch. Returns the transaction that it aborts, or undefined. */
  read(batch: Buffer, at: number): AbortedTransaction | undefined {
    if (!isTransactional(batch, at)) return undefined
    const producerId = producerIdOf(batch, at)
    if (!isControl(batch, at)) {
      this.begin(producerId, baseOffsetOf(batch, at))
      return undefined
    }
    const marker = findEndMarker(batch, at)
    const firstOffset = this.#first.get(producerId)
    if (!marker || firstOffset === undefined) return undefined
    this.#first.delete(producerId)
    const lastOffset = lastOffsetOf(batch, at)
    let lastStableOffset = lastOffset + 1
    for (const first of this.#first.values()) lastStableOffset = Math.min(lastStableOffset, first)
    return marker.isAbort ? { producerId, firstOffset, lastOffset, lastStableOffset } : undefined
  }
}
