/** Derives the tier record that names a manifest, and what a manifest says of its topic. Pure. */

import { ConfigResourceCode } from '../../cluster/metadata/metadata-image.ts'
import { NO_TIER, type TierRecord } from '../../cluster/metadata/tier-table.ts'
import type { TieredReplica } from '../../cluster/partitions/remote-reader.ts'
import { joinSpans, type RemoteManifest, spansOf } from '../format/manifest.ts'
import type { ManifestOrigin } from '../format/manifest-builder.ts'
import { retentionConfigsOf } from '../format/retention-configs.ts'
import type { TieredCluster } from './tier-context.ts'

export function tierRecordOf(manifest: RemoteManifest, version: number): TierRecord {
  const { id, startOffset, endOffset, epochs } = manifest
  const { bytes, largestTimestamp, retainedFromMs } = joinSpans(spansOf(manifest))
  const epoch = epochs.at(-1)?.epoch ?? -1
  return {
    ...NO_TIER,
    version,
    manifest: id,
    startOffset,
    endOffset,
    epoch,
    bytes,
    largestTimestamp,
    retainedFromMs,
  }
}

export function originOf(
  { clusterId, metadata }: TieredCluster,
  { topic, topicId, index, log }: TieredReplica,
): ManifestOrigin {
  const partitionCount = metadata.findTopicById(topicId)?.partitions.length ?? 0
  const own = metadata.configsOf(ConfigResourceCode.TOPIC, topic)
  const configs = Array.from(own, ([name, value]) => ({ name, value }))
  const retention = Object.entries(retentionConfigsOf(log.settings)).map(([name, value]) => ({ name, value }))
  return { clusterId, topic, topicId, partition: index, partitionCount, configs, retention }
}
