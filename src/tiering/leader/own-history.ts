/** Tells from the metadata which marks of a partition this cluster has written. Pure. */

import type { TierTable } from '../../cluster/metadata/tier-table.ts'
import type { OwnHistory } from '../format/marks.ts'
import { versionOfId } from '../format/names.ts'

export function ownHistory(tiers: TierTable, topicId: string, index: number): OwnHistory {
  const manifest = tiers.lastManifest(topicId, index)
  const purge = tiers.purges.get(topicId)
  // A purge that does not know its manifests takes all that it covers for its own.
  if (manifest === '' && purge && !purge.manifests)
    return { manifest, fromVersion: purge.versions ? (purge.versions[index] ?? 0) + 1 : Infinity }
  return { manifest, fromVersion: versionOfId(manifest) }
}
