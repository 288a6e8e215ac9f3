/**
 * Repairs a damaged segment with batches from other replicas.
 *
 * Two batches with the same offset and epoch have the same bytes, unless compaction has rewritten one of them
 * (Raft §5.3, Log Matching). A patch therefore restores the very file that was written. Its indexes, the
 * producers, and the positions in the checkpoint and the journal all stay valid.
 *
 *     roll      the segment gets no more appends
 *     copy      `X.log` to `X.log.cleaned`
 *     patch     each damaged batch of the copy is overwritten with that of a peer
 *     rename    the synced copy replaces `X.log`. After a crash before this step, the start removes the copy
 *
 * Invariants:
 * - A peer's batch is used only if its checksum, its offsets and its epoch are right.
 * - The file is replaced only if the peers' batches fill the damaged bytes exactly.
 * - Nothing is truncated (Alagappan et al., "Protocol-Aware Recovery for Consensus-Based Storage", 2018).
 */
import { type File, removeIfExists } from '../../base/disk.ts'
import { batchBytesOf, lastOffsetOf } from '../../protocol/record-batch.ts'
import { isStorageDamage } from './damaged-segments.ts'
import type { LogEnvironment } from './log-environment.ts'
import { type LogSegment, SegmentGoneError } from './log-segment.ts'
import type { PartitionLog } from './partition-log.ts'
import {
  type BatchBoundary,
  findFirstDamage,
  isFileLost,
  landedEndOf,
  type ReadThrottle,
  type SegmentDamage,
} from './segment-verification.ts'

export interface PatchSource {
  /**
   * Yields the answer of one peer after another: whole batches from `offset` on, an empty buffer if the peer
   * cannot read them now, or null if it has compacted or deleted them.
   */
  copiesFrom(offset: number): AsyncIterable<Buffer | null> | Iterable<Buffer | null>
  pace: ReadThrottle
}

/**
 * Why damage is left. `no copy`: no peer has sent the batch. `no fit`: the segment or the copies of the peers
 * are no longer what was written, so another attempt will fail too. `busy`: the log's files cannot be changed
 * at the moment.
 */
export type PatchFailure = 'no copy' | 'no fit' | 'busy'

export interface PatchResult {
  /** Number of batches that were restored. */
  readonly batches: number
  /** The first damage that is left. Undefined if the segment is whole. */
  readonly left?: { readonly damage: SegmentDamage; readonly obstacle: PatchFailure }
}

const COPY_BYTES = 1 << 20

/**
 * Patches all damage of a segment, up to the first batch that no peer has. Reads the segment three times and
 * writes it once, but only if a peer has the batch at `damage`, or the file is merely unlinked. Throws
 * SegmentGoneError if the segment leaves the log in the meantime.
 */
export function patchSegment(
  log: PartitionLog,
  environment: LogEnvironment,
  segment: LogSegment,
  damage: SegmentDamage,
  source: PatchSource,
): Promise<PatchResult> {
  return new SegmentPatch(log, environment, segment, source).run(damage)
}

class SegmentPatch {
  readonly #log: PartitionLog
  readonly #environment: LogEnvironment
  readonly #segment: LogSegment
  readonly #source: PatchSource
  readonly #copyPath: string
  /** True if a part of the old file could not be read, so that the copy lacks it. */
  #hasHoles = false

  constructor(log: PartitionLog, environment: LogEnvironment, segment: LogSegment, source: PatchSource) {
    this.#log = log
    this.#environment = environment
    this.#segment = segment
    this.#source = source
    this.#copyPath = `${segment.path}.cleaned`
  }

  async run(damage: SegmentDamage): Promise<PatchResult> {
    const log = this.#log
    const failure = (obstacle: PatchFailure) => ({ batches: 0, left: { damage, obstacle } })
    const probe = damage.isUnlinked ? undefined : await this.#fetch(damage)
    if (typeof probe === 'string') return failure(probe)
    return log.takeTurn(async () => {
      this.#requirePresent()
      // A truncation that begins later waits for this turn.
      if (log.isPinned || log.isTruncating || this.#environment.full) return failure('busy')
      if (this.#segment === log.active) log.roll()
      if (log.durableEnd < this.#segment.endOffset!) return failure('busy')
      await log.sync() // after a crash, the old file may be the one that remains
      await this.#requireRoom()
      try {
        return await this.#replace(damage)
      } finally {
        await removeIfExists(this.#environment.disk, this.#copyPath).catch(() => {})
      }
    })
  }

  async #replace({ isUnlinked }: SegmentDamage): Promise<PatchResult> {
    const { disk, handles } = this.#environment
    const segment = this.#segment
    const copy = await disk.open(this.#copyPath, { mode: 'replace' })
    let result: PatchResult
    let isBetter: boolean
    try {
      await this.#fill(copy)
      // An exact copy is better than no file, even if it is corrupt. The next attempt can patch it.
      const isRescue = isUnlinked === true && !this.#hasHoles
      result = await this.#patch(copy, async damage => (isRescue ? 'busy' : this.#fetch(damage)))
      // Without damage in the copy, the first read had failed by chance.
      isBetter = isRescue || result.batches > 0 || (!result.left && (await isFileLost(disk, segment)))
      if (isBetter) await copy.sync()
    } finally {
      await copy.close()
    }
    if (!isBetter) return result
    this.#requirePresent()
    await this.#log.whileReplacing(async () => {
      await handles.replace(segment.path, this.#copyPath)
      await disk.syncDirectory(this.#log.path)
    })
    // The start may have taken timestamps from the damaged bytes.
    if (!result.left) await segment.restoreIndexes()
    return result
  }

  async #fill(copy: File): Promise<void> {
    const { sizeBytes } = this.#segment
    for (let position = 0; position < sizeBytes; position += COPY_BYTES) {
      await this.#source.pace(COPY_BYTES)
      const bytes = await this.#segment.read(position, COPY_BYTES).catch(error => {
        if (!isStorageDamage(error)) throw error
        this.#hasHoles = true
        return Buffer.alloc(Math.min(COPY_BYTES, sizeBytes - position))
      })
      await copy.write(position, [bytes])
    }
  }

  /** Overwrites the damaged batches of the copy. If the result counts no batch, the copy must not be used. */
  async #patch(
    copy: File,
    fetch: (from: BatchBoundary) => Promise<Buffer[] | PatchFailure>,
  ): Promise<PatchResult> {
    const read = async (position: number, length: number) => {
      await this.#source.pace(length)
      const bytes = Buffer.allocUnsafeSlow(length)
      return bytes.subarray(0, await copy.read(position, bytes))
    }
    const to = landedEndOf(this.#log, this.#segment)
    let from: BatchBoundary = { position: 0, offset: this.#segment.baseOffset }
    let batches = 0
    for (;;) {
      const damage = await findFirstDamage(this.#log, this.#segment, { from, to, read })
      if (!damage) return { batches }
      const fetched = await fetch(damage)
      if (typeof fetched === 'string') {
        // Only a good batch of our own after the last patch proves that this patch has the right size.
        const isProgress = damage.position > from.position && !this.#hasHoles
        return { batches: isProgress ? batches : 0, left: { damage, obstacle: fetched } }
      }
      from = damage
      for (const batch of fetched) {
        if (from !== damage && batch.equals(await read(from.position, batch.length))) break
        await copy.write(from.position, [batch])
        from = { position: from.position + batch.length, offset: lastOffsetOf(batch, 0) + 1 }
        batches++
      }
    }
  }

  /** Returns at least one batch of a peer that continues the segment at a boundary, or why there is none. */
  async #fetch(from: BatchBoundary): Promise<Buffer[] | PatchFailure> {
    const end = landedEndOf(this.#log, this.#segment)
    const isCompacted = await this.#segment
      .mayHaveGaps()
      .catch(error => isStorageDamage(error) || Promise.reject(error))
    if (isCompacted || from.offset >= end.offset) return 'no fit'
    let obstacle: PatchFailure = 'no copy'
    for await (const bytes of this.#source.copiesFrom(from.offset)) {
      if (bytes?.length === 0) continue
      const batches = bytes ? await this.#fittingBatches(bytes, from, end) : []
      if (batches.length > 0) return batches
      obstacle = 'no fit'
    }
    return obstacle
  }

  async #fittingBatches(bytes: Buffer, from: BatchBoundary, end: BatchBoundary): Promise<Buffer[]> {
    const batches: Buffer[] = []
    await findFirstDamage(this.#log, this.#segment, {
      from,
      to: { position: Math.min(from.position + bytes.length, end.position), offset: end.offset },
      read: async (position, length) => bytes.subarray(position - from.position).subarray(0, length),
      visit: ({ buffer, at }) => batches.push(buffer.subarray(at, at + batchBytesOf(buffer, at))),
    })
    return batches
  }

  /** Otherwise each attempt would take the last bytes of the disk, which deletions need. */
  async #requireRoom(): Promise<void> {
    const { sizeBytes } = this.#segment
    const space = await this.#environment.disk.space(this.#log.root).catch(() => undefined)
    if (space && space.availableBytes < sizeBytes)
      throw new Error(`copying it requires ${sizeBytes} bytes, but only ${space.availableBytes} are free`)
  }

  #requirePresent(): void {
    if (this.#segment.isDeleted || !this.#log.isUsable) throw new SegmentGoneError(this.#segment.path)
  }
}
