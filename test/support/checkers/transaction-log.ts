/**
 * Tells from the markers in a log which transactions were committed, and so what consumers with isolation
 * level read_committed may see.
 */
import { readRecords } from '../../../src/protocol/record.ts'
import {
  batchBytesOf,
  isControl,
  isTransactional,
  lastOffsetOf,
  producerIdOf,
} from '../../../src/protocol/record-batch.ts'
import { findEndMarker } from '../../../src/storage/log/producers/end-marker.ts'

export interface Entry {
  readonly offset: number
  readonly value: string
}

/** A record, or the marker that ends the transaction of a producer. */
export interface LogItem {
  readonly offset: number
  /** Undefined if the record belongs to no transaction. */
  readonly producerId: number | undefined
  readonly content: string | { readonly isCommit: boolean }
}

/** A transaction in one partition. */
export interface LoggedTransaction {
  readonly firstOffset: number
  /** The offset of its marker, or infinity if there is none. */
  endOffset: number
  isCommitted: boolean
}

export interface ResolvedLog {
  /** The records that belong to no transaction, or to a committed one. */
  readonly visible: readonly Entry[]
  readonly transactions: readonly LoggedTransaction[]
}

export function resolveTransactions(items: readonly LogItem[]): ResolvedLog {
  const open = new Map<number, LoggedTransaction>()
  const transactions: LoggedTransaction[] = []
  const found: { entry: Entry; transaction: LoggedTransaction | undefined }[] = []
  for (const { offset, producerId, content } of items) {
    let transaction = producerId === undefined ? undefined : open.get(producerId)
    if (typeof content !== 'string') {
      if (transaction) Object.assign(transaction, { endOffset: offset, isCommitted: content.isCommit })
      open.delete(producerId!)
      continue
    }
    if (producerId !== undefined && !transaction) {
      transaction = { firstOffset: offset, endOffset: Number.POSITIVE_INFINITY, isCommitted: false }
      transactions.push(transaction)
      open.set(producerId, transaction)
    }
    found.push({ entry: { offset, value: content }, transaction })
  }
  const isVisible = ({ transaction }: (typeof found)[number]) => transaction?.isCommitted ?? true
  return { visible: found.filter(isVisible).map(({ entry }) => entry), transactions }
}

/** Returns the records and markers in the batches of a log. */
export function itemsIn(batches: Buffer): LogItem[] {
  const items: LogItem[] = []
  for (let at = 0; at < batches.length; at += batchBytesOf(batches, at)) {
    const producerId = isTransactional(batches, at) ? producerIdOf(batches, at) : undefined
    if (isControl(batches, at)) {
      const marker = findEndMarker(batches, at)
      const content = { isCommit: marker?.isAbort === false }
      if (marker) items.push({ offset: lastOffsetOf(batches, at), producerId, content })
    } else
      for (const { offset, value } of readRecords(batches, at))
        items.push({ offset, producerId, content: String(value) })
  }
  return items
}
