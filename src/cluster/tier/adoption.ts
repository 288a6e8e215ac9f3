/**
 * Lets a leader continue the history that another cluster has written to its prefix: the original of a
 * backup, or this cluster before it lost metadata. The newest mark becomes the tier record.
 *
 *     the bucket   ├──── common ────┼── written by the original ──┤
 *     the log           ├─ common ──┼──────── skipped by the restore ────────┼── written since ──┤
 *
 * Invariants:
 * - The operator has said that the other cluster is gone.
 * - It only reads the store, but for the marks of a history that is given up.
 * - If records of either side would be lost, it refuses and names them, unless it is forced.
 * - Until then, consumers wait before the skipped offsets (`PartitionTier.heldAt`).
 * - In the bucket's offsets, a transaction ends as it did in the original.
 */
import type { Clock } from '../../base/clock.ts'
import { CorruptionError } from '../../base/disk.ts'
import { isMissing, listPages } from '../../base/objects/object-store.ts'
import { KafkaError } from '../../protocol/errors.ts'
import * as batch from '../../protocol/record-batch.ts'
import { buildEndTransactionMarker } from '../../protocol/record-control.ts'
import type { PartitionLog } from '../../storage/log/partition-log.ts'
import type { Archive } from '../../storage/remote/archive.ts'
import { newestManifest } from '../../storage/remote/catalog.ts'
import type { Manifest } from '../../storage/remote/manifest.ts'
import { MARKS, pieceName, versionOfId, versionOfName } from '../../storage/remote/names.ts'
import { NO_TIER, type TierRecord } from '../metadata/tier-table.ts'
import type { Partition } from '../partitions/partition.ts'
import { recordOf } from './record-of.ts'
import type { TierContext } from './tier-context.ts'

interface Adoption {
  /** The new record, without its version. */
  readonly record: TierRecord
  /** The records that would be lost, as sentences. */
  readonly losses: readonly string[]
  /** What consumers may miss although the records are there, as sentences. */
  readonly warnings: readonly string[]
}

/** Returns a sentence about the outcome. Throws POLICY_VIOLATION if records would be lost. */
export async function adopt(
  { cluster, clock }: TierContext,
  partition: Partition,
  archive: Archive,
  isForced: boolean,
): Promise<string> {
  const tier = partition.tier!
  await tier.refresh()
  await tier.catchUp()
  const { record: base } = tier
  const mark = await archive.newestMark()
  const purged = cluster.metadata.tiers.purges.get(partition.topicId)?.versions?.[partition.index] ?? 0
  // The mark of the own manifest may still be missing.
  const isOwn =
    mark === base.manifest || versionOfId(mark) <= Math.max(purged, versionOfId(base.manifest) - 1)
  const id = isOwn ? base.manifest : mark
  const manifest = id === '' ? undefined : await findManifest(archive, id)
  if (isOwn && (manifest || id === '')) {
    await admitConsumers(cluster, partition)
    return 'the bucket has nothing newer'
  }
  if (manifest) await jumpPast(partition, manifest.endOffset)
  const { record, losses, warnings } = manifest
    ? await planAdoption(partition, archive, manifest)
    : planFreshStart(partition, id)
  if (losses.length > 0 && !isForced) throw new KafkaError('POLICY_VIOLATION', losses.join('; '))
  // Java's consumer ignores metadata with a lower epoch than that of its last record.
  const epoch = manifest?.epochs.at(-1)?.epoch ?? -1
  if (partition.leaderEpoch < epoch) {
    partition.replica.raiseTerm(epoch + 1)
    throw new KafkaError('NOT_LEADER_OR_FOLLOWER', 'the leader of the next term goes on')
  }
  const version = Math.max(base.version + 1, versionOfId(mark))
  const lowersStart = record.startOffset < base.startOffset && tier.startOffset === base.startOffset
  const { topicId, index } = partition
  const proposal = { topicId, index, baseVersion: base.version, record: { ...record, version }, lowersStart }
  if (manifest) await endTransactions(partition, manifest, clock)
  await cluster.tierRecords.propose({ ...proposal, isAdoption: true })
  if (tier.record.version !== version || tier.record.manifest !== record.manifest)
    throw new KafkaError('NOT_LEADER_OR_FOLLOWER', 'the partition has changed meanwhile')
  if (!manifest) await deleteMarks(archive, version)
  await tier.catchUp()
  await admitConsumers(cluster, partition)
  const outcome = manifest ? `the bucket ends at offset ${record.endOffset}` : 'the history begins again'
  return [outcome, ...losses.map(loss => `given up: ${loss}`), ...warnings].join('; ')
}

/**
 * Lets the consumers of a copy pass its jump without an adoption, if records wait for them, and the original
 * has uploaded nothing that they would miss. While no record waits, they lose nothing by staying.
 */
export async function admitIfComplete(
  { cluster }: TierContext,
  partition: Partition,
  archive: Archive,
): Promise<void> {
  const { tier, log, lastStableOffset } = partition
  if (tier?.heldAt === undefined || !(await lastRecordsIn(log, lastStableOffset, log.committedEnd))) return
  const newest = await newestManifest(archive)
  // A store that lacks even the known history may be the wrong one.
  if (newest ? newest.endOffset <= lastStableOffset : tier.record.manifest === '')
    await admitConsumers(cluster, partition)
}

async function admitConsumers({ gapRecorder }: TierContext['cluster'], partition: Partition): Promise<void> {
  await gapRecorder.record(partition)
  partition.tier!.isAdopting = false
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
  throw new KafkaError('NOT_LEADER_OR_FOLLOWER', 'the leader of the next term goes on')
}

/**
 * Appends the markers that the original has not uploaded. Without its abort marker, a consumer would also
 * drop a producer's later transactions. They have the epochs that this cluster knows, so that they fence
 * nobody.
 */
async function endTransactions(
  partition: Partition,
  { transactions }: Manifest,
  clock: Clock,
): Promise<void> {
  const { replica, log } = partition
  const known = new Map(log.producers.entriesAt(log.endOffset).map(one => [one.producerId, one]))
  for (const { producerId, isAborted } of transactions) {
    if (log.producers.findInTransaction(producerId)) continue // its coordinator sends a marker
    const { producerEpoch = 0, coordinatorEpoch = 0 } = known.get(producerId) ?? {}
    const end = { producerId, producerEpoch, coordinatorEpoch, isCommit: !isAborted, hasNewEpoch: false }
    replica.append(buildEndTransactionMarker(end, clock.wall()))
  }
  await log.whenCommitted(log.endOffset)
}

/** Returns undefined if the manifest is missing or damaged. */
function findManifest(archive: Archive, id: string): Promise<Manifest | undefined> {
  archive.forgetManifest(id)
  return archive.manifest(id).catch(error => {
    if (isMissing(error) || error instanceof CorruptionError) return undefined
    throw error
  })
}

/** A round would stop at these marks. Without them, the sweep takes their objects for orphans. */
async function deleteMarks(archive: Archive, lastVersion: number): Promise<void> {
  for await (const marks of listPages(archive.store, archive.prefix + MARKS))
    for (const name of marks.map(({ name }) => name.slice(archive.prefix.length)))
      if ((versionOfName(name) ?? Infinity) <= lastVersion) await archive.delete(name)
}

function planFreshStart({ tier }: Partition, id: string): Adoption {
  const { startOffset, localStart } = tier!
  const gone = startOffset < localStart ? `has ${rangeText(startOffset, localStart)}` : 'has any objects'
  return {
    record: { ...NO_TIER, startOffset: localStart },
    losses: [`the manifest ${id} is missing or damaged, so nobody knows where the bucket ${gone}`],
    warnings: [],
  }
}

async function planAdoption(
  { tier, log, highWatermark }: Partition,
  archive: Archive,
  manifest: Manifest,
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
    losses.push(`only the bucket has ${rangeText(...hidden)}, which are deleted here`)
  const deleted = await lastRecordsIn(log, localStart, startOffset)
  if (deleted)
    losses.push(
      `only the brokers have ${rangeText(localStart, deleted.end)}, which are deleted in the bucket`,
    )
  // Histories that have parted never meet again, so the last batch speaks for those before it.
  const common = Math.max(localStart, startOffset, base.endOffset)
  const last = await lastRecordsIn(log, common, endOffset)
  if (last && !(await hasBatch(archive, manifest, last.head, log)))
    losses.push(`the brokers and the bucket have different records among ${rangeText(common, last.end)}`)
  const differsBefore = async (end: number) => {
    const head = startOffset < end ? await headAt(log, end - 1) : undefined
    return head !== undefined && !(await hasBatch(archive, manifest, head, log))
  }
  const warnings: string[] = []
  const visibleEnd = Math.min(highWatermark, endOffset)
  if (common < visibleEnd && (await differsBefore(visibleEnd)))
    warnings.push(
      `groups may have passed records that return among ${rangeText(common, endOffset)}: move them back with loggerhead group seek`,
    )
  if (startOffset > base.startOffset)
    warnings.push(
      `the original has deleted ${rangeText(base.startOffset, startOffset)}: a group among them follows its auto.offset.reset`,
    )
  // Two copies may use the same epoch. Without one, the log gives way to the bucket, even after a crash. It
  // must also if it has all the batches, but would abort those of a transaction that the original has
  // committed.
  const givesWay = (await differsBefore(endOffset)) || manifest.transactions.some(one => !one.isAborted)
  const record = recordOf(manifest, base.version)
  return { record: { ...record, startOffset, epoch: givesWay ? -1 : record.epoch }, losses, warnings }
}

/** Returns the last batch in a range that has records for consumers, and where they end in the range. */
async function lastRecordsIn(log: PartitionLog, from: number, to: number) {
  for (let end = Math.min(to, log.committedEnd); end > from; ) {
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
async function hasBatch(archive: Archive, manifest: Manifest, head: Buffer, log: PartitionLog) {
  const offset = batch.lastOffsetOf(head, 0)
  const { value: piece } = await archive.piecesFrom(manifest, offset).next()
  if (!piece) return false
  const { blocks } = await archive.index(piece)
  const slot = blocks.findIndex(({ endOffset }) => endOffset > offset)
  const position = blocks[slot]?.position ?? 0
  const length = (blocks[slot + 1]?.position ?? piece.bytes) - position
  const bytes = await archive.store.get(archive.prefix + pieceName(piece), { position, length })
  const at = [...batch.batchPositions(bytes)].find(at => batch.lastOffsetOf(bytes, at) === offset)
  if (at !== undefined && head.equals(bytes.subarray(at, at + head.length))) return true
  const isSmaller = at === undefined || batch.recordCountOf(bytes, at) < batch.recordCountOf(head, 0)
  const epoch = manifest.epochs.findLast(({ startOffset }) => startOffset <= offset)?.epoch
  return log.settings.isCompacted && isSmaller && epoch === batch.leaderEpochOf(head, 0)
}

function rangeText(from: number, to: number): string {
  return `the offsets ${from} to ${to - 1}`
}
