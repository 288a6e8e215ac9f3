/**
 * UpdateFeatures: raises the feature level of the cluster. No level can be lowered.
 *
 * Either all updates of a request succeed or none: a single invalid level makes the whole request fail. Up to
 * v1, the response also contains a result for each feature.
 */
import type { Cluster } from '../../cluster/cluster.ts'
import { LEVEL_FEATURE } from '../../cluster/metadata/feature-level.ts'
import { ErrorCode, KafkaError, truncateMessage } from '../../protocol/errors.ts'
import { UpdateFeatures } from '../../protocol/messages/update-features.ts'
import type { RequestOf } from '../../protocol/schema.ts'
import { handler } from '../dispatch/handler.ts'
import { validateFeatureUpdate } from '../requests/features.ts'
import { wireErrorOf } from '../requests/wire-error.ts'

type Update = RequestOf<typeof UpdateFeatures>['featureUpdates'][number]

export const updateFeatures = handler(UpdateFeatures, {
  versions: [0, 2],
  isForController: true,
  notes:
    'loggerhead.version can be raised, but never lowered. metadata.version has a single supported level. Other levels get INVALID_UPDATE_VERSION (95).',
  async handle({ featureUpdates, validateOnly }, { broker }) {
    try {
      await update(broker.cluster, featureUpdates, validateOnly)
    } catch (error) {
      const { errorCode, errorMessage } = wireErrorOf(error, broker)
      return { errorCode, errorMessage: errorMessage && truncateMessage(errorMessage), results: [] }
    }
    // Kafka has these messages for success.
    const results = featureUpdates.map(({ feature }) => ({
      feature,
      errorCode: ErrorCode.NONE,
      errorMessage: 'NONE',
    }))
    return { errorCode: ErrorCode.NONE, errorMessage: null, results }
  },
})

async function update(cluster: Cluster, updates: readonly Update[], validateOnly: boolean): Promise<void> {
  // If a request names a feature twice, only the last update is used.
  const levels = new Map(updates.map(one => [one.feature, one]))
  for (const [feature, { maxVersionLevel: level, upgradeType }] of levels) {
    const fault = validateFeatureUpdate(cluster, feature, { level, upgradeType })
    if (fault === undefined) continue
    const text = `No feature was changed. Invalid update version ${level} for feature ${feature}. ${fault}`
    throw new KafkaError('INVALID_UPDATE_VERSION', text)
  }
  const level = levels.get(LEVEL_FEATURE)?.maxVersionLevel
  if (level !== undefined) await cluster.admin.raiseLevel(level, validateOnly)
}
