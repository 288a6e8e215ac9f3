/**
 * Lists the features of the cluster and their levels for ApiVersions, and checks them for UpdateFeatures.
 *
 * - `loggerhead.version` is our own feature level (`cluster/metadata/feature-level`), which a person can
 *   raise.
 * - `metadata.version` says which release of Apache Kafka the cluster behaves like. Kafka's tools display it
 *   as a release. It has one level, so there is nothing to raise.
 * - `transaction.version` tells producers that the epoch grows with every transaction (KIP-890).
 * - `group.version` and `streams.version` tell of consumer groups (KIP-848) and streams groups (KIP-1071).
 * - `share.version` 2 tells of share groups (KIP-932) with dead letters (KIP-1191).
 *
 * Our level is a feature of its own, because the levels of Kafka have other meanings.
 */
import type { Cluster } from '../../cluster/cluster.ts'
import { LEVEL_FEATURE } from '../../cluster/metadata/feature-level.ts'
import type { KafkaRelease } from '../../protocol/kafka-releases.ts'

/** The level of `metadata.version` in Kafka 4.4, where it is called 4.4-IV2. */
const METADATA_LEVEL = 33
const TRANSACTION_LEVEL = 2

interface Feature {
  readonly name: string
  readonly minVersion: number
  readonly maxVersion: number
  readonly finalized: number
}

function featuresIn({ levels, metadata }: Cluster): readonly Feature[] {
  const { oldest: minVersion, newest: maxVersion } = levels
  return [
    fixed('metadata.version', METADATA_LEVEL),
    { name: LEVEL_FEATURE, minVersion, maxVersion, finalized: metadata.featureLevel },
    fixed('transaction.version', TRANSACTION_LEVEL),
    fixed('group.version', 1),
    fixed('streams.version', 1),
    fixed('share.version', 2),
  ]
}

/** Returns a feature that has only one level. */
function fixed(name: string, level: number): Feature {
  return { name, minVersion: level, maxVersion: level, finalized: level }
}

/** Returns the fields of the ApiVersions response that describe features: ours, or those of `release`. */
export function describeFeatures(cluster: Cluster, release?: KafkaRelease) {
  const features = release
    ? Array.from(release.features, ([name, level]) => fixed(name, level))
    : featuresIn(cluster)
  return {
    supportedFeatures: features.map(({ name, minVersion, maxVersion }) => ({ name, minVersion, maxVersion })),
    // Clients keep the levels with the highest epoch. Ours changes only when it is raised.
    finalizedFeaturesEpoch: cluster.metadata.featureLevel,
    finalizedFeatures: features.map(({ name, finalized }) => ({
      name,
      maxVersionLevel: finalized,
      minVersionLevel: finalized,
    })),
  }
}

export interface FeatureUpdate {
  level: number
  upgradeType: number
}

const UPGRADE = 1
const SAFE_DOWNGRADE = 2
const UNSAFE_DOWNGRADE = 3
const UPGRADE_TYPES = [UPGRADE, SAFE_DOWNGRADE, UNSAFE_DOWNGRADE]

/** Returns the reason why a feature cannot be set to a level. Returns undefined if this broker allows it. */
export function validateFeatureUpdate(
  cluster: Cluster,
  name: string,
  { level, upgradeType }: FeatureUpdate,
): string | undefined {
  const feature = featuresIn(cluster).find(one => one.name === name)
  if (!UPGRADE_TYPES.includes(upgradeType)) return 'The controller does not support the given upgrade type.'
  if (level < 0) return 'A feature version cannot be less than 0.'
  if (!feature) return 'This broker does not support this feature.'
  const { minVersion, maxVersion, finalized } = feature
  if (level > finalized && upgradeType !== UPGRADE) return 'A downgrade cannot raise the version.'
  // `Cluster.raiseLevel` checks our own feature, because all brokers must support its level.
  if (name === LEVEL_FEATURE || (level >= minVersion && level <= maxVersion)) return undefined
  return `This broker only supports versions ${minVersion}-${maxVersion}.`
}
