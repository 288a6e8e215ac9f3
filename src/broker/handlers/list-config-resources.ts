/**
 * ListConfigResources: lists the resources whose settings can be described. These are all topics, all brokers
 * and their loggers, and those groups and client metrics subscriptions that have settings of their own.
 *
 * v0 lists only client metrics subscriptions (KIP-1142).
 */

import { ConfigResourceCode } from '../../cluster/metadata/metadata-image.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { ListConfigResources } from '../../protocol/messages/list-config-resources.ts'
import type { BrokerContext } from '../dispatch/broker-context.ts'
import { handler } from '../dispatch/handler.ts'

export const listConfigResources = handler(ListConfigResources, {
  versions: [0, 1],
  kind: 'query',
  handle({ resourceTypes }, { version, broker }) {
    const known: readonly number[] = version === 0 ? [ConfigResourceCode.CLIENT_METRICS] : ALL
    if (resourceTypes.some(type => !known.includes(type))) {
      return { errorCode: ErrorCode.UNSUPPORTED_VERSION, configResources: [] }
    }
    const wanted = resourceTypes.length > 0 ? known.filter(type => resourceTypes.includes(type)) : known
    const configResources = wanted.flatMap(resourceType =>
      Array.from(namesOf(resourceType, broker), resourceName => ({
        resourceName,
        resourceType,
      })),
    )
    return { errorCode: 0, configResources }
  },
})

const { GROUP, CLIENT_METRICS, BROKER_LOGGER, BROKER, TOPIC } = ConfigResourceCode
/** The resource types, in the order of Kafka's response. */
const ALL: readonly number[] = [GROUP, CLIENT_METRICS, BROKER_LOGGER, BROKER, TOPIC]

function namesOf(type: number, { cluster, internalTopics }: BrokerContext): Iterable<string> {
  const { metadata, nodeId } = cluster
  if (type === BROKER || type === BROKER_LOGGER) return [String(nodeId)]
  if (type === TOPIC)
    return Array.from(metadata.topics, ({ name }) => name).filter(name => !internalTopics.isServiceLog(name))
  return metadata.resourcesOf(type)
}
