/** Transactions as clients see them, in both versions of the protocol. */
import { expect, test } from 'vitest'
import type { RawClient } from '../../../test/support/clients/raw-client.ts'
import { createTopic, startLiveBroker } from '../../../test/support/fixtures/live-broker.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { AddOffsetsToTxn } from '../../protocol/messages/add-offsets-to-txn.ts'
import { AddPartitionsToTxn } from '../../protocol/messages/add-partitions-to-txn.ts'
import { EndTxn } from '../../protocol/messages/end-txn.ts'
import { FindCoordinator } from '../../protocol/messages/find-coordinator.ts'
import { InitProducerId } from '../../protocol/messages/init-producer-id.ts'
import { ListOffsets } from '../../protocol/messages/list-offsets.ts'
import { OffsetFetch } from '../../protocol/messages/offset-fetch.ts'
import { Produce } from '../../protocol/messages/produce.ts'
import { TxnOffsetCommit } from '../../protocol/messages/txn-offset-commit.ts'
import { buildBatch } from '../../protocol/record.ts'
import type { ProducerIdAndEpoch } from '../../protocol/record-batch.ts'

const ID = 'orders'
const OLD = { produce: 11, end: 4, offsets: 4 }
const NEW = { produce: 12, end: 5, offsets: 5 }

/** Starts a broker with the topic `t`, and registers a producer for the transactional id. */
async function open() {
  const { client } = await startLiveBroker({ config: { 'offsets.topic.num.partitions': 2 } })
  await createTopic(client, 't', { partitions: 2 })
  for (const keyType of [0, 1]) await client.request(FindCoordinator, 4, { keyType, coordinatorKeys: [ID] })
  return { client, producer: await register(client) }
}

async function register(client: RawClient): Promise<ProducerIdAndEpoch> {
  const request = { transactionalId: ID, transactionTimeoutMs: 60_000 }
  const { errorCode, producerId, producerEpoch } = await client.request(InitProducerId, 5, request)
  expect(errorCode).toBe(ErrorCode.NONE)
  return { producerId, producerEpoch }
}

async function produce(
  client: RawClient,
  producer: ProducerIdAndEpoch,
  baseSequence: number,
  version: number,
) {
  const records = buildBatch([{ value: Buffer.from('v'), timestamp: 1 }], {
    ...producer,
    baseSequence,
    isTransactional: true,
  })
  const topicData = [{ name: 't', partitionData: [{ index: 0, records }] }]
  const request = { transactionalId: ID, acks: -1, timeoutMs: 5_000, topicData }
  const { responses } = await client.request(Produce, version, request)
  return responses[0]!.partitionResponses[0]!.errorCode
}

async function addPartition(
  client: RawClient,
  { producerId, producerEpoch }: ProducerIdAndEpoch,
  name = 't',
) {
  const answer = await client.request(AddPartitionsToTxn, 3, {
    v3AndBelowTransactionalId: ID,
    v3AndBelowProducerId: producerId,
    v3AndBelowProducerEpoch: producerEpoch,
    v3AndBelowTopics: [{ name, partitions: [0] }],
  })
  return answer.resultsByTopicV3AndBelow![0]!.resultsByPartition[0]!.partitionErrorCode
}

const end = (client: RawClient, producer: ProducerIdAndEpoch, committed: boolean, version: number) =>
  client.request(EndTxn, version, { transactionalId: ID, ...producer, committed })

/** Returns the last stable offset of the partition. */
async function stableEnd(client: RawClient): Promise<number> {
  const topics = [{ name: 't', partitions: [{ partitionIndex: 0, timestamp: -1 }] }]
  const answer = await client.request(ListOffsets, 7, { replicaId: -1, isolationLevel: 1, topics })
  return answer.topics[0]!.partitions[0]!.offset!
}

async function commitOffset(
  client: RawClient,
  producer: ProducerIdAndEpoch,
  committedOffset: number,
  version: number,
) {
  const partitions = [{ partitionIndex: 0, committedOffset, committedMetadata: null }]
  const topics = [{ name: 't', partitions }]
  const answer = await client.request(TxnOffsetCommit, version, {
    transactionalId: ID,
    groupId: ID,
    ...producer,
    topics,
  })
  return answer.topics[0]!.partitions[0]!.errorCode
}

async function committed(client: RawClient, requireStable: boolean) {
  const groups = [{ groupId: ID, topics: [{ name: 't', partitionIndexes: [0] }] }]
  const answer = await client.request(OffsetFetch, 8, { groups, requireStable })
  const { errorCode, committedOffset } = answer.groups[0]!.topics[0]!.partitions[0]!
  return errorCode || committedOffset
}

test('with the new protocol, the first batch adds its partition, and each transaction has an epoch', async () => {
  const { client, producer } = await open()
  expect(await produce(client, producer, 0, NEW.produce)).toBe(ErrorCode.NONE)
  expect(await commitOffset(client, producer, 5, NEW.offsets)).toBe(ErrorCode.NONE)
  expect(await stableEnd(client)).toBe(0)
  expect([await committed(client, false), await committed(client, true)]).toEqual([
    -1,
    ErrorCode.UNSTABLE_OFFSET_COMMIT,
  ])
  const next = await end(client, producer, true, NEW.end)
  expect(next).toMatchObject({ errorCode: 0, producerEpoch: producer.producerEpoch + 1 })
  // The next transaction waits for the markers of the last one.
  expect(await produce(client, next, 0, NEW.produce)).toBe(ErrorCode.NONE)
  expect([await stableEnd(client), await committed(client, true)]).toEqual([2, 5])
  expect(await produce(client, producer, 1, NEW.produce)).toBe(ErrorCode.INVALID_PRODUCER_EPOCH)
})

test('with the old protocol, a client adds its partitions itself', async () => {
  const { client, producer } = await open()
  expect(await produce(client, producer, 0, OLD.produce)).toBe(ErrorCode.TRANSACTION_ABORTABLE)
  expect(await produce(client, producer, 0, OLD.produce - 1)).toBe(ErrorCode.INVALID_TXN_STATE)
  expect(await addPartition(client, producer)).toBe(ErrorCode.NONE)
  expect(await produce(client, producer, 0, OLD.produce)).toBe(ErrorCode.NONE)
  expect(await commitOffset(client, producer, 5, OLD.offsets)).toBe(ErrorCode.TRANSACTION_ABORTABLE)
  expect(await commitOffset(client, producer, 5, OLD.offsets - 1)).toBe(ErrorCode.INVALID_TXN_STATE)
  const added = { transactionalId: ID, ...producer, groupId: ID }
  expect((await client.request(AddOffsetsToTxn, 3, added)).errorCode).toBe(ErrorCode.NONE)
  expect(await commitOffset(client, producer, 5, OLD.offsets)).toBe(ErrorCode.NONE)
  for (let i = 0; i < 2; i++)
    expect((await end(client, producer, false, OLD.end)).errorCode).toBe(ErrorCode.NONE)
  expect(await addPartition(client, producer)).toBe(ErrorCode.NONE)
  expect([await stableEnd(client), await committed(client, true)]).toEqual([2, -1])
})

test('a client that starts again aborts what the one before it has left', async () => {
  const { client, producer } = await open()
  await produce(client, producer, 0, NEW.produce)
  const next = await register(client)
  expect(next.producerId).toBe(producer.producerId)
  expect(await stableEnd(client)).toBe(2)
  expect(await produce(client, producer, 1, NEW.produce)).toBe(ErrorCode.INVALID_PRODUCER_EPOCH)
  expect((await end(client, producer, true, NEW.end)).errorCode).toBe(ErrorCode.PRODUCER_FENCED)
  expect(await commitOffset(client, producer, 5, NEW.offsets)).toBe(ErrorCode.INVALID_PRODUCER_EPOCH)
})

test('a client cannot have markers written to the logs of coordinators', async () => {
  const { client, producer } = await open()
  for (const topic of ['__transaction_state', '__consumer_offsets'])
    expect(await addPartition(client, producer, topic)).toBe(ErrorCode.TOPIC_AUTHORIZATION_FAILED)
})
