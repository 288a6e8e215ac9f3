/**
 * Sends common requests without a Kafka client. Each request has an old version without flexible encoding,
 * because this is easier to encode by hand.
 */
import { until } from '../harness/process.ts'
import { type Connection, type ProducerIdentity, Writer } from './wire.ts'

export const apiKey = {
  produce: 0,
  fetch: 1,
  listOffsets: 2,
  metadata: 3,
  offsetCommit: 8,
  offsetFetch: 9,
  findCoordinator: 10,
  joinGroup: 11,
  heartbeat: 12,
  leaveGroup: 13,
  syncGroup: 14,
  apiVersions: 18,
  createTopics: 19,
  deleteTopics: 20,
  initProducerId: 22,
  describeClientQuotas: 48,
  alterClientQuotas: 49,
} as const

export interface TopicPartition {
  topic: string
  partition: number
}

/**
 * Creates a topic, and returns the error code. The code is 36 if the topic already exists. After success,
 * waits until all partitions have a leader, because Apache Kafka responds before that.
 */
export async function createTopic(
  connection: Connection,
  topic: string,
  partitions: number,
  settings: Record<string, string> = {},
): Promise<number> {
  const body = new Writer().int32(1).string(topic).int32(partitions).int16(1).int32(0)
  body.array(Object.entries(settings), ([name, value]) => body.string(name).string(value))
  const answer = await connection.request(apiKey.createTopics, 2, body.int32(30_000).int8(0).done())
  answer.int32()
  const [errorCode] = answer.array(() => {
    answer.string()
    const code = answer.int16()
    answer.string()
    return code
  })
  for (let partition = 0; errorCode === 0 && partition < partitions; partition++) {
    const hasLeader = async () => (await listOffset(connection, { topic, partition }, -1)).errorCode === 0
    await until(`${topic}-${partition} to have a leader`, hasLeader, 30_000, 10)
  }
  return errorCode!
}

export async function deleteTopic(connection: Connection, topic: string): Promise<number> {
  const body = new Writer().int32(1).string(topic).int32(30_000)
  const answer = await connection.request(apiKey.deleteTopics, 1, body.done())
  answer.int32()
  const [errorCode] = answer.array(() => {
    answer.string()
    return answer.int16()
  })
  return errorCode!
}

/** Returns the names of all topics. */
export async function topicNames(connection: Connection): Promise<string[]> {
  const answer = await connection.request(apiKey.metadata, 1, new Writer().int32(-1).done())
  answer.array(() => [answer.int32(), answer.string(), answer.int32(), answer.string()])
  answer.int32()
  return answer.array(() => {
    answer.int16()
    const name = answer.string()!
    answer.int8()
    answer.array(() => {
      answer.int16()
      answer.int32()
      answer.int32()
      answer.array(answer.int32)
      answer.array(answer.int32)
    })
    return name
  })
}

/** Sets a quota for a client id, and returns the error code. */
export async function alterClientQuota(
  connection: Connection,
  clientId: string,
  key: string,
  value: number,
): Promise<number> {
  const number = Buffer.alloc(8)
  number.writeDoubleBE(value)
  const body = new Writer().int32(1).int32(1).string('client-id').string(clientId)
  body.int32(1).string(key).raw(number).int8(0).int8(0)
  const answer = await connection.request(apiKey.alterClientQuotas, 0, body.done())
  answer.int32()
  const [errorCode] = answer.array(() => {
    const code = answer.int16()
    answer.string()
    answer.array(() => [answer.string(), answer.string()])
    return code
  })
  return errorCode!
}

/** Returns the quotas for a client id. The keys are the names of the quotas, such as `producer_byte_rate`. */
export async function clientQuotas(connection: Connection, clientId: string): Promise<Map<string, number>> {
  const exact = 0
  const body = new Writer().int32(1).string('client-id').int8(exact).string(clientId).int8(1)
  const answer = await connection.request(apiKey.describeClientQuotas, 0, body.done())
  answer.int32()
  const errorCode = answer.int16()
  if (errorCode !== 0) throw new Error(`DescribeClientQuotas answered ${errorCode}`)
  answer.string()
  const quotas = new Map<string, number>()
  answer.array(() => {
    answer.array(() => [answer.string(), answer.string()])
    answer.array(() => quotas.set(answer.string()!, answer.raw(8).readDoubleBE(0)))
  })
  return quotas
}

export async function initProducerId(
  connection: Connection,
  transactionalId: string | null = null,
): Promise<ProducerIdentity & { errorCode: number }> {
  const body = new Writer().string(transactionalId).int32(60_000).done()
  const answer = await connection.request(apiKey.initProducerId, 1, body)
  answer.int32()
  return { errorCode: answer.int16(), producerId: answer.int64(), producerEpoch: answer.int16() }
}

export interface Produced {
  errorCode: number
  baseOffset: number
  throttleTimeMs: number
}

export async function produce(
  connection: Connection,
  { topic, partition }: TopicPartition,
  batch: Buffer,
  { acks = -1, version = 7 } = {},
): Promise<Produced> {
  const body = new Writer().string(null).int16(acks).int32(30_000).int32(1).string(topic)
  body.int32(1).int32(partition).bytes(batch)
  const answer = await connection.request(apiKey.produce, version, body.done())
  answer.int32()
  answer.string()
  answer.int32()
  answer.int32()
  const errorCode = answer.int16()
  const baseOffset = answer.int64()
  answer.int64()
  if (version >= 5) answer.int64()
  return { errorCode, baseOffset, throttleTimeMs: answer.int32() }
}

export interface Fetched {
  errorCode: number
  highWatermark: number
  /** Record batches. The last one may be incomplete. */
  bytes: Buffer
}

/** Fetches record batches without a fetch session. */
export async function fetch(
  connection: Connection,
  { topic, partition }: TopicPartition,
  offset: number,
  { maxBytes = 1_048_576, maxWaitMs = 0, minBytes = 0 } = {},
): Promise<Fetched> {
  const body = new Writer()
    .int32(-1)
    .int32(maxWaitMs)
    .int32(minBytes)
    .int32(maxBytes)
    .int8(0)
    .int32(0)
    .int32(-1)
  body.int32(1).string(topic).int32(1).int32(partition).int32(-1).int64(offset).int64(-1).int32(maxBytes)
  const answer = await connection.request(apiKey.fetch, 11, body.int32(0).string('').done())
  answer.int32()
  const refusal = answer.int16()
  answer.int32()
  if (answer.int32() === 0) return { errorCode: refusal, highWatermark: -1, bytes: Buffer.alloc(0) }
  answer.string()
  answer.int32()
  answer.int32()
  const errorCode = answer.int16()
  const highWatermark = answer.int64()
  answer.int64()
  answer.int64()
  answer.array(() => answer.raw(16))
  answer.int32()
  return { errorCode, highWatermark, bytes: answer.nullableBytes() ?? Buffer.alloc(0) }
}

/**
 * Returns the offset of the first record with at least this timestamp. The timestamp −1 means the log end,
 * and −2 the log start.
 */
export async function listOffset(
  connection: Connection,
  { topic, partition }: TopicPartition,
  timestamp: number,
): Promise<{ errorCode: number; offset: number }> {
  const body = new Writer().int32(-1).int32(1).string(topic).int32(1).int32(partition).int64(timestamp)
  const answer = await connection.request(apiKey.listOffsets, 1, body.done())
  answer.int32()
  answer.string()
  answer.int32()
  answer.int32()
  const errorCode = answer.int16()
  answer.int64()
  return { errorCode, offset: answer.int64() }
}

/** Commits an offset as a client that is not a member of the group, and returns the error code. */
export async function commitOffset(
  connection: Connection,
  group: string,
  { topic, partition }: TopicPartition,
  offset: number,
): Promise<number> {
  const body = new Writer().string(group).int32(-1).string('').int64(-1).int32(1).string(topic)
  body.int32(1).int32(partition).int64(offset).string('')
  const answer = await connection.request(apiKey.offsetCommit, 2, body.done())
  answer.int32()
  answer.string()
  answer.int32()
  answer.int32()
  return answer.int16()
}

export async function committedOffset(
  connection: Connection,
  group: string,
  { topic, partition }: TopicPartition,
): Promise<{ errorCode: number; offset: number }> {
  const body = new Writer().string(group).int32(1).string(topic).int32(1).int32(partition)
  const answer = await connection.request(apiKey.offsetFetch, 1, body.done())
  answer.int32()
  answer.string()
  answer.int32()
  answer.int32()
  const offset = answer.int64()
  answer.string()
  return { errorCode: answer.int16(), offset }
}

export async function findCoordinator(connection: Connection, key: string, keyType = 0): Promise<number> {
  const answer = await connection.request(
    apiKey.findCoordinator,
    1,
    new Writer().string(key).int8(keyType).done(),
  )
  answer.int32()
  return answer.int16()
}

export interface Membership {
  generation: number
  memberId: string
}

/** Joins a group that has no other member. If `memberId` is empty, the broker assigns a new id. */
export async function joinGroup(
  connection: Connection,
  group: string,
  memberId: string,
): Promise<Membership & { errorCode: number }> {
  const body = new Writer().string(group).int32(6_000).int32(6_000).string(memberId)
  body.string('consumer').int32(1).string('range').bytes(Buffer.alloc(0))
  const answer = await connection.request(apiKey.joinGroup, 1, body.done())
  const errorCode = answer.int16()
  const generation = answer.int32()
  answer.string()
  answer.string()
  return { errorCode, generation, memberId: answer.string()! }
}

/** Completes the rebalance of a group that has a single member, and returns the error code. */
export async function syncGroup(
  connection: Connection,
  group: string,
  { generation, memberId }: Membership,
): Promise<number> {
  const body = new Writer().string(group).int32(generation).string(memberId).int32(1).string(memberId)
  const answer = await connection.request(apiKey.syncGroup, 0, body.bytes(Buffer.from([0])).done())
  return answer.int16()
}

export async function leaveGroup(connection: Connection, group: string, memberId: string): Promise<number> {
  const answer = await connection.request(
    apiKey.leaveGroup,
    0,
    new Writer().string(group).string(memberId).done(),
  )
  return answer.int16()
}
