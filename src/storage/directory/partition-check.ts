/** Checks every file in the folder of one partition. `check.ts` does this for all folders of a directory. */
import { type Disk, readIfExists } from '../../base/disk.ts'
import { lastOffsetOf, maxTimestampOf } from '../../protocol/record-batch.ts'
import { findingOf, parseChecked, type StorageFinding } from '../finding.ts'
import { type JournalEntry, JournalEntryKind } from '../journal/journal-entry.ts'
import { findSummarized } from '../log/aborted-index.ts'
import { BASE_FILE, parseBase } from '../log/base-file.ts'
import { GUARD_BLOCK_BYTES, GuardBuilder, SegmentGuard } from '../log/guard.ts'
import { LEADER_EPOCH_FILE, LeaderEpochs } from '../log/leader-epochs.ts'
import { OffsetIndex } from '../log/offset-index.ts'
import { PARTITION_METADATA_FILE, parsePartitionMetadata } from '../log/partition-metadata.ts'
import { AbortedTransactions } from '../log/producers/aborted-transactions.ts'
import { parseProducerSnapshot } from '../log/producers/producer-snapshot.ts'
import { knownPositionOf, type LogPosition } from '../log/recovery/known-position.ts'
import { inlineSnapshotOf, type ReplicaCheckpoint } from '../log/replica-checkpoint.ts'
import { parseSegmentName, type SegmentSuffix, segmentBasesIn, segmentName } from '../log/segment-names.ts'
import { SegmentBytes, validateBatchEpoch, type WalkEnd, walkSegment } from '../log/segment-walk.ts'
import { TimeIndex } from '../log/time-index.ts'

interface PartitionCheckOptions {
  disk: Disk
  path: string
  replica: ReplicaCheckpoint | undefined
  entries: readonly JournalEntry[]
  /** True if the broker stopped cleanly. The indexes are then complete. */
  isClean: boolean
}

/**
 * Checks one partition, and returns the findings. If Kafka wrote the folder, the partition has no checkpoint
 * entry. All of its segments must then be intact, except that the last one may end with a torn batch.
 */
export function checkPartition(options: PartitionCheckOptions): Promise<StorageFinding[]> {
  return new PartitionCheck(options).run()
}

interface IndexedBatch {
  lastOffset: number
  maxTimestamp: number
}

class PartitionCheck {
  readonly #disk: Disk
  readonly #path: string
  readonly #replica: ReplicaCheckpoint | undefined
  readonly #entries: readonly JournalEntry[]
  readonly #isClean: boolean
  readonly #findings: StorageFinding[] = []
  /** The position up to which the log is known to have been durable. */
  readonly #known: LogPosition | undefined
  #names: string[] = []
  #epochs: LeaderEpochs | undefined

  constructor({ disk, path, replica, entries, isClean }: PartitionCheckOptions) {
    this.#isClean = isClean
    this.#disk = disk
    this.#path = path
    this.#replica = replica?.isUnread ? undefined : replica
    this.#entries = entries
    this.#known = this.#replica && knownPositionOf(this.#replica, entries)
  }

  async run(): Promise<StorageFinding[]> {
    this.#names = await this.#disk.list(this.#path)
    await this.#checkMetadata()
    await this.#checkSmallFiles()
    this.#epochs = await this.#readEpochs()
    await this.#checkSegments()
    return this.#findings
  }

  #report(file: string, position: number, reason: string, kind: StorageFinding['kind'] = 'damage'): void {
    this.#findings.push({ kind, file: `${this.#path}/${file}`, position, reason })
  }

  #parse<T>(file: string, parse: (bytes: Buffer, path: string) => T): Promise<T | undefined> {
    const path = `${this.#path}/${file}`
    return parseChecked(this.#disk, path, bytes => parse(bytes, path), this.#findings)
  }

  async #checkMetadata(): Promise<void> {
    const topicId = await this.#parse(PARTITION_METADATA_FILE, parsePartitionMetadata)
    if (topicId && this.#replica && !topicId.equals(this.#replica.topicId)) {
      this.#report(PARTITION_METADATA_FILE, 0, 'its topic id does not match the checkpoint')
    }
  }

  async #checkSmallFiles(): Promise<void> {
    await this.#parse(BASE_FILE, parseBase)
    for (const name of this.#names) {
      const parsed = parseSegmentName(name)
      if (!parsed || parsed.stage) continue
      if (parsed.suffix === '.snapshot') await this.#parse(name, parseProducerSnapshot)
      if (parsed.suffix === '.txnindex') {
        await this.#parse(name, (bytes, path) => AbortedTransactions.parse(bytes, path, parsed.baseOffset))
      }
    }
    await this.#checkAborted()
    const snapshotOffset =
      this.#replica && !inlineSnapshotOf(this.#replica) ? this.#replica.snapshotOffset : -1
    const snapshot = segmentName(Math.max(0, snapshotOffset), '.snapshot')
    if (snapshotOffset >= 0 && !this.#names.includes(snapshot)) this.#report(snapshot, 0, 'it is missing')
  }

  /**
   * Compares the indexes of aborted transactions with the checkpoint. If the broker did not stop cleanly,
   * compaction may have replaced them after the checkpoint.
   */
  async #checkAborted(): Promise<void> {
    for (const summary of (this.#isClean && this.#replica?.aborted) || []) {
      const name = segmentName(summary.segment, '.txnindex')
      const path = `${this.#path}/${name}`
      const isReported = this.#findings.some(({ file }) => file === path)
      const bytes = await readIfExists(this.#disk, path)
      if (isReported || (bytes && findSummarized(bytes, summary))) continue
      this.#reportIndex(summary.segment, '.txnindex', 0, 'it does not match the checkpoint')
    }
  }

  /**
   * Returns the leader epochs from their file. Returns undefined if the file is missing, empty or damaged, or
   * if no checkpoint lists the partition. The epochs of the batches are then not checked.
   */
  async #readEpochs(): Promise<LeaderEpochs | undefined> {
    if (!this.#replica) return undefined
    const epochs = await this.#parse(LEADER_EPOCH_FILE, LeaderEpochs.parse)
    const isMissing = this.#replica.position > 0 && !epochs?.entries.length
    if (isMissing && !this.#findings.some(({ file }) => file.endsWith(LEADER_EPOCH_FILE))) {
      this.#report(LEADER_EPOCH_FILE, 0, 'the leader epochs are missing')
    }
    return isMissing ? undefined : epochs
  }

  async #checkSegments(): Promise<void> {
    const known = this.#known
    const bases = new Set(segmentBasesIn(this.#names))
    for (const { kind, segment } of this.#entries) if (kind === JournalEntryKind.BATCHES) bases.add(segment)
    if (known && known.position > 0 && !bases.has(known.segment)) {
      this.#report(segmentName(known.segment, '.log'), 0, 'the segment is missing')
    }
    const sorted = [...bases].sort((a, b) => a - b)
    const startOffset = this.#replica?.startOffset ?? 0
    let due: number | undefined = this.#replica?.startOffset
    // The log may begin inside the first segment.
    if (due !== undefined && (sorted[0] ?? 0) <= due) due = undefined
    for (const [i, base] of sorted.entries()) {
      const isLast = i === sorted.length - 1
      // A gap before the start offset does not matter. A power cut can cause such a gap after the start
      // offset has moved.
      if (due !== undefined && base !== due && base > startOffset && base < (known?.endOffset ?? 0)) {
        this.#report(segmentName(base, '.log'), 0, `the segment should start at offset ${due}`)
      }
      const guard = isLast ? undefined : await this.#parse(segmentName(base, '.guard'), SegmentGuard.parse)
      const end = await this.#checkSegment(base, guard)
      if (end?.reason) this.#reportEnd(base, end, isLast, known)
      if (end?.reason) due = undefined
      else if (guard?.endOffset === undefined) due = this.#mayHaveGaps(guard) ? undefined : end?.offset
      // After a crash, segments may be left that compaction has merged into this one.
      else due = Math.min(guard.endOffset, sorted[i + 1]!)
    }
  }

  #mayHaveGaps(guard: SegmentGuard | undefined): boolean {
    return guard !== undefined || !this.#replica
  }

  async #checkSegment(base: number, guard: SegmentGuard | undefined): Promise<WalkEnd | undefined> {
    const name = segmentName(base, '.log')
    const path = `${this.#path}/${name}`
    const file = this.#names.includes(name) ? await this.#disk.open(path, { mode: 'read' }) : undefined
    try {
      return await this.#walk(new SegmentBytes(file, this.#patchesOf(base)), base, guard)
    } catch (error) {
      this.#findings.push(findingOf(error, path))
      return undefined
    } finally {
      await file?.close()
    }
  }

  /** Returns the batches from the journal that the next start will write to the segment. */
  #patchesOf(base: number): JournalEntry[] {
    const covered = this.#replica?.endOffset ?? 0
    return this.#entries.filter(
      ({ kind, segment, offset }) =>
        kind === JournalEntryKind.BATCHES && segment === base && offset > covered,
    )
  }

  async #walk(bytes: SegmentBytes, base: number, guard: SegmentGuard | undefined): Promise<WalkEnd> {
    const [known, epochs] = [this.#known, this.#epochs]
    const sizeBytes = await bytes.size()
    if (guard) await this.#compareGuard(segmentName(base, '.log'), bytes, sizeBytes, guard)
    const covered = this.#replica?.endOffset ?? 0
    const places = new Map<number, IndexedBatch>()
    const end = await walkSegment(bytes, {
      baseOffset: base,
      sizeBytes,
      offset: base,
      mayHaveGaps: this.#mayHaveGaps(guard),
      visit: batch => {
        const lastOffset = lastOffsetOf(batch.buffer, batch.at)
        places.set(batch.position, { lastOffset, maxTimestamp: maxTimestampOf(batch.buffer, batch.at) })
        // If a segment has a guard (a file with checksums), its leader epochs are not compared, because the
        // guard reveals every change to them. A segment from Kafka may have decreasing epochs, but such a
        // segment always has a guard.
        return epochs && !guard && lastOffset < covered
          ? validateBatchEpoch(batch, offset => epochs.epochAt(offset))
          : undefined
      },
    })
    if (!end.reason && known?.segment === base && sizeBytes < known.position) {
      return {
        ...end,
        position: sizeBytes,
        reason: `the segment must be at least ${known.position} bytes long`,
      }
    }
    if (!end.reason) await this.#checkIndexes(base, places, sizeBytes)
    return end
  }

  async #compareGuard(
    name: string,
    bytes: SegmentBytes,
    sizeBytes: number,
    guard: SegmentGuard,
  ): Promise<void> {
    if (sizeBytes !== guard.segmentBytes) {
      this.#report(
        name,
        Math.min(sizeBytes, guard.segmentBytes),
        `its guard expects ${guard.segmentBytes} bytes`,
      )
      return
    }
    const builder = new GuardBuilder(guard.baseOffset)
    for (let position = 0; position < sizeBytes; position += 1 << 20) {
      builder.add(await bytes.read(position, Math.min(1 << 20, sizeBytes - position)))
    }
    const found = SegmentGuard.parse(builder.format(), name)
    for (let block = 0; block < guard.blockCount; block++) {
      if (found.sumOf(block) === guard.sumOf(block)) continue
      this.#report(name, block * GUARD_BLOCK_BYTES, 'a block does not match its guard')
    }
  }

  /**
   * Checks that every index entry refers to a batch. If the broker did not stop cleanly, index entries for
   * offsets after the checkpoint are not checked.
   */
  async #checkIndexes(
    base: number,
    places: ReadonlyMap<number, IndexedBatch>,
    logBytes: number,
  ): Promise<void> {
    const covered = this.#isClean ? undefined : this.#replica?.endOffset
    const endOffset = covered ?? Number.MAX_SAFE_INTEGER
    const index = await this.#parse(segmentName(base, '.index'), (bytes, file) =>
      OffsetIndex.parse(bytes, { baseOffset: base, logBytes: Number.MAX_SAFE_INTEGER, file }),
    )
    for (const [slot, { offset, position }] of [...(index?.entries() ?? [])].entries()) {
      if (offset >= endOffset || (position < logBytes && places.get(position)?.lastOffset === offset))
        continue
      this.#reportIndex(base, '.index', slot * 8, `no batch at ${position} ends at ${offset}`)
      break
    }
    const timeOf = new Map([...places.values()].map(one => [one.lastOffset, one.maxTimestamp]))
    const times = await this.#parse(segmentName(base, '.timeindex'), (bytes, file) =>
      TimeIndex.parse(bytes, { baseOffset: base, endOffset: Number.MAX_SAFE_INTEGER, file }),
    )
    for (const [slot, { timestamp, offset }] of [...(times?.entries() ?? [])].entries()) {
      if (offset >= endOffset || timeOf.get(offset) === timestamp) continue
      this.#reportIndex(
        base,
        '.timeindex',
        slot * 12,
        `no batch with timestamp ${timestamp} ends at ${offset}`,
      )
      break
    }
  }

  #reportIndex(base: number, suffix: SegmentSuffix, position: number, reason: string): void {
    this.#report(segmentName(base, suffix), position, `${reason}; the broker rebuilds the index`)
  }

  /**
   * Reports the invalid batch at which the valid part of a segment ends. If the log is known to have been
   * durable there, the batch is damaged. Otherwise, it is only a torn write.
   */
  #reportEnd(base: number, end: WalkEnd, isLast: boolean, known: LogPosition | undefined): void {
    const { position, reason, otherFormat } = end
    const isKnown = known
      ? base < known.segment || (base === known.segment && position < known.position)
      : !isLast
    const file = segmentName(base, '.log')
    if (isKnown || otherFormat) this.#report(file, position, reason!)
    else this.#report(file, position, `${reason}: a torn tail, which the next startup truncates`, 'note')
  }
}
