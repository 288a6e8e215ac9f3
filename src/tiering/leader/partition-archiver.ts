/**
 * The work of one leader on one partition's objects. Every change is a round of the same steps:
 *
 *     1. put pieces and the manifest ─► 2. the controller accepts it ─► 3. put its mark ─► 4. delete
 *
 * | After a crash or a failure | The next round, on any leader                          |
 * | in or after step 1         | uploads again. The sweep finds the orphans later       |
 * | in step 2                  | reads the tier record, which says who has won          |
 * | before or in step 3        | puts the mark. Until then, readers see the last version |
 * | in step 4                  | deletes the rest, which the manifest still names       |
 *
 * Invariants:
 * - A failure never deletes anything.
 * - Step 4 has a back-off of its own, so a store that refuses to delete still gets the uploads.
 * - Step 4 deletes an object one delay after a marked manifest has stopped needing it, at the earliest.
 * - A round stops at a mark or a notice that this cluster has not written: a copy of the cluster is at work.
 *   It then puts a hold, at which step 4 of the copy stops.
 * - The marks are listed again after step 3. So of two clusters that write one version at the same time, at
 *   least one notices, and keeps its records on its disks.
 * - A change of retention or compaction becomes a version, so that a restored cluster learns of it.
 * - An idle partition causes no request but listings, and keeps no manifest in memory.
 */
import { assert } from '../../base/assert.ts'
import { isObjectMissing } from '../../base/objects/object-store.ts'
import { Semaphore } from '../../base/semaphore.ts'
import type { TierRecord } from '../../cluster/metadata/tier-table.ts'
import type { Partition } from '../../cluster/partitions/partition.ts'
import type { PartitionTier } from '../../cluster/partitions/partition-tier.ts'
import type { Expirable } from '../../storage/log/retention.ts'
import { DeleteDelay } from '../format/delete-delay.ts'
import { isPage, joinSpans, type ManifestSpan, type RemoteManifest, spansOf } from '../format/manifest.ts'
import { ManifestBuilder } from '../format/manifest-builder.ts'
import { findForeignMark } from '../format/marks.ts'
import { HOLD_NAME, idOfManifest, idOfMark, newObjectId } from '../format/names.ts'
import type { RemotePartition } from '../format/remote-partition.ts'
import { retentionConfigsOf } from '../format/retention-configs.ts'
import { deleteDropped, sweepOrphans } from '../format/sweep.ts'
import { bytesFrom, copyLagLimit, uploadPiece } from '../format/upload.ts'
import { ownHistory } from './own-history.ts'
import type { BatchProposal } from './round-slots.ts'
import type { TierContext } from './tier-context.ts'
import { originOf, tierRecordOf } from './tier-record-of.ts'
import { findRetentionStart } from './total-retention.ts'

const DAY_MS = 86_400_000
/** A backlog becomes several versions, so that the disk is freed early, and other partitions get a turn. */
const PIECES_PER_ROUND = 8
const DELETES_PER_ROUND = 200
/** An idle partition looks for a rival twice in each delay, within these bounds. */
const WATCH_MS_MIN = 300_000
const WATCH_MS_MAX = 3_600_000
const ADOPT = 'If that cluster is permanently gone, run: loggerhead remote adopt'

/** The facts of the manifest that a leader keeps between its rounds. */
interface Summary {
  readonly id: string
  readonly startOffset: number
  readonly retention: RemoteManifest['retention']
  /** The oldest piece, and all others as one. Empty without pieces. */
  readonly parts: readonly Expirable[]
  /** Number of its dropped objects that are deleted, and the name of the next one. */
  deleted: number
  nextDropped: string | undefined
}

/** Step 1 of a round: puts pieces, and changes the draft. */
export type EditManifest = (draft: ManifestBuilder) => Promise<void>

/** The back-off of step 4. */
export interface DeletionBackoff {
  isResting(): boolean
  /** Runs the work unless it rests, and reports a failure. It never rejects. */
  attempt(work: () => Promise<void>): Promise<void>
}

export class PartitionArchiver {
  readonly #context: TierContext
  readonly #partition: Partition
  readonly #tier: PartitionTier
  readonly #archive: RemotePartition
  readonly #deletions: DeletionBackoff
  readonly #oneAtATime = new Semaphore(1)
  readonly #dropped: DeleteDelay
  readonly #orphans: DeleteDelay
  #summary: Summary | undefined
  /** When the marks were last listed, and whether they had a hold. */
  #watched = { at: 0, isHeld: false }
  /** Since when decided records wait for their upload, on the monotonic clock. */
  #waitingSince: number | undefined
  #isFirstLook = true
  #counted = { from: -1, end: -1, bytes: 0 }
  #sweepAt: number
  /** True if orphans have a later version than the manifest, so that only a new version frees them. */
  #needsVersion = false

  constructor(
    context: TierContext,
    partition: Partition,
    archive: RemotePartition,
    deletions: DeletionBackoff,
  ) {
    this.#context = context
    this.#partition = partition
    this.#tier = partition.tier!
    this.#archive = archive
    this.#deletions = deletions
    this.#dropped = new DeleteDelay(context.clock, () => context.settings.deleteDelayMs)
    this.#orphans = new DeleteDelay(context.clock, () => context.settings.deleteDelayMs)
    this.#sweepAt = this.#soon()
  }

  /** The decided records that wait for their upload: their bytes at the last look, and their time. */
  get lag(): { bytes: number; ms: number } {
    if (this.#waitingSince === undefined) return { bytes: 0, ms: 0 }
    return { bytes: this.#counted.bytes, ms: this.#context.clock.mono() - this.#waitingSince }
  }

  /** Applies total retention, and returns whether a round has work. It sends no request to the store. */
  async look(): Promise<boolean> {
    const { clock, settings } = this.#context
    const tier = this.#tier
    await tier.catchUp()
    const { record } = tier
    const summary = this.#summary?.id === record.manifest ? this.#summary : undefined
    await this.#expire(record, summary?.parts ?? [record])
    const hasUploads = (await this.#uploadLimit(tier.uploadStart)) > tier.uploadStart
    const mayDelete = !this.#deletions.isResting()
    const isSweepDue = mayDelete && (clock.mono() >= this.#sweepAt || this.#watched.isHeld)
    if (hasUploads || this.#needsVersion || isSweepDue) return true
    if (!summary || tier.verifiedEnd === undefined) return record.manifest !== ''
    if (
      clock.mono() - this.#watched.at >=
      Math.max(Math.min(settings.deleteDelayMs / 2, WATCH_MS_MAX), WATCH_MS_MIN)
    )
      return true
    const hasStartMoved = summary.parts.length > 0 && tier.startOffset > summary.startOffset
    return (
      hasStartMoved ||
      this.#hasOtherRetention(summary) ||
      (mayDelete && summary.nextDropped !== undefined && this.#dropped.isOver(summary.nextDropped))
    )
  }

  /** Runs one round, which uploads unless it has another edit. If it rejects, the next one does the rest. */
  run(together: BatchProposal, edit: EditManifest = draft => this.#upload(draft)): Promise<void> {
    return this.#oneAtATime.run(() => this.#run(together, edit))
  }

  async #run(together: BatchProposal, edit: EditManifest): Promise<void> {
    await this.#tier.catchUp()
    const { record } = this.#tier
    const base = await this.#openBase(record)
    if (base) await this.#expire(record, await this.#partsOf(base))
    const { clock, random } = this.#context
    const remaining = base && { ...base, dropped: this.#trackDropped(base) }
    const draft = new ManifestBuilder(this.#archive, remaining, newObjectId(record.version + 1, random), () =>
      clock.wall(),
    )
    const sweepAt = this.#sweepAt
    this.#sweepAt = Math.min(sweepAt, this.#soon()) // a failure may leave orphans
    await draft.dropBelow(this.#tier.startOffset)
    await edit(draft)
    assert(!base || draft.fields.startOffset >= base.startOffset, 'a round brings no deleted record back')
    assert(!base || draft.fields.endOffset >= base.endOffset, 'a round never moves the end back')
    const isNew =
      draft.isChanged ||
      this.#needsVersion ||
      (base && (this.#hasOtherRetention(base) || this.#hasUnstoredWait(base)))
    const manifest = isNew ? await this.#commit(draft, record, together) : base
    this.#sweepAt = sweepAt
    if (manifest) await this.#summarize(manifest)
    await this.#deletions.attempt(() => this.#cleanUp(manifest))
  }

  /** Returns the manifest of a record, after making sure that it has the newest mark. */
  async #openBase(record: TierRecord): Promise<RemoteManifest | undefined> {
    const archive = this.#archive
    const isMarked = await this.#requireNoRival(record)
    if (record.manifest === '') return undefined
    if (!isMarked) archive.forgetManifest(record.manifest)
    try {
      const manifest = await archive.manifest(record.manifest)
      if (!isMarked) await this.#mark(record)
      this.#tier.verifiedEnd = record.endOffset
      return manifest
    } catch (error) {
      if (!isObjectMissing(error)) throw error
      this.#tier.verifiedEnd = undefined
      if (record.startOffset < record.endOffset) throw error
      this.#needsVersion = true // all its records have expired, so the partition can begin afresh
      return undefined
    }
  }

  /** Step 3. */
  async #mark(record: TierRecord): Promise<void> {
    await this.#archive.putMark(record.manifest)
    await this.#requireNoRival(record)
  }

  /** Throws if another cluster has written or deleted here. Returns whether the record has its mark. */
  async #requireNoRival(record: TierRecord): Promise<boolean> {
    const { cluster, clock } = this.#context
    const { topicId, index } = this.#partition
    if (this.#tier.record.version !== record.version) throw new SupersededError()
    const own = ownHistory(cluster.metadata.tiers, topicId, index)
    const { ids, purged, isHeld, rival } = await findForeignMark(this.#archive, own)
    this.#watched = { at: clock.mono(), isHeld }
    if (!rival && !purged.includes(record.manifest)) return ids.includes(record.manifest)
    this.#tier.verifiedEnd = undefined
    await this.#tier.refresh()
    if (this.#tier.record.version !== record.version) throw new SupersededError()
    if (!isHeld && record.manifest !== '') await this.#archive.put(HOLD_NAME, [])
    const deed = rival ? `written version ${rival} of` : 'deleted'
    throw new Error(
      `uploads are paused, because another cluster has ${deed} this partition in the bucket. ${ADOPT}`,
    )
  }

  async #expire(record: TierRecord, parts: readonly Expirable[]): Promise<void> {
    // A copy has the retention of its backup, and an adoption would not bring back what that has deleted.
    if (this.#context.cluster.tierRecords.awaitsAdoption) return
    const { log } = this.#partition
    const to = await findRetentionStart(log, record, parts, this.#context.time.ageOf)
    const from = this.#tier.startOffset
    if (to <= from || !this.#partition.replica.isServing) return
    await this.#tier.moveStart(to)
    const fields = { event: 'retention', partition: log.folder, from, to }
    this.#context.logger.info(fields, `${log.folder} now starts at offset ${to}`)
  }

  /** Returns the pages and pieces of a manifest, with the pieces of the first page that is not deleted. */
  async #partsOf(manifest: RemoteManifest): Promise<ManifestSpan[]> {
    const spans = spansOf(manifest)
    const slot = spans.findIndex(({ endOffset }) => endOffset > this.#tier.startOffset)
    const first = spans[slot]
    return first && isPage(first) ? spans.toSpliced(slot, 1, ...(await this.#archive.page(first))) : spans
  }

  /** Returns the offset up to which the next piece may reach. It is `from` if no piece is due. */
  async #uploadLimit(from: number): Promise<number> {
    const { clock, settings, time } = this.#context
    const { log, lastStableOffset } = this.#partition
    const end = Math.min(lastStableOffset, await copyLagLimit(log, from, time.ageOf))
    const isFirstLook = this.#isFirstLook
    this.#isFirstLook = false
    if (from >= end || !log.active || log.settings.tier?.isCopyDisabled !== false) {
      if (from === this.#tier.uploadStart) this.#waitingSince = undefined
      return from
    }
    if (this.#waitingSince === undefined) {
      // The records may have waited under an earlier leader already.
      const { timestamp } = isFirstLook ? await log.active.largestTimestamp() : { timestamp: -1 }
      this.#waitingSince = clock.mono() - (timestamp < 0 ? 0 : Math.max(0, clock.wall() - timestamp))
    }
    if (this.#counted.from !== from || this.#counted.end !== log.endOffset)
      this.#counted = { from, end: log.endOffset, bytes: await bytesFrom(log, from) }
    const isLate = clock.mono() - this.#waitingSince >= settings.uploadIntervalMs
    if (isLate || this.#counted.bytes >= settings.pieceBytes) return end
    return Math.max(from, Math.min(end, log.active.baseOffset))
  }

  async #upload(draft: ManifestBuilder): Promise<void> {
    const { settings, turns, quota } = this.#context
    const { log, replica, lastStableOffset: roundEnd } = this.#partition
    // The local cleaner may have cleaned the replicas differently. Pieces from two of them could have a
    // value without its tombstone. So one version takes all that the topic had before it was tiered.
    const takesAll = log.settings.isCompacted && draft.spans.length === 0
    for (let count = 0; takesAll || count < PIECES_PER_ROUND; count++) {
      const startOffset = Math.max(draft.fields.startOffset, draft.fields.endOffset)
      const limit = Math.min(roundEnd, await this.#uploadLimit(startOffset))
      if (startOffset >= (takesAll && count > 0 ? roundEnd : limit)) return
      await quota.whenAllowed()
      const range = { startOffset, limit: takesAll ? roundEnd : limit, bytesMax: settings.pieceBytes }
      if (!replica.isServing) throw new SupersededError()
      if (!(await uploadPiece(draft, log, range, turns))) {
        if (takesAll && count > 0) throw new SupersededError()
        return
      }
      quota.record(draft.spans.at(-1)!.bytes)
    }
  }

  /** Steps 1 to 3. Throws if the controller has accepted another version. */
  async #commit(draft: ManifestBuilder, base: TierRecord, together: BatchProposal): Promise<RemoteManifest> {
    const manifest = await draft.write(originOf(this.#context.cluster, this.#partition))
    const { id, endOffset } = manifest
    const { log } = this.#partition
    const record = tierRecordOf(manifest, base.version + 1)
    // An adoption may have given the record another epoch than that of its manifest.
    const epoch = endOffset === base.endOffset ? base.epoch : record.epoch
    await together(() => this.#tier.propose(base, { ...record, epoch }))
    if (this.#tier.record.manifest !== id) throw new SupersededError()
    this.#needsVersion = false
    const isBacklogGone =
      this.#counted.from === endOffset && this.#counted.bytes < this.#context.settings.pieceBytes
    if (endOffset > base.endOffset && (isBacklogGone || endOffset >= log.committedEnd))
      this.#waitingSince = undefined
    await this.#mark(this.#tier.record)
    this.#tier.verifiedEnd = endOffset
    return manifest
  }

  /** Step 4. `manifest` is accepted and marked. */
  async #cleanUp(manifest: RemoteManifest | undefined): Promise<void> {
    const { clock, settings } = this.#context
    if (this.#watched.isHeld)
      throw new Error(
        `deletion from the bucket is paused, because another cluster also needs this partition. ${ADOPT}`,
      )
    if (manifest) await this.#deleteDropped(manifest)
    if (clock.mono() < this.#sweepAt) return
    const { hasLater, hasWaiting } = await sweepOrphans(this.#archive, manifest, this.#orphans)
    this.#needsVersion = hasLater
    if (!hasLater)
      this.#sweepAt = clock.mono() + Math.min(hasWaiting ? settings.deleteDelayMs : DAY_MS, DAY_MS)
  }

  async #deleteDropped({ id, dropped }: RemoteManifest): Promise<void> {
    const summary = this.#summary
    assert(summary?.id === id, 'the deletions are counted for this manifest')
    for (const one of dropped.slice(summary.deleted, summary.deleted + DELETES_PER_ROUND)) {
      if (!this.#dropped.isOver(one.name)) break
      await deleteDropped(this.#archive, one)
      summary.nextDropped = dropped[++summary.deleted]?.name
      if (one.takesPieces) break
    }
  }

  async #summarize(manifest: RemoteManifest): Promise<void> {
    const { id, startOffset, retention } = manifest
    const [next] = this.#trackDropped(manifest)
    const deleted = this.#deletedOf(manifest)
    const [oldest, ...others] = await this.#partsOf(manifest)
    const parts = oldest ? [oldest, ...(others.length > 0 ? [joinSpans(others)] : [])] : []
    this.#summary = { id, startOffset, retention, parts, deleted, nextDropped: next?.name }
  }

  #hasOtherRetention({ retention }: Pick<RemoteManifest, 'retention'>): boolean {
    const inForce = retentionConfigsOf(this.#partition.log.settings)
    return retention.length === 0 || retention.some(({ name, value }) => inForce[name] !== value)
  }

  #deletedOf({ id }: RemoteManifest): number {
    return this.#summary?.id === id ? this.#summary.deleted : 0
  }

  /** Counts the wait of the dropped objects of a marked manifest. Returns those that are not deleted yet. */
  #trackDropped(manifest: RemoteManifest): RemoteManifest['dropped'] {
    const remaining = manifest.dropped.slice(this.#deletedOf(manifest))
    this.#dropped.track(remaining)
    return remaining.map(one => ({ ...one, waitedMs: this.#dropped.waitedMs(one.name) }))
  }

  /**
   * Returns whether an idle partition should write a version only to store how long its records have waited.
   * Otherwise a delay of days would never end where the leader changes daily.
   */
  #hasUnstoredWait(manifest: RemoteManifest): boolean {
    return manifest.dropped
      .slice(this.#deletedOf(manifest))
      .some(
        ({ name, waitedMs }) =>
          !(idOfMark(name) ?? idOfManifest(name)) &&
          !this.#dropped.isOver(name) &&
          this.#dropped.waitedMs(name) - waitedMs >= WATCH_MS_MAX,
      )
  }

  /** Returns a time in the second half of a delay from now, so that the sweeps of all partitions spread. */
  #soon(): number {
    const { clock, random, settings } = this.#context
    const halfMs = Math.ceil(Math.min(settings.deleteDelayMs, DAY_MS) / 2)
    return clock.mono() + halfMs + random.below(halfMs + 1)
  }
}

/** Thrown if the tier record has got another version during a round. The next round plans again. */
export class SupersededError extends Error {
  override name = 'SupersededError'
}
