/**
 * Decides whether the feature level of the cluster can be raised, and whether this build supports it. Pure.
 */
import { KafkaError } from '../../protocol/errors.ts'
import { DataFolderError } from '../../storage/directory/data-folder.ts'
import { type PeerLevels, validatePeerLevels } from '../links/peer-levels.ts'
import { LEVEL_FEATURE, type LevelRange, levelsOf } from '../metadata/feature-level.ts'
import type { MetadataImage } from '../metadata/metadata-image.ts'
import type { MetadataChange } from '../metadata/metadata-records.ts'

/**
 * Returns the change that raises the feature level. There is none if the cluster has this level already.
 *
 * Throws the error for the client if a registered broker does not support the level. This includes brokers
 * that are down, because they could not start any more.
 */
export function raiseLevel(metadata: MetadataImage, level: number): MetadataChange[] {
  const { featureLevel } = metadata
  if (level === featureLevel) return []
  if (level < featureLevel)
    throw refusal(`The cluster is at feature level ${featureLevel}, which cannot be lowered.`)
  const tooOld = [...metadata.registrations].filter(([, broker]) => levelsOf(broker).newest < level)
  if (tooOld.length === 0) return [{ type: 'featureLevel', name: LEVEL_FEATURE, level }]
  const names = tooOld.map(([nodeId, broker]) => `broker ${nodeId} (up to ${levelsOf(broker).newest})`)
  throw refusal(
    `Some registered brokers do not support level ${level} yet: ${names.join(', ')}. Upgrade Loggerhead on those brokers first.`,
  )
}

function refusal(text: string): KafkaError {
  return new KafkaError('INVALID_UPDATE_VERSION', text)
}

/**
 * Returns what a broker tells others about its levels and that of its cluster. A broker that replays the
 * metadata from its start passes levels that the cluster has left long ago. These count as unknown.
 */
export function peerLevelsOf({ oldest, newest }: LevelRange, { featureLevel }: MetadataImage): PeerLevels {
  return { oldestLevel: oldest, newestLevel: newest, clusterLevel: featureLevel < oldest ? 0 : featureLevel }
}

/**
 * Throws if this build does not support the cluster's level. The broker must then stop and write nothing.
 * Only metadata that `isComplete` shows that the level is too low, because a later record may raise it.
 */
export function requireSupportedLevel(
  levels: LevelRange,
  metadata: MetadataImage,
  { isComplete = false } = {},
): void {
  const own = peerLevelsOf(levels, metadata)
  const fault = validatePeerLevels(own, isComplete ? { ...own, clusterLevel: metadata.featureLevel } : own)
  if (fault !== null) throw new DataFolderError(`this broker cannot start: ${fault}`)
}
