/**
 * Copies the folder of one partition while its broker appends to it, deletes old segments and compacts
 * others.
 *
 * Until compaction replaces a segment, the broker only appends bytes to it. Each compacted segment has a
 * guard (a file with checksums), so a new guard shows that the segment was replaced. The copy is therefore
 * updated until it has the same segments and guards as the folder, and no replacement is in progress.
 * Segments that are created after the copy has begun are left out, unless compaction has run meanwhile: they
 * may have the successors of the records that it has removed. Indexes, leader epochs and producer snapshots
 * are not copied, because recovery rebuilds them from the batches.
 */
import { type Clock, pause } from '../base/clock.ts'
import { type Disk, type File, hasCode, readIfExists } from '../base/disk.ts'
import { baseOffsetOf } from '../protocol/record-batch.ts'
import { BASE_FILE } from '../storage/log/base-file.ts'
import { PARTITION_METADATA_FILE, readPartitionMetadata } from '../storage/log/partition-metadata.ts'
import { parseSegmentName, segmentBasesIn, segmentName } from '../storage/log/segment-names.ts'
import { SegmentBytes, walkSegment } from '../storage/log/segment-walk.ts'

export interface CopyWork {
  disk: Disk
  clock: Clock
  /**
   * Called after each piece of data was copied, with the size of this piece in bytes. If this function throws
   * an error, the copy is cancelled.
   */
  onBytes(bytes: number): void
}

const CHUNK_BYTES = 1 << 20
const SWAP_WAIT_MS = 20
/** Stands for the guard of a segment that must be copied again, because it may grow. */
const UNFINISHED = 'unfinished'

export class PartitionBackup {
  readonly #work: CopyWork
  readonly #from: string
  readonly #to: string
  /**
   * Content of the guard file of each copied segment, by base offset. The content is empty if the segment has
   * no guard.
   */
  readonly #copied = new Map<number, string>()
  #lastBase: number | undefined
  #hasFixedEnd = false
  /** The end of the last range that was copied. The bytes before it are committed, and cannot change. */
  #tail: { base: number; position: number } | undefined

  constructor(work: CopyWork, from: string, to: string) {
    this.#work = work
    this.#from = from
    this.#to = to
  }

  /** Copies the partition. If the partition is deleted in the meantime, its copy is deleted too. */
  async copy(): Promise<void> {
    while (!(await this.#copyOne())) {
      await this.#discard()
      if (!(await this.#work.disk.exists(this.#from))) return
    }
  }

  /**
   * Copies the log so that it ends at `endOffset`, which must be committed and in the segments' files. Keeps
   * what an earlier call has copied. Returns false if the folder no longer has the whole range.
   */
  async copyRange(startOffset: number, endOffset: number): Promise<boolean> {
    this.#lastBase = endOffset
    this.#hasFixedEnd = true
    const isCopied = await this.#copyOne()
    const bases = [...this.#copied.keys()].sort((a, b) => a - b)
    if (!isCopied || (startOffset < endOffset && (bases[0] ?? Infinity) > startOffset)) {
      await this.#discard()
      return false
    }
    if (bases.length > 0) await this.#endAt(bases.at(-1)!, endOffset)
    return true
  }

  async #discard(): Promise<void> {
    this.#copied.clear()
    this.#lastBase = this.#tail = undefined
    await this.#work.disk.removeDirectory(this.#to)
  }

  /** Removes the batches from `endOffset` on from the last segment. Damage before them stays as it is. */
  async #endAt(base: number, endOffset: number): Promise<void> {
    const { disk } = this.#work
    const isCompacted = this.#copied.get(base) !== ''
    const position = this.#tail?.base === base ? this.#tail.position : 0
    this.#copied.set(base, UNFINISHED)
    this.#tail = undefined
    const file = await disk.open(`${this.#to}/${segmentName(base, '.log')}`, { mode: 'write' })
    try {
      const end = await walkSegment(new SegmentBytes(file), {
        baseOffset: base,
        sizeBytes: await file.size(),
        position,
        offset: base,
        mayHaveGaps: true,
        visit: ({ buffer, at }) => (baseOffsetOf(buffer, at) >= endOffset ? 'after the end' : undefined),
      })
      // Compaction may have removed the last batches. Then only an empty segment shows where the log ends.
      if (isCompacted && !end.reason && end.offset < endOffset)
        await (await disk.open(`${this.#to}/${segmentName(endOffset, '.log')}`, { mode: 'create' })).close()
      if (end.offset < endOffset || isCompacted) return
      await file.truncate(end.position)
      await file.sync()
      await disk.remove(`${this.#to}/${segmentName(base, '.txnindex')}`).catch(ignoreMissing)
      this.#tail = { base, position: end.position }
    } finally {
      await file.close()
    }
  }

  /**
   * Copies the partition once. Returns true if the copy is complete. Returns false if the folder was deleted
   * during the copy. A new topic may then already have a folder with the same name.
   */
  async #copyOne(): Promise<boolean> {
    const { disk } = this.#work
    const owner = await readPartitionMetadata(disk, this.#from)
    try {
      await disk.makeDirectory(this.#to)
      while (await this.#copyChanged());
      for (const name of [PARTITION_METADATA_FILE, BASE_FILE]) await this.#copySmall(name)
      await disk.syncDirectory(this.#to)
    } catch (error) {
      ignoreMissing(error)
      return false
    }
    const ownerNow = await readPartitionMetadata(disk, this.#from)
    return owner === undefined ? ownerNow === undefined : ownerNow !== undefined && owner.equals(ownerNow)
  }

  /**
   * Updates the copy to the current state of the folder. Returns false if the copy was already up to date.
   * Returns true if the caller must call this function again.
   */
  async #copyChanged(): Promise<boolean> {
    const { disk, clock } = this.#work
    const found = await this.#look()
    if (!found) {
      await pause(clock, SWAP_WAIT_MS, 'backup-swap')
      return true
    }
    const wasCompacted = found
      .entries()
      .some(([base, guard]) => ![guard, undefined, UNFINISHED].includes(this.#copied.get(base)))
    let hasChanged = false
    for (const base of [...this.#copied.keys()].filter(base => !found.has(base))) {
      hasChanged = true
      this.#copied.delete(base)
      if (this.#tail?.base === base) this.#tail = undefined
      for (const suffix of ['.log', '.guard', '.txnindex'] as const)
        await disk.remove(`${this.#to}/${segmentName(base, suffix)}`).catch(ignoreMissing)
    }
    for (const [base, guard] of found) {
      if (this.#copied.get(base) === guard) continue
      hasChanged = true
      if (guard !== '' && this.#tail?.base === base) this.#tail = undefined
      if (await this.#copySegment(base)) this.#copied.set(base, guard)
    }
    if (wasCompacted && !this.#hasFixedEnd) {
      this.#copied.set(this.#lastBase!, UNFINISHED)
      this.#lastBase = undefined
    }
    return hasChanged
  }

  /**
   * Returns the content of each segment's guard file (its checksums), by the segment's base offset. Returns
   * undefined while compaction replaces a segment, because the guard file is replaced before the segment.
   */
  async #look(): Promise<Map<number, string> | undefined> {
    const { disk } = this.#work
    const guards = new Map<string, string>()
    for (const name of await disk.list(this.#from)) {
      if (parseSegmentName(name)?.suffix !== '.guard') continue
      const bytes = await readIfExists(disk, `${this.#from}/${name}`)
      if (bytes) guards.set(name, bytes.toString('latin1'))
    }
    // The segments are listed after the guards were read. In the opposite order, a new guard could be taken
    // for the guard of an old segment.
    const names = await disk.list(this.#from)
    if (names.some(name => parseSegmentName(name)?.stage === '.swap')) return undefined
    const bases = segmentBasesIn(names)
    this.#lastBase ??= Math.max(...bases)
    const wanted = bases.filter(base => base <= this.#lastBase!)
    return new Map(wanted.map(base => [base, guards.get(segmentName(base, '.guard')) ?? '']))
  }

  /** Copies the files of one segment. Returns false if the segment has been deleted in the meantime. */
  async #copySegment(base: number): Promise<boolean> {
    const name = segmentName(base, '.log')
    for (const suffix of ['.guard', '.txnindex'] as const) await this.#copySmall(segmentName(base, suffix))
    try {
      const position = this.#tail?.base === base ? this.#tail.position : 0
      await copyFile(this.#work, `${this.#from}/${name}`, `${this.#to}/${name}`, position)
      return true
    } catch (error) {
      ignoreMissing(error)
      return false
    }
  }

  async #copySmall(name: string): Promise<void> {
    await copyFile(this.#work, `${this.#from}/${name}`, `${this.#to}/${name}`).catch(ignoreMissing)
  }
}

/**
 * Copies the bytes that a file has when the copy begins, without those that are appended later. The copy is
 * durable when this resolves. The bytes before `position` must be in the copy already.
 */
export async function copyFile(work: CopyWork, from: string, to: string, position = 0): Promise<void> {
  const source = await work.disk.open(from, { mode: 'read' })
  try {
    const target = await work.disk.open(to, { mode: position > 0 ? 'write' : 'replace' })
    try {
      await copyBytes(work, source, target, position)
      await target.sync()
    } finally {
      await target.close()
    }
  } finally {
    await source.close()
  }
}

async function copyBytes({ onBytes }: CopyWork, source: File, target: File, position: number): Promise<void> {
  const end = await source.size()
  for (let at = position; at < end;) {
    const chunk = Buffer.allocUnsafeSlow(Math.min(CHUNK_BYTES, end - at))
    const bytes = await source.read(at, chunk)
    if (bytes === 0) return
    await target.write(at, [chunk.subarray(0, bytes)])
    at += bytes
    onBytes(bytes)
  }
}

function ignoreMissing(error: unknown): void {
  if (!hasCode(error, 'ENOENT')) throw error
}
