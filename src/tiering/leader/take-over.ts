/**
 * Lets a leader take over a manifest that no round of its own has written. A mount does this again and again
 * with those of its source. A restore does it once, with the one that its command has put under the topic's
 * own prefix.
 *
 *     newest mark ─► raise the term ─► tier record ─► the log skips to its end ─► markers (only a restore)
 *
 * Invariants:
 * - It only reads the store. Each step can be repeated, by any leader.
 * - The term is above all epochs of a manifest before a consumer sees its batches. Java's consumer ignores
 *   metadata with a lower epoch than that of its last record.
 * - Nothing else appends to the partition meanwhile; see `PartitionTier.requireWritable`.
 */
import type { Clock } from '../../base/clock.ts'
import type { Partition } from '../../cluster/partitions/partition.ts'
import { producerIdAfterLoss } from '../../cluster/partitions/producer-ids.ts'
import type { RemoteManifest } from '../format/manifest.ts'
import { versionOfId } from '../format/names.ts'
import type { RemotePartition } from '../format/remote-partition.ts'
import { buildLostMarker } from './lost-marker.ts'
import { tierRecordOf } from './tier-record-of.ts'

/** Leaves room for elections. A term is an int32. */
const EPOCH_MAX = 2_100_000_000

export async function takeOverManifest(
  partition: Partition,
  archive: RemotePartition,
  clock: Clock,
): Promise<void> {
  const { replica, tier } = partition
  await tier!.catchUp()
  const base = tier!.record
  const id = await archive.newestMark()
  if (id === '' && base.manifest !== '')
    throw new Error(`${archive.urlOf('')} no longer has a mark: its topic was deleted or is no longer tiered`)
  const isRestore = tier!.isRestoring
  if (id === '' || (id === base.manifest && !isRestore)) return
  const manifest = await archive.manifest(id)
  // After a restore, the names of new objects must have later versions than those that were copied.
  const record = tierRecordOf(manifest, Math.max(base.version + 1, versionOfId(id)))
  const { startOffset, endOffset, epoch } = record
  if (epoch > EPOCH_MAX) throw new Error(`${archive.urlOf('')} has leader epoch ${epoch}, which is too high`)
  if (Math.max(startOffset, endOffset) < base.endOffset)
    throw new Error(
      `${archive.urlOf('')} was rolled back from offset ${base.endOffset} to ${endOffset}; delete the topic and create it again`,
    )
  replica.requireServing()
  // The leader of the new term goes on.
  if (replica.term <= epoch) return replica.raiseTerm(epoch + 1)
  if (id !== base.manifest) {
    const nextProducerId = isRestore
      ? producerIdAfterLoss(manifest.largestProducerId, clock.wall())
      : undefined
    await tier!.propose(base, record, nextProducerId)
    await tier!.catchUp()
  }
  if (isRestore && tier!.isRestoring && tier!.record.manifest === id)
    appendMarkers(partition, manifest, clock)
}

/** Ends the transactions whose markers were lost. The end of the log tells how many it has already. */
function appendMarkers(
  { replica, log, tier }: Partition,
  { transactions }: RemoteManifest,
  clock: Clock,
): void {
  const appended = log.endOffset - tier!.uploadStart
  for (const one of appended < 0 ? [] : transactions.slice(appended))
    replica.append(buildLostMarker(one, { producerEpoch: one.producerEpoch }, clock.wall()))
}
