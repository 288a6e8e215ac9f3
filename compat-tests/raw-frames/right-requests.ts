/**
 * Provides a valid request for every API that odd-values.test.ts compares. That test derives the unusual
 * requests from the valid one.
 *
 * The same request works in all versions of an API, because the codec leaves out fields that a version does
 * not have. Requests that create or delete something use a new name each time, so that they do not affect
 * each other.
 */
import {
  AddOffsetsToTxn,
  AddPartitionsToTxn,
  CreateTopics,
  DescribeLogDirs,
  FindCoordinator,
  InitProducerId,
  JoinGroup,
  Metadata,
  Produce,
  SyncGroup,
} from '../../src/protocol/messages/index.ts'
import { buildBatch } from '../../src/protocol/record.ts'
import { ZERO_UUID } from '../../src/protocol/schema.ts'
import { until } from '../../test/support/harness/process.ts'
import { type Body, Caller, outline } from '../support/answers.ts'
import type { Scene } from '../support/scenario.ts'

/**
 * State on the broker before the requests are sent: a topic with one partition and three records, and a group
 * with one member.
 */
export interface Stage {
  caller: Caller
  topic: string
  topicId: string
  logDir: string
  group: string
  memberId: string
  generationId: number
  /** Returns a new name each time. */
  fresh(): string
}

type MakeBody = (stage: Stage, version: number) => Body | Promise<Body>

const batch = () => buildBatch(['a', 'b', 'c'].map(value => ({ value, timestamp: Date.now() })))
const TOPIC = 2
const NODE = 1

export const rightRequests: Readonly<Record<string, MakeBody>> = {
  Produce: ({ topic, topicId }) => ({
    acks: 1,
    timeoutMs: 1_000,
    topicData: [{ name: topic, topicId, partitionData: [{ index: 0, records: batch() }] }],
  }),
  Fetch: ({ topic, topicId }) => ({
    maxWaitMs: 0,
    minBytes: 0,
    maxBytes: 1_000_000,
    topics: [
      {
        topic,
        topicId,
        partitions: [{ partition: 0, fetchOffset: 0, currentLeaderEpoch: 0, partitionMaxBytes: 1_000 }],
      },
    ],
  }),
  ListOffsets: ({ topic }) => ({
    replicaId: -1,
    topics: [{ name: topic, partitions: [{ partitionIndex: 0, currentLeaderEpoch: 0, timestamp: -1 }] }],
    timeoutMs: 1_000,
  }),
  Metadata: ({ topic }) => ({
    topics: [{ topicId: ZERO_UUID, name: topic }],
    allowAutoTopicCreation: false,
  }),
  OffsetCommit: ({ topic, topicId, group, memberId, generationId }) => ({
    groupId: group,
    memberId,
    generationIdOrMemberEpoch: generationId,
    topics: [
      {
        name: topic,
        topicId,
        partitions: [{ partitionIndex: 0, committedOffset: 1, committedMetadata: '' }],
      },
    ],
  }),
  OffsetFetch: ({ topic, topicId, group }) => ({
    groupId: group,
    topics: [{ name: topic, partitionIndexes: [0] }],
    groups: [{ groupId: group, topics: [{ name: topic, topicId, partitionIndexes: [0] }] }],
  }),
  FindCoordinator: ({ group }) => ({ key: group, coordinatorKeys: [group] }),
  JoinGroup: async ({ caller, fresh }, version) => {
    const body = {
      groupId: fresh(),
      sessionTimeoutMs: 10_000,
      rebalanceTimeoutMs: 100,
      memberId: '',
      protocolType: 'consumer',
      protocols: [{ name: 'range', metadata: Buffer.alloc(0) }],
    }
    if (version < 4) return body
    const answer = await caller.ask(JoinGroup, version, body)
    return { ...body, memberId: answer!.memberId }
  },
  Heartbeat: ({ group, memberId, generationId }) => ({ groupId: group, memberId, generationId }),
  LeaveGroup: async stage => {
    const { group, memberId } = await joined(stage.caller, stage.fresh())
    return { groupId: group, memberId, members: [{ memberId }] }
  },
  SyncGroup: ({ group, memberId, generationId }) => ({
    groupId: group,
    memberId,
    generationId,
    protocolType: 'consumer',
    protocolName: 'range',
    assignments: [{ memberId, assignment: Buffer.from('all') }],
  }),
  DescribeGroups: ({ group }) => ({ groups: [group] }),
  ListGroups: () => ({ statesFilter: ['Stable'], typesFilter: ['classic'] }),
  ApiVersions: () => ({ clientSoftwareName: 'compat', clientSoftwareVersion: '1.0' }),
  CreateTopics: ({ fresh }) => ({
    topics: [
      {
        name: fresh(),
        numPartitions: 1,
        replicationFactor: 1,
        assignments: [],
        configs: [{ name: 'retention.ms', value: '1000' }],
      },
    ],
    timeoutMs: 10_000,
    validateOnly: true,
  }),
  DeleteTopics: ({ fresh }) => {
    const name = fresh()
    return { topics: [{ name, topicId: ZERO_UUID }], topicNames: [name], timeoutMs: 10_000 }
  },
  DeleteRecords: ({ topic }) => ({
    topics: [{ name: topic, partitions: [{ partitionIndex: 0, offset: 0 }] }],
    timeoutMs: 10_000,
  }),
  InitProducerId: () => ({ transactionalId: null, transactionTimeoutMs: 60_000 }),
  AddPartitionsToTxn: async stage => partitionsOf(await registered(stage), stage.topic),
  AddOffsetsToTxn: async stage => {
    const { producer, groupId } = await withOffsets(stage)
    return { ...producer, groupId }
  },
  EndTxn: async stage => {
    const producer = await registered(stage)
    await stage.caller.ask(AddPartitionsToTxn, 3, partitionsOf(producer, stage.topic))
    return { ...producer, committed: true }
  },
  TxnOffsetCommit: async stage => {
    const { producer, groupId } = await withOffsets(stage)
    const partitions = [{ partitionIndex: 0, committedOffset: 1, committedMetadata: '' }]
    return { ...producer, groupId, topics: [{ name: stage.topic, topicId: stage.topicId, partitions }] }
  },
  WriteTxnMarkers: async stage => ({
    markers: [
      {
        ...(await registered(stage)),
        transactionResult: true,
        coordinatorEpoch: 0,
        topics: [{ name: stage.topic, partitionIndexes: [0] }],
      },
    ],
  }),
  DescribeTransactions: async stage => ({ transactionalIds: [(await registered(stage)).transactionalId] }),
  ListTransactions: () => ({
    stateFilters: ['Ongoing'],
    producerIdFilters: [0],
    transactionalIdPattern: 'a.*',
  }),
  OffsetForLeaderEpoch: ({ topic }) => ({
    replicaId: -1,
    topics: [{ topic, partitions: [{ partition: 0, currentLeaderEpoch: 0, leaderEpoch: 0 }] }],
  }),
  DescribeConfigs: ({ topic }) => ({
    resources: [{ resourceType: TOPIC, resourceName: topic, configurationKeys: ['retention.ms'] }],
  }),
  AlterConfigs: ({ topic }) => ({
    resources: [
      { resourceType: TOPIC, resourceName: topic, configs: [{ name: 'retention.ms', value: '9000000' }] },
    ],
    validateOnly: true,
  }),
  IncrementalAlterConfigs: ({ topic }) => ({
    resources: [
      {
        resourceType: TOPIC,
        resourceName: topic,
        configs: [{ name: 'retention.ms', configOperation: 0, value: '9000000' }],
      },
    ],
    validateOnly: true,
  }),
  AlterReplicaLogDirs: ({ topic, logDir }) => ({
    dirs: [{ path: logDir, topics: [{ name: topic, partitions: [0] }] }],
  }),
  DescribeLogDirs: ({ topic }) => ({ topics: [{ topic, partitions: [0] }] }),
  CreatePartitions: ({ topic }) => ({
    topics: [{ name: topic, count: 2, assignments: [{ brokerIds: [NODE] }] }],
    timeoutMs: 10_000,
    validateOnly: true,
  }),
  DeleteGroups: ({ fresh }) => ({ groupsNames: [fresh()] }),
  ElectLeaders: ({ topic }) => ({
    electionType: 0,
    topicPartitions: [{ topic, partitions: [0] }],
    timeoutMs: 10_000,
  }),
  AlterPartitionReassignments: ({ topic }) => ({
    timeoutMs: 10_000,
    topics: [{ name: topic, partitions: [{ partitionIndex: 0, replicas: [NODE] }] }],
  }),
  ListPartitionReassignments: ({ topic }) => ({
    timeoutMs: 10_000,
    topics: [{ name: topic, partitionIndexes: [0] }],
  }),
  OffsetDelete: ({ topic, group }) => ({
    groupId: group,
    topics: [{ name: topic, partitions: [{ partitionIndex: 0 }] }],
  }),
  DescribeClientQuotas: () => ({
    components: [{ entityType: 'user', matchType: 0, match: 'odd' }],
    strict: true,
  }),
  AlterClientQuotas: () => ({
    entries: [
      {
        entity: [{ entityType: 'user', entityName: 'odd' }],
        ops: [{ key: 'producer_byte_rate', value: 1e9, remove: false }],
      },
    ],
    validateOnly: true,
  }),
  DescribeUserScramCredentials: () => ({ users: [{ name: 'odd' }] }),
  DescribeQuorum: () => ({
    topics: [{ topicName: '__cluster_metadata', partitions: [{ partitionIndex: 0 }] }],
  }),
  UpdateFeatures: () => ({
    timeoutMs: 10_000,
    featureUpdates: [{ feature: 'metadata.version', maxVersionLevel: 33 }],
  }),
  UnregisterController: () => ({ controllerId: 9 }),
  DescribeCluster: () => ({ includeClusterAuthorizedOperations: false }),
  DescribeProducers: ({ topic }) => ({ topics: [{ name: topic, partitionIndexes: [0] }] }),
  ListConfigResources: () => ({ resourceTypes: [TOPIC] }),
  DescribeTopicPartitions: ({ topic }) => ({
    topics: [{ name: topic }],
    cursor: { topicName: topic, partitionIndex: 0 },
  }),
}

export async function setStage(fixture: Scene): Promise<Stage> {
  const caller = new Caller(fixture)
  const topic = fixture.name()
  await caller.ask(CreateTopics, 7, {
    topics: [{ name: topic, numPartitions: 1, replicationFactor: 1, assignments: [], configs: [] }],
  })
  const topicId = await until('the topic to have a leader', () => findTopicId(caller, topic))
  // Apache Kafka names a leader before that one accepts records.
  await until('the first records', async () => {
    const topicData = [{ name: topic, partitionData: [{ index: 0, records: batch() }] }]
    return (
      outline(Produce, 9, await caller.ask(Produce, 9, { acks: -1, timeoutMs: 10_000, topicData })) === '0'
    )
  })
  await until('producer ids', async () => {
    const given = await caller.ask(InitProducerId, 1, { transactionalId: null, transactionTimeoutMs: 60_000 })
    return given?.errorCode === 0
  })
  await until('the coordinators of transactions', async () => {
    const found = await caller.ask(FindCoordinator, 3, { key: topic, keyType: 1 })
    return found?.errorCode === 0
  })
  const dirs = await caller.ask(DescribeLogDirs, 2, { topics: [] })
  const { logDir } = (dirs!.results as { logDir: string }[])[0]!
  let count = 0
  const fresh = () => fixture.name(`${++count}`)
  return { caller, topic, topicId, logDir, fresh, ...(await joined(caller, fixture.name('group'))) }
}

async function findTopicId(caller: Caller, topic: string): Promise<string | undefined> {
  const answer = await caller.ask(Metadata, 12, { topics: [{ name: topic }], allowAutoTopicCreation: false })
  const [found] = answer!.topics as {
    errorCode: number
    topicId: string
    partitions: { leaderId: number }[]
  }[]
  return found?.errorCode === 0 && found.partitions[0]?.leaderId === NODE ? found.topicId : undefined
}

/** Registers a producer with a new transactional id. */
async function registered({ caller, fresh }: Stage) {
  const transactionalId = fresh()
  const { producerId, producerEpoch } = await until('the coordinator of transactions', async () => {
    const answer = await caller.ask(InitProducerId, 3, { transactionalId, transactionTimeoutMs: 60_000 })
    return answer?.errorCode === 0 && (answer as { producerId: number; producerEpoch: number })
  })
  return { transactionalId, producerId, producerEpoch }
}

/** Begins a transaction that can commit offsets of a group. */
async function beginWithOffsets(stage: Stage) {
  const [producer, groupId] = [await registered(stage), stage.fresh()]
  await stage.caller.ask(AddOffsetsToTxn, 3, { ...producer, groupId })
  return { producer, groupId }
}

const withOffsetsOf = new WeakMap<Stage, ReturnType<typeof beginWithOffsets>>()

/** Returns the transaction that all requests with offsets share, because none of them ends it. */
function withOffsets(stage: Stage): ReturnType<typeof beginWithOffsets> {
  const begun = withOffsetsOf.get(stage) ?? beginWithOffsets(stage)
  withOffsetsOf.set(stage, begun)
  return begun
}

/** Returns a request for all versions of AddPartitionsToTxn. */
function partitionsOf(producer: Awaited<ReturnType<typeof registered>>, topic: string): Body {
  const topics = [{ name: topic, partitions: [0] }]
  return {
    transactions: [{ ...producer, verifyOnly: false, topics }],
    v3AndBelowTransactionalId: producer.transactionalId,
    v3AndBelowProducerId: producer.producerId,
    v3AndBelowProducerEpoch: producer.producerEpoch,
    v3AndBelowTopics: topics,
  }
}

/**
 * Joins a new group as its only member. Uses version 3 of JoinGroup, because later versions first require a
 * member id from the broker.
 */
async function joined(caller: Caller, group: string) {
  const answer = await caller.ask(JoinGroup, 3, {
    groupId: group,
    sessionTimeoutMs: 600_000,
    rebalanceTimeoutMs: 600_000,
    memberId: '',
    protocolType: 'consumer',
    protocols: [{ name: 'range', metadata: Buffer.alloc(0) }],
  })
  const { memberId, generationId } = answer as { memberId: string; generationId: number }
  await caller.ask(SyncGroup, 2, {
    groupId: group,
    generationId,
    memberId,
    assignments: [{ memberId, assignment: Buffer.alloc(0) }],
  })
  return { group, memberId, generationId }
}
