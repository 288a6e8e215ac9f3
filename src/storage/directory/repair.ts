/**
 * Cuts a damaged partition at a position that the operator chooses, while no broker runs. A repair has five
 * steps:
 *
 * 1. Open the directory and close it cleanly, as a broker does, so that the journal is empty.
 * 2. Read and verify every batch before the cut. Rebuild the leader epochs and the producers from these
 *    batches.
 * 3. Note that the replica is lost, if the cut removes anything. In a cluster, it then no longer votes.
 * 4. Cut the files. The log will continue in a new segment.
 * 5. Write the checkpoint.
 *
 * If the repair is interrupted before the checkpoint is durable, it can be repeated. It is rehearsed first,
 * so a repair that is refused changes nothing.
 */
import type { Clock } from '../../base/clock.ts'
import {
  CorruptionError,
  type Disk,
  fileSizeOf,
  ignoreDamage,
  readIfExists,
  readWhole,
  replaceFile,
  withFile,
} from '../../base/disk.ts'
import { baseOffsetOf, batchBytesOf, lastOffsetOf, leaderEpochOf } from '../../protocol/record-batch.ts'
import { readBase } from '../log/base-file.ts'
import { GuardBuilder, parseGuardIfIntact } from '../log/guard.ts'
import { LEADER_EPOCH_FILE, LeaderEpochs } from '../log/leader-epochs.ts'
import { makePartitionFolder } from '../log/partition-metadata.ts'
import { withoutEnded } from '../log/producers/producer-snapshot.ts'
import { ProducerState } from '../log/producers/producer-state.ts'
import { unsupportedFormatError } from '../log/recovery/unsupported-format.ts'
import type { ReplicaCheckpoint } from '../log/replica-checkpoint.ts'
import { folderName, parseSegmentName, segmentBasesIn, segmentName } from '../log/segment-names.ts'
import { SegmentBytes, type WalkEnd, type WalkOptions, walkSegment } from '../log/segment-walk.ts'
import { readCheckpoint, writeCheckpoint } from './checkpoint.ts'
import { isLiveCopy } from './copied-directory.ts'
import { DataFolderError, requireIdentity } from './data-folder.ts'
import { dryRunOnOverlay } from './dry-run.ts'
import { emptyJournal, offlineProducers } from './offline-directory.ts'
import { checkPartition } from './partition-check.ts'

export interface PartitionRepairOptions {
  disk: Disk
  clock: Clock
  root: string
  /** Name of the partition's folder. */
  folder: string
  /**
   * Place at which the log is cut. If undefined, nothing is cut, and only the leader epochs and the producers
   * are rebuilt from the batches.
   */
  cutAt: RepairPoint | undefined
}

export interface RepairPoint {
  /**
   * Base offset of the segment to cut. If undefined, this is the first damaged segment, or the last segment
   * if none is damaged.
   */
  segment: number | undefined
  position: number
}

export interface RepairResult {
  /** End offset of the log after the repair. */
  endOffset: number
  segment: string
  position: number
  lostBytes: number
  /** Whether other brokers have the partition too, and will fill this replica again. */
  isRefilled: boolean
}

export async function repairPartition(options: PartitionRepairOptions): Promise<RepairResult> {
  const { disk, root } = options
  await requireIdentity(disk, root) // locking creates files
  const lock = await disk.lock(root, 'loggerhead repair')
  try {
    const identity = await requireIdentity(disk, root)
    if (await isLiveCopy(disk, root, identity)) {
      const text = `${root} was copied while its broker was running. Restore the copy first: loggerhead repair ${root}`
      throw new DataFolderError(text)
    }
    const repair = async (disk: Disk) => {
      await emptyJournal({ ...options, disk, identity })
      return new Repair({ ...options, disk, cutAt: options.cutAt && { ...options.cutAt } }).run()
    }
    await dryRunOnOverlay(disk, repair)
    return await repair(disk)
  } finally {
    await lock.release()
  }
}

class Repair {
  readonly #options: PartitionRepairOptions
  readonly #disk: Disk
  readonly #path: string
  readonly #epochs = new LeaderEpochs()
  readonly #producers = new ProducerState(offlineProducers())

  constructor(options: PartitionRepairOptions) {
    this.#options = options
    this.#disk = options.disk
    this.#path = `${options.root}/${options.folder}`
  }

  async run(): Promise<RepairResult> {
    const { root, folder } = this.#options
    const checkpoint = (await readCheckpoint(this.#disk, root))!
    const index = checkpoint.replicas.findIndex(one => folderName(one.topic, one.partition) === folder)
    const replica = checkpoint.replicas[index]
    if (!replica?.hasFolder) throw new DataFolderError(`${root} has no partition ${folder} to repair.`)
    await this.#replaceMissing(replica)
    const bases = await this.#listSegments()
    const chosen = await this.#chooseSegment(bases, replica)
    await this.#requireSupportedFormat(bases)
    const { target, end } = await this.#readUpTo(bases, chosen, replica)
    if (end.reason && !this.#options.cutAt) {
      const file = `${this.#path}/${segmentName(target, '.log')}`
      throw new CorruptionError(
        file,
        end.position,
        `${end.reason}; use --cut-at to specify where to truncate`,
      )
    }
    if (end.offset < replica.startOffset) {
      throw new DataFolderError(
        `${folder} starts at offset ${replica.startOffset}, so it cannot end at ${end.offset}.`,
      )
    }
    const reached = Math.max(replica.endOffset, replica.known?.endOffset ?? 0)
    // The new checkpoint calls the whole log committed. So even an uncommitted end that stays is a loss.
    if (end.reason || end.offset < reached || end.offset > replica.endOffset || target !== bases.at(-1)) {
      const term = Math.min(this.#epochs.latestEpoch, replica.lost?.term ?? Infinity)
      replica.lost = { ...replica.lost, term, endOffset: end.offset }
      if (replica.voters.members.length <= 1)
        replica.jump = jumpAfterCut(replica, reached, end.offset, this.#options.clock)
      await writeCheckpoint(this.#disk, root, checkpoint)
    }
    const lostBytes = await this.#cutFiles(bases, target, end)
    const repaired = {
      endOffset: end.offset,
      segment: segmentName(target, '.log'),
      position: end.position,
      lostBytes,
      // The voters of a restored folder are still those of the original.
      isRefilled:
        replica.lost !== undefined && replica.voters.members.length > 1 && !checkpoint.rollback?.isCopy,
    }
    if (replica.isUnread) return repaired // the next start reads the whole log anyway
    const snapshotOffset = await this.#writeState(end.offset)
    const { known: _, ...rest } = replica
    checkpoint.replicas[index] = {
      ...rest,
      segment: end.offset,
      position: 0,
      endOffset: end.offset,
      cleanedTo: Math.min(replica.cleanedTo ?? 0, end.offset),
      snapshotOffset,
      inlineSnapshot: undefined,
    }
    await writeCheckpoint(this.#disk, root, checkpoint)
    return repaired
  }

  /**
   * Throws if a segment has messages in a format that Loggerhead cannot read. No cut could repair such a
   * partition.
   */
  async #requireSupportedFormat(bases: readonly number[]): Promise<void> {
    for (const base of bases) {
      const path = `${this.#path}/${segmentName(base, '.log')}`
      const { position, otherFormat } = await this.#walk(base, true, () => undefined)
      if (otherFormat && !otherFormat.isDamage) throw unsupportedFormatError(path, position, otherFormat)
    }
  }

  /** Lets a partition whose segments are all gone go on without records, if the operator cuts it at 0. */
  async #replaceMissing({ topicId, startOffset }: ReplicaCheckpoint): Promise<void> {
    if ((await this.#disk.exists(this.#path)) && (await this.#listSegments()).length > 0) return
    const { cutAt } = this.#options
    if (cutAt?.position !== 0 || cutAt.segment !== undefined)
      throw new DataFolderError(
        `${this.#path} has no segments. Put them back, or continue without them: --cut-at 0`,
      )
    await makePartitionFolder(this.#disk, this.#path, topicId)
    await replaceFile(this.#disk, `${this.#path}/${segmentName(startOffset, '.log')}`, Buffer.alloc(0))
    cutAt.segment = startOffset
  }

  async #listSegments(): Promise<number[]> {
    return segmentBasesIn(await this.#disk.list(this.#path)).sort((a, b) => a - b)
  }

  async #chooseSegment(bases: readonly number[], replica: ReplicaCheckpoint): Promise<number> {
    const { cutAt } = this.#options
    const wanted = cutAt ? cutAt.segment : bases.at(-1)
    if (wanted !== undefined) {
      if (bases.includes(wanted)) return wanted
      throw new DataFolderError(`${this.#path} has no segment ${segmentName(wanted, '.log')}.`)
    }
    const [disk, path] = [this.#disk, this.#path]
    const findings = await checkPartition({ disk, path, replica, entries: [], isClean: true })
    const damaged = findings.find(({ kind, file }) => kind === 'damage' && file.endsWith('.log'))
    const base = damaged
      ? parseSegmentName(damaged.file.slice(this.#path.length + 1))!.baseOffset
      : bases.at(-1)
    if (base === undefined || !bases.includes(base)) {
      throw new DataFolderError(
        `${this.#path} has no segment that can be truncated. Specify one as SEGMENT:POSITION.`,
      )
    }
    return base
  }

  /**
   * Verifies every batch before the cut. Throws if there is damage before the cut, because the operator must
   * then cut at the damage or earlier. A cut directly after a missing segment moves to the segment before it.
   */
  async #readUpTo(
    bases: readonly number[],
    target: number,
    { startOffset, cleanedTo = 0, isUnread = false }: ReplicaCheckpoint,
  ): Promise<{ target: number; end: WalkEnd }> {
    // If this file is damaged, the rest of the partition can still be repaired.
    const base = await readBase(this.#disk, this.#path).catch(ignoreDamage)
    const first = bases[0]!
    this.#producers.load(withoutEnded(base?.producers ?? [], cleanedTo), base?.logStart ?? first)
    let due = first
    let last: { target: number; end: WalkEnd } | undefined
    for (const segment of bases.filter(one => one <= target)) {
      const name = segmentName(segment, '.log')
      const file = `${this.#path}/${name}`
      if (segment !== due && segment > startOffset) {
        if (segment === target && this.#options.cutAt?.position === 0) break
        throw new CorruptionError(file, 0, `it should start at offset ${due}; use --cut-at ${name}:0`)
      }
      const guard = await readIfExists(this.#disk, `${this.#path}/${segmentName(segment, '.guard')}`)
      const mayHaveGaps = isUnread || guard !== undefined
      const limit =
        segment === target
          ? (this.#options.cutAt?.position ?? Number.MAX_SAFE_INTEGER)
          : Number.MAX_SAFE_INTEGER
      const end = await this.#readSegment(segment, limit, mayHaveGaps)
      last = { target: segment, end }
      if (segment === target) break
      if (end.reason)
        throw new CorruptionError(file, end.position, `${end.reason}; truncate there or earlier`)
      due = mayHaveGaps
        ? Math.min(bases[bases.indexOf(segment) + 1]!, parseGuardIfIntact(guard)?.endOffset ?? Infinity)
        : end.offset
    }
    return last!
  }

  #walk(base: number, mayHaveGaps: boolean, visit: WalkOptions['visit']): Promise<WalkEnd> {
    return withFile(this.#disk, `${this.#path}/${segmentName(base, '.log')}`, 'read', async file => {
      const bytes = new SegmentBytes(file)
      const sizeBytes = await bytes.size()
      return walkSegment(bytes, { baseOffset: base, sizeBytes, offset: base, mayHaveGaps, visit })
    })
  }

  #readSegment(segment: number, limit: number, mayHaveGaps: boolean): Promise<WalkEnd> {
    return this.#walk(segment, mayHaveGaps, ({ buffer, at, position }) => {
      if (position + batchBytesOf(buffer, at) > limit) return 'the cut is here'
      const epoch = leaderEpochOf(buffer, at)
      if (epoch < this.#epochs.latestEpoch && !mayHaveGaps)
        return `epoch ${epoch} after ${this.#epochs.latestEpoch}`
      if (epoch >= 0) this.#epochs.assign(epoch, baseOffsetOf(buffer, at))
      if (baseOffsetOf(buffer, at) >= this.#producers.committedOffset) this.#producers.append(buffer, at)
      this.#producers.commitTo(lastOffsetOf(buffer, at) + 1)
      return undefined
    })
  }

  /**
   * Deletes everything after the cut. The segment that contains the cut is kept, even if it is now empty. If
   * the repair is interrupted, the next attempt can therefore find this segment again.
   */
  async #cutFiles(bases: readonly number[], target: number, end: WalkEnd): Promise<number> {
    let lostBytes = 0
    for (const base of bases.filter(one => one > target)) {
      lostBytes += await fileSizeOf(this.#disk, `${this.#path}/${segmentName(base, '.log')}`)
    }
    const wasGuarded = await this.#disk.exists(`${this.#path}/${segmentName(target, '.guard')}`)
    for (const name of (await this.#disk.list(this.#path)).reverse()) {
      const parsed = parseSegmentName(name)
      if (!parsed) continue
      const { baseOffset, suffix } = parsed
      const isDerived =
        baseOffset === target && ['.index', '.timeindex', '.txnindex', '.keys'].includes(suffix)
      const isLost = suffix === '.snapshot' ? baseOffset > end.offset : baseOffset > target
      if (isLost || isDerived || parsed.stage) await this.#disk.remove(`${this.#path}/${name}`)
    }
    lostBytes += await this.#truncate(target, end, wasGuarded)
    await this.#disk.syncDirectory(this.#path)
    return lostBytes
  }

  async #truncate(base: number, { position, offset }: WalkEnd, wasGuarded: boolean): Promise<number> {
    const path = `${this.#path}/${segmentName(base, '.log')}`
    const size = await fileSizeOf(this.#disk, path)
    await withFile(this.#disk, path, 'write', async file => {
      await file.truncate(position)
      await file.sync()
    })
    if (wasGuarded && position > 0) {
      const builder = new GuardBuilder(base)
      builder.add(await readWhole(this.#disk, path))
      await replaceFile(this.#disk, `${this.#path}/${segmentName(base, '.guard')}`, builder.format(offset))
    } else if (wasGuarded) await this.#disk.remove(`${this.#path}/${segmentName(base, '.guard')}`)
    return size - position
  }

  /**
   * Writes the leader epochs and the producer snapshot. Returns the offset of the snapshot, or −1 if there
   * are no producers.
   */
  async #writeState(endOffset: number): Promise<number> {
    await replaceFile(this.#disk, `${this.#path}/${LEADER_EPOCH_FILE}`, this.#epochs.format())
    this.#producers.commitTo(endOffset)
    if (this.#producers.producerCount === 0) return -1
    const path = `${this.#path}/${segmentName(endOffset, '.snapshot')}`
    await replaceFile(this.#disk, path, this.#producers.snapshotAt(endOffset))
    return endOffset
  }
}

/** Returns the jump with which a sole replica goes on, so that it does not use the removed offsets again. */
function jumpAfterCut(
  { jump, isUnread }: ReplicaCheckpoint,
  offset: number,
  endOffset: number,
  clock: Clock,
): ReplicaCheckpoint['jump'] {
  if (jump || isUnread) return { lostSinceMs: jump?.lostSinceMs ?? clock.wall(), isIncomplete: true }
  return offset > endOffset ? { lostSinceMs: clock.wall(), offset, isIncomplete: true } : jump
}
