/**
 * Frees the space of dead records in one replica of a blob log. It works in the cleaner's turns, and
 * `garbage-plan` chooses the segments. A record lives if a snapshot of the index points at it. Rewriting
 * keeps all offsets, so it changes no pointer.
 *
 * Invariants:
 * - The snapshot is synced. So after a crash, the index points at no removed record either.
 * - No view that is older than the snapshot is open.
 * - A tombstone goes only after all earlier dead records, and only if every replica has it.
 */
import type { Clock, Timer, TurnBudget } from '../base/clock.ts'
import type { Partition } from '../cluster/partitions/partition.ts'
import { readRecords } from '../protocol/record.ts'
import { batchBytesOf, isControl } from '../protocol/record-batch.ts'
import type { Cleaner, Collect, Collector } from '../storage/directory/cleaner.ts'
import { withOnly } from '../storage/log/compaction/cleaner-batch.ts'
import { CleaningStoppedError, SegmentRewriter } from '../storage/log/compaction/segment-rewriter.ts'
import type { PartitionLog } from '../storage/log/partition-log.ts'
import type { Segment } from '../storage/log/segment.ts'
import type { BlobIndex, IndexView } from './blob-index.ts'
import type { Room } from './command-runner.ts'
import { type GarbagePlan, isWorthRewriting, planCollection } from './garbage-plan.ts'
import type { OpenViews } from './open-views.ts'

/**
 * Size of the records that a full disk still takes. Only tombstones can free it, if another program has
 * filled it.
 */
const SPARE_BYTES = 16 << 20
const LOOK_MS = 1_000
/** The active segment rolls if it is half dead, by at least this share of a full one, and idle this long. */
const ROLL_SHARE = 1 / 256
const IDLE_MS = 10_000

export interface GarbageCollectorOptions {
  readonly partition: Partition
  readonly index: BlobIndex
  readonly views: OpenViews
  readonly room: Room
  readonly cleaner: Pick<Cleaner, 'collectors' | 'wake'>
  readonly clock: Clock
  readonly turnBudget: TurnBudget
}

/** The index at one moment, which waits until the older views have ended. */
interface Mark {
  readonly view: IndexView
  readonly applied: number
  readonly lastView: number
  /** The live bytes of each segment that was sealed and applied at that moment. */
  readonly liveBytes: ReadonlyMap<Segment, number>
}

type Weighed = ReturnType<GarbageCollector['weigh']>

export class GarbageCollector implements Collector {
  readonly #options: GarbageCollectorOptions
  /** The bytes of a rewritten segment beyond its live records: headers of batches, and tombstones. */
  readonly #residues = new WeakMap<Segment, { bytes: number; tombstoneBytes: number }>()
  #mark: Mark | undefined
  #collecting: Promise<unknown> | undefined
  #timer: Timer | undefined
  #changedAt: number
  #isClosed = false

  constructor(options: GarbageCollectorOptions) {
    this.#options = options
    this.#changedAt = options.clock.mono()
    options.cleaner.collectors.set(options.partition.log.folder, this)
    options.partition.log.spareBytes = SPARE_BYTES
  }

  /** Called when records were applied. The cleaner need not wait for its next round if they free much. */
  noteChange(): void {
    this.#changedAt = this.#options.clock.mono()
    this.#lookSoon()
  }

  #lookSoon(): void {
    const { clock, cleaner, partition } = this.#options
    const look = () => {
      this.#timer = undefined
      const { log } = partition
      if (this.#plan(log, log.segments.slice(0, -1)) || this.#isRollDue(log)) cleaner.wake()
    }
    if (!this.#isClosed) this.#timer ??= clock.after(LOOK_MS, look, 'blob-garbage')
  }

  async prepare(log: PartitionLog, untouchableFrom: number): Promise<Collect | undefined> {
    const { partition, index, views } = this.#options
    if (log !== partition.log) return undefined
    if (!this.#options.room.isFull()) log.spareBytes = SPARE_BYTES
    if (this.#isRollDue(log)) {
      await log.rollEarly()
      this.#lookSoon()
    }
    const end = Math.min(untouchableFrom, index.applied)
    const sealed = log.segments.filter(({ endOffset = Infinity }) => endOffset <= end)
    if (this.#isClosed) return undefined
    if (!this.#mark && this.#plan(log, sealed)) {
      const liveBytes = new Map(sealed.map(segment => [segment, this.#liveBytesOf(segment)]))
      this.#mark = { view: index.snapshot(), applied: index.applied, lastView: views.lastId, liveBytes }
    }
    const mark = this.#mark
    if (!mark) return undefined
    if (!views.endUpTo(mark.lastView, this.#limitsOf(log).isDiskFull)) return void this.#lookSoon()
    await index.sync().catch(error => this.#rethrow(error))
    return (environment, options) => {
      // With the cleaner's rests, garbage would grow faster than it goes while clients overwrite objects.
      const pause = () => this.#options.turnBudget.pause()
      const isStopped = () => this.#isClosed || options.isStopped()
      const rewriter = new SegmentRewriter(log, environment, { ...options, isStopped, pause })
      const collecting = this.#collect(log, mark, rewriter, options.floor)
      this.#collecting = collecting.catch(() => {})
      return collecting
    }
  }

  /** Resolves when no segment changes any more. An index that is rebuilt must read one edition of the log. */
  async close(): Promise<void> {
    const { cleaner, partition } = this.#options
    this.#isClosed = true
    this.#timer?.cancel()
    if (cleaner.collectors.get(partition.log.folder) === this) cleaner.collectors.delete(partition.log.folder)
    await this.#collecting
    this.#mark?.view.release()
  }

  weigh(segment: Segment, liveBytes = this.#liveBytesOf(segment)) {
    const { baseOffset, endOffset, sizeBytes, indexBytes } = segment
    const residue = this.#residues.get(segment)
    const deadBytes = Math.max(0, sizeBytes - liveBytes - (residue?.bytes ?? 0))
    // Tombstones that a replica still lacks must not call for one full pass after another.
    const isHeldByAll = (endOffset ?? Infinity) <= this.#options.partition.replica.heldByAllEnd
    const tombstoneBytes = isHeldByAll ? (residue?.tombstoneBytes ?? 0) : 0
    return { segment, baseOffset, endOffset, sizeBytes, indexBytes, deadBytes, tombstoneBytes }
  }

  async #collect(log: PartitionLog, mark: Mark, rewriter: SegmentRewriter, floor: number) {
    const result = { cleanedTo: 0, bytesBefore: 0, bytesAfter: 0 }
    try {
      // A repair may have replaced a segment since the mark.
      const firstUnknown = log.segments.findIndex(segment => !mark.liveBytes.has(segment))
      const plan = this.#plan(log, log.segments.slice(0, firstUnknown), mark)
      for (const group of plan?.groups ?? []) {
        const segments = group.map(({ segment }) => segment)
        const sieve = new Sieve(mark.view, plan!.isFullPass ? Math.min(floor, mark.applied) : 0)
        const rewritten = await rewriter.rewrite(segments, (buffer, at) => sieve.keep(buffer, at))
        const liveBytes = segments.reduce((sum, segment) => sum + mark.liveBytes.get(segment)!, 0)
        const bytes = rewritten.sizeBytes - liveBytes
        this.#residues.set(rewritten, { bytes, tombstoneBytes: sieve.tombstoneBytes })
        result.cleanedTo = Math.max(result.cleanedTo, rewritten.endOffset!)
        result.bytesBefore += segments.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0)
        result.bytesAfter += rewritten.sizeBytes
      }
      log.spareBytes = Math.min(
        SPARE_BYTES,
        log.spareBytes + Math.max(0, result.bytesBefore - result.bytesAfter),
      )
      return result
    } catch (error) {
      return this.#rethrow(error)
    } finally {
      mark.view.release()
      this.#mark = undefined
    }
  }

  #plan(log: PartitionLog, segments: readonly Segment[], mark?: Mark): GarbagePlan<Weighed> | undefined {
    const weighed = segments.map(segment => this.weigh(segment, mark?.liveBytes.get(segment)))
    return planCollection(weighed, this.#limitsOf(log))
  }

  #isRollDue(log: PartitionLog): boolean {
    const { index, clock } = this.#options
    if (!log.active || !log.isUsable || log.replacing || index.applied < log.endOffset) return false
    const [active, limits] = [this.weigh(log.active), this.#limitsOf(log)]
    const isIdle = limits.isDiskFull || clock.mono() - this.#changedAt >= IDLE_MS
    return isIdle && active.deadBytes >= limits.segmentBytes * ROLL_SHARE && isWorthRewriting(active, limits)
  }

  #liveBytesOf({ baseOffset, endOffset = Infinity }: Segment): number {
    return this.#options.index.live.between(baseOffset, endOffset)
  }

  #limitsOf({ settings: { segmentBytes, indexBytesMax } }: PartitionLog) {
    return { segmentBytes, indexBytesMax, isDiskFull: this.#options.room.isFull() }
  }

  /** An index that was lost is no fault of the log, which the cleaner would give up on. */
  #rethrow(error: unknown): never {
    throw this.#isClosed ? new CleaningStoppedError('the index is closed') : error
  }
}

/** Takes the dead records out of batches. */
class Sieve {
  /** The size of the tombstones that were kept. */
  tombstoneBytes = 0
  readonly #view: IndexView
  readonly #tombstonesFrom: number

  constructor(view: IndexView, tombstonesFrom: number) {
    this.#view = view
    this.#tombstonesFrom = tombstonesFrom
  }

  async keep(buffer: Buffer, at: number): Promise<Buffer | undefined> {
    const whole = buffer.subarray(at, at + batchBytesOf(buffer, at))
    if (isControl(buffer, at)) return whole
    const records = readRecords(buffer, at)
    const kept = []
    for (const record of records) {
      const { key, value, offset } = record
      if (key && !(value ? await this.#view.pointsAt(key, offset) : offset >= this.#tombstonesFrom)) continue
      kept.push(record)
      if (key && !value) this.tombstoneBytes += key.length + 8
    }
    if (kept.length === 0) return undefined
    return kept.length === records.length ? whole : withOnly(buffer, at, kept)
  }
}
