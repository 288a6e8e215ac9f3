/**
 * Fills the topic `a` of a scenario, and administers the share group that reads it. Each record has its
 * offset as its key and its value, unless the scenario has others.
 */
import {
  AlterShareGroupOffsets,
  DeleteShareGroupOffsets,
  DescribeShareGroupOffsets,
  EndTxn,
  Fetch,
  FindCoordinator,
  InitProducerId,
  ListOffsets,
  Produce,
  ShareGroupDescribe,
} from '../../src/protocol/messages/index.ts'
import { type BatchOptions, type BatchRecord, buildBatch, readRecords } from '../../src/protocol/record.ts'
import { batchPositions, isControl } from '../../src/protocol/record-batch.ts'
import type { RecordInput } from '../../src/protocol/record-writer.ts'
import { until } from '../../test/support/harness/process.ts'
import { type Admin, nameOf } from '../group-protocols/admin.ts'
import { Member } from './raw-member.ts'

export interface QueueOptions {
  /** Settings of the group. By default, it begins at the first record. */
  settings?: Record<string, string>
  topicSettings?: Record<string, string>
  partitions?: number
  /** The number of records in each batch of partition 0. */
  batches?: readonly number[]
}

/** Creates the topic and an empty group that has the topic's partitions initialized. */
export async function createQueue(admin: Admin, options: QueueOptions = {}): Promise<void> {
  const { settings, topicSettings, partitions = 1, batches = [] } = options
  await admin.createTopics({ a: partitions }, topicSettings)
  const error = await admin.configure({ 'share.auto.offset.reset': 'earliest', ...settings })
  if (error !== 'NONE') throw new Error(`the group refuses its settings: ${error}`)
  for (const count of batches) await send(admin, count)
  const member = new Member(admin, 'first')
  await member.join()
  await member.comesToHave(`a×${partitions}`)
  await member.leave()
}

/** Creates the topic `dlq.a`, and returns the settings of a group that sends its dead letters there. */
export async function createDeadLetters(admin: Admin): Promise<Record<string, string>> {
  await admin.createTopics({ 'dlq.a': 1 }, { 'errors.deadletterqueue.group.enable': 'true' })
  return { 'errors.deadletterqueue.topic.name': admin.name('dlq.a') }
}

export async function endOffset(admin: Admin, partitionIndex = 0): Promise<number> {
  const topics = [{ name: admin.name('a'), partitions: [{ partitionIndex, timestamp: -1 }] }]
  return until('the end of the log', async () => {
    const answer = await admin.client.request(ListOffsets, 6, { replicaId: -1, topics })
    const { errorCode, offset } = answer.topics[0]!.partitions[0]!
    return errorCode === 0 && offset
  })
}

interface Sending extends BatchOptions {
  partition?: number
  record?: (index: number) => Partial<RecordInput>
}

/** Appends one batch of `count` records. */
export async function send(admin: Admin, count: number, { partition = 0, record, ...batch }: Sending = {}) {
  const first = await endOffset(admin, partition)
  const inputs = Array.from({ length: count }, (_, index) => {
    const text = String(first + index)
    return { key: text, value: text, timestamp: Date.now(), ...record?.(index) }
  })
  const partitionData = [{ index: partition, records: buildBatch(inputs, batch) }]
  const request = {
    transactionalId: batch.isTransactional ? admin.group : null,
    acks: -1,
    timeoutMs: 30_000,
    topicData: [{ name: admin.name('a'), partitionData }],
  }
  await until('the batch to be stored', async () => {
    const { responses } = await admin.client.request(Produce, 12, request)
    return responses[0]!.partitionResponses[0]!.errorCode === 0
  })
}

/** Appends a batch in a transaction. Returns a function that ends it, and waits for its marker. */
export async function sendInTransaction(admin: Admin, count: number) {
  const { client, group: transactionalId } = admin
  const { producerId, producerEpoch } = await until('a producer id', async () => {
    await client.request(FindCoordinator, 3, { key: transactionalId, keyType: 1 })
    const answer = await client.request(InitProducerId, 5, { transactionalId, transactionTimeoutMs: 60_000 })
    return answer.errorCode === 0 && answer
  })
  await send(admin, count, { producerId, producerEpoch, baseSequence: 0, isTransactional: true })
  return async (end: 'commit' | 'abort') => {
    const before = await endOffset(admin)
    await client.request(EndTxn, 5, {
      transactionalId,
      producerId,
      producerEpoch,
      committed: end === 'commit',
    })
    await until('the marker', async () => (await endOffset(admin)) > before)
  }
}

/** Returns the records in some batches, without the markers of transactions. */
export const recordsIn = (bytes: Buffer | null): BatchRecord[] =>
  Array.from(bytes ? batchPositions(bytes) : [])
    .filter(at => !isControl(bytes!, at))
    .flatMap(at => readRecords(bytes!, at))

/** Returns the records at the start of partition 0 of a topic. */
export async function stored(admin: Admin, topic: string): Promise<BatchRecord[]> {
  const partitions = [{ partition: 0, fetchOffset: 0, partitionMaxBytes: 1_000_000 }]
  const request = { maxWaitMs: 0, minBytes: 0, topics: [{ topic: admin.name(topic), partitions }] }
  const { responses } = await admin.client.request(Fetch, 12, request)
  return recordsIn(responses[0]!.partitions[0]!.records)
}

/** The header that only Loggerhead writes. */
const OWN_HEADER = '__dlq.errors.topic.id'

/** Waits until `dlq.a` has `count` dead letters, and returns them. */
export async function deadLetters(admin: Admin, count: number) {
  const letters = await until(`${count} dead letters`, async () => {
    const all = await stored(admin, 'dlq.a')
    return all.length >= count && all
  })
  return letters.map(({ key, value, headers }) => ({
    key: key && String(key),
    value: value && String(value),
    headers: Object.fromEntries(
      headers
        .filter(({ key }) => String(key) !== OWN_HEADER)
        .map(one => [
          String(one.key).replace('__dlq.errors.', 'dlq-'),
          String(one.value).replace(admin.group, 'GROUP'),
        ]),
    ),
  }))
}

export async function describeGroup(admin: Admin, groupId = admin.group) {
  const request = { groupIds: [groupId], includeAuthorizedOperations: true }
  return (await admin.client.request(ShareGroupDescribe, 1, request)).groups[0]!
}

/** Partitions by the short names of their topics. */
type Partitions = Record<string, number[]>

/** Returns a line for each partition, such as `a-0 from 5, lag 2`. By default, it asks for all of them. */
export async function offsets(admin: Admin, wanted?: Partitions, groupId = admin.group): Promise<string[]> {
  const named = Object.entries(wanted ?? {}).map(([topic, partitions]) => ({
    topicName: admin.name(topic),
    partitions,
  }))
  const groups = [{ groupId, topics: wanted ? named : null }]
  const group = (await admin.client.request(DescribeShareGroupOffsets, 1, { groups })).groups[0]!
  if (group.errorCode !== 0) return [nameOf(group)]
  const lines = group.topics.flatMap(({ topicName, partitions }) =>
    partitions.map(one => {
      const text = one.errorCode === 0 ? `from ${one.startOffset}, lag ${one.lag}` : nameOf(one)
      return `${admin.shortName(topicName)}-${one.partitionIndex} ${text}`
    }),
  )
  return lines.sort()
}

/** Returns the lag of partition 0. The start offset is left out, because Apache Kafka's may be outdated. */
export const lag = async (admin: Admin) => (await offsets(admin, { a: [0] }))[0]!.replace(/.*, /, '')

export const lagComesTo = (admin: Admin, count: number) =>
  until(`a lag of ${count}`, async () => (await lag(admin)) === `lag ${count}` && `lag ${count}`)

interface Altering {
  topic?: string
  partition?: number
  groupId?: string
}

export async function alterOffset(admin: Admin, startOffset: number, options: Altering = {}) {
  const { topic = 'a', partition = 0, groupId = admin.group } = options
  const topics = [{ topicName: admin.name(topic), partitions: [{ partitionIndex: partition, startOffset }] }]
  const answer = await admin.client.request(AlterShareGroupOffsets, 0, { groupId, topics })
  return answer.errorCode === 0 ? nameOf(answer.responses[0]!.partitions[0]!) : `all: ${nameOf(answer)}`
}

export async function deleteOffsets(admin: Admin, topic = 'a', groupId = admin.group): Promise<string> {
  const topics = [{ topicName: admin.name(topic) }]
  const answer = await admin.client.request(DeleteShareGroupOffsets, 0, { groupId, topics })
  return answer.errorCode === 0 ? answer.responses.map(nameOf).join(' ') : `all: ${nameOf(answer)}`
}
