/**
 * The loads whose costs are counted. Each repeats one step, and waits for all its responses before the next.
 * The requests of a step travel in one write. So timing does not decide which requests share a read or a
 * sync.
 */

import { CreateTopics } from '../../src/protocol/messages/create-topics.ts'
import { ElectLeaders } from '../../src/protocol/messages/elect-leaders.ts'
import { Fetch } from '../../src/protocol/messages/fetch.ts'
import { InitProducerId } from '../../src/protocol/messages/init-producer-id.ts'
import { Metadata } from '../../src/protocol/messages/metadata.ts'
import { Produce } from '../../src/protocol/messages/produce.ts'
import { buildBatch } from '../../src/protocol/record.ts'
import {
  BASE_SEQUENCE_AT,
  BASE_TIMESTAMP_AT,
  baseTimestampOf,
  MAX_TIMESTAMP_AT,
  maxTimestampOf,
  NO_PRODUCER_ID,
  NO_TIMESTAMP,
  PRODUCER_ID_AT,
  producerIdOf,
  recordCountOf,
  stampCrc,
  writeInt64,
} from '../../src/protocol/record-batch.ts'
import { fetchOnce, produceOnce } from '../support/clients/partition-requests.ts'
import type { RawClient } from '../support/clients/raw-client.ts'
import { until } from '../support/harness/process.ts'
import { CAPTURED_PARTITIONS, captureNames, readCapture } from './captured-requests.ts'
import type { Settings } from './counted-brokers.ts'

/** Sends some requests, and checks their responses. Returns the number of requests. */
export type Step = () => Promise<number>

/**
 * Creates the topic of a load on all `nodes` while their time still runs. `client` is connected to node 1.
 */
export type Load = (client: RawClient, topic: string, nodes: number) => Promise<Step>

/** Brokers, and the loads that run on them one after the other. */
export interface Setup {
  readonly nodes: number
  readonly settings: Settings
  readonly stepsInRound?: number
  readonly loads: Readonly<Record<string, Load>>
}

export const setups: readonly Setup[] = [
  {
    nodes: 1,
    settings: {},
    loads: {
      'produce 1 record of 100 B': produce({ records: 1 }),
      'produce 1 record of 100 B, 5 in flight': produce({ records: 1, inFlight: 5 }),
      'produce 1 record of 100 B, 20 in flight on 20 partitions': produce({
        records: 1,
        inFlight: 20,
        partitions: 20,
      }),
      'produce 100 records of 100 B': produce({ records: 100 }),
      'fetch 50 kB from memory': fetch,
    },
  },
  { nodes: 1, settings: { 'loggerhead.tail.cache.bytes': 0 }, loads: { 'fetch 50 kB from files': fetch } },
  {
    nodes: 3,
    // A response waits for both followers. Otherwise the slower one would sometimes take two appends at once.
    settings: { 'min.insync.replicas': 3 },
    loads: {
      'three nodes: produce 1 record of 100 B': produce({ records: 1 }),
      'three nodes: produce 1 record of 100 B, 5 in flight': produce({ records: 1, inFlight: 5 }),
      'three nodes: produce 100 records of 100 B': produce({ records: 100 }),
    },
  },
  {
    nodes: 1,
    settings: {},
    stepsInRound: 5,
    loads: Object.fromEntries(captureNames().map(name => [`${name}: produce and fetch`, replay(name)])),
  },
]

const PRODUCE_VERSION = 9

function produce({ records = 1, inFlight = 1, partitions = 1 }): Load {
  return async (client, topic, nodes) => {
    await createTopic(client, topic, partitions, nodes)
    const batch = batchOf(records)
    const bodies = Array.from({ length: inFlight }, (_, at) => {
      const topicData = [{ name: topic, partitionData: [{ index: at % partitions, records: batch }] }]
      return { acks: -1, timeoutMs: 30_000, topicData }
    })
    return async () => {
      const answers = await client.together(() =>
        Promise.all(bodies.map(body => client.request(Produce, PRODUCE_VERSION, body))),
      )
      for (const { responses } of answers) requireSuccess(responses[0]!.partitionResponses[0]!)
      return inFlight
    }
  }
}

/** Reads a partition from its start to its end, again and again. */
async function fetch(client: RawClient, topic: string, nodes: number): Promise<Step> {
  const [batches, records, batchesInResponse] = [100, 100, 5]
  await createTopic(client, topic, 1, nodes)
  const batch = batchOf(records)
  const offsets: number[] = []
  for (let at = 0; at < batches; at++) {
    const { baseOffset } = requireSuccess(await produceOnce(client, topic, 0, batch))
    if (at % batchesInResponse === 0) offsets.push(baseOffset)
  }
  const maxBytes = batchesInResponse * batch.length
  let steps = 0
  return async () => {
    const answer = await fetchOnce(client, topic, offsets[steps++ % offsets.length]!, { maxBytes })
    if (!requireSuccess(answer).records?.length) throw new Error('a fetch has returned no records')
    return 1
  }
}

/**
 * Sends a real client's Produce request, and then its Fetch request for these records. Only what refers to
 * the state of the broker is replaced, so versions, settings and compressed bytes remain the client's.
 */
function replay(name: string): Load {
  return async (client, topic, nodes) => {
    const { produce, fetch } = readCapture(name)
    await createTopic(client, topic, CAPTURED_PARTITIONS, nodes)
    const known = await client.request(Metadata, 12, { topics: null })
    const { topicId } = known.topics.find(({ name }) => name === topic)!
    const anonymous = { transactionalId: null, transactionTimeoutMs: 0 }
    const { producerId } = requireSuccess(await client.request(InitProducerId, 1, anonymous))
    const topicData = produce.body.topicData.map(captured => ({ ...captured, name: topic, topicId }))
    const batches = topicData.flatMap(({ partitionData }) => partitionData.map(({ records }) => records!))
    const topics = fetch.body.topics.map(captured => ({ ...captured, topic, topicId }))
    const positions = topics.flatMap(({ partitions }) => partitions)
    let session = { sessionId: 0, sessionEpoch: Math.min(0, fetch.body.sessionEpoch) }
    let steps = 0

    /** Reads up to the end of all partitions, and returns the number of bytes. */
    const fetchNew = async () => {
      const answer = await client.request(
        Fetch,
        fetch.version,
        { ...fetch.body, ...session, topics },
        fetch.clientId,
      )
      const { sessionId, responses } = requireSuccess(answer)
      if (sessionId !== 0) session = { sessionId, sessionEpoch: session.sessionEpoch + 1 }
      const fetched = responses.flatMap(({ partitions }) => partitions).map(requireSuccess)
      for (const { partitionIndex, highWatermark } of fetched)
        positions.find(({ partition }) => partition === partitionIndex)!.fetchOffset = highWatermark
      return bytesOf(fetched.flatMap(({ records }) => records ?? []))
    }

    for (const position of positions) position.fetchOffset = 0
    await fetchNew()
    return async () => {
      for (const batch of batches) renewBatch(batch, producerId, steps)
      steps++
      const { responses } = await client.request(
        Produce,
        produce.version,
        { ...produce.body, topicData },
        produce.clientId,
      )
      for (const { partitionResponses } of responses) partitionResponses.forEach(requireSuccess)
      if ((await fetchNew()) !== bytesOf(batches)) throw new Error(`${name} has not fetched what it produced`)
      return 2
    }
  }
}

const bytesOf = (buffers: readonly Buffer[]) => buffers.reduce((sum, { length }) => sum + length, 0)

/** Gives a captured batch the current time, and the sequence number that follows its earlier copies. */
function renewBatch(batch: Buffer, producerId: number, copies: number): void {
  const ageMs = Date.now() - baseTimestampOf(batch, 0)
  writeInt64(batch, BASE_TIMESTAMP_AT, baseTimestampOf(batch, 0) + ageMs)
  if (maxTimestampOf(batch, 0) !== NO_TIMESTAMP)
    writeInt64(batch, MAX_TIMESTAMP_AT, maxTimestampOf(batch, 0) + ageMs)
  if (producerIdOf(batch, 0) !== NO_PRODUCER_ID) {
    writeInt64(batch, PRODUCER_ID_AT, producerId)
    batch.writeInt32BE(copies * recordCountOf(batch, 0), BASE_SEQUENCE_AT)
  }
  stampCrc(batch, 0)
}

/** Creates a topic with a replica on each node. Resolves when node 1 accepts records for all partitions. */
async function createTopic(client: RawClient, name: string, partitions: number, nodes: number) {
  const brokerIds = Array.from({ length: nodes }, (_, index) => index + 1)
  const assignments = Array.from({ length: partitions }, (_, partitionIndex) => ({
    partitionIndex,
    brokerIds,
  }))
  const topic = { name, numPartitions: -1, replicationFactor: -1, assignments, configs: [] }
  // A new cluster refuses the topic until all nodes have registered.
  await until(`node 1 to lead ${name}`, async () => {
    await client.request(CreateTopics, 5, { topics: [topic], timeoutMs: 30_000 })
    await client.request(ElectLeaders, 1, { electionType: 0, topicPartitions: null, timeoutMs: 30_000 })
    const appends = assignments.map(({ partitionIndex }) =>
      produceOnce(client, name, partitionIndex, batchOf(1)),
    )
    return (await Promise.all(appends)).every(({ errorCode }) => errorCode === 0)
  })
}

function batchOf(records: number): Buffer {
  const record = { key: null, value: Buffer.alloc(100, 0x2e), timestamp: Date.now() }
  return buildBatch(Array.from({ length: records }, () => record))
}

function requireSuccess<T extends { errorCode: number }>(answer: T): T {
  if (answer.errorCode !== 0) throw new Error(`the broker answered with error ${answer.errorCode}`)
  return answer
}
