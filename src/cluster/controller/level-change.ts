/**
 * Decides whether the feature level of the cluster can be raised, and whether this build supports it. Pure.
 */
import { KafkaError } from '../../protocol/errors.ts'
import { DataFolderError } from '../../storage/directory/data-folder.ts'
import { findLevelFault, type PeerLevels } from '../links/peer-levels.ts'
import { LEVEL_FEATURE, type LevelRange, levelsOf } from '../metadata/feature-level.ts'
import type { Metadata } from '../metadata/metadata.ts'
import type { MetadataChange } from '../metadata/metadata-records.ts'

/** Returns the key of a topic in a table of reserved names. A key that ends with a dot is a prefix. */
export function reservedNameOf(topic: string, reserved: ReadonlyMap<string, unknown>): string {
  return reserved.has(topic) ? topic : topic.slice(0, topic.indexOf('.') + 1)
}

/**
 * Returns the change that raises the feature level. There is none if the cluster has this level already.
 *
 * Throws the error for the client if a registered broker does not support the level. This includes brokers
 * that are down, because they could not start any more. It also throws if a topic exists whose name the new
 * level reserves (`reservedTopics` has the level of each). The broker would trust the records of a user.
 */
export function raiseLevel(
  metadata: Metadata,
  level: number,
  reservedTopics: ReadonlyMap<string, number> = new Map(),
): MetadataChange[] {
  const { featureLevel } = metadata
  if (level === featureLevel) return []
  if (level < featureLevel) throw refusal(`The cluster has level ${featureLevel}, which is never lowered.`)
  for (const { name: topic } of metadata.topics) {
    const since = reservedTopics.get(reservedNameOf(topic, reservedTopics)) ?? 0
    if (since <= featureLevel || since > level) continue
    throw refusal(
      `From level ${since} on, the brokers use the topic name ${topic} themselves, but a client has created such a topic. Copy its records if you need them, and delete it first.`,
    )
  }
  const tooOld = [...metadata.registrations].filter(([, broker]) => levelsOf(broker).newest < level)
  if (tooOld.length === 0) return [{ type: 'featureLevel', name: LEVEL_FEATURE, level }]
  const names = tooOld.map(([nodeId, broker]) => `broker ${nodeId} (up to ${levelsOf(broker).newest})`)
  throw refusal(
    `Some registered brokers do not support level ${level} yet: ${names.join(', ')}. Start a newer version of Loggerhead there first.`,
  )
}

function refusal(text: string): KafkaError {
  return new KafkaError('INVALID_UPDATE_VERSION', text)
}

/** Returns what a broker tells others about its levels and that of its cluster. */
export function peerLevelsOf({ oldest, newest }: LevelRange, metadata: Metadata): PeerLevels {
  const clusterLevel = metadata.place === undefined ? 0 : metadata.featureLevel
  return { oldestLevel: oldest, newestLevel: newest, clusterLevel }
}

/** Throws if this build does not support the cluster's level. The broker must then stop and write nothing. */
export function requireFit(levels: LevelRange, metadata: Metadata): void {
  const own = peerLevelsOf(levels, metadata)
  const fault = findLevelFault(own, own)
  if (fault !== null) throw new DataFolderError(`this broker cannot start: ${fault}`)
}
