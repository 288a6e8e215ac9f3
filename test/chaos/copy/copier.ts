/**
 * A process that copies a topic, until it is done or killed:
 *
 *     node copier.ts NODES NAME GROUP FROM TO old|new
 *
 * Each transaction has the records of one chunk, and the position after it as an offset of the group. So the
 * next process continues where the last committed transaction has ended. Some transactions are aborted first,
 * and then made again. The process writes a line for each one that it has committed. It ends with code 0 if
 * nothing is left.
 *
 * With the old protocol, the transactions of a producer share an epoch, so a late request counts for the next
 * one. No broker can prevent that. This client does: after a request without an answer, it asks for another
 * epoch before it begins the next transaction. A client that does not may copy records twice.
 */

import { nodeWorld } from '../../../src/base/node/node-world.ts'
import { parseAddress } from '../../../src/client/address.ts'
import { fetchCommitted } from '../../../src/client/group-offsets.ts'
import { KafkaClient } from '../../../src/client/kafka-client.ts'
import { OffsetSpec, requireOffsets } from '../../../src/client/offsets.ts'
import { PartitionFetcher, type ReadBatch } from '../../../src/client/partition-fetcher.ts'
import { TransactionalClient } from '../../support/clients/transactional-client.ts'
import { sleep } from '../../support/harness/process.ts'

const chunkRecords = 750
const transactionMs = 10_000
const requestMs = 2_000
const patienceMs = 30_000
/** Time between two transactions. Without it, the copy would be done after a few faults. */
const pauseMs = 40
/** Number of transactions of which one is aborted, on average. */
const abortedShare = 10

const [nodes, transactionalId, group, from, to, protocol] = process.argv.slice(2) as [
  string,
  string,
  string,
  string,
  string,
  'new' | 'old',
]
const bootstrap = nodes.split(',').map(text => parseAddress(text)!)
const connections = new KafkaClient({ bootstrap, world: nodeWorld(), timeoutMs: patienceMs })
const client = new TransactionalClient(connections, {
  transactionalId,
  transactionTimeoutMs: transactionMs,
  protocol,
  requestTimeoutMs: requestMs,
})

async function copy(partition: number, records: ReadBatch['records'], offset: number): Promise<void> {
  const isAborted = Math.random() * abortedShare < 1
  for (const isCommit of isAborted ? [false, true] : [true]) {
    const values = records.map(({ value }) => value!)
    await client.send({ topic: to, partition }, values)
    await client.commitOffsets(group, [{ topic: from, partition, offset }])
    await client.end(isCommit)
  }
  console.log(`${partition} ${offset}`)
  await sleep(pauseMs)
}

await connections.refresh([from, to])
await client.start()
const places = connections.view.topics
  .get(from)!
  .partitions.map((_, partition) => ({ topic: from, partition }))
const committed = new Map(
  (await fetchCommitted(connections, group)).map(({ partition, offset }) => [partition, offset]),
)
const ends = await requireOffsets(connections, places, OffsetSpec.END)
const positions = places.map((place, index) => {
  return { ...place, offset: committed.get(index) ?? 0, endOffset: ends[index]! }
})
const waiting = positions.map((): ReadBatch['records'][number][] => [])
for await (const { partition, records, nextOffset } of new PartitionFetcher(
  connections,
  positions,
).batches()) {
  const queue = waiting[partition]!
  queue.push(...records)
  const isLast = nextOffset >= ends[partition]!
  while (queue.length >= chunkRecords || (isLast && queue.length > 0)) {
    const chunk = queue.splice(0, chunkRecords)
    await copy(partition, chunk, chunk.at(-1)!.offset + 1)
  }
}
process.exit(0)
