/** Steps that tests of transactions take in a `SimulatedCluster`. */
import { GROUP_TOPIC, TRANSACTION_TOPIC } from '../../src/protocol/internal/topic-names.ts'
import { bytesFrom } from '../simulation/replica-watch.ts'
import type { SimulatedCluster } from './simulated-cluster.ts'
import { itemsIn, resolveTransactions } from './transaction-log.ts'
import { TransactionalClient } from './transactional-client.ts'

/** The partition to which the transactions write. */
export const PLACE = { topic: 't', partition: 0 }

/** Creates the topic `t` and the internal topics, each with one partition on the given brokers. */
export async function createTransactionTopics(
  cluster: SimulatedCluster,
  replicas: { readonly coordinator: readonly number[]; readonly records: readonly number[] },
): Promise<void> {
  await cluster.createTopic(TRANSACTION_TOPIC, [replicas.coordinator])
  await cluster.createTopic(GROUP_TOPIC, [replicas.records])
  await cluster.createTopic(PLACE.topic, [replicas.records])
  await cluster.client.refresh([PLACE.topic])
}

export async function startProducer(
  { client }: SimulatedCluster,
  protocol: 'old' | 'new',
  transactionalId = 'orders',
): Promise<TransactionalClient> {
  const times = { transactionTimeoutMs: 600_000, requestTimeoutMs: 10_000 }
  const producer = new TransactionalClient(client, { transactionalId, protocol, ...times })
  await producer.start()
  return producer
}

/** Lets a broker lead the first partition of a topic. */
export async function moveLeader(cluster: SimulatedCluster, topic: string, successor: number): Promise<void> {
  const { partitions, quorum } = cluster.brokers.get(successor)!.context.cluster
  const { replica } = partitions.require(topic, 0)
  await cluster.until(() => {
    const claim = quorum!.replicas.leaders.find(replica.identity)
    if (claim) quorum!.replicas.transfers.ask([claim], successor)
    return replica.isServing
  })
}

/** Returns the values of the committed transactions in a broker's replica of `t`. */
export async function committedValues(cluster: SimulatedCluster, nodeId: number): Promise<string[]> {
  const { log } = cluster.brokers.get(nodeId)!.context.cluster.partitions.require(PLACE.topic, 0)
  return resolveTransactions(itemsIn(await bytesFrom(log, 0))).visible.map(({ value }) => value)
}
