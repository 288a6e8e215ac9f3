/** Reads the levels of a feature from all brokers, and raises the level that the cluster uses. */
import { ApiVersions } from '../../protocol/messages/api-versions.ts'
import { UpdateFeatures } from '../../protocol/messages/update-features.ts'
import { SOFTWARE } from '../broker-connection.ts'
import { requireSuccess } from '../error-response.ts'
import type { KafkaClient } from '../kafka-client.ts'

export interface FeatureView {
  /** The level that the cluster uses. 0 if the brokers do not have the feature. */
  readonly level: number
  /** The newest level that any of the brokers supports. */
  readonly newest: number
}

/** Returns the levels of a feature, as far as the brokers can be reached. */
export async function readFeature(client: KafkaClient, name: string): Promise<FeatureView> {
  await client.refresh([])
  const answers = await Promise.all(
    [...client.view.brokers.keys()].map(async nodeId => {
      const connection = await client.toBroker(nodeId)
      return connection.request(ApiVersions, SOFTWARE)
    }),
  )
  const levels = answers.flatMap(one => one.finalizedFeatures.filter(feature => feature.name === name))
  const supported = answers.flatMap(one => one.supportedFeatures.filter(feature => feature.name === name))
  return {
    level: Math.max(0, ...levels.map(({ maxVersionLevel }) => maxVersionLevel)),
    newest: Math.max(0, ...supported.map(({ maxVersion }) => maxVersion)),
  }
}

/** Raises the level of a feature. With `validateOnly`, only checks whether all brokers support the level. */
export async function raiseFeature(
  client: KafkaClient,
  feature: string,
  level: number,
  { validateOnly = false }: { validateOnly?: boolean } = {},
): Promise<void> {
  const featureUpdates = [{ feature, maxVersionLevel: level }]
  const answer = await client.askController(UpdateFeatures, { featureUpdates, validateOnly })
  requireSuccess(answer.errorCode, answer.errorMessage)
}

/** Returns the level of each feature that the cluster uses, as any one broker knows it. */
export async function readFinalizedFeatures(client: KafkaClient): Promise<Map<string, number>> {
  const { finalizedFeatures } = await client.ask(ApiVersions, SOFTWARE)
  return new Map(finalizedFeatures.map(({ name, maxVersionLevel }) => [name, maxVersionLevel]))
}
