/**
 * Copies a log into another log directory while clients append to the log.
 *
 * All copied files are identical to the originals, so the log's entry in the checkpoint is valid for the copy
 * too. The log is copied in two steps:
 *
 * 1. `catchUp` copies the batches that have been acknowledged so far. It can be called several times.
 * 2. `finish` copies the rest, and the files that may have changed: the indexes of the active segment, the
 *    leader epochs and the producers. It must be called while appends are paused, and after
 *    `LogDirectory.completeLog`. When `finish` resolves, the copy is durable.
 *
 * The log is pinned during the copy, so that its segments are neither removed nor replaced. As in Kafka, the
 * name of the copy's folder ends with `-future` until the copy is complete and its directory has accepted it.
 * Such a folder is never served, and the next start removes it.
 */
import { CorruptionError, type Disk, type File, readIfExists } from '../../base/disk.ts'
import type { LogSegment } from '../log/log-segment.ts'
import type { PartitionLog } from '../log/partition-log.ts'
import type { ReplicaCheckpoint } from '../log/replica-checkpoint.ts'
import { futureFolderName, parseSegmentName, segmentName } from '../log/segment-names.ts'

const CHUNK_BYTES = 1 << 20
const SIDE_SUFFIXES = ['.index', '.timeindex', '.txnindex', '.guard'] as const

/** Thrown if the copy is no longer needed, because it was stopped or its log was closed. */
export class CopyStoppedError extends Error {
  override name = 'CopyStoppedError'
}

/** An unfinished copy of one log. */
export class ReplicaCopy {
  readonly folder: string
  readonly path: string
  /** First offset that is not yet copied. */
  endOffset: number
  /** Total size of the copied batches in bytes. */
  sizeBytes = 0
  readonly #disk: Disk
  readonly #root: string
  readonly #log: PartitionLog
  readonly #rewinds: number
  /** Number of bytes that were copied from each segment, by base offset. */
  readonly #copiedBytes = new Map<number, number>()
  /** Names of copied files that will not change again. */
  readonly #complete = new Set<string>()
  #isStopped = false

  private constructor(disk: Disk, root: string, log: PartitionLog) {
    this.#disk = disk
    this.#root = root
    this.#log = log
    this.#rewinds = log.rewinds
    this.folder = futureFolderName(log.topic, log.partition, log.identity.topicId.toString('hex'))
    this.path = `${root}/${this.folder}`
    this.endOffset = log.startOffset
  }

  /** Begins a new copy, and removes the files of an earlier, interrupted copy. */
  static async begin(disk: Disk, root: string, log: PartitionLog): Promise<ReplicaCopy> {
    const copy = new ReplicaCopy(disk, root, log)
    await copy.discard()
    return copy
  }

  /**
   * Copies all batches that have been acknowledged so far and are not in the copy yet. Returns their size in
   * bytes.
   */
  async catchUp(): Promise<number> {
    const log = this.#log
    const place = log.durablePlace
    await log.writeOut()
    if (!log.hasFolder) return 0
    const before = this.sizeBytes
    await this.#disk.makeDirectory(this.path)
    const unsealed = new Set(log.unsealed.map(({ segment }) => segment))
    for (const [i, segment] of [...log.segments].entries()) {
      const { baseOffset, sizeBytes } = segment
      if (baseOffset > place.segment) break
      const isLast = baseOffset === place.segment
      await this.#copyBatches(segment, isLast ? place.position : sizeBytes)
      const endOffset = isLast ? place.endOffset : log.segments[i + 1]!.baseOffset
      if (!isLast && !unsealed.has(segment)) await this.#copySideFiles(segment, endOffset)
      this.endOffset = Math.max(this.endOffset, endOffset)
    }
    return this.sizeBytes - before
  }

  /** Completes the copy, so that it matches the log's entry in the checkpoint. */
  async finish(replica: ReplicaCheckpoint): Promise<void> {
    await this.catchUp()
    if (!replica.hasFolder) return
    const wanted = new Set(
      (await this.#disk.list(this.#log.path)).filter(name => isPartOf(name, this.#log, replica)),
    )
    for (const name of wanted)
      if (!this.#complete.has(name) && !name.endsWith('.log')) await this.#copyFile(name)
    for (const name of await this.#disk.list(this.path)) {
      if (!wanted.has(name) && !name.endsWith('.log')) await this.#disk.remove(`${this.path}/${name}`)
    }
    await this.#disk.syncDirectory(this.path)
    await this.#disk.syncDirectory(this.#root)
  }

  /** Stops the copy. Work in progress rejects with CopyStoppedError. */
  stop(): void {
    this.#isStopped = true
  }

  async discard(): Promise<void> {
    await this.#disk.removeDirectory(this.path)
  }

  async #copyBatches({ baseOffset }: LogSegment, end: number): Promise<void> {
    const name = segmentName(baseOffset, '.log')
    const from = this.#copiedBytes.get(baseOffset)
    if (from !== undefined && from >= end) return
    const target = await this.#disk.open(`${this.path}/${name}`, { mode: 'create' })
    try {
      this.#copiedBytes.set(baseOffset, from ?? 0)
      // The file is created even if there is nothing to copy, because the log may begin with this empty
      // segment.
      if (end > 0) await this.#copyRange(baseOffset, from ?? 0, end, target)
      await target.sync()
    } finally {
      await target.close()
    }
  }

  async #copyRange(baseOffset: number, from: number, end: number, target: File): Promise<void> {
    const source = await this.#disk.open(`${this.#log.path}/${segmentName(baseOffset, '.log')}`, {
      mode: 'read',
    })
    try {
      for (let at = from; at < end;) {
        this.#requireWanted()
        const chunk = Buffer.allocUnsafeSlow(Math.min(CHUNK_BYTES, end - at))
        const bytes = await source.read(at, chunk)
        if (bytes === 0) throw new CorruptionError(source.path, at, 'the file is truncated')
        await target.write(at, [chunk.subarray(0, bytes)])
        at += bytes
        this.#copiedBytes.set(baseOffset, at)
        this.sizeBytes += bytes
      }
    } finally {
      await source.close()
    }
  }

  /**
   * Copies the other files of a finished segment, such as its indexes, and the producer snapshot at the end
   * of the segment.
   */
  async #copySideFiles({ baseOffset }: LogSegment, endOffset: number): Promise<void> {
    const names = SIDE_SUFFIXES.map(suffix => segmentName(baseOffset, suffix))
    for (const name of [...names, segmentName(endOffset, '.snapshot')]) {
      if (this.#complete.has(name)) continue
      await this.#copyFile(name)
      this.#complete.add(name)
    }
  }

  /** Copies a small file, such as an index or a snapshot, in one piece. */
  async #copyFile(name: string): Promise<void> {
    this.#requireWanted()
    const bytes = await readIfExists(this.#disk, `${this.#log.path}/${name}`)
    if (!bytes) return
    const file = await this.#disk.open(`${this.path}/${name}`, { mode: 'replace' })
    try {
      await file.write(0, [bytes])
      await file.sync()
    } finally {
      await file.close()
    }
  }

  #requireWanted(): void {
    if (this.#isStopped || this.#log.isClosed)
      throw new CopyStoppedError(`${this.folder} is no longer needed`)
    if (this.#log.rewinds !== this.#rewinds)
      throw new Error('its leader replaced records that were already copied; retry the move')
  }
}

/**
 * Returns whether a file must be copied. Temporary files are left out, and so are old producer snapshots,
 * which recovery does not need.
 */
function isPartOf(name: string, { segments }: PartitionLog, { snapshotOffset }: ReplicaCheckpoint): boolean {
  if (name.endsWith('.tmp')) return false
  const parsed = parseSegmentName(name)
  if (!parsed) return true
  const { baseOffset, suffix, stage } = parsed
  if (stage) return false
  const isOfSegment = segments.some(segment => segment.baseOffset === baseOffset)
  return isOfSegment || (suffix === '.snapshot' && baseOffset === snapshotOffset)
}
