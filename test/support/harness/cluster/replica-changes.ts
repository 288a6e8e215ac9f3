/**
 * Changes which nodes have which replicas, while clients use them: a node loses its folder, or partitions
 * move.
 *
 * Each change ends when all nodes have all partitions again. So the next one never meets a record of which
 * only one copy is left, and nothing that was acknowledged may be missing in the end.
 */
import { rm } from 'node:fs/promises'
import { listReassignments, reassignPartitions } from '../../../../src/client/admin/reassignments.ts'
import { requireSuccess } from '../../../../src/client/error-response.ts'
import type { KafkaClient } from '../../../../src/client/kafka-client.ts'
import { DescribeQuorum } from '../../../../src/protocol/messages/describe-quorum.ts'
import { withClient } from '../../clients/rotating-client.ts'
import { sleep, until } from '../process.ts'
import { type Cluster, type ClusterNode, host } from './cluster.ts'

const changeMs = 60_000
const lookMs = 200

/** Kills a node, removes everything that it has stored, and lets the others bring it up to date. */
export async function wipe(cluster: Cluster, node: ClusterNode, downMs: number): Promise<void> {
  const before = await ask(cluster, 'the voters on the metadata', readVoters)
  await node.kill()
  await rm(node.logFolder, { recursive: true })
  await sleep(downMs)
  await node.start()
  await ask(cluster, `${node.name} to vote again`, async client => {
    const voters = await readVoters(client)
    return voters.size === cluster.nodes.length && voters.get(node.id) !== before.get(node.id)
  })
  await waitForMoves(cluster)
}

/** Begins to move all partitions of some topics. Earlier moves of them end. */
export async function moveTo(
  cluster: Cluster,
  topics: readonly string[],
  nodes: readonly ClusterNode[],
): Promise<void> {
  const ids = nodes.map(({ id }) => id)
  await ask(cluster, 'the moves to be accepted', async client => {
    const found = await client.refresh(topics)
    const moves = found.flatMap(({ name: topic, partitions }) =>
      partitions.map(({ partition }) => ({ topic, partition, nodes: ids })),
    )
    const answer = await reassignPartitions(client, moves)
    return answer.every(({ error }) => !error)
  })
}

/**
 * Waits until no partition moves, and every replica has been in sync since. Under load, there may be no
 * moment at which all of them are.
 */
export async function waitForMoves(cluster: Cluster): Promise<void> {
  const complete = new Set<string>()
  await ask(cluster, 'all moves to end', async client => {
    if ((await listReassignments(client)).length > 0) return false
    const partitions = (await client.refresh(null)).flatMap(topic =>
      topic.partitions.map(one => ({ ...one, name: `${topic.name} ${one.partition}` })),
    )
    for (const { name, replicas, inSync } of partitions)
      if (inSync.length === replicas.length) complete.add(name)
    return partitions.every(({ name }) => complete.has(name))
  })
}

/** Returns the id of the log directory with which each node votes on the metadata. */
async function readVoters(client: KafkaClient): Promise<ReadonlyMap<number, string>> {
  const connection = await client.toAny()
  const topics = [{ topicName: '__cluster_metadata', partitions: [{ partitionIndex: 0 }] }]
  const answer = await connection.request(DescribeQuorum, { topics })
  const quorum = answer.topics[0]!.partitions[0]!
  requireSuccess(quorum.errorCode)
  return new Map(
    quorum.currentVoters.map(({ replicaId, replicaDirectoryId }) => [replicaId, replicaDirectoryId]),
  )
}

/** Asks until there is an answer that is not false. Errors are normal while the cluster recovers. */
function ask<T>(cluster: Cluster, what: string, question: (client: KafkaClient) => Promise<T>) {
  const addresses = cluster.nodes.map(({ port }) => ({ host, port }))
  return withClient(addresses, client =>
    until(what, () => question(client).catch(() => undefined), changeMs, lookMs),
  )
}
