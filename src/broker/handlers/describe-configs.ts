/** DescribeConfigs: returns the settings of resources, and the source of each value. */

import { ConfigResourceCode } from '../../cluster/metadata/metadata-image.ts'
import { ErrorCode, KafkaError } from '../../protocol/errors.ts'
import {
  DescribeConfigs,
  type DescribeConfigsResource,
  type DescribeConfigsResult,
} from '../../protocol/messages/describe-configs.ts'
import { DEFAULT_FACTOR, defaultFactorOf } from '../../settings/default-replication.ts'
import {
  type DescribedConfig,
  describeBrokerConfigs,
  describeClientMetrics,
  describeClusterConfigs,
  describeGroupConfigs,
  describeLoggers,
  describeTopicConfigs,
} from '../../settings/describe.ts'
import { validateTopicName } from '../../storage/log/segment-names.ts'
import type { BrokerContext, HandlerContext } from '../dispatch/broker-context.ts'
import { handler } from '../dispatch/handler.ts'
import { budgetOf } from '../requests/metered-request.ts'
import { wireErrorOf } from '../requests/wire-error.ts'

export const describeConfigs = handler(DescribeConfigs, {
  versions: [1, 4],
  kind: 'query',
  notes: 'There are two loggers: `root`, and `loggerhead`, which writes all messages.',
  async handle(request, context) {
    const stranger = request.resources.find(({ resourceType }) => !KINDS.has(resourceType))
    if (stranger) return { results: refuseAll(request.resources, stranger.resourceType) }
    const results = await budgetOf(context).answerEach(request.resources, resource =>
      describe(resource, request.includeSynonyms, request.includeDocumentation, context),
    )
    return { results }
  },
})

const KINDS: ReadonlySet<number> = new Set(Object.values(ConfigResourceCode))

/** Refuses all resources of a request if one of them has an unknown type, as in Kafka. */
function refuseAll(resources: readonly DescribeConfigsResource[], unknown: number): DescribeConfigsResult[] {
  const refusal = {
    errorCode: ErrorCode.INVALID_REQUEST,
    errorMessage: `Unsupported resource type: ${unknown}`,
    configs: [],
  }
  return resources.map(({ resourceType, resourceName }) => ({ ...refusal, resourceType, resourceName }))
}

function describe(
  { resourceType, resourceName, configurationKeys }: DescribeConfigsResource,
  includeSynonyms: boolean,
  includeDocumentation: boolean,
  context: HandlerContext,
): DescribeConfigsResult {
  try {
    const all = configsOf(resourceType, resourceName, context.broker)
    const wanted = configurationKeys?.length ? new Set(configurationKeys) : null
    const configs = all
      .filter(({ name }) => !wanted || wanted.has(name))
      .map(config => ({
        ...config,
        synonyms: includeSynonyms ? config.synonyms : [],
        documentation: includeDocumentation ? config.documentation : null,
      }))
    return { errorCode: 0, errorMessage: '', resourceType, resourceName, configs }
  } catch (error) {
    return { ...wireErrorOf(error, context.broker), resourceType, resourceName, configs: [] }
  }
}

/**
 * Returns the settings of a resource. The caller has checked that the type is known, so the `default` case
 * can only be a group.
 */
function configsOf(type: number, name: string, broker: BrokerContext): DescribedConfig[] {
  const { cluster, settings, logLevels } = broker
  const { metadata } = cluster
  switch (type) {
    case ConfigResourceCode.TOPIC: {
      const fault = validateTopicName(name)
      if (fault) throw new KafkaError('INVALID_TOPIC_EXCEPTION', fault)
      if (!metadata.findTopic(name)) throw new KafkaError('UNKNOWN_TOPIC_OR_PARTITION')
      return describeTopicConfigs(settings, metadata.configsOf(type, name))
    }
    case ConfigResourceCode.BROKER:
      if (name === '') return describeClusterConfigs(settings)
      requireThisNode(name, cluster.nodeId, ' or empty string,')
      return describeBrokerConfigs(settings).map(one => withFactorInEffect(one, broker))
    case ConfigResourceCode.BROKER_LOGGER:
      requireName(name, 'Broker id must not be empty')
      requireThisNode(name, cluster.nodeId, '')
      return describeLoggers(logLevels.all)
    case ConfigResourceCode.CLIENT_METRICS:
      requireName(name, 'Client metrics subscription name must not be empty')
      return describeClientMetrics(metadata.configsOf(type, name))
    default:
      requireName(name, 'Group name must not be empty')
      return describeGroupConfigs(settings, metadata.configsOf(type, name))
  }
}

function requireName(name: string, why: string): void {
  if (name === '') throw new KafkaError('INVALID_REQUEST', why)
}

function requireThisNode(name: string, nodeId: number, alternative: string): void {
  if (!/^[+-]?\d+$/.test(name)) {
    throw new KafkaError('INVALID_REQUEST', `Broker id must be an integer, but it is: ${name}`)
  }
  if (name === String(nodeId)) return
  throw new KafkaError(
    'INVALID_REQUEST',
    `Unexpected broker id, expected ${nodeId}${alternative} but received ${name}`,
  )
}

/** The default depends on the cluster. Tools such as ksqlDB read it, and create their topics with it. */
function withFactorInEffect(described: DescribedConfig, { config, cluster }: BrokerContext): DescribedConfig {
  if (described.name !== DEFAULT_FACTOR || config.isGiven(DEFAULT_FACTOR)) return described
  const value = String(defaultFactorOf(config, cluster.metadata))
  return { ...described, value, synonyms: described.synonyms.map(one => ({ ...one, value })) }
}
