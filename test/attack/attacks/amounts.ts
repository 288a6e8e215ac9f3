/** Attacks with extreme numbers, and with larger quantities than the broker accepts. */

import { ErrorCode, errorName } from '../../../src/protocol/errors.ts'
import { AlterClientQuotas } from '../../../src/protocol/messages/alter-client-quotas.ts'
import { CreatePartitions } from '../../../src/protocol/messages/create-partitions.ts'
import { CreateTopics } from '../../../src/protocol/messages/create-topics.ts'
import { DeleteGroups } from '../../../src/protocol/messages/delete-groups.ts'
import { DeleteRecords } from '../../../src/protocol/messages/delete-records.ts'
import { DescribeClientQuotas } from '../../../src/protocol/messages/describe-client-quotas.ts'
import { Fetch } from '../../../src/protocol/messages/fetch.ts'
import { InitProducerId } from '../../../src/protocol/messages/init-producer-id.ts'
import { JoinGroup } from '../../../src/protocol/messages/join-group.ts'
import { ListOffsets } from '../../../src/protocol/messages/list-offsets.ts'
import { Metadata } from '../../../src/protocol/messages/metadata.ts'
import { OffsetCommit } from '../../../src/protocol/messages/offset-commit.ts'
import type { RawClient } from '../../support/clients/raw-client.ts'
import { until } from '../../support/harness/process.ts'
import type { Attack } from '../attack.ts'
import type { Target } from '../target.ts'

const { INVALID_REQUEST, NONE, UNKNOWN_SERVER_ERROR } = ErrorCode

/** Returns an attack that opens a client and passes it to `play`. The client is always closed afterwards. */
function withClient(play: (client: RawClient, problems: string[]) => Promise<void>) {
  return async (target: Target): Promise<string[]> => {
    const client = await target.client()
    const problems: string[] = []
    try {
      await play(client, problems)
    } finally {
      await client.close()
    }
    return problems
  }
}

const partitionsOf = (count: number, fetchOffset = 0, partitionMaxBytes = 1 << 20) =>
  Array.from({ length: count }, (_, partition) => ({ partition, fetchOffset, partitionMaxBytes }))

const edgyOffsets = withClient(async (client, problems) => {
  const fetchAt = async (fetchOffset: number) => {
    const topics = [{ topic: 'prey-0', partitions: partitionsOf(1, fetchOffset) }]
    const answer = await client.request(Fetch, 11, { maxWaitMs: 0, minBytes: 0, maxBytes: 1_000, topics })
    return answer.responses[0]!.partitions[0]!.errorCode
  }
  for (const offset of [-1, -2, -(2 ** 53 - 1), 2 ** 53 - 1]) {
    const code = await fetchAt(offset)
    if (code !== ErrorCode.OFFSET_OUT_OF_RANGE) problems.push(`Fetch at ${offset}: ${errorName(code)}`)
  }
  for (const timestamp of [-7, -1_000, -(2 ** 53 - 1), 2 ** 53 - 1, 8_640_000_000_000_001]) {
    const topics = [{ name: 'prey-0', partitions: [{ partitionIndex: 0, timestamp }] }]
    const answer = await client.request(ListOffsets, 7, { replicaId: -1, topics })
    const { errorCode } = answer.topics[0]!.partitions[0]!
    const expected = timestamp < 0 ? ErrorCode.UNSUPPORTED_VERSION : NONE
    if (errorCode !== expected) problems.push(`ListOffsets at ${timestamp}: ${errorName(errorCode)}`)
  }
  for (const offset of [-2, -(2 ** 53 - 1), 2 ** 53 - 1]) {
    const topics = [{ name: 'prey-0', partitions: [{ partitionIndex: 0, offset }] }]
    const answer = await client.request(DeleteRecords, 1, { topics, timeoutMs: 100 })
    const { errorCode } = answer.topics[0]!.partitions[0]!
    if (errorCode === NONE || errorCode === UNKNOWN_SERVER_ERROR) {
      problems.push(`DeleteRecords to ${offset}: ${errorName(errorCode)}`)
    }
  }
  for (const committedOffset of [-1, -(2 ** 53 - 1), 2 ** 53 - 1]) {
    const partitions = [{ partitionIndex: 0, committedOffset, committedMetadata: null }]
    const topics = [{ name: 'prey-0', partitions }]
    const request = { groupId: 'edges', generationIdOrMemberEpoch: -1, memberId: '', topics }
    const answer = await client.request(OffsetCommit, 8, request)
    const { errorCode } = answer.topics[0]!.partitions[0]!
    if (errorCode === UNKNOWN_SERVER_ERROR) problems.push(`OffsetCommit of ${committedOffset}`)
  }
})

const quotasThatAreNone = withClient(async (client, problems) => {
  const entity = [{ entityType: 'client-id', entityName: 'nobody' }]
  for (const value of [Number.NaN, Infinity, -Infinity, -1, 0, -0]) {
    const ops = [{ key: 'producer_byte_rate', value, remove: false }]
    const answer = await client.request(AlterClientQuotas, 1, {
      entries: [{ entity, ops }],
      validateOnly: false,
    })
    const { errorCode } = answer.entries[0]!
    if (errorCode !== INVALID_REQUEST) problems.push(`a quota of ${value}: ${errorName(errorCode)}`)
  }
  const components = [{ entityType: 'client-id', matchType: 0, match: 'nobody' }]
  const { entries } = await client.request(DescribeClientQuotas, 1, { components, strict: false })
  if (entries?.length) problems.push(`kept is ${JSON.stringify(entries)}`)
})

const tooManyPartitions = withClient(async (client, problems) => {
  const create = async (name: string, numPartitions: number) => {
    const topics = [{ name, numPartitions, replicationFactor: 1, assignments: [], configs: [] }]
    return (await client.request(CreateTopics, 5, { topics, timeoutMs: 5_000 })).topics[0]!.errorCode
  }
  for (const count of [10_001, 1_000_000, 2 ** 31 - 1]) {
    const code = await create('far-too-many', count)
    if (code !== ErrorCode.POLICY_VIOLATION) problems.push(`${count} partitions: ${errorName(code)}`)
    const topics = [{ name: 'prey-0', count, assignments: null }]
    const { results } = await client.request(CreatePartitions, 1, {
      topics,
      timeoutMs: 5_000,
      validateOnly: false,
    })
    if (results[0]!.errorCode !== ErrorCode.POLICY_VIOLATION) {
      problems.push(`${count} partitions added: ${errorName(results[0]!.errorCode)}`)
    }
  }
})

/**
 * Asks for 29,000 new topics in one request. The broker must create none of them. Then asks for the metadata
 * of 29,000 topics that do not exist.
 */
const tooManyTopics = withClient(async (client, problems) => {
  const topics = Array.from({ length: 29_000 }, (_, i) => ({
    name: `many.topics_${i}`,
    numPartitions: 1,
    replicationFactor: 1,
    assignments: [],
    configs: [],
  }))
  const created = await client.request(CreateTopics, 5, { topics, timeoutMs: 5_000 })
  const accepted = created.topics.filter(({ errorCode }) => errorCode === NONE).length
  if (accepted > 0) problems.push(`${accepted} of ${topics.length} topics are created by one request`)
  const unknown = Array.from({ length: 29_000 }, (_, i) => ({ name: `unknown-${i}` }))
  const used = await client.request(Metadata, 9, { topics: unknown, allowAutoTopicCreation: false })
  const codes = new Set(used.topics.map(({ errorCode }) => errorCode))
  if (codes.size !== 1 || !codes.has(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)) {
    problems.push(`29,000 unknown topics: ${[...codes].map(errorName)}`)
  }
})

const largeFetches = withClient(async (client, problems) => {
  const ask = async (partitions: ReturnType<typeof partitionsOf>, maxBytes: number, minBytes: number) => {
    const topics = [{ topic: 'prey-0', partitions }]
    return client.request(Fetch, 11, { maxWaitMs: 0, minBytes, maxBytes, topics })
  }
  const largest = 2 ** 31 - 1
  const huge = await ask(partitionsOf(1, 0, largest), largest, largest)
  if (huge.errorCode !== NONE) problems.push(`the largest sizes: ${errorName(huge.errorCode)}`)
  const negative = await ask(partitionsOf(1, 0, -1), -1, -1)
  if (negative.errorCode === UNKNOWN_SERVER_ERROR) problems.push('negative sizes')
  const many = await ask(partitionsOf(10_000), largest, 0)
  if (many.errorCode !== NONE) problems.push(`10,000 partitions: ${errorName(many.errorCode)}`)
  const more = await ask(partitionsOf(10_001), largest, 0)
  if (more.errorCode !== INVALID_REQUEST) problems.push(`10,001 partitions: ${errorName(more.errorCode)}`)
})

/** Opens fetch sessions with 9,000 partitions each. The broker has memory for six of them. */
export const openSessions = (count: number) =>
  withClient(async (client, problems) => {
    for (let session = 0; session < count; session++) {
      const topics = [{ topic: `sessions-${session}`, partitions: partitionsOf(9_000) }]
      const body = { maxWaitMs: 0, minBytes: 0, maxBytes: 1, sessionId: 0, sessionEpoch: 0, topics }
      const { errorCode } = await client.request(Fetch, 11, body)
      if (errorCode !== NONE) problems.push(`session ${session}: ${errorName(errorCode)}`)
    }
  })

/**
 * Creates 25,000 groups, of which the broker accepts at most 20,000. Then deletes all groups in one request.
 */
const manyGroups = async (target: Target): Promise<string[]> => {
  const { codes, problems, joinMs } = await createAndDeleteGroups(target, 25_000)
  const taken = codes.get(NONE) ?? 0
  // If the machine is busy, the first members are removed before the last ones join.
  const takenMax = joinMs < SESSION_MS ? 20_000 : 25_000
  if (taken < 15_000 || taken > takenMax) problems.push(`${taken} groups are taken`)
  return problems
}

/** The shortest session that the broker allows. */
const SESSION_MS = 6_000

/**
 * Creates `count` groups and deletes them. Returns the number of JoinGroup responses for each error code, and
 * the time in which the members have joined.
 */
export async function createAndDeleteGroups(target: Target, count: number) {
  const problems: string[] = []
  const codes = new Map<number, number>()
  const clients = await Promise.all(Array.from({ length: 20 }, () => target.client()))
  const join = async (client: RawClient, groupId: string) => {
    const request = {
      groupId,
      sessionTimeoutMs: SESSION_MS,
      rebalanceTimeoutMs: 100,
      memberId: '',
      protocolType: 'consumer',
      protocols: [{ name: 'range', metadata: Buffer.alloc(0) }],
    }
    const { errorCode } = await client.request(JoinGroup, 1, request)
    codes.set(errorCode, (codes.get(errorCode) ?? 0) + 1)
  }
  const ids = Array.from({ length: count }, (_, i) => `crowd-${i}`)
  const began = performance.now()
  await Promise.all(
    clients.map((client, nth) =>
      Promise.all(ids.filter((_, i) => i % clients.length === nth).map(id => join(client, id))),
    ),
  )
  const joinMs = performance.now() - began
  if (codes.has(UNKNOWN_SERVER_ERROR)) problems.push('UNKNOWN_SERVER_ERROR')
  for (const client of clients) await client.close()
  // The members of these groups send no more requests. So the broker removes the members after their session
  // timeout, and the groups can be deleted.
  const client = await target.client()
  await until('all groups removed', async () => {
    const { results } = await client.request(DeleteGroups, 2, { groupsNames: ids })
    return results.every(({ errorCode }) => errorCode !== ErrorCode.NON_EMPTY_GROUP)
  })
  await client.close()
  return { codes, problems, joinMs }
}

const manyProducers = withClient(async (client, problems) => {
  const body = { transactionalId: null, transactionTimeoutMs: 1_000 }
  for (let at = 0; at < 50_000; at += 500) {
    const answers = await Promise.all(
      Array.from({ length: 500 }, () => client.request(InitProducerId, 1, body)),
    )
    const wrong = answers.find(({ errorCode }) => errorCode !== NONE)
    if (wrong) problems.push(errorName(wrong.errorCode) ?? '')
  }
})

export const amounts: readonly Attack[] = [
  { name: 'extreme offsets and timestamps', play: edgyOffsets },
  { name: 'quotas that are not numbers', play: quotasThatAreNone },
  { name: 'a million partitions', play: tooManyPartitions },
  { name: 'tens of thousands of topics in one request', play: tooManyTopics },
  { name: 'fetches of ten thousand partitions and of 2^31 bytes', play: largeFetches },
  { name: 'fetch sessions with very many partitions', play: openSessions(60) },
  { name: '25,000 groups', play: manyGroups },
  { name: '50,000 producer ids', play: manyProducers },
]
