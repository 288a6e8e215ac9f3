/**
 * Lets a leader continue the history that another cluster has written to its prefix: the original of a
 * backup, a clone, or this cluster before it lost metadata. What the other one has deleted since they parted
 * returns, if its delay is not over.
 *
 *     the bucket   ├──── common ────┼── written by the original ──┤
 *     the log           ├─ common ──┼──────── skipped by the restore ────────┼── written since ──┤
 *
 * Invariants:
 * - The operator has said that the other cluster is gone.
 * - It ends with a new version. If the other cluster runs again after all, it stops at that mark, and so do
 *   its pending deletions.
 * - It deletes no records. Those that it gives up become orphans, and wait for the delay.
 * - If records of either side would be lost, it refuses and names them, unless it is forced.
 * - Not even force passes settings that would delete more than the original's: they can be changed.
 * - Until then, consumers wait before the skipped offsets (`PartitionTier.heldAt`).
 * - In the bucket's offsets, a transaction ends as it did in the original.
 */
import type { Clock } from '../../base/clock.ts'
import { CorruptionError } from '../../base/disk.ts'
import { isObjectMissing } from '../../base/objects/object-store.ts'
import type { TierRecord } from '../../cluster/metadata/tier-table.ts'
import { JUMP_OFFSETS_MIN } from '../../cluster/partitions/offset-jump.ts'
import type { Partition } from '../../cluster/partitions/partition.ts'
import { KafkaError } from '../../protocol/errors.ts'
import * as batch from '../../protocol/record-batch.ts'
import type { PartitionLog } from '../../storage/log/partition-log.ts'
import { newestManifest } from '../format/catalog.ts'
import { compactedBy, type RemoteManifest } from '../format/manifest.ts'
import { ManifestBuilder } from '../format/manifest-builder.ts'
import { findForeignMark } from '../format/marks.ts'
import { HOLD_NAME, newObjectId, pieceName, purgeNoticeName, versionOfId } from '../format/names.ts'
import type { RemotePartition } from '../format/remote-partition.ts'
import { type UndeleteResult, undelete } from '../format/undelete.ts'
import { buildLostMarker } from './lost-marker.ts'
import { requireRetention } from './older-settings.ts'
import { ownHistory } from './own-history.ts'
import { intactFrom } from './successor-manifest.ts'
import type { TierContext } from './tier-context.ts'
import { originOf, tierRecordOf } from './tier-record-of.ts'

export interface AdoptionOptions {
  /** Whether to go on although records are lost. */
  readonly isForced: boolean
  /** Whether the records that the other cluster has uploaded are given up, and not taken over. */
  readonly discards: boolean
}

interface Adoption {
  /** The history that goes on. Undefined if it begins again. */
  readonly manifest: RemoteManifest | undefined
  /** The start and the epoch of the new tier record. */
  readonly startOffset: number
  readonly epoch: number
  /** The records that would be lost, and what else the operator is told, as sentences. */
  readonly losses: readonly string[]
  readonly outcome: readonly string[]
}

const NOTHING_NEWER = 'the bucket has nothing newer'
const UNKNOWN_RETENTION =
  "an earlier version did not store the retention settings, so check this topic's retention now"

/** Returns the outcome in words. Throws POLICY_VIOLATION or INVALID_CONFIG if records would be lost. */
export async function adoptHistory(
  context: TierContext,
  partition: Partition,
  archive: RemotePartition,
  { isForced, discards }: AdoptionOptions,
): Promise<string> {
  const { cluster, clock, random } = context
  const { topicId, index } = partition
  const tier = partition.tier!
  await tier.refresh()
  await tier.catchUp()
  const { record: base } = tier
  const { rival, purged, isHeld } = await findForeignMark(
    archive,
    ownHistory(cluster.metadata.tiers, topicId, index),
  )
  if (!rival && !isHeld && base.manifest === '') {
    await admitConsumers(cluster, partition)
    return NOTHING_NEWER
  }
  const version = Math.max(base.version, versionOfId(rival ?? '')) + 1
  const id = newObjectId(version, random)
  const draftOn = (manifest?: RemoteManifest) =>
    new ManifestBuilder(archive, manifest, id, () => clock.wall())
  const { manifest, startOffset, epoch, losses, outcome } = await plan(context, partition, draftOn(), rival, {
    isForced,
    discards,
  })
  if (losses.length > 0 && !isForced) throw new KafkaError('POLICY_VIOLATION', losses.join('; '))
  // Java's consumer ignores metadata with a lower epoch than that of its last record.
  const lastEpoch = manifest?.epochs.at(-1)?.epoch ?? -1
  if (partition.leaderEpoch < lastEpoch) {
    partition.replica.raiseTerm(lastEpoch + 1)
    throw new KafkaError('NOT_LEADER_OR_FOLLOWER', 'the leader of the next term will continue the adoption')
  }
  const draft = draftOn(manifest)
  await draft.dropBelow(startOffset)
  const record = { ...tierRecordOf(await draft.write(originOf(cluster, partition)), version), epoch }
  const lowersStart = startOffset < base.startOffset && tier.startOffset === base.startOffset
  if (manifest && isBehind(base, rival) && !discards) await endTransactions(partition, manifest, clock)
  const isAdoption = rival !== undefined || !manifest
  await cluster.tierRecords.propose({
    topicId,
    index,
    baseVersion: base.version,
    record,
    lowersStart,
    isAdoption,
  })
  if (tier.record.manifest !== id)
    throw new KafkaError('NOT_LEADER_OR_FOLLOWER', 'the partition changed concurrently')
  await archive.putMark(id)
  for (const name of [HOLD_NAME, ...purged.map(purgeNoticeName)]) await archive.delete(name)
  await tier.catchUp()
  await admitConsumers(cluster, partition)
  const doubts = manifest?.retention.length === 0 ? [UNKNOWN_RETENTION] : []
  return [...outcome, ...doubts, ...losses.map(loss => `lost: ${loss}`)].join('; ')
}

/** If both have written the same version, the own one counts: its records may have left the disks already. */
function isBehind({ manifest }: TierRecord, rival = ''): boolean {
  return versionOfId(rival) > versionOfId(manifest)
}

/** `draft` writes the pieces that `undelete` may need. */
async function plan(
  { cluster, turns }: TierContext,
  partition: Partition,
  draft: ManifestBuilder,
  rival: string | undefined,
  { isForced, discards }: AdoptionOptions,
): Promise<Adoption> {
  const { archive } = draft
  const tier = partition.tier!
  const { manifest: own, startOffset, endOffset, epoch } = tier.record
  const id = isBehind(tier.record, rival) ? rival! : own
  const newest = id === '' ? undefined : await findManifest(archive, id)
  if (!newest && id !== '') return planFreshStart(partition, id)
  const isCopy = cluster.tierRecords.awaitsAdoption || id !== own
  if (newest && isCopy && !discards) requireRetention(cluster, partition, newest)
  const discarded = `the other cluster's uploads, up to its version ${rival}, are discarded`
  if (!newest || id === own) {
    const losses = rival && !discards ? [`only the bucket has the other cluster's version ${rival}`] : []
    return { manifest: newest, startOffset, epoch, losses, outcome: [rival ? discarded : NOTHING_NEWER] }
  }
  const options = { draft, turns, fromVersion: versionOfId(own) }
  if (discards) {
    const history = await undelete(archive, newest, { ...options, first: own, endOffset })
    const adoption = await planAdoption(partition, archive, history)
    const intact = intactFrom(history.manifest, tier)
    const compacted =
      intact > adoption.startOffset
        ? [`the other cluster has compacted ${rangeText(adoption.startOffset, intact)}`]
        : []
    return {
      ...adoption,
      losses: [...adoption.losses, ...compacted],
      outcome: [...adoption.outcome, discarded],
    }
  }
  const isWhole =
    newest.startOffset <= startOffset && (partition.log.settings.isCompacted || compactedBy(newest) === 0)
  const history = isWhole ? { manifest: newest, gaps: [] } : await undelete(archive, newest, options)
  if (!isForced) await requireComparable(partition, archive, history.manifest)
  await jumpPast(partition, history.manifest.endOffset)
  return planAdoption(partition, archive, history)
}

/**
 * Lets the consumers of a copy pass its jump without an adoption, if records wait for them, and the original
 * has uploaded nothing that they would miss. While no record waits, they lose nothing by staying.
 */
export async function admitIfComplete(
  { cluster }: TierContext,
  partition: Partition,
  archive: RemotePartition,
): Promise<void> {
  const { tier, log, lastStableOffset } = partition
  if (tier?.heldAt === undefined || !(await lastRecordsIn(log, lastStableOffset, log.committedEnd))) return
  const newest = await newestManifest(archive)
  // A store that lacks even the known history may be the wrong one.
  if (
    newest ? Math.max(newest.startOffset, newest.endOffset) <= lastStableOffset : tier.record.manifest === ''
  )
    await admitConsumers(cluster, partition)
}

async function admitConsumers({ gapRecorder }: TierContext['cluster'], partition: Partition): Promise<void> {
  await gapRecorder.record(partition)
  partition.tier!.isAdopting = false
}

/**
 * Throws if a plain copy has a batch that the bucket may have compacted. It could be the copy's own, since
 * both may use the same epoch. This precedes `jumpPast`, after which the copy looks like a restored backup.
 */
async function requireComparable(
  { log, tier }: Partition,
  archive: RemotePartition,
  manifest: RemoteManifest,
): Promise<void> {
  if (!log.settings.isCompacted) return
  const from = Math.max(tier!.uploadStart, manifest.startOffset)
  const last = await lastRecordsIn(log, from, manifest.endOffset)
  if (!last || log.endOffset - last.end >= JUMP_OFFSETS_MIN) return
  if (await hasBatch(archive, manifest, last.head, { isCompacted: false })) return
  const text = `the brokers and the bucket have different records in ${rangeText(from, last.end)}, unless the bucket has only compacted them`
  throw new KafkaError('POLICY_VIOLATION', text)
}

/**
 * Makes sure that no new record gets an offset that the original has used. A plain copy has not jumped yet.
 */
async function jumpPast({ replica, log, tier }: Partition, endOffset: number): Promise<void> {
  replica.requireServing()
  tier!.isAdopting = true
  if (log.endOffset >= endOffset) return log.whenCommitted(endOffset)
  replica.requireJump(endOffset)
  replica.campaign()
  throw new KafkaError('NOT_LEADER_OR_FOLLOWER', 'the leader of the next term will continue the adoption')
}

/**
 * Appends the markers that the original has not uploaded. They have the epochs that this cluster knows, so
 * that they fence nobody.
 */
async function endTransactions(
  partition: Partition,
  { transactions }: RemoteManifest,
  clock: Clock,
): Promise<void> {
  const { replica, log } = partition
  const known = new Map(log.producers.entriesAt(log.endOffset).map(one => [one.producerId, one]))
  for (const one of transactions) {
    if (log.producers.findInTransaction(one.producerId)) continue // its coordinator sends a marker
    replica.append(buildLostMarker(one, known.get(one.producerId) ?? {}, clock.wall()))
  }
  await log.whenCommitted(log.endOffset)
}

/** Returns undefined if the manifest is missing or damaged. */
function findManifest(archive: RemotePartition, id: string): Promise<RemoteManifest | undefined> {
  archive.forgetManifest(id)
  return archive.manifest(id).catch(error => {
    if (isObjectMissing(error) || error instanceof CorruptionError) return undefined
    throw error
  })
}

function planFreshStart({ tier }: Partition, id: string): Adoption {
  const { startOffset, localStart } = tier!
  const gone = startOffset < localStart ? `has ${rangeText(startOffset, localStart)}` : 'has any objects'
  return {
    manifest: undefined,
    startOffset: localStart,
    epoch: -1,
    outcome: ['the history starts over'],
    losses: [`manifest ${id} is missing or corrupt, so it is unknown where the bucket ${gone}`],
  }
}

async function planAdoption(
  { tier, log, highWatermark }: Partition,
  archive: RemotePartition,
  { manifest, gaps }: UndeleteResult,
): Promise<Adoption> {
  const { record: base, localStart } = tier!
  const { endOffset } = manifest
  // `PartitionTier` raises the start with a version of its own if the metadata has lost tier records.
  const wasRaised = base.version > versionOfId(base.manifest) && base.startOffset > base.endOffset
  const isJoined = wasRaised && localStart <= endOffset
  const startOffset = Math.max(manifest.startOffset, isJoined ? 0 : base.startOffset)
  const losses: string[] = []
  const hidden = [Math.max(manifest.startOffset, base.endOffset), Math.min(startOffset, endOffset)] as const
  if (hidden[0] < hidden[1])
    losses.push(`only the bucket has ${rangeText(...hidden)}, which were deleted on this cluster`)
  for (const gap of [{ startOffset: 0, endOffset: startOffset }, ...gaps]) {
    const from = Math.max(localStart, gap.startOffset)
    const deleted = await lastRecordsIn(log, from, gap.endOffset)
    if (deleted)
      losses.push(`only the brokers have ${rangeText(from, deleted.end)}, which were deleted from the bucket`)
  }
  // Histories that have parted never meet again, so the last batch speaks for those before it.
  const common = Math.max(localStart, startOffset, Math.min(base.endOffset, compactedBy(manifest)))
  const last = await lastRecordsIn(log, common, endOffset)
  if (last && !(await hasBatch(archive, manifest, last.head, log.settings)))
    losses.push(`the brokers and the bucket have different records in ${rangeText(common, last.end)}`)
  const differsBefore = async (end: number) => {
    const head = startOffset < end ? await headAt(log, end - 1) : undefined
    return head !== undefined && !(await hasBatch(archive, manifest, head, log.settings))
  }
  const outcome = [`the bucket ends at offset ${endOffset}`]
  if (last && last.end <= compactedBy(manifest))
    outcome.push(
      `the bucket has compacted ${rangeText(common, last.end)}: any of them that this cluster wrote after it was copied are replaced`,
    )
  const visibleEnd = Math.min(highWatermark, endOffset)
  if (common < visibleEnd && (await differsBefore(visibleEnd)))
    outcome.push(
      `consumer groups may have skipped records that are now restored in ${rangeText(common, endOffset)}: rewind them with loggerhead group seek`,
    )
  if (startOffset > base.startOffset)
    outcome.push(
      `the original cluster deleted ${rangeText(base.startOffset, startOffset)}: a group positioned there falls back to its auto.offset.reset`,
    )
  for (const gap of gaps)
    outcome.push(
      `the original cluster deleted ${rangeText(gap.startOffset, gap.endOffset)} before they were uploaded`,
    )
  // Two copies may use the same epoch. Without one, the log gives way to the bucket, even after a crash. It
  // must also if it has all the batches, but would abort those of a transaction that the original has
  // committed.
  const givesWay = (await differsBefore(endOffset)) || manifest.transactions.some(one => !one.isAborted)
  const epoch = givesWay ? -1 : tierRecordOf(manifest, base.version).epoch
  return { manifest, startOffset, epoch, losses, outcome }
}

/** Returns the last batch in a range that has records for consumers, and where they end in the range. */
async function lastRecordsIn(log: PartitionLog, from: number, to: number) {
  for (let end = Math.min(to, log.committedEnd); end > from;) {
    const head = await headAt(log, end - 1)
    if (!head) return undefined
    if (!batch.isControl(head, 0) && batch.recordCountOf(head, 0) > 0) return { head, end }
    end = Math.min(end - 1, batch.baseOffsetOf(head, 0))
  }
  return undefined
}

/** Returns the header of the batch that has an offset, or undefined if the log has none. */
async function headAt(log: PartitionLog, offset: number): Promise<Buffer | undefined> {
  if (offset < log.startOffset) return undefined
  const { parts, refs } = await log.read(offset, 1, log.committedEnd, true)
  const head = parts[0] && Buffer.from(parts[0].subarray(0, batch.BATCH_HEADER_BYTES))
  for (const ref of refs) ref.release()
  return head
}

/** Returns whether the bucket has a batch. For one that compaction may have changed, the epoch decides. */
async function hasBatch(
  archive: RemotePartition,
  manifest: RemoteManifest,
  head: Buffer,
  { isCompacted }: { isCompacted: boolean },
) {
  const offset = batch.lastOffsetOf(head, 0)
  const { value: piece } = await archive.piecesFrom(manifest, offset).next()
  if (!piece?.bytes) return false
  const { blocks } = await archive.index(piece)
  const slot = blocks.findIndex(({ endOffset }) => endOffset > offset)
  const position = blocks[slot]?.position ?? 0
  const length = (blocks[slot + 1]?.position ?? piece.bytes) - position
  const bytes = await archive.store.get(archive.prefix + pieceName(piece), { position, length })
  const at = [...batch.batchPositions(bytes)].find(at => batch.lastOffsetOf(bytes, at) === offset)
  if (at !== undefined && head.equals(bytes.subarray(at, at + head.length))) return true
  const isRewritten =
    at === undefined ||
    batch.recordCountOf(bytes, at) < batch.recordCountOf(head, 0) ||
    (batch.hasDeleteHorizon(bytes, at) && batch.maxTimestampOf(bytes, at) === batch.maxTimestampOf(head, 0))
  const epoch = manifest.epochs.findLast(({ startOffset }) => startOffset <= offset)?.epoch
  // A topic that is not compacted here would keep the batch, and may have its last copy.
  return isCompacted && isRewritten && epoch === batch.leaderEpochOf(head, 0)
}

function rangeText(from: number, to: number): string {
  return `offsets ${from} to ${to - 1}`
}
