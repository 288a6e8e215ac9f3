/**
 * Finds a manifest from which a cluster can read its history after another one has replaced its own: the
 * original of a backup, or a clone of a disk. Both have the same records below the end of the own manifest,
 * but for those that the other one has deleted or compacted.
 */

import type { ReadableTier } from '../../cluster/partitions/remote-reader.ts'
import { ifReadable } from '../format/catalog.ts'
import { compactedBy, type RemoteManifest, spansOf } from '../format/manifest.ts'
import { listMarks } from '../format/marks.ts'
import { versionOfId } from '../format/names.ts'
import type { RemotePartition } from '../format/remote-partition.ts'

export interface SuccessorManifest {
  readonly id: string
  /** Below this offset, it may lack records that this cluster has not deleted. */
  readonly intactFrom: number
}

/** Returns the oldest manifest after `lastId`, because that has lost the least. */
export async function findSuccessor(
  archive: RemotePartition,
  tier: ReadableTier,
  lastId: string,
): Promise<SuccessorManifest | undefined> {
  const { ids } = await listMarks(archive, versionOfId(lastId) + 1)
  for (const id of ids.toReversed()) {
    const manifest = await ifReadable(archive.manifest(id))
    if (manifest && manifest.endOffset >= tier.record.endOffset)
      return { id, intactFrom: intactFrom(manifest, tier) }
  }
  return undefined
}

/** Returns the offset from which another cluster's manifest has all of this cluster's uploaded records. */
export function intactFrom(manifest: RemoteManifest, { record, partition }: ReadableTier): number {
  // A compacted topic may lose a record, but only for a later one that this cluster has too.
  const isHarmless = compactedBy(manifest) <= (partition.log.settings.isCompacted ? record.endOffset : 0)
  const rewritten = spansOf(manifest).findLast(
    ({ id, startOffset }) =>
      startOffset < Math.min(record.endOffset, compactedBy(manifest)) &&
      versionOfId(id) > versionOfId(record.manifest),
  )
  return Math.min(
    record.endOffset,
    Math.max(manifest.startOffset, isHarmless ? 0 : (rewritten?.endOffset ?? 0)),
  )
}
