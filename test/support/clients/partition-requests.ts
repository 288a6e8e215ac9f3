/** Sends the requests that the load tests need. Each concerns a single topic or partition. */
import { CreateTopics } from '../../../src/protocol/messages/create-topics.ts'
import { DeleteTopics } from '../../../src/protocol/messages/delete-topics.ts'
import { Fetch } from '../../../src/protocol/messages/fetch.ts'
import { Produce } from '../../../src/protocol/messages/produce.ts'
import { buildBatch } from '../../../src/protocol/record.ts'
import type { RawClient } from './raw-client.ts'

const FETCH_VERSION = 11

export async function createTopic(
  client: RawClient,
  name: string,
  configs: Readonly<Record<string, string>> = {},
  numPartitions = 1,
): Promise<void> {
  const settings = Object.entries(configs).map(([name, value]) => ({ name, value }))
  const topic = { name, numPartitions, replicationFactor: 1, assignments: [], configs: settings }
  const { topics } = await client.request(CreateTopics, 5, { topics: [topic], timeoutMs: 30_000 })
  const { errorCode } = topics[0]!
  if (errorCode !== 0) throw new Error(`CreateTopics answered ${errorCode} for ${name}`)
}

export async function deleteTopic(client: RawClient, name: string): Promise<void> {
  const { responses } = await client.request(DeleteTopics, 3, { topicNames: [name], timeoutMs: 30_000 })
  const { errorCode } = responses[0]!
  if (errorCode !== 0) throw new Error(`DeleteTopics answered ${errorCode} for ${name}`)
}

export async function produceOnce(client: RawClient, topic: string, partition: number, records: Buffer) {
  const topicData = [{ name: topic, partitionData: [{ index: partition, records }] }]
  const { responses } = await client.request(Produce, 7, { acks: -1, timeoutMs: 30_000, topicData })
  return responses[0]!.partitionResponses[0]!
}

export interface FetchShape {
  partition?: number
  maxBytes?: number
  maxWaitMs?: number
}

export async function fetchOnce(client: RawClient, topic: string, offset: number, shape: FetchShape = {}) {
  const { responses } = await client.request(Fetch, FETCH_VERSION, fetchBody(topic, offset, shape))
  return responses[0]!.partitions[0]!
}

/** Sends a fetch request without waiting for the response. */
export function askToFetch(client: RawClient, topic: string, offset: number, shape: FetchShape = {}): void {
  client.tell(Fetch, FETCH_VERSION, fetchBody(topic, offset, shape))
}

function fetchBody(
  topic: string,
  fetchOffset: number,
  { partition = 0, maxBytes = 1 << 20, maxWaitMs = 0 }: FetchShape,
) {
  const partitions = [{ partition, fetchOffset, partitionMaxBytes: maxBytes }]
  return { maxWaitMs, minBytes: 1, maxBytes, topics: [{ topic, partitions }] }
}

/** Returns a batch with one record, whose value has a length of `bytes`. */
export function batchOf(bytes: number, key: string | null = null): Buffer {
  return buildBatch([{ key, value: Buffer.alloc(bytes, 0x2e), timestamp: Date.now() }])
}
