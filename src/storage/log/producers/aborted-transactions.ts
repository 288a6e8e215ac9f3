/**
 * The index of aborted transactions of one segment (`.txnindex`, Kafka's format). It has the transactions
 * whose abort marker is in the segment, in the order of the markers.
 *
 * A fetch with isolation level read_committed returns the aborted transactions that overlap its records. An
 * entry is added only after its marker was committed. Committed records are never truncated, so the entry
 * remains correct.
 *
 * A segment without aborted transactions has no such file. `aborted-index.ts` keeps the indexes of all
 * segments of a log, and rebuilds them.
 */

import { invariant } from '../../../base/assert.ts'
import { partitionPoint } from '../../../base/collections/sorted-set.ts'
import { CorruptionError } from '../../../base/disk.ts'
import { type DumpLine, dumpLine } from '../../../base/dump-line.ts'
import { readStoredInt64, writeStoredInt64 } from '../../int64.ts'
import { UnknownVersionError } from '../../sealed-file.ts'

const VERSION = 0
/** Size of an entry in bytes. */
export const ABORTED_ENTRY_BYTES = 34

export interface AbortedTransaction {
  producerId: number
  firstOffset: number
  /** Offset of the marker. */
  lastOffset: number
  /**
   * The last stable offset after the abort. All transactions that are still open after the abort begin at
   * this offset or later.
   */
  lastStableOffset: number
}

export interface AbortedSearch {
  transactions: AbortedTransaction[]
  /**
   * True if no later segment can have transactions that overlap the searched offsets. If this is false, the
   * caller must search the next segment too.
   */
  isComplete: boolean
}

/** The aborted transactions of one segment. */
export class AbortedTransactions {
  readonly #entries: AbortedTransaction[] = []

  static parse(bytes: Buffer, file: string, baseOffset: number): AbortedTransactions {
    const aborted = new AbortedTransactions()
    let lastOffset = baseOffset - 1
    for (let at = 0; at < bytes.length; at += ABORTED_ENTRY_BYTES) {
      const entry = readEntry(bytes, at, file)
      if (entry.lastOffset <= lastOffset || entry.firstOffset > entry.lastOffset) {
        throw new CorruptionError(file, at, 'the offsets of a transaction are out of order')
      }
      lastOffset = entry.lastOffset
      aborted.#entries.push(entry)
    }
    return aborted
  }

  format(): Buffer {
    const bytes = Buffer.allocUnsafeSlow(this.#entries.length * ABORTED_ENTRY_BYTES)
    for (const [i, entry] of this.#entries.entries()) {
      const at = i * ABORTED_ENTRY_BYTES
      bytes.writeInt16BE(VERSION, at)
      writeStoredInt64(bytes, at + 2, entry.producerId)
      writeStoredInt64(bytes, at + 10, entry.firstOffset)
      writeStoredInt64(bytes, at + 18, entry.lastOffset)
      writeStoredInt64(bytes, at + 26, entry.lastStableOffset)
    }
    return bytes
  }

  get entries(): readonly Readonly<AbortedTransaction>[] {
    return this.#entries
  }

  append(entry: AbortedTransaction): void {
    const last = this.#entries.at(-1)
    invariant(!last || entry.lastOffset > last.lastOffset, `marker ${entry.lastOffset} is out of order`)
    this.#entries.push(entry)
  }

  /**
   * Returns the transactions that overlap the offsets from `fetchOffset` (inclusive) to `endOffset`
   * (exclusive).
   */
  collect(fetchOffset: number, endOffset: number): AbortedSearch {
    const transactions: AbortedTransaction[] = []
    for (let i = this.countBelow(fetchOffset); i < this.#entries.length; i++) {
      const entry = this.#entries[i]!
      if (entry.firstOffset < endOffset) transactions.push(entry)
      if (entry.lastStableOffset >= endOffset) return { transactions, isComplete: true }
    }
    return { transactions, isComplete: false }
  }

  /** Returns the number of transactions whose marker is below `offset`. */
  countBelow(offset: number): number {
    return partitionPoint(this.#entries, ({ lastOffset }) => lastOffset < offset)
  }
}

/** Yields one line per entry, as Kafka's dump tool prints it. */
export function* describeAbortedTransactions(bytes: Buffer, file: string): Iterable<DumpLine> {
  for (let at = 0; at < bytes.length; at += ABORTED_ENTRY_BYTES) {
    const { producerId, firstOffset, lastOffset, lastStableOffset } = readEntry(bytes, at, file)
    yield dumpLine('entry', { version: VERSION, producerId, firstOffset, lastOffset, lastStableOffset })
  }
}

function readEntry(bytes: Buffer, at: number, file: string): AbortedTransaction {
  if (at + ABORTED_ENTRY_BYTES > bytes.length)
    throw new CorruptionError(file, at, 'its last entry is truncated')
  const version = bytes.readInt16BE(at)
  if (version !== VERSION) throw new UnknownVersionError(file, version, VERSION)
  return {
    producerId: readStoredInt64(bytes, at + 2, file),
    firstOffset: readStoredInt64(bytes, at + 10, file),
    lastOffset: readStoredInt64(bytes, at + 18, file),
    lastStableOffset: readStoredInt64(bytes, at + 26, file),
  }
}
