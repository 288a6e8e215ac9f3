/**
 * Reads and changes what a plan must know of brokers beyond Kafka's metadata: their hosts, and which of them
 * are drained or removed. All are settings. Apache Kafka has none, so its brokers count as separate hosts.
 */
import { alterConfigs, describeConfigs } from '../../client/admin/configs.ts'
import { readFeature } from '../../client/admin/features.ts'
import type { ClusterNode } from '../../client/cluster-nodes.ts'
import type { KafkaClient } from '../../client/kafka-client.ts'
import type { LayoutBroker } from '../../cluster/balance/replica-layout.ts'
import { LEVEL_FEATURE } from '../../cluster/metadata/feature-level.ts'
import { type BrokerList, DRAINED_BROKERS } from '../../cluster/metadata/metadata-image.ts'
import { KafkaError } from '../../protocol/errors.ts'

const ALL_BROKERS = { type: 'broker', name: '' } as const

/**
 * Returns running brokers with their hosts and racks. A host is known only if `loggerhead.node.host` is set.
 */
export function locateBrokers(client: KafkaClient, nodes: readonly ClusterNode[]): Promise<LayoutBroker[]> {
  const locateOne = async ({ nodeId: id, rack }: ClusterNode) => {
    return { id, rack, host: await readSetting(client, String(id), 'loggerhead.node.host') }
  }
  return Promise.all(nodes.map(locateOne))
}

/** Returns the brokers that shall have no replicas. Returns undefined for Kafka, which has no balancer. */
export async function readDrained(client: KafkaClient): Promise<number[] | undefined> {
  const { level } = await client.retry(() => readFeature(client, LEVEL_FEATURE))
  return level === 0 ? undefined : readBrokerList(client, DRAINED_BROKERS)
}

/** Returns the ids in a list, as one broker knows them. The default is the controller. */
export async function readBrokerList(
  client: KafkaClient,
  name: BrokerList,
  nodeId?: number,
): Promise<number[]> {
  const list = await readSetting(client, ALL_BROKERS.name, name, nodeId)
  return (list.match(/\d+/g) ?? []).map(Number)
}

/** Adds brokers to those that shall have no replicas, or subtracts them. Needs no balancer. */
export async function changeDrained(
  client: KafkaClient,
  operation: 'append' | 'subtract',
  ids: readonly number[],
  lists: readonly BrokerList[] = [DRAINED_BROKERS],
): Promise<void> {
  if (ids.length === 0 || !(await readDrained(client))) return
  const changes = lists.map(name => ({ operation, name, value: ids.join() }))
  const error = await alterConfigs(client, ALL_BROKERS, changes)
  if (error) throw error
}

/** Returns a setting of a broker. It is empty if it is not set, or if this user may not read it. */
async function readSetting(
  client: KafkaClient,
  broker: string,
  name: string,
  nodeId?: number,
): Promise<string> {
  try {
    const [config] = await describeConfigs(client, { type: 'broker', name: broker }, [name], nodeId)
    return config?.value ?? ''
  } catch (error) {
    if (error instanceof KafkaError && error.error === 'CLUSTER_AUTHORIZATION_FAILED') return ''
    throw error
  }
}
