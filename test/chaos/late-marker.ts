/**
 * Delays the frames from the coordinator of a transaction to the leader of its partition, for longer than the
 * coordinator waits for an answer:
 *
 *     abort ─► another node leads ─► write A ─► the first one leads again ─► the frames arrive ─► write B, commit
 *
 * The marker of the aborted transaction is among these frames. It must not end the one with A.
 */

import { reassignPartitions } from '../../src/client/admin/reassignments.ts'
import type { KafkaClient } from '../../src/client/kafka-client.ts'
import { OffsetSpec, requireOffsets } from '../../src/client/offsets.ts'
import { PartitionFetcher } from '../../src/client/partition-fetcher.ts'
import { createTopics, deleteTopics } from '../../src/client/topics.ts'
import { ElectionType, ElectLeaders } from '../../src/protocol/messages/elect-leaders.ts'
import { FindCoordinator } from '../../src/protocol/messages/find-coordinator.ts'
import { withClient } from '../support/clients/rotating-client.ts'
import { TransactionalClient } from '../support/clients/transactional-client.ts'
import { type Cluster, host } from '../support/harness/cluster/cluster.ts'
import { sleep, until } from '../support/harness/process.ts'

const patienceMs = 30_000
/** Time in which the link gathers more frames than it lets through during the whole delay. */
const backlogMs = 1_000
const transactionKey = 1
let count = 0

/** Plays the fault. Throws if a consumer does not get the whole transaction. Returns which link was hit. */
export function delayMarker({ nodes, network }: Cluster): Promise<string> {
  const name = `late-${process.pid}-${count++}`
  const place = { topic: name, partition: 0 }
  const addresses = nodes.map(({ port }) => ({ host, port }))
  return withClient(addresses, async client => {
    const times = { transactionTimeoutMs: 2 * patienceMs, requestTimeoutMs: patienceMs }
    const producer = new TransactionalClient(client, { transactionalId: name, protocol: 'old', ...times })
    const write = (value: string) => producer.send(place, [Buffer.from(value)])
    await createTopics(client, [{ name, partitions: 1, replicationFactor: -1, configs: new Map() }])
    await producer.start()
    const coordinator = await findCoordinator(client, name)
    const [leader, ...others] = nodes.map(({ id }) => id).filter(id => id !== coordinator)
    const [home, away] = [
      [leader!, ...others, coordinator],
      [...others, leader!, coordinator],
    ]
    await moveLeader(client, name, home, others[0]!)
    await write('aborted')
    try {
      network!.stall(coordinator, leader!)
      await sleep(backlogMs)
      await producer.end(false)
      await moveLeader(client, name, away, others[0]!)
      await write('A')
      await moveLeader(client, name, home, others[0]!)
    } finally {
      network!.heal()
    }
    await sleep(backlogMs / 2)
    await write('B')
    await producer.end(true)
    const values = await readCommitted(client, name)
    if (values.join() !== 'A,B')
      throw new Error(`the transaction has A and B, but a consumer gets [${values}]`)
    await deleteTopics(client, [name])
    return `from node ${coordinator} to node ${leader}`
  })
}

async function findCoordinator(client: KafkaClient, transactionalId: string): Promise<number> {
  const request = { keyType: transactionKey, coordinatorKeys: [transactionalId] }
  return (await (await client.toAny()).request(FindCoordinator, request)).coordinators[0]!.nodeId
}

/** Lets the first of `nodes` lead a topic. It asks the node `asked`, whose links are not delayed. */
async function moveLeader(client: KafkaClient, topic: string, nodes: number[], asked: number): Promise<void> {
  const topicPartitions = [{ topic, partitions: [0] }]
  const request = { electionType: ElectionType.PREFERRED, topicPartitions, timeoutMs: patienceMs }
  const isMoved = async () => {
    await reassignPartitions(client, [{ topic, partition: 0, nodes }])
    await (await client.toBroker(asked)).request(ElectLeaders, request)
    const [found] = await client.refresh([topic])
    return found?.partitions[0]?.leader === nodes[0]
  }
  await until(`node ${nodes[0]} to lead`, () => isMoved().catch(() => false), patienceMs)
}

async function readCommitted(client: KafkaClient, topic: string): Promise<string[]> {
  const place = { topic, partition: 0 }
  const [endOffset] = await requireOffsets(client, [place], OffsetSpec.END)
  const reader = new PartitionFetcher(client, [{ ...place, offset: 0, endOffset: endOffset! }], {
    isolation: 'read-committed',
  })
  const values: string[] = []
  for await (const { records } of reader.batches()) values.push(...records.map(({ value }) => String(value)))
  return values
}
