/**
 * The aborted transactions of one log, in one index for each segment (`.txnindex`, Kafka's format).
 *
 * A transaction is added when its abort marker is committed. It is then in memory, and is written with the
 * next checkpoint, or when its segment is complete. A log without aborted transactions has no such files.
 *
 * The format has no checksum, and a missing file looks like a segment without aborted transactions. A
 * consumer would then get records that were never committed. Therefore the checkpoint lists the segments that
 * have an index, with a checksum. An index is read when a consumer first needs it. If the file does not match
 * the checkpoint, the index is rebuilt from the batches (`recovery/restored-aborted.ts`).
 */
import { invariant } from '../../base/assert.ts'
import { isPromise } from '../../base/built-ins.ts'
import { crc32c } from '../../base/crc32c.ts'
import { CorruptionError, readIfExists, removeIfExists, replaceFile } from '../../base/disk.ts'
import { UnknownVersionError } from '../sealed-file.ts'
import type { LogEnvironment } from './log-environment.ts'
import { type ReadableLog, waitForReplacement } from './log-reader.ts'
import { SegmentGoneError } from './log-segment.ts'
import {
  ABORTED_ENTRY_BYTES,
  type AbortedTransaction,
  AbortedTransactions,
} from './producers/aborted-transactions.ts'
import type { CompletedTransaction } from './producers/producer-state.ts'
import type { LogPosition } from './recovery/known-position.ts'
import { restoreAborted } from './recovery/restored-aborted.ts'
import type { DurableLog } from './recovery/restored-files.ts'
import type { AbortedSummary } from './replica-checkpoint.ts'
import { segmentName } from './segment-names.ts'
import { findSegmentAt } from './segment-search.ts'

/** The members of `PartitionLog` that a search for aborted transactions uses. */
interface SearchedLog extends ReadableLog {
  readonly path: string
  readonly aborted: AbortedIndex
  readonly committedPlace: Readonly<LogPosition>
  usingFiles<T>(work: Promise<T>): Promise<T>
  /** Makes the next checkpoint include this log. */
  markDirty(): void
}

/** The index of one segment. */
interface Part {
  /** Base offset of the segment. */
  readonly segment: number
  /** The expected content of the file. Undefined if it is unknown. The index is then rebuilt. */
  summary: AbortedSummary | undefined
  /** Undefined until a reader needs the index. */
  transactions: AbortedTransactions | undefined
  /** True if the file has the transactions that are in memory. */
  isWritten: boolean
  /**
   * True if the segment is missing. Its markers may have aborted records that earlier segments still serve.
   */
  isOrphan?: boolean
  loading?: Promise<void> | undefined
}

/** Shared by all logs without aborted transactions. */
const NO_PARTS: readonly Part[] = []
const NONE: readonly AbortedTransaction[] = []

/**
 * Returns the aborted transactions that overlap the offsets from `fromOffset` (inclusive) to `endOffset`
 * (exclusive), in the order of their markers. `endOffset` must not be above the last stable offset. Returns a
 * promise only if an index must be read from the disk.
 */
export function findAborted(
  log: SearchedLog,
  fromOffset: number,
  endOffset: number,
): readonly AbortedTransaction[] | Promise<readonly AbortedTransaction[]> {
  if (log.aborted.isEmpty || fromOffset === endOffset) return NONE
  const { path, segments, committedPlace: end } = log
  const found = log.aborted.find({ path, segments, end }, fromOffset, endOffset)
  if (!isPromise(found)) return found
  return log.usingFiles(found).then(
    transactions => {
      if (log.aborted.isDirty) log.markDirty() // an index was rebuilt
      return transactions
    },
    async error => {
      log.damagedSegments.report(error)
      if (!(error instanceof SegmentGoneError)) throw error
      await waitForReplacement(log, fromOffset)
      return findAborted(log, fromOffset, endOffset)
    },
  )
}

export class AbortedIndex {
  readonly #environment: LogEnvironment
  readonly #path: string
  /** The indexes, in the order of their segments. */
  #parts = NO_PARTS
  /**
   * Number of times that segments were removed or replaced. After that, the index may not know all
   * transactions of the records that were read before.
   */
  replacements = 0

  /** `path` is the folder of the partition. */
  constructor(environment: LogEnvironment, path: string) {
    this.#environment = environment
    this.#path = path
  }

  /**
   * Returns the indexes at the place from which a start reads the batches. `summaries` is what the checkpoint
   * knows of them, and `names` are the files in the folder.
   */
  static async open(
    environment: LogEnvironment,
    log: DurableLog,
    names: readonly string[],
    summaries: readonly AbortedSummary[],
  ): Promise<AbortedIndex> {
    const index = new AbortedIndex(environment, log.path)
    const files = new Set(names.filter(name => name.endsWith('.txnindex')))
    if (files.size === 0 && summaries.length === 0) return index
    const summaryOf = new Map(summaries.map(summary => [summary.segment, summary]))
    const { end } = log
    for (const { baseOffset: segment } of log.segments) {
      const summary = summaryOf.get(segment)
      if (!summary && !files.has(segmentName(segment, '.txnindex'))) continue
      const part: Part = { segment, summary, transactions: undefined, isWritten: true }
      index.#parts = [...index.#parts, part]
      if (segment > end.segment || (segment === end.segment && end.position === 0)) index.#clear(part)
      else if (segment === end.segment) await index.#openLast(log, part)
    }
    const present = new Set(log.segments.map(({ baseOffset }) => baseOffset))
    for (const summary of summaries) {
      if (present.has(summary.segment) || !(await isHole(log, summary.segment))) continue
      Object.assign(index.#partOf(summary.segment), { summary, transactions: undefined, isOrphan: true })
    }
    return index
  }

  get isEmpty(): boolean {
    return this.#parts.length === 0
  }

  /** True if a file differs from what is in memory. */
  get isDirty(): boolean {
    return this.#parts.some(({ isWritten }) => !isWritten)
  }

  /** Adds the aborted ones of the transactions whose markers are newly committed. */
  addFrom(completed: readonly CompletedTransaction[], segments: readonly { baseOffset: number }[]): void {
    for (const transaction of completed) {
      if (!transaction.isAborted) continue
      const { baseOffset } = findSegmentAt(segments, transaction.lastOffset)!
      const part = this.#partOf(baseOffset)
      invariant(part.transactions, `the index of segment ${baseOffset} is open`)
      part.transactions.append(transaction)
      part.isWritten = false
    }
  }

  /** Returns the transactions that overlap a range of offsets; see `findAborted`. */
  find(
    log: DurableLog,
    fromOffset: number,
    endOffset: number,
  ): readonly AbortedTransaction[] | Promise<readonly AbortedTransaction[]> {
    const first = findSegmentAt(log.segments, fromOffset)?.baseOffset ?? 0
    const found: AbortedTransaction[] = []
    let next = this.#parts.findLastIndex(({ segment }) => segment < first) + 1
    for (; next < this.#parts.length; next++) {
      const part = this.#parts[next]!
      if (!part.transactions) return this.#load(log, part).then(() => this.find(log, fromOffset, endOffset))
      const { transactions, isComplete } = part.transactions.collect(fromOffset, endOffset)
      for (const transaction of transactions) found.push(transaction)
      if (isComplete) break
    }
    return found
  }

  /** Returns whether one of these segments has an index. */
  hasAny(segments: readonly { baseOffset: number }[]): boolean {
    return this.#parts.some(({ segment }) => segments.some(({ baseOffset }) => baseOffset === segment))
  }

  /** Called when compaction has replaced segments and their index files. */
  replace(
    old: readonly { baseOffset: number }[],
    segment: number,
    transactions: readonly AbortedTransaction[],
  ): void {
    this.replacements++
    this.#parts = this.#parts.filter(part => !old.some(({ baseOffset }) => baseOffset === part.segment))
    if (transactions.length === 0) return
    const part = this.#partOf(segment)
    for (const transaction of transactions) part.transactions!.append(transaction)
  }

  /** Forgets the indexes of removed segments. The remaining ones begin at `offset`. */
  dropBelow(offset: number): void {
    this.replacements++
    if (!this.isEmpty) this.#parts = this.#parts.filter(({ segment }) => segment >= offset)
  }

  /** Writes and syncs the indexes that have changed. Removes the files of empty ones. */
  async write(): Promise<void> {
    const { disk } = this.#environment
    for (const part of this.#parts) {
      if (part.isWritten || !part.transactions) continue
      part.isWritten = true
      const path = this.#pathOf(part)
      const bytes = part.transactions.format()
      try {
        if (bytes.length > 0) await replaceFile(disk, path, bytes)
        else await removeIfExists(disk, path)
      } catch (error) {
        part.isWritten = false
        throw error
      }
    }
  }

  /** Returns what the indexes have below a place, for the checkpoint that ends at this place. */
  summariesAt({ segment: lastSegment, endOffset }: LogPosition): AbortedSummary[] {
    return this.#parts.flatMap(part => {
      const { segment, transactions } = part
      if (segment > lastSegment) return []
      if (!transactions) return part.summary ?? []
      const count = transactions.countBelow(endOffset)
      if (count === 0) return []
      if (part.summary?.count !== count) part.summary = summarize(segment, count, transactions.format())
      return part.summary
    })
  }

  /** Returns the index of a segment. Creates it if it is missing. */
  #partOf(segment: number): Part {
    const before = this.#parts.findLastIndex(part => part.segment <= segment)
    const found = this.#parts[before]
    if (found?.segment === segment) return found
    const transactions = new AbortedTransactions()
    const part: Part = { segment, summary: undefined, transactions, isWritten: true }
    this.#parts = this.#parts.toSpliced(before + 1, 0, part)
    return part
  }

  /** Opens the index of the segment in which the checkpoint ends. Later transactions will be added to it. */
  async #openLast(log: DurableLog, part: Part): Promise<void> {
    // The first transaction may have been added after the checkpoint. The file may already have it.
    if (!part.summary && !(await this.#hasBelow(part, log.end.endOffset))) this.#clear(part)
    else await this.#load(log, part)
  }

  /**
   * Empties the index of a segment, because the start reads all batches from which it was made. The old file
   * is then replaced or removed.
   */
  #clear(part: Part): void {
    Object.assign(part, { summary: undefined, transactions: new AbortedTransactions(), isWritten: false })
  }

  async #hasBelow(part: Part, offset: number): Promise<boolean> {
    const path = this.#pathOf(part)
    const bytes = (await readIfExists(this.#environment.disk, path)) ?? Buffer.alloc(0)
    try {
      return AbortedTransactions.parse(bytes, path, part.segment).countBelow(offset) > 0
    } catch (error) {
      if (error instanceof CorruptionError || error instanceof UnknownVersionError) return true
      throw error
    }
  }

  #load(log: DurableLog, part: Part): Promise<void> {
    part.loading ??= this.#loadOnce(log, part).finally(() => {
      part.loading = undefined
    })
    return part.loading
  }

  async #loadOnce(log: DurableLog, part: Part): Promise<void> {
    const { segment, summary } = part
    const path = this.#pathOf(part)
    const file = summary && (await readIfExists(this.#environment.disk, path))
    const bytes = file && findSummarized(file, summary)
    if (bytes) {
      part.transactions = AbortedTransactions.parse(bytes, path, segment)
      // A power cut may have taken later markers from the log, but not from the file.
      part.isWritten = bytes.length === file.length
      return
    }
    if (part.isOrphan)
      throw new CorruptionError(path, 0, 'it cannot be rebuilt, because its segment is missing')
    const { logger } = this.#environment
    logger.warn({ event: 'index-rebuilt', file: path }, `rebuilding ${path} from the batches`)
    part.transactions = await restoreAborted(this.#environment, log, segment)
    part.summary = undefined
    part.isWritten = false
  }

  #pathOf({ segment }: Part): string {
    return `${this.#path}/${segmentName(segment, '.txnindex')}`
  }
}

/**
 * Returns the entries that a summary describes. The file may have later entries too. Returns undefined if the
 * file does not match the summary.
 */
export function findSummarized(file: Buffer, { count, crc }: AbortedSummary): Buffer | undefined {
  const bytes = file.subarray(0, count * ABORTED_ENTRY_BYTES)
  const isWhole = bytes.length === count * ABORTED_ENTRY_BYTES && crc32c(bytes, 0, bytes.length) === crc
  return isWhole ? bytes : undefined
}

/**
 * Returns whether the segment that began at an offset is lost, and was not deleted or merged into another.
 */
async function isHole({ segments }: DurableLog, offset: number): Promise<boolean> {
  const before = segments.findLast(({ baseOffset }) => baseOffset < offset)
  return before?.endOffset !== undefined && (await before.expectedEnd(offset)) <= offset
}

function summarize(segment: number, count: number, bytes: Buffer): AbortedSummary {
  return { segment, count, crc: crc32c(bytes, 0, count * ABORTED_ENTRY_BYTES) }
}
