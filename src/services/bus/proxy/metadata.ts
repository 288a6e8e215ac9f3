/**
 * Describes brokers, topics and partitions, in the forms of v2 and v3. A caller sees what it may describe.
 */
import { describeConfigs } from '../../../client/admin/configs.ts'
import type { KnownPartition, KnownTopic } from '../../../client/cluster-view.ts'
import { topicErrorOf } from '../../../client/error-response.ts'
import type { KafkaClient } from '../../../client/kafka-client.ts'
import { readBounds } from '../../../client/offsets.ts'
import { apiError } from '../../api/failure.ts'
import type { Routes } from '../../router.ts'
import { withPrincipalClient } from '../core/context.ts'
import { delegatedRoute, type ProxyCall, type ProxyRoute, proxyError, respond, V2, V3 } from './call.ts'

export const METADATA_ROUTES: Routes<ProxyRoute> = {
  'GET /': { right: 'filtered', serve: async () => respond({}) },
  'GET /brokers': describing(async client => {
    await client.refresh([])
    return { brokers: [...client.view.brokers.keys()] }
  }),
  'GET /topics': describing(async client => (await allTopics(client)).filter(isListed).map(one => one.name)),
  'GET /topics/:topic': describing(async (client, call) => {
    const { name, partitions } = await findTopic(client, call)
    const configs = await describeConfigs(client, { type: 'topic', name })
    return {
      name,
      configs: Object.fromEntries(configs.map(({ name, value }) => [name, value])),
      partitions: partitions.map(partitionJson),
    }
  }),
  'GET /topics/:topic/partitions': describing(async (client, call) =>
    (await findTopic(client, call)).partitions.map(partitionJson),
  ),
  'GET /topics/:topic/partitions/:partition': describing(async (client, call) =>
    partitionJson(await findPartition(client, call)),
  ),
  'GET /topics/:topic/partitions/:partition/offsets': describing(async (client, call) => {
    const { partition } = await findPartition(client, call)
    const [bounds] = await readBounds(client, [{ topic: call.parameters.topic!, partition }])
    return { beginning_offset: bounds!.start, end_offset: bounds!.end }
  }),
  'GET /v3/clusters': {
    right: 'filtered',
    serve: async call =>
      respond(listJson('KafkaClusterList', `${baseUrlOf(call)}/v3/clusters`, [clusterJson(call)]), V3),
  },
  'GET /v3/clusters/:cluster': { right: 'filtered', serve: async call => respond(clusterJson(call), V3) },
  'GET /v3/clusters/:cluster/topics': describing(async (client, call) => {
    const cluster = clusterJson(call)
    const topics = (await allTopics(client)).filter(isListed).map(topic => topicJson(topic, cluster))
    return listJson('KafkaTopicList', cluster.topics.related, topics)
  }, V3),
  'GET /v3/clusters/:cluster/topics/:topic': describing(async (client, call) => {
    const cluster = clusterJson(call)
    return topicJson(await findTopic(client, call), cluster)
  }, V3),
}

/**
 * Returns the URL at which the client has reached the proxy. Behind a load balancer, that is the balancer's.
 * Only the sender of the headers gets the URL, so forged ones mislead nobody else.
 */
export function baseUrlOf({ request, bus }: ProxyCall): string {
  const first = (name: string, syntax: RegExp) => syntax.exec(request.header(name) ?? '')?.[0]
  const { membership } = bus.host
  const { endpoints } = membership.members().find(({ nodeId }) => nodeId === membership.nodeId)!
  const authority = /^[\w.:[\]-]{1,260}/
  const named = first('x-forwarded-host', authority) ?? first('host', authority)
  const own = endpoints.find(({ port }) => named?.endsWith(`:${port}`)) ?? endpoints[0]!
  const scheme = first('x-forwarded-proto', /^https?/) ?? own.scheme
  const prefix = first('x-forwarded-prefix', /^(?:\/[\w.~%-]{1,100}){1,10}/) ?? ''
  return `${scheme}://${named ?? `${own.host}:${own.port}`}${prefix}`
}

/** Returns the id of the cluster. Throws if the path names another one. */
export function requirePathCluster({ bus, parameters }: ProxyCall): string {
  const { clusterId } = bus.host.membership
  if ((parameters.cluster ?? clusterId) === clusterId) return clusterId
  throw apiError(404, 'NOT_FOUND', `there is no such cluster: the id of this one is ${clusterId}`)
}

function describing(
  describe: (client: KafkaClient, call: ProxyCall) => Promise<unknown>,
  type = V2,
): ProxyRoute {
  return delegatedRoute(call =>
    withPrincipalClient(call.bus.host, call.principal, async client =>
      respond(await describe(client, call), type),
    ),
  )
}

async function allTopics(client: KafkaClient): Promise<KnownTopic[]> {
  return (await client.refresh(null)).sort((a, b) => (a.name < b.name ? -1 : 1))
}

function isListed({ isInternal }: KnownTopic): boolean {
  return !isInternal
}

async function findTopic(client: KafkaClient, { parameters }: ProxyCall): Promise<KnownTopic> {
  const [topic] = await client.refresh([parameters.topic!])
  const error = topicErrorOf(topic!.name, topic!.errorCode)
  if (error) throw error
  return topic!
}

async function findPartition(client: KafkaClient, call: ProxyCall): Promise<KnownPartition> {
  const { name, partitions } = await findTopic(client, call)
  const found = partitions.find(({ partition }) => String(partition) === call.parameters.partition)
  if (found) return found
  throw proxyError('PARTITION_NOT_FOUND', `${name} has only partitions 0 to ${partitions.length - 1}`)
}

function partitionJson({ partition, leader, replicas, inSync }: KnownPartition) {
  const replicaJson = (id: number) => ({ broker: id, leader: id === leader, in_sync: inSync.includes(id) })
  return { partition, leader, replicas: replicas.map(replicaJson) }
}

function listJson(kind: string, self: string, data: readonly object[]) {
  return { kind, metadata: { self, next: null }, data }
}

/** Generated clients demand all links, also those to the parts of v3 that are left out. */
function links<Name extends string>(self: string, paths: Record<Name, string>) {
  const entries = Object.entries(paths).map(([name, path]) => [name, { related: `${self}/${path}` }])
  return Object.fromEntries(entries) as Record<Name, { related: string }>
}

function clusterJson(call: ProxyCall) {
  const id = requirePathCluster(call)
  const self = `${baseUrlOf(call)}/v3/clusters/${id}`
  return {
    kind: 'KafkaCluster',
    metadata: { self, resource_name: `crn:///kafka=${id}` },
    cluster_id: id,
    ...links(self, {
      controller: `brokers/${call.bus.host.membership.nodeId}`,
      acls: 'acls',
      brokers: 'brokers',
      broker_configs: 'broker-configs',
      consumer_groups: 'consumer-groups',
      topics: 'topics',
      partition_reassignments: 'topics/-/partitions/-/reassignment',
    }),
  }
}

function topicJson({ name, isInternal, partitions }: KnownTopic, cluster: ReturnType<typeof clusterJson>) {
  const self = `${cluster.topics.related}/${name}`
  return {
    kind: 'KafkaTopic',
    metadata: { self, resource_name: `${cluster.metadata.resource_name}/topic=${name}` },
    cluster_id: cluster.cluster_id,
    topic_name: name,
    is_internal: isInternal,
    replication_factor: partitions[0]?.replicas.length ?? 0,
    partitions_count: partitions.length,
    ...links(self, {
      partitions: 'partitions',
      configs: 'configs',
      partition_reassignments: 'partitions/-/reassignment',
    }),
    authorized_operations: [],
  }
}
