/**
 * Opens a log after a clean stop, a crash or a power cut.
 *
 * Three sources tell how far the log must reach:
 * - The checkpoint. Everything before its position is durable in the segments.
 * - Batches in the journal after the checkpoint. They are durable in the journal, and recovery writes them to
 *   the segments again.
 * - Marks in the journal. A mark proves that the segments were synced up to its position.
 *
 * Before the furthest of these places, missing or wrong bytes are damage. After this place, recovery keeps
 * whole batches that continue the log, writes them again, and syncs them. The first bytes that do not
 * continue the log are a torn write, and recovery truncates the log there.
 *
 * If no checkpoint covers the folder, either Kafka wrote the folder, or the checkpoint was lost. In both
 * cases, recovery reads the whole log. A bad batch counts as a torn write only if it is in the last segment,
 * and no whole batch that could continue the log follows it.
 *
 * Damage before the checkpoint need not take a replica offline. Its records are committed, and the state of
 * the log does not depend on them, so a peer can patch them. A batch after the checkpoint is needed for the
 * state of the producers.
 *
 * Messages in a format that this program cannot read are never truncated.
 */
import { CorruptionError, hasCode } from '../../../base/disk.ts'
import { KafkaError } from '../../../protocol/errors.ts'
import {
  BATCH_HEADER_BYTES,
  baseOffsetOf,
  batchBytesOf,
  hasPlausibleOffset,
  lastOffsetOf,
  leaderEpochOf,
} from '../../../protocol/record-batch.ts'
import { findCorruption } from '../../../protocol/record-batch-check.ts'
import { type JournalEntry, JournalEntryKind } from '../../journal/journal-entry.ts'
import { UnknownVersionError } from '../../sealed-file.ts'
import { AbortedIndex } from '../aborted-index.ts'
import { recoverSwaps } from '../compaction/cleaner-swap.ts'
import { LeaderEpochs } from '../leader-epochs.ts'
import type { LogEnvironment } from '../log-environment.ts'
import { LogSegment } from '../log-segment.ts'
import type { LogSettings } from '../log-settings.ts'
import { ProducerState } from '../producers/producer-state.ts'
import type { ReplicaCheckpoint } from '../replica-checkpoint.ts'
import { completeRestart } from '../restart.ts'
import { segmentBasesIn, segmentName } from '../segment-names.ts'
import { removeSnapshotsAfter } from '../truncation.ts'
import { JournaledTail } from './journaled-tail.ts'
import { knownPositionOf, type LogPosition } from './known-position.ts'
import { LogRefusedError, SHARED_FOLDER } from './log-refused-error.ts'
import { hasLaterBatch, requireSupportedFormat, rewriteFileRange } from './recovery-bytes.ts'
import {
  type DurableLog,
  readEpochs,
  readProducers,
  restoreGuards,
  restoreTopicId,
} from './restored-files.ts'
import { applyTruncations } from './truncation-entries.ts'

export interface RecoveryInput {
  folder: string
  checkpoint: ReplicaCheckpoint
  /**
   * True if `checkpoint` describes the log in this folder. False if Kafka wrote the folder, or the checkpoint
   * was lost.
   */
  isCatalogued: boolean
  /** True if the directory was closed cleanly before this start. */
  isClean: boolean
  /**
   * True if the folder belongs to another topic. This happens if the disk ignores case, and the names of the
   * two topics differ only in case.
   */
  isTaken?: boolean
  /** True if the partition has no other replicas. Everything in the log is then committed. */
  isAlone: boolean
  entries: readonly JournalEntry[]
  settings: LogSettings
}

/** The state of a log after recovery. */
export interface LogState {
  startOffset: number
  endOffset: number
  /** The place up to which everything is known to be committed. */
  committed: LogPosition
  /** Highest leader epoch of any batch; −1 if there is none. */
  newestEpoch: number
  /** End offset of the part that compaction has processed. */
  cleanedTo: number
  segments: LogSegment[]
  epochs: LeaderEpochs
  producers: ProducerState
  /** The aborted transactions below `committed`. */
  aborted: AbortedIndex
  /** True if the partition's folder exists. */
  hasFolder: boolean
  /** A segment with damage that does not keep the log from being served. */
  damagedSegment: LogSegment | undefined
}

export interface LogRecoveryResult {
  state: LogState
  /** The reason why the log must not be served. Undefined if the log is healthy. */
  damage?: CorruptionError
  /** The furthest place that the log has reached, according to the checkpoint and the journal. */
  known: LogPosition
}

const SCAN_BYTES = 1 << 20

/**
 * Opens a log. If the log is damaged, returns the damage instead of throwing it, so that other logs are still
 * served.
 */
export async function recoverLog(
  environment: LogEnvironment,
  input: RecoveryInput,
): Promise<LogRecoveryResult> {
  const recovery = new Recovery(environment, input)
  if (input.isTaken) {
    const damage = new LogRefusedError(recovery.path, 0, SHARED_FOLDER)
    return { state: recovery.stateSoFar(), damage, known: recovery.known }
  }
  try {
    return { state: await recovery.run(), known: recovery.known }
  } catch (error) {
    // No checksum covers the version number in Kafka's formats, so an unknown version may be caused by a
    // flipped bit. Only this log counts as damaged, and the broker continues.
    const isUnreadable =
      hasCode(error, 'EIO') || error instanceof KafkaError || error instanceof UnknownVersionError
    const damage = isUnreadable ? new CorruptionError(recovery.path, 0, (error as Error).message) : error
    if (!(damage instanceof CorruptionError)) throw error
    await recovery.tail.keep()
    return { state: recovery.stateSoFar(), damage, known: recovery.known }
  }
}

class Recovery {
  readonly #environment: LogEnvironment
  readonly #input: RecoveryInput
  readonly path: string
  readonly tail: JournaledTail
  known: LogPosition
  #damagedSegment: LogSegment | undefined
  readonly #segments: LogSegment[] = []
  readonly #producers: ProducerState
  #epochs = new LeaderEpochs()
  #aborted: AbortedIndex
  #names: readonly string[] = []
  #startOffset: number
  #endOffset: number
  /** End of what is known to be committed. */
  #committed: LogPosition
  #hasFolder: boolean
  /**
   * Highest leader epoch in the log. In a log that Kafka wrote, this is not always the epoch of the last
   * batch.
   */
  #term: number
  /**
   * Segments that need a guard (a file with checksums), because their epochs decrease, or because offsets are
   * missing in them or directly after them. Always empty if a checkpoint covers the log.
   */
  readonly #withGaps = new Set<LogSegment>()

  constructor(environment: LogEnvironment, input: RecoveryInput) {
    this.#environment = environment
    this.#input = input
    this.path = `${environment.root}/${input.folder}`
    this.#producers = new ProducerState(environment.producers)
    this.#aborted = new AbortedIndex(environment, this.path)
    this.#startOffset = input.checkpoint.startOffset
    this.#endOffset = input.checkpoint.endOffset
    this.#hasFolder = input.checkpoint.hasFolder
    this.#term = input.checkpoint.term
    const entries = applyTruncations(input.entries)
    this.tail = new JournaledTail(environment, this.path, input.checkpoint, entries)
    this.known = knownPositionOf(input.checkpoint, entries)
    const { segment, position, endOffset } = input.checkpoint
    this.#committed = { segment, position, endOffset }
  }

  async run(): Promise<LogState> {
    for (const entry of this.#input.entries) {
      if (entry.kind === JournalEntryKind.LOG_START)
        this.#startOffset = Math.max(this.#startOffset, entry.offset)
    }
    const { restart } = this.#input.checkpoint
    if (
      !this.#hasFolder &&
      !restart &&
      this.tail.isEmpty &&
      !(await this.#environment.disk.exists(this.path))
    ) {
      this.#restoreTerm()
      return this.stateSoFar() // the folder is created with the first record
    }
    await this.#openFolder()
    await this.tail.writeAgain()
    await this.#openSegments()
    await this.#readEpochs()
    const from = await this.#findScanStart()
    await this.#loadProducers(from)
    await this.#openAborted(from)
    await this.#scan(from)
    await this.#guardGaps()
    await this.#coverFirstGap()
    if (this.#startOffset > this.#endOffset) await this.#beginAtStart()
    await removeSnapshotsAfter(this.#environment.disk, this.path, this.#names, this.#endOffset)
    this.#startOffset = Math.max(this.#startOffset, this.#segments[0]?.baseOffset ?? 0)
    this.#restoreTerm()
    return this.stateSoFar()
  }

  stateSoFar(): LogState {
    this.#endOffset = Math.max(this.#endOffset, this.#startOffset)
    return {
      startOffset: this.#startOffset,
      endOffset: this.#endOffset,
      committed: this.#committedPlace(),
      newestEpoch: Math.max(this.#term, this.#epochs.latestEpoch),
      cleanedTo: this.#input.checkpoint.cleanedTo ?? 0,
      segments: this.#segments,
      epochs: this.#epochs,
      producers: this.#producers,
      aborted: this.#aborted,
      hasFolder: this.#hasFolder,
      damagedSegment: this.#damagedSegment,
    }
  }

  /**
   * A replica without others has committed everything that it has. In any replica, what was deleted below the
   * log start was committed.
   */
  #committedPlace(): LogPosition {
    const active = this.#segments.at(-1)
    const end = {
      segment: active?.baseOffset ?? this.#endOffset,
      position: active?.sizeBytes ?? 0,
      endOffset: this.#endOffset,
    }
    const committedEnd = Math.max(this.#committed.endOffset, this.#startOffset)
    return this.#input.isAlone || committedEnd >= this.#endOffset ? end : this.#committed
  }

  /**
   * Begins the newest term again, if it has no records yet. Otherwise, a vote would compare this log as if it
   * had never heard of that term's leader.
   */
  #restoreTerm(): void {
    const { termStart } = this.#input.checkpoint
    if (termStart && termStart.term > this.#epochs.latestEpoch && termStart.offset === this.#endOffset)
      this.#epochs.assign(termStart.term, termStart.offset)
  }

  async #openFolder(): Promise<void> {
    const { disk } = this.#environment
    const exists = await disk.exists(this.path)
    if (!exists && this.#hasFolder) throw new CorruptionError(this.path, 0, 'the directory is missing')
    // A power cut may have removed the topic id, or have interrupted the creation of the folder.
    if (!this.#hasFolder || !this.#input.isClean)
      await restoreTopicId(disk, this.path, this.#input.checkpoint.topicId)
    this.#hasFolder = true
    const { restart } = this.#input.checkpoint
    if (restart) await completeRestart(this.#environment, this.path, restart)
    await recoverSwaps(disk, this.path)
  }

  async #openSegments(): Promise<void> {
    const { known } = this
    const { disk } = this.#environment
    const names = await disk.list(this.path)
    this.#names = names
    const bases = new Set(segmentBasesIn(names))
    const { checkpoint, isCatalogued } = this.#input
    const isExpected = isCatalogued && known.position > 0
    for (const { segment, position } of [checkpoint, known]) {
      if (!isCatalogued || position === 0 || bases.has(segment)) continue
      throw new CorruptionError(`${this.path}/${segmentName(segment, '.log')}`, 0, 'the segment is missing')
    }
    // The checkpoint may end at the beginning of a new segment. The file of this segment is still empty, and
    // a power cut may have removed it. In this case, it is created again.
    if (isCatalogued && bases.size > 0) bases.add(checkpoint.segment)
    const first = Math.min(...bases)
    if (isCatalogued && bases.size > 0 && first > this.#startOffset) {
      const path = `${this.path}/${segmentName(first, '.log')}`
      const reason = `it is the first segment, and the log starts at ${this.#startOffset}`
      throw new CorruptionError(path, 0, reason)
    }
    for (const baseOffset of [...bases].sort((a, b) => a - b)) {
      const segment = new LogSegment(this.#environment, this.path, baseOffset)
      segment.sizeBytes = await this.#environment.handles.use(segment.path, 'create', file => file.size())
      const previous = this.#segments.at(-1)
      if (previous) previous.endOffset = baseOffset
      this.#segments.push(segment)
      if (isExpected && baseOffset === known.segment && segment.sizeBytes < known.position) {
        throw new CorruptionError(
          segment.path,
          segment.sizeBytes,
          `it is shorter than ${known.position} bytes`,
        )
      }
    }
    await restoreGuards(this.#environment, this.#segments, names, this.#input)
  }

  /**
   * Reads the leader epochs, and removes those that began after the checkpoint. When recovery reads the
   * batches after the checkpoint, it adds their epochs again.
   */
  async #readEpochs(): Promise<void> {
    this.#epochs = await readEpochs(this.#environment, this.#durable)
    this.#epochs.truncateFromEnd(this.#input.checkpoint.endOffset)
  }

  /**
   * Epochs that were rebuilt from the batches begin only at the first one that compaction has left. A
   * follower needs an epoch for the offsets before it too.
   */
  async #coverFirstGap(): Promise<void> {
    const [segment, first] = [this.#segments[0], this.#epochs.entries[0]]
    if (!segment || !first || first.startOffset <= segment.baseOffset || !(await segment.mayHaveGaps()))
      return
    this.#epochs = LeaderEpochs.of(
      this.#epochs.entries.with(0, { ...first, startOffset: segment.baseOffset }),
    )
  }

  get #durable(): DurableLog {
    return { path: this.path, segments: this.#segments, end: this.#input.checkpoint }
  }

  /**
   * Returns the place from which recovery must read the batches. If a checkpoint covers the log, this is the
   * end of the covered part. The batches in that part were checked when they were written, and are checked
   * again when a client reads them.
   */
  async #findScanStart(): Promise<LogPosition> {
    const { checkpoint, isCatalogued } = this.#input
    const first = this.#segments[0]
    if (!first) return { segment: 0, position: 0, endOffset: this.#endOffset }
    if (!isCatalogued) return { segment: first.baseOffset, position: 0, endOffset: first.baseOffset }
    const place = {
      segment: checkpoint.segment,
      position: checkpoint.position,
      endOffset: checkpoint.endOffset,
    }
    const active = this.#segments.find(segment => segment.baseOffset === place.segment)
    const isWhole = this.#input.isAlone
      ? await active?.loadIndexesUpTo(place.endOffset, place.position, checkpoint.maxTimestamp)
      : await active?.loadIndexesDespiteDamage(place.endOffset, place.position, checkpoint.maxTimestamp)
    if (!isWhole) this.#damagedSegment = active
    return place
  }

  /** Loads the producers at the checkpoint from their snapshot. */
  async #loadProducers(from: LogPosition): Promise<void> {
    const { checkpoint, isCatalogued } = this.#input
    const { snapshotOffset } = checkpoint
    if (!isCatalogued || snapshotOffset < 0) return this.#producers.load([], from.endOffset)
    const producers = await readProducers(this.#environment, this.#durable, checkpoint).catch(error => {
      // A refused replica waits for an operator. A damaged one is replaced by the others.
      if (!(error instanceof LogRefusedError) || this.#input.isAlone) throw error
      throw new CorruptionError(
        error.file,
        0,
        'it is corrupt or missing, and cannot be restored from the log',
      )
    })
    this.#producers.load(producers, from.endOffset, checkpoint.earlierBatches)
  }

  /** Opens the indexes of aborted transactions. The batches from `from` on will be added to them. */
  async #openAborted(from: LogPosition): Promise<void> {
    const { checkpoint, isCatalogued } = this.#input
    const log = { ...this.#durable, end: from }
    const summaries = (isCatalogued && checkpoint.aborted) || []
    this.#aborted = await AbortedIndex.open(this.#environment, log, this.#names, summaries)
  }

  /**
   * Reads all batches that begin at `from` or later, and adds them to the log. Ends the log at the first
   * batch that is not valid.
   */
  async #scan(from: LogPosition): Promise<void> {
    let next = from.endOffset
    this.#endOffset = next
    const indexOfFirst = this.#segments.findIndex(segment => segment.baseOffset === from.segment)
    if (indexOfFirst < 0) return
    for (let i = indexOfFirst; i < this.#segments.length; i++) {
      const segment = this.#segments[i]!
      const isNext =
        segment.baseOffset === next || (segment.baseOffset > next && this.#mayHaveGapAt(segment.baseOffset))
      if (i > indexOfFirst && !isNext) {
        const before = this.#segments[i - 1]!
        const reason = `the next segment starts at ${segment.baseOffset} instead of ${next}`
        await this.#endAt(i - 1, before.sizeBytes, reason, indexOfFirst)
        return
      }
      if (segment.baseOffset > next && i > indexOfFirst) this.#recordGap(this.#segments[i - 1]!)
      next = Math.max(next, segment.baseOffset)
      const position = segment.baseOffset === from.segment ? from.position : 0
      if (position === 0) segment.startIndexes()
      const end = await this.#scanSegment(segment, position, next)
      next = end.offset
      this.#endOffset = next
      if (!end.reason) continue
      await this.#endAt(i, end.position, end.reason, indexOfFirst)
      return
    }
    if (this.#input.isClean) return
    await this.#syncScanned(indexOfFirst)
    await this.#completeScanned(indexOfFirst)
  }

  /** Reads one segment, up to the first place where no batch continues the log. */
  async #scanSegment(
    segment: LogSegment,
    from: number,
    firstOffset: number,
  ): Promise<{ position: number; offset: number; reason?: string }> {
    const size = segment.sizeBytes
    let position = from
    let offset = firstOffset
    while (position < size) {
      let chunk = await segment.read(position, SCAN_BYTES)
      if (chunk.length === 0) throw new CorruptionError(segment.path, position, 'the file ends early')
      const first = chunk.length >= BATCH_HEADER_BYTES ? batchBytesOf(chunk, 0) : 0
      if (first > chunk.length && position + first <= size) chunk = await segment.read(position, first)
      let at = 0
      while (at < chunk.length) {
        const isCut = at + BATCH_HEADER_BYTES > chunk.length || at + batchBytesOf(chunk, at) > chunk.length
        if (isCut && at > 0 && position + chunk.length < size) break // the next chunk has the whole batch
        const reason = findCorruption(chunk, at, chunk.length) ?? this.#findBreak(chunk, at, offset, segment)
        if (reason) {
          segment.sizeBytes = size
          return { position: position + at, offset, reason }
        }
        if (baseOffsetOf(chunk, at) > offset || leaderEpochOf(chunk, at) < this.#epochs.latestEpoch)
          this.#recordGap(segment)
        this.#countIn(segment, chunk, at, position + at)
        offset = lastOffsetOf(chunk, at) + 1
        at += batchBytesOf(chunk, at)
      }
      position += at
    }
    segment.sizeBytes = size
    return { position, offset }
  }

  #recordGap(segment: LogSegment): void {
    if (!this.#input.isCatalogued) this.#withGaps.add(segment)
  }

  /**
   * Creates guards (files with checksums) for segments from Kafka that have gaps or decreasing epochs. If the
   * last segment is one of them, the log continues in a new segment, because a segment with a guard must not
   * grow.
   */
  async #guardGaps(): Promise<void> {
    const last = this.#segments.at(-1)
    if (last && this.#withGaps.has(last)) await this.#beginSegment()
    for (const segment of this.#withGaps) {
      if (segment.isDeleted) continue
      // A guard that has just confirmed its segment is kept, because it may know the end offset.
      const isGuarded =
        segment !== last && (await segment.mayHaveGaps()) && !(await segment.hasDamagedGuard())
      if (!isGuarded) await segment.writeGuard()
    }
  }

  /**
   * Continues with an empty log at the log start. This is necessary if a power cut has removed the last
   * records before the log start. A new log start is always synced, but the records before it may not be
   * synced yet. As in Kafka, the producers are forgotten. Older segments are removed after the next
   * checkpoint.
   */
  async #beginAtStart(): Promise<void> {
    this.#endOffset = this.#startOffset
    this.#producers.load([], this.#startOffset)
    if (this.#segments.length > 0) await this.#beginSegment()
  }

  /** Seals the last segment, and continues the log in a new one. */
  async #beginSegment(): Promise<void> {
    const last = this.#segments.at(-1)!
    last.endOffset = this.#endOffset
    await last.writeIndexes({ final: true })
    this.#segments.push(LogSegment.create(this.#environment, this.path, this.#endOffset))
  }

  /**
   * Returns true if offsets may be missing directly before `offset`. Compaction leaves such gaps, even
   * between segments, but only below the offset that the checkpoint records as `cleanedTo`. If no checkpoint
   * covers the log, gaps are allowed everywhere.
   */
  #mayHaveGapAt(offset: number): boolean {
    const { isCatalogued, checkpoint } = this.#input
    return !isCatalogued || offset <= (checkpoint.cleanedTo ?? 0)
  }

  /**
   * Returns the reason why a whole batch does not continue the log, or undefined if it does. Epochs may
   * decrease only in a log that Kafka wrote.
   */
  #findBreak(chunk: Buffer, at: number, offset: number, segment: LogSegment): string | undefined {
    if (!hasPlausibleOffset(chunk, at)) return 'its offset is invalid'
    const baseOffset = baseOffsetOf(chunk, at)
    if (baseOffset < offset) return `offset ${baseOffset} follows ${offset - 1}`
    if (baseOffset > offset && !this.#mayHaveGapAt(baseOffset))
      return `offset ${baseOffset} instead of ${offset}`
    if (baseOffset < segment.baseOffset) return `offset ${baseOffset} in segment ${segment.baseOffset}`
    const epoch = leaderEpochOf(chunk, at)
    if (epoch < this.#epochs.latestEpoch && this.#input.isCatalogued)
      return `epoch ${epoch} after ${this.#epochs.latestEpoch}`
    return undefined
  }

  #countIn(segment: LogSegment, chunk: Buffer, at: number, position: number): void {
    segment.indexBatch(chunk, at, position, this.#input.settings.indexIntervalBytes)
    const epoch = leaderEpochOf(chunk, at)
    if (epoch >= 0) this.#epochs.assign(epoch, baseOffsetOf(chunk, at))
    this.#term = Math.max(this.#term, epoch)
    this.#producers.append(chunk, at)
    const end = lastOffsetOf(chunk, at) + 1
    if (!this.#input.isAlone && this.#committed.endOffset >= this.#startOffset) return
    this.#aborted.addFrom(this.#producers.commitTo(end), [segment])
    this.#committed = {
      segment: segment.baseOffset,
      position: position + batchBytesOf(chunk, at),
      endOffset: end,
    }
  }

  /**
   * Ends the log at the first invalid bytes. If they are a torn write (a write that a crash has interrupted),
   * truncates the log there. If they are damage, throws.
   */
  async #endAt(index: number, position: number, reason: string, indexOfFirst: number): Promise<void> {
    const { known } = this
    const segment = this.#segments[index]!
    const { isCatalogued } = this.#input
    await requireSupportedFormat(this.#segments.slice(index), position, this.#endOffset)
    const isKnown =
      segment.baseOffset < known.segment ||
      (segment.baseOffset === known.segment && position < known.position) ||
      (!isCatalogued &&
        (index < this.#segments.length - 1 || (await hasLaterBatch(segment, position, this.#endOffset))))
    if (isKnown) throw new CorruptionError(segment.path, position, reason)
    const later = this.#segments.splice(index + 1)
    const bytes = segment.sizeBytes - position + later.reduce((sum, one) => sum + one.sizeBytes, 0)
    this.#environment.logger.warn(
      { event: 'torn-tail-cut', segment: segment.path, position, bytes, reason },
      `truncated ${bytes} bytes of a torn write`,
    )
    for (const one of later) await one.remove()
    await this.#environment.handles.use(segment.path, 'write', file => file.truncate(position))
    segment.sizeBytes = position
    segment.endOffset = undefined
    await this.#syncScanned(indexOfFirst)
    await this.#completeScanned(indexOfFirst)
  }

  /**
   * Writes the indexes of the sealed segments that recovery has read, because their index files may be
   * outdated.
   */
  async #completeScanned(indexOfFirst: number): Promise<void> {
    for (const segment of this.#segments.slice(indexOfFirst, -1)) await segment.writeIndexes({ final: true })
  }

  /** Rewrites the bytes that recovery has read, and syncs them. The comment on `rewrite` explains why. */
  async #syncScanned(firstIndex: number): Promise<void> {
    const { checkpoint, isCatalogued } = this.#input
    for (const segment of this.#segments.slice(firstIndex)) {
      const from = isCatalogued && segment.baseOffset === checkpoint.segment ? checkpoint.position : 0
      await this.#environment.handles.use(segment.path, 'write', async file => {
        if (isCatalogued) await rewriteFileRange(file, from, segment.sizeBytes)
        await file.sync()
      })
    }
    if (this.#segments.length > 0) await this.#environment.disk.syncDirectory(this.path)
  }
}
