/**
 * Runs a cluster of three nodes: Loggerhead or Apache Kafka. Each node has its own process, so a test can
 * stop, kill and start each of them. Node ids are 1, 2 and 3, and topics have three replicas by default.
 */
import { CreateTopics } from '../../../src/protocol/messages/create-topics.ts'
import { Metadata } from '../../../src/protocol/messages/metadata.ts'
import {
  type Api,
  type Decoded,
  type Encodable,
  type Fields,
  ZERO_UUID,
} from '../../../src/protocol/schema.ts'
import { RawClient } from '../clients/raw-client.ts'
import { type BrokerKind, type BrokerProcess, createBroker, type Endpoint } from './broker.ts'
import { freePort, until } from './process.ts'

const nodeIds = [1, 2, 3] as const

export interface Cluster {
  readonly kind: BrokerKind
  /** The addresses of all nodes, separated by commas. */
  readonly bootstrap: string
  readonly nodes: readonly BrokerProcess[]
  /** Returns the node with this id. */
  node(nodeId: number): BrokerProcess
  /** Kills all nodes, and removes their files. */
  remove(): Promise<void>
}

/**
 * Starts a cluster. `settingsOf` returns additional settings of a node, and `sourcesOf` the folder with the
 * sources of Loggerhead that it runs.
 */
export async function startCluster(
  kind: BrokerKind,
  settingsOf: (nodeId: number) => Record<string, string> = () => ({}),
  sourcesOf?: (nodeId: number) => string,
): Promise<Cluster> {
  const controllerPorts = await Promise.all(nodeIds.map(() => freePort()))
  const nodes = await Promise.all(
    nodeIds.map(nodeId => {
      const sources = sourcesOf && { sources: sourcesOf(nodeId) }
      return createBroker(kind, {
        ...sources,
        settings: settingsOf(nodeId),
        member: { nodeId, controllerPorts },
      })
    }),
  )
  const cluster: Cluster = {
    kind,
    bootstrap: nodes.map(({ bootstrap }) => bootstrap).join(','),
    nodes,
    node: nodeId => nodes[nodeId - 1]!,
    remove: async () => void (await Promise.all(nodes.map(node => node.remove()))),
  }
  await Promise.all(nodes.map(node => node.start())).catch(async error => {
    await cluster.remove()
    throw error
  })
  return cluster
}

/** Sends a request to one node, through a connection of its own, and returns the response. */
export async function ask<Request extends Fields, Response extends Fields>(
  node: Endpoint,
  api: Api<Request, Response>,
  version: number,
  request: Encodable<Request>,
): Promise<Decoded<Response>> {
  const client = await RawClient.connect(node.port, node.host)
  return client.request(api, version, request).finally(() => client.close())
}

/** Returns the partitions of a topic, as one node describes them. The list is empty if it knows no topic. */
export async function partitionsOf(node: Endpoint, topic: string) {
  const topics = [{ name: topic, topicId: ZERO_UUID }]
  const { topics: described } = await ask(node, Metadata, 12, { topics, allowAutoTopicCreation: false })
  return described[0]!.partitions.toSorted((a, b) => a.partitionIndex - b.partitionIndex)
}

/** Returns the address of the broker that leads the first partition of a topic. */
export async function leaderOf(node: Endpoint, topic: string): Promise<Pick<Endpoint, 'host' | 'port'>> {
  const topics = [{ name: topic, topicId: ZERO_UUID }]
  const { brokers, topics: described } = await ask(node, Metadata, 12, { topics })
  const first = described[0]!.partitions.find(({ partitionIndex }) => partitionIndex === 0)
  const leader = brokers.find(({ nodeId }) => nodeId === first?.leaderId)
  if (!leader) throw new Error(`${topic}-0 has no leader`)
  return leader
}

/** Waits until all replicas of a topic are in sync, according to every node that runs. */
export async function whenInSync({ nodes }: Cluster, topic: string): Promise<void> {
  await until(
    `all replicas of ${topic} to be in sync`,
    async () => {
      const running = nodes.filter(({ isRunning }) => isRunning)
      const views = await Promise.all(running.map(node => partitionsOf(node, topic).catch(() => [])))
      const isWhole = (view: Awaited<ReturnType<typeof partitionsOf>>) =>
        view.length > 0 &&
        view.every(one => one.leaderId >= 0 && one.isrNodes.length === one.replicaNodes.length)
      return views.every(isWhole)
    },
    60_000,
  )
}

export interface TopicOptions {
  partitions?: number
  assignments?: readonly (readonly number[])[]
  settings?: Readonly<Record<string, string>>
}

/** Creates a topic with three replicas, and waits until all nodes know it and its leaders. */
export async function createTopic(
  cluster: Cluster,
  name: string,
  { partitions = 1, assignments = [], settings = {} }: TopicOptions = {},
): Promise<void> {
  const topic = {
    name,
    numPartitions: assignments.length > 0 ? -1 : partitions,
    replicationFactor: assignments.length > 0 ? -1 : 3,
    assignments: assignments.map((ids, partitionIndex) => ({ partitionIndex, brokerIds: [...ids] })),
    configs: Object.entries(settings).map(([key, value]) => ({ name: key, value })),
  }
  const running = cluster.nodes.find(({ isRunning }) => isRunning)!
  const { topics } = await ask(running, CreateTopics, 7, { topics: [topic], timeoutMs: 30_000 })
  const { errorCode, errorMessage } = topics[0]!
  if (errorCode !== 0) throw new Error(`${name} was not created: ${errorCode} ${errorMessage}`)
  await whenInSync(cluster, name)
}
