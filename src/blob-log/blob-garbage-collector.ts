/**
 * Frees the space of dead records in one replica of a blob log. It works in the cleaner's turns, and
 * `garbage-plan` chooses the segments. A record lives if a snapshot of the index points at it. Rewriting
 * keeps all offsets, so it changes no pointer.
 *
 * A segment with deleted data is rewritten even if that frees little, when the `ErasureSchedule` allows it.
 * Other dead records, and tombstones, wait for a `BlobSweep`.
 *
 * Invariants:
 * - The snapshot is synced. So after a crash, the index points at no removed record either.
 * - No view that is older than the snapshot is open.
 * - A tombstone goes only after all earlier dead records, and only if every replica has it.
 * - A damaged segment is left to the repair from other replicas. Without those, it is salvaged as soon as all
 *   its live records can be read. The bytes that go may have been tombstones, so this needs a full pass.
 */

import type { Clock, Timer } from '../base/clock.ts'
import type { SchedulingGroup } from '../base/scheduling/scheduling-group.ts'
import type { Partition } from '../cluster/partitions/partition.ts'
import { KafkaError } from '../protocol/errors.ts'
import { readRecords } from '../protocol/record.ts'
import { batchBytesOf, isControl, recordCountOf } from '../protocol/record-batch.ts'
import type { CollectGarbage, LogCleaner, LogCollector } from '../storage/directory/log-cleaner.ts'
import { retainRecords } from '../storage/log/compaction/cleaner-batch.ts'
import type { CleaningResult } from '../storage/log/compaction/cleaner-run.ts'
import { closeForRewrite, ErasureSchedule } from '../storage/log/compaction/erasure-schedule.ts'
import {
  CleaningStoppedError,
  NoRoomError,
  type SegmentRewrite,
  SegmentRewriter,
} from '../storage/log/compaction/segment-rewriter.ts'
import { isStorageDamage } from '../storage/log/damaged-segments.ts'
import type { LogSegment } from '../storage/log/log-segment.ts'
import type { PartitionLog } from '../storage/log/partition-log.ts'
import { findSegmentAt } from '../storage/log/segment-search.ts'
import { type BlobIndex, type IndexView, liveBytesOf } from './blob-index.ts'
import { BlobSweep, type SweepStep } from './blob-sweep.ts'
import type { BlobDiskSpace } from './command-runner.ts'
import { type GarbagePlan, isWorthRewriting, planCollection } from './garbage-plan.ts'
import type { LiveBytes } from './live-bytes.ts'
import type { OpenViews } from './open-views.ts'

/**
 * Size of the records that a full disk still takes. Only tombstones can free it, if another program has
 * filled it.
 */
const SPARE_BYTES = 16 << 20
/** Records that add this many live bytes are no deletions. */
const DATA_BYTES_MIN = 4_096
const LOOK_MS = 1_000
/** The active segment rolls if it is half dead, by at least this share of a full one, and idle this long. */
const ROLL_SHARE = 1 / 256
const IDLE_MS = 10_000
/** Longer than the time between two requests of a follower that waits for a smaller log. */
const SHRINK_MS = 15_000

export interface BlobGarbageCollectorOptions {
  readonly partition: Partition
  readonly index: BlobIndex
  readonly views: OpenViews
  readonly room: BlobDiskSpace
  readonly cleaner: Pick<LogCleaner, 'collectors' | 'wake'>
  readonly clock: Clock
  readonly backgroundWork: SchedulingGroup
}

/** The index at one moment, which waits until the older views have ended. */
interface Mark {
  readonly view: IndexView
  readonly applied: number
  readonly lastView: number
  readonly live: LiveBytes
  /** The segments that were sealed and applied at that moment. */
  readonly sealed: ReadonlySet<LogSegment>
}

/** One turn of the cleaner. */
interface Round extends Mark {
  readonly log: PartitionLog
  readonly rewriter: SegmentRewriter
  readonly result: CleaningResult
}

/** The things that a rewrite has learned about its segment. */
interface Residue {
  /** The bytes beyond the live records: headers of batches, and tombstones. */
  readonly bytes: number
  readonly tombstoneBytes: number
  /** The pieces of a split share a counter of `LiveBytes`: its start, and this segment's part of it. */
  readonly countedFrom: number
  readonly liveShare: number
}

/** Lets a piece look wholly dead, so that a rewrite weighs it. */
const UNWEIGHED: Residue = { bytes: 0, tombstoneBytes: 0, countedFrom: Infinity, liveShare: 0 }

/** The work of a turn that does not depend on how much space it frees. */
interface Erasures {
  readonly erasable: LogSegment | undefined
  readonly step: SweepStep | undefined
}

type Weighed = ReturnType<BlobGarbageCollector['weigh']>

export class BlobGarbageCollector implements LogCollector {
  readonly #options: BlobGarbageCollectorOptions
  readonly #residues = new WeakMap<LogSegment, Residue>()
  /** For a damaged segment, a live record that cannot be read. */
  readonly #unreadable = new WeakMap<LogSegment, { key: Buffer; offset: number }>()
  /** For a segment that may have dead data, the offset of the newest record that has caused this. */
  readonly #deaths = new WeakMap<LogSegment, number>()
  readonly #erasures = new ErasureSchedule()
  readonly #sweep: BlobSweep
  /** A long sweep must not hold up the erasure of data. */
  readonly #sweepRests = new ErasureSchedule()
  #mark: Mark | undefined
  #collecting: Promise<unknown> | undefined
  #timer: Timer | undefined
  #changedAt: number
  #shrinksUntil = Number.NEGATIVE_INFINITY
  #isSpareWithheld = false
  #isClosed = false

  constructor(options: BlobGarbageCollectorOptions) {
    this.#options = options
    this.#changedAt = options.clock.mono()
    this.#sweep = new BlobSweep(this.#changedAt)
    options.cleaner.collectors.set(options.partition.log.folder, this)
    this.#renewSpare()
    const { partition, index } = options
    // The index does not remember what was deleted before it was opened.
    for (const segment of partition.log.segments) if (segment.sizeBytes > 0) this.#deaths.set(segment, -1)
    index.onDeath = (offset, cause, isData) => {
      const segment = findSegmentAt(partition.log.segments, offset)
      if (segment) this.#sweep.recordDeath(segment, cause)
      if (segment && isData) this.#deaths.set(segment, cause)
    }
  }

  shrink(): void {
    this.#shrinksUntil = this.#options.clock.mono() + SHRINK_MS
    this.#lookSoon()
  }

  /** Called when records were applied. The cleaner need not wait for its next round if they free much. */
  recordChange(addedBytes: number): void {
    const { clock, partition, room } = this.#options
    this.#changedAt = clock.mono()
    this.#lookSoon()
    if (addedBytes < DATA_BYTES_MIN || partition.replica.isLeader) return
    room.recordWritten(addedBytes)
    if (!room.isFull() || this.#isNeededToCommit()) return
    // More data would take the last bytes of the disk, without which not even this replica can be removed.
    partition.log.spareBytes = 0
    this.#isSpareWithheld = true
  }

  #isNeededToCommit(): boolean {
    const { partition, room } = this.#options
    const { isLeader, voters, id } = partition.replica
    if (isLeader || !voters.members.includes(id)) return isLeader
    return voters.members.length < 3 || (room.hasFullPeer() && !room.isAmongFullest())
  }

  /** Lets the log take deletions. Only a replica that must confirm them gets the last bytes of a disk. */
  #renewSpare(): void {
    const { partition, room } = this.#options
    this.#isSpareWithheld = room.isFull() && !this.#isNeededToCommit()
    partition.log.spareBytes = this.#isSpareWithheld ? Math.min(SPARE_BYTES, room.spareBytes()) : SPARE_BYTES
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

  async prepare(log: PartitionLog, untouchableFrom: number): Promise<CollectGarbage | undefined> {
    const { partition, index, views, room, clock } = this.#options
    if (log !== partition.log) return undefined
    const isWanted = this.#isSpareWithheld && (room.hasFullPeer() || this.#isNeededToCommit())
    if (!room.isFull() || isWanted) this.#renewSpare()
    if (this.#isRollDue(log)) {
      await log.rollEarly()
      this.#lookSoon()
    }
    const erasable = await this.#findErasable(log)
    const now = clock.mono()
    const step =
      room.isFull() || this.#sweepRests.isResting(now)
        ? undefined
        : await this.#sweep.findStep(log, index.applied, now)
    const end = Math.min(untouchableFrom, index.applied)
    const sealed = log.segments.filter(({ endOffset = Infinity }) => endOffset <= end)
    const isDue =
      this.#plan(log, sealed) ??
      sealed.find(one => one === erasable || one === step?.segment) ??
      (await this.#findSalvageable(log, sealed))
    if (this.#isClosed) return undefined
    if (!this.#mark && isDue) {
      const moment = { applied: index.applied, lastView: views.lastId, live: index.live.copy() }
      this.#mark = { ...moment, view: index.snapshot(), sealed: new Set(sealed) }
    }
    const mark = this.#mark
    if (!mark) return undefined
    if (!views.endUpTo(mark.lastView, room.isFull())) return void this.#lookSoon()
    await index.sync().catch(error => this.#rethrow(error))
    return (environment, options) => {
      // With the cleaner's rests, garbage would grow faster than it goes while clients overwrite objects.
      const pause = () => this.#options.backgroundWork.pause()
      const isStopped = () => this.#isClosed || options.isStopped()
      const rewriter = new SegmentRewriter(log, environment, { ...options, isStopped, pause })
      const result = { cleanedTo: 0, bytesBefore: 0, bytesAfter: 0 }
      const collecting = this.#collect(
        { ...mark, log, rewriter, result },
        Math.min(options.floor, mark.applied),
        { erasable, step },
      )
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

  weigh(segment: LogSegment, live = this.#options.index.live) {
    const { baseOffset, endOffset, sizeBytes, indexBytes } = segment
    const residue = this.#residues.get(segment)
    const counted = live.between(residue?.countedFrom ?? baseOffset, endOffset ?? Infinity)
    const liveBytes = Math.round(counted * (residue?.liveShare ?? 1))
    const deadBytes = Math.max(0, sizeBytes - liveBytes - (residue?.bytes ?? 0))
    // Tombstones that a replica still lacks must not call for one full pass after another.
    const isHeldByAll = (endOffset ?? Infinity) <= this.#options.partition.replica.heldByAllEnd
    const tombstoneBytes = isHeldByAll ? (residue?.tombstoneBytes ?? 0) : 0
    const isDamaged = this.#options.partition.log.damagedSegments.has(segment)
    return { segment, baseOffset, endOffset, sizeBytes, indexBytes, deadBytes, tombstoneBytes, isDamaged }
  }

  /** `floor` is the offset below which a full pass drops tombstones. */
  async #collect(round: Round, floor: number, { erasable, step }: Erasures): Promise<CleaningResult> {
    const { log, result } = round
    try {
      // A repair may have replaced a segment since the mark.
      const firstUnknown = log.segments.findIndex(segment => !round.sealed.has(segment))
      const known = log.segments.slice(0, firstUnknown)
      const plan = this.#plan(log, known, round.live)
      for (const group of plan?.groups ?? []) {
        const segments = group.map(({ segment }) => segment)
        await this.#rewriteInRoom(round, segments, plan!.isFullPass ? floor : 0)
      }
      const isLeft = (segment: LogSegment) => known.includes(segment) && !segment.isDeleted
      if (step && isLeft(step.segment) && round.applied >= step.endOffset)
        await this.#sweepOn(round, step, floor)
      if (erasable && isLeft(erasable)) await this.#erase(round, erasable)
      const damaged = await this.#findSalvageable(log, known)
      if (damaged) await this.#salvage(round, damaged, floor)
      log.spareBytes = Math.min(
        SPARE_BYTES,
        log.spareBytes + Math.max(0, result.bytesBefore - result.bytesAfter),
      )
      return result
    } catch (error) {
      return this.#rethrow(error)
    } finally {
      round.view.release()
      this.#mark = undefined
    }
  }

  /** Returns the segment whose dead data is due for erasure. If it is the active one, this closes it. */
  async #findErasable(log: PartitionLog): Promise<LogSegment | undefined> {
    const suspects = log.segments.filter(one => this.#deaths.has(one) && !log.damagedSegments.has(one))
    const due = this.#erasures.findDue(suspects, this.#options.clock.mono())
    if (due && log.isUsable) await closeForRewrite(log, due)
    return due
  }

  async #erase(round: Round, segment: LogSegment): Promise<void> {
    const { rewriter, view, result } = round
    const { bytesAfter } = result
    try {
      let hasDeadData = false
      for await (const { buffer, at } of rewriter.batchesOf(segment)) {
        hasDeadData = await view.hasDeadData(buffer, at)
        if (hasDeadData) break
      }
      if (hasDeadData) await this.#rewriteInRoom(round, [segment], 0)
      else if (this.#deaths.get(segment)! < round.applied) this.#deaths.delete(segment)
    } finally {
      this.#erasures.recordTurn(segment, result.bytesAfter - bytesAfter, this.#options.clock.mono())
    }
  }

  async #sweepOn(round: Round, step: SweepStep, floor: number): Promise<void> {
    const { rewriter, view, result } = round
    const { segment } = step
    const { bytesAfter } = result
    const tombstonesFrom = Math.min(floor, step.endOffset)
    const sieve = new Sieve(view, tombstonesFrom)
    try {
      let hasGarbage = false
      for await (const { buffer, at } of rewriter.batchesOf(segment)) {
        const kept = await sieve.keep(buffer, at)
        hasGarbage = (kept ? recordCountOf(kept, 0) : 0) < recordCountOf(buffer, at)
        if (hasGarbage) break
      }
      if (hasGarbage) await this.#rewriteInRoom(round, [segment], tombstonesFrom)
      this.#sweep.finishStep(step, hasGarbage || sieve.tombstoneBytes > 0 ? undefined : round.applied)
    } finally {
      this.#sweepRests.recordTurn(segment, result.bytesAfter - bytesAfter, this.#options.clock.mono())
    }
  }

  /** Lets a new segment take over the deaths from an offset on, whose data it may still have. */
  #inheritDeaths(heir: LogSegment, old: readonly LogSegment[], from: number): void {
    const newest = Math.max(...[heir, ...old].map(segment => this.#deaths.get(segment) ?? -Infinity))
    if (newest >= from) this.#deaths.set(heir, newest)
  }

  /** Rewrites a group as a whole, or piece by piece if the disk lacks the room for that. */
  async #rewriteInRoom(round: Round, group: readonly LogSegment[], tombstonesFrom: number): Promise<void> {
    const { rewriter } = round
    try {
      return await this.#rewrite(round, group, tombstonesFrom, { bytesMax: await rewriter.room() })
    } catch (error) {
      if (!(error instanceof NoRoomError)) throw error
    }
    for (const segment of group) {
      const pieces = await rewriter.split(segment)
      for (const piece of pieces) this.#inheritDeaths(piece, [segment], -1)
      for (const piece of pieces) await this.#rewrite(round, [piece], tombstonesFrom)
    }
  }

  async #rewrite(
    round: Round,
    group: readonly LogSegment[],
    tombstonesFrom: number,
    how?: Omit<SegmentRewrite, 'keep'>,
  ) {
    const { log, rewriter, live, result } = round
    const sieve = new Sieve(round.view, tombstonesFrom)
    const rewritten = await rewriter.rewrite(group, { ...how, keep: (buffer, at) => sieve.keep(buffer, at) })
    this.#inheritDeaths(rewritten, group, round.applied)
    const { liveBytes, tombstoneBytes, firstLive } = sieve
    const countedFrom = firstLive === undefined ? rewritten.baseOffset : live.startOf(firstLive)
    // A counter can lag behind the snapshot. The segment must not look dead because of that.
    const counted = live.between(countedFrom, rewritten.endOffset!)
    const liveShare = counted > 0 ? liveBytes / counted : 0
    const bytes = rewritten.sizeBytes - (counted > 0 ? liveBytes : 0)
    this.#residues.set(rewritten, { bytes, tombstoneBytes, countedFrom, liveShare })
    // After a restart, the first piece of a split seems to have the live bytes of all.
    const head = findSegmentAt(log.segments, countedFrom)
    if (head && !this.#residues.has(head)) this.#residues.set(head, UNWEIGHED)
    result.cleanedTo = Math.max(result.cleanedTo, rewritten.endOffset!)
    result.bytesBefore += group.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0)
    result.bytesAfter += rewritten.sizeBytes
  }

  /** Returns the first damaged segment, unless a peer may repair it, or it is known to be needed. */
  async #findSalvageable(log: PartitionLog, sealed: readonly LogSegment[]): Promise<LogSegment | undefined> {
    const { partition, index } = this.#options
    const damaged = sealed.find(segment => log.damagedSegments.has(segment) && !segment.isDeleted)
    if (!damaged || partition.replica.isReplicated) return undefined
    const record = this.#unreadable.get(damaged)
    if (!record) return damaged
    const isLive = await index.current
      .pointsAt(record.key, record.offset)
      .catch(error => this.#rethrow(error))
    return isLive ? undefined : damaged
  }

  /** Replaces a damaged segment with its live records, if all of them can be read. */
  async #salvage(round: Round, damaged: LogSegment, floor: number): Promise<void> {
    const { log, view, rewriter } = round
    const { sizeBytes, deadBytes } = this.weigh(damaged, round.live)
    // A damaged segment cannot be split.
    if (damaged.endOffset! > floor || sizeBytes - deadBytes > (await rewriter.room()))
      throw new NoRoomError(`${damaged.path} cannot be salvaged yet`)
    const offsets: number[] = []
    for await (const record of view.recordsBetween(damaged.baseOffset, damaged.endOffset!)) {
      try {
        await Array.fromAsync(rewriter.batchesAt([record.offset]))
      } catch (error) {
        if (!isStorageDamage(error instanceof KafkaError ? error.cause : error)) throw error
        return void this.#unreadable.set(damaged, record)
      }
      offsets.push(record.offset)
    }
    for (const segment of log.segments.slice(0, log.segments.indexOf(damaged)))
      await this.#rewriteInRoom(round, [segment], floor)
    await this.#rewrite(round, [damaged], floor, {
      batches: rewriter.batchesAt(Float64Array.from(offsets).sort()),
    })
  }

  #plan(
    log: PartitionLog,
    segments: readonly LogSegment[],
    live?: LiveBytes,
  ): GarbagePlan<Weighed> | undefined {
    const weighed = segments.map(segment => this.weigh(segment, live))
    return planCollection(weighed, this.#limitsOf(log))
  }

  #isRollDue(log: PartitionLog): boolean {
    const { index, clock, partition } = this.#options
    if (!log.active || !log.isUsable || log.replacing || index.applied < log.endOffset) return false
    const [active, limits] = [this.weigh(log.active), this.#limitsOf(log)]
    if (active.isDamaged) return active.sizeBytes > 0 && !partition.replica.isReplicated
    const isIdle = limits.freeBytes === 0 || limits.hasFullPeer || clock.mono() - this.#changedAt >= IDLE_MS
    return isIdle && active.deadBytes >= limits.segmentBytes * ROLL_SHARE && isWorthRewriting(active, limits)
  }

  #limitsOf({ sizeBytes, settings: { segmentBytes, indexBytesMax } }: PartitionLog) {
    const { room, index, clock } = this.#options
    return {
      segmentBytes,
      indexBytesMax,
      freeBytes: room.freeBytes(),
      hasFullPeer: room.hasFullPeer(),
      mustShrink: clock.mono() < this.#shrinksUntil,
      garbageBytes: sizeBytes - index.live.total,
    }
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
  /** The size of the live records, and the offset of the first one. */
  liveBytes = 0
  firstLive: number | undefined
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
      if (!key || !value) continue
      this.liveBytes += liveBytesOf(key, value)
      this.firstLive ??= offset
    }
    if (kept.length === 0) return undefined
    return kept.length === records.length ? whole : retainRecords(buffer, at, kept)
  }
}
