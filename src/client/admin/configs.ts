/**
 * Reads and changes the settings of topics, brokers, groups and client metrics. Requests for a single
 * broker's settings go to that broker.
 */
import { KafkaError } from '../../protocol/errors.ts'
import { DescribeConfigs } from '../../protocol/messages/describe-configs.ts'
import { IncrementalAlterConfigs } from '../../protocol/messages/incremental-alter-configs.ts'
import type { BrokerConnection } from '../broker-connection.ts'
import { errorOf, requireSuccess } from '../error-response.ts'
import type { KafkaClient } from '../kafka-client.ts'

export const AdminResourceType = {
  topic: 2,
  broker: 4,
  'broker-logger': 8,
  'client-metrics': 16,
  group: 32,
} as const
export type AdminResourceName = keyof typeof AdminResourceType

export interface AdminConfigResource {
  readonly type: AdminResourceName
  /**
   * The name of the resource. For a broker, this is the broker's id, or an empty string for the default of
   * all brokers.
   */
  readonly name: string
}

/**
 * The sources from which a setting can get its value, such as the topic. `start` means that the broker was
 * started with it, by a file, a variable or an option. The keys are the numbers of the sources in Kafka's
 * protocol.
 */
const sources: Readonly<Record<number, string>> = {
  1: 'topic',
  2: 'broker',
  3: 'all brokers',
  4: 'start',
  5: 'default',
  6: 'logger',
  7: 'client metrics',
  8: 'group',
}
const DEFAULT_SOURCE = 5

export interface ConfigValue {
  readonly name: string
  /** The value, or null if it is secret. */
  readonly value: string | null
  readonly source: string
  readonly isDefault: boolean
  readonly isReadOnly: boolean
  readonly isSensitive: boolean
  /** The purpose of the setting. Only `documentConfigs` asks for it. */
  readonly documentation?: string
}

/** Returns all settings of a resource, or only the named ones. `nodeId` chooses the broker that answers. */
export async function describeConfigs(
  client: KafkaClient,
  resource: AdminConfigResource,
  names: readonly string[] | null = null,
  nodeId?: number,
): Promise<ConfigValue[]> {
  const connection = await (nodeId === undefined ? connectionFor(client, resource) : client.toBroker(nodeId))
  return readConfigs(connection, resource, names, false)
}

const TOPICS_PER_REQUEST = 200

/** Returns one setting of many topics, by topic. It lacks those that are gone, or hidden from the user. */
export async function readTopicSetting(
  client: KafkaClient,
  topics: readonly string[],
  name: string,
): Promise<Map<string, string>> {
  const values = new Map<string, string>()
  for (let at = 0; at < topics.length; at += TOPICS_PER_REQUEST) {
    const resources = topics.slice(at, at + TOPICS_PER_REQUEST).map(resourceName => ({
      resourceType: AdminResourceType.topic,
      resourceName,
      configurationKeys: [name],
    }))
    const { results } = await (await client.toAny()).request(DescribeConfigs, { resources })
    for (const { resourceName, configs } of results)
      if (configs[0]?.value) values.set(resourceName, configs[0].value)
  }
  return values
}

/** Returns all settings of a resource with their documentation, as one broker knows them. */
export async function documentConfigs(
  client: KafkaClient,
  resource: AdminConfigResource,
  nodeId: number,
): Promise<ConfigValue[]> {
  return readConfigs(await client.toBroker(nodeId), resource, null, true)
}

async function readConfigs(
  connection: BrokerConnection,
  { type, name }: AdminConfigResource,
  names: readonly string[] | null,
  includeDocumentation: boolean,
): Promise<ConfigValue[]> {
  const answer = await connection.request(DescribeConfigs, {
    resources: [{ resourceType: AdminResourceType[type], resourceName: name, configurationKeys: names }],
    includeDocumentation,
  })
  const result = answer.results[0]
  if (!result)
    throw new KafkaError(
      'UNKNOWN_SERVER_ERROR',
      `the response does not include the settings of ${type} ${name}`,
    )
  requireSuccess(result.errorCode, result.errorMessage)
  return result.configs.map(({ name, value, configSource, readOnly, isSensitive, documentation }) => ({
    name,
    value,
    source: sources[configSource] ?? 'unknown',
    isDefault: configSource === DEFAULT_SOURCE,
    isReadOnly: readOnly,
    isSensitive,
    ...(documentation ? { documentation } : {}),
  }))
}

const operations = { set: 0, delete: 1, append: 2, subtract: 3 } as const

export interface AdminConfigChange {
  readonly operation: keyof typeof operations
  readonly name: string
  /** The value to set, append or subtract. Null if the operation is `delete`. */
  readonly value: string | null
  /** Whether a value that the resource has stays. Apache Kafka ignores this. */
  readonly keepsChosen?: boolean
}

/**
 * Applies all changes to a resource, or none of them if the broker refuses one. Returns the error, if any.
 */
export async function alterConfigs(
  client: KafkaClient,
  resource: AdminConfigResource,
  changes: readonly AdminConfigChange[],
  { validateOnly = false }: { validateOnly?: boolean } = {},
): Promise<KafkaError | undefined> {
  const connection = await connectionFor(client, resource)
  const answer = await connection.request(IncrementalAlterConfigs, {
    resources: [
      {
        resourceType: AdminResourceType[resource.type],
        resourceName: resource.name,
        configs: changes.map(({ name, operation, value, keepsChosen = false }) => ({
          name,
          configOperation: operations[operation],
          value,
          keepsChosen,
        })),
      },
    ],
    validateOnly,
  })
  const result = answer.responses[0]
  return errorOf(result?.errorCode ?? 0, result?.errorMessage)
}

function connectionFor(client: KafkaClient, { type, name }: AdminConfigResource): Promise<BrokerConnection> {
  const isOfOneBroker = (type === 'broker' || type === 'broker-logger') && /^\d+$/.test(name)
  return isOfOneBroker ? client.toBroker(Number(name)) : client.toController()
}
