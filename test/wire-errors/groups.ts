/** The error codes of the group coordinator, each with requests that cause it. */
import { ConsumerGroupHeartbeat } from '../../src/protocol/messages/consumer-group-heartbeat.ts'
import { DeleteGroups } from '../../src/protocol/messages/delete-groups.ts'
import { DeleteTopics } from '../../src/protocol/messages/delete-topics.ts'
import { FindCoordinator } from '../../src/protocol/messages/find-coordinator.ts'
import { Heartbeat } from '../../src/protocol/messages/heartbeat.ts'
import { JoinGroup } from '../../src/protocol/messages/join-group.ts'
import { ListGroups } from '../../src/protocol/messages/list-groups.ts'
import { OffsetCommit } from '../../src/protocol/messages/offset-commit.ts'
import { OffsetDelete } from '../../src/protocol/messages/offset-delete.ts'
import { StreamsGroupHeartbeat } from '../../src/protocol/messages/streams-group-heartbeat.ts'
import { SyncGroup } from '../../src/protocol/messages/sync-group.ts'
import type { EncodableRequestOf } from '../../src/protocol/schema.ts'
import { subscription } from '../support/harness/group-script.ts'
import type { WireEnvironment, WireError } from './environment.ts'

type Ask = Awaited<ReturnType<WireEnvironment['start']>>

const join = (ask: Ask, change: Partial<EncodableRequestOf<typeof JoinGroup>> = {}, version = 3) =>
  ask(JoinGroup, version, {
    groupId: 'g',
    sessionTimeoutMs: 10_000,
    rebalanceTimeoutMs: 10_000,
    memberId: '',
    protocolType: 'consumer',
    protocols: [{ name: 'range', metadata: subscription(['t']) }],
    ...change,
  })

/** Creates the group `g` with one member, and assigns partitions to this member. */
async function settle(ask: Ask, assignment = Buffer.alloc(0), change = {}, version = 3) {
  const { memberId, generationId } = await join(ask, change, version)
  const assignments = [{ memberId, assignment }]
  await ask(SyncGroup, 2, { groupId: 'g', memberId, generationId, assignments })
  return { groupId: 'g', memberId, generationId }
}

/** Commits offsets, by default without a member id. */
const commit = (
  ask: Ask,
  change: Partial<EncodableRequestOf<typeof OffsetCommit>> = {},
  metadata = '',
  count = 1,
  version = 8,
) => {
  const one = { partitionIndex: 0, committedOffset: 1, committedMetadata: metadata }
  const topics = [{ name: 't', partitions: new Array(count).fill(one) }]
  return ask(OffsetCommit, version, { groupId: 'g', memberId: '', topics, ...change })
}

const JOIN = { groupId: 'g', memberId: 'a', memberEpoch: 0, rebalanceTimeoutMs: 10_000 }

/** Lets a member join a consumer group. */
const beat = (ask: Ask, change: Partial<EncodableRequestOf<typeof ConsumerGroupHeartbeat>> = {}) =>
  ask(ConsumerGroupHeartbeat, 1, { ...JOIN, subscribedTopicNames: ['t'], topicPartitions: [], ...change })

const withGroups =
  (use: (ask: Ask, stage: WireEnvironment) => Promise<unknown>, config = {}) =>
  async (stage: WireEnvironment) => {
    const ask = await stage.start({ 'offsets.topic.num.partitions': 1, ...config }, { topics: ['t'] })
    await ask(FindCoordinator, 3, { key: 'g' })
    await use(ask, stage)
  }

export const groupErrors: readonly WireError[] = [
  {
    error: 'UNSUPPORTED_ASSIGNOR',
    when: 'a consumer names an assignor that the broker lacks',
    make: withGroups(ask => beat(ask, { serverAssignor: 'mine' })),
  },
  {
    error: 'INVALID_REGULAR_EXPRESSION',
    when: 'a consumer subscribes to an expression that is not RE2',
    make: withGroups(ask => beat(ask, { subscribedTopicRegex: '(?=t)' })),
  },
  {
    error: 'FENCED_MEMBER_EPOCH',
    when: 'a consumer sends a heartbeat with another epoch',
    make: withGroups(ask => beat(ask).then(() => beat(ask, { memberEpoch: 9 }))),
  },
  {
    error: 'STALE_MEMBER_EPOCH',
    when: 'a consumer commits with another epoch',
    make: withGroups(ask =>
      beat(ask).then(() => commit(ask, { memberId: 'a', generationIdOrMemberEpoch: 9 }, '', 1, 9)),
    ),
  },
  {
    error: 'UNRELEASED_INSTANCE_ID',
    when: 'a consumer joins with the instance id of another',
    make: withGroups(ask =>
      beat(ask, { instanceId: 'i' }).then(() => beat(ask, { instanceId: 'i', memberId: 'b' })),
    ),
  },
  {
    error: 'STREAMS_INVALID_TOPOLOGY',
    when: 'a topology reads a topic of the broker',
    make: withGroups(ask => {
      const reads = { subtopologyId: '0', sourceTopics: ['__consumer_offsets'], sourceTopicRegex: [] }
      const none = { stateChangelogTopics: [], repartitionSinkTopics: [], repartitionSourceTopics: [] }
      const topology = { epoch: 0, subtopologies: [{ ...reads, ...none, copartitionGroups: [] }] }
      const tasks = { activeTasks: [], standbyTasks: [], warmupTasks: [] }
      return ask(StreamsGroupHeartbeat, 1, { ...JOIN, ...tasks, topology, endpointInformationEpoch: 0 })
    }),
  },
  {
    error: 'INVALID_GROUP_ID',
    when: 'the name of a group is empty',
    make: withGroups(ask => join(ask, { groupId: '' })),
  },
  {
    error: 'INVALID_SESSION_TIMEOUT',
    when: 'the session timeout is too short',
    make: withGroups(ask => join(ask, { sessionTimeoutMs: 1 })),
  },
  { error: 'MEMBER_ID_REQUIRED', when: 'a member has no id yet', make: withGroups(ask => join(ask, {}, 4)) },
  {
    error: 'INCONSISTENT_GROUP_PROTOCOL',
    when: 'a member supports none of the group’s protocols',
    make: withGroups(async ask => {
      await settle(ask)
      await join(ask, { protocols: [{ name: 'mine', metadata: subscription(['t']) }] })
    }),
  },
  {
    error: 'GROUP_MAX_SIZE_REACHED',
    when: 'a group is full',
    make: withGroups(
      async ask => {
        await settle(ask)
        await join(ask)
      },
      { 'group.max.size': 1 },
    ),
  },
  {
    error: 'FENCED_INSTANCE_ID',
    when: 'another process has joined with the same instance id',
    make: withGroups(async ask => {
      const member = await settle(ask, Buffer.alloc(0), { groupInstanceId: 'one' }, 5)
      await settle(ask, Buffer.alloc(0), { groupInstanceId: 'one' }, 5)
      await ask(Heartbeat, 3, { ...member, groupInstanceId: 'one' })
    }),
  },
  {
    error: 'UNKNOWN_MEMBER_ID',
    when: 'an unknown member sends a heartbeat',
    make: withGroups(async ask => {
      const { generationId } = await settle(ask)
      await ask(Heartbeat, 3, { groupId: 'g', generationId, memberId: 'stranger' })
    }),
  },
  {
    error: 'ILLEGAL_GENERATION',
    when: 'a member uses an earlier generation',
    make: withGroups(async ask => {
      await ask(Heartbeat, 3, { ...(await settle(ask)), generationId: 0 })
    }),
  },
  {
    error: 'REBALANCE_IN_PROGRESS',
    when: 'another member joins',
    make: withGroups(async (ask, stage) => {
      const member = await settle(ask)
      const joining = join(await stage.connect())
      while ((await ask(Heartbeat, 3, member)).errorCode === 0);
      await join(ask, { memberId: member.memberId })
      await joining
    }),
  },
  {
    error: 'UNKNOWN_SERVER_ERROR',
    when: 'an assignment is too large for a record',
    make: withGroups(ask => settle(ask, Buffer.alloc(5_000)), { 'message.max.bytes': 2_000 }),
  },
  {
    error: 'NON_EMPTY_GROUP',
    when: 'a group with members is deleted',
    make: withGroups(async ask => {
      await settle(ask)
      await ask(DeleteGroups, 1, { groupsNames: ['g'] })
    }),
  },
  {
    error: 'GROUP_ID_NOT_FOUND',
    when: 'an unknown group is deleted',
    make: withGroups(ask => ask(DeleteGroups, 1, { groupsNames: ['none'] })),
  },
  {
    error: 'GROUP_SUBSCRIBED_TO_TOPIC',
    when: 'offsets of a subscribed topic are deleted',
    make: withGroups(async ask => {
      await settle(ask)
      const topics = [{ name: 't', partitions: [{ partitionIndex: 0 }] }]
      await ask(OffsetDelete, 0, { groupId: 'g', topics })
    }),
  },
  {
    error: 'OFFSET_METADATA_TOO_LARGE',
    when: 'the metadata of a commit is too long',
    make: withGroups(ask => commit(ask, {}, 'x'.repeat(5_000))),
  },
  {
    error: 'INVALID_COMMIT_OFFSET_SIZE',
    when: 'a commit is too large for a batch',
    make: withGroups(ask => commit(ask, {}, 'x'.repeat(3_000)), { 'message.max.bytes': 2_000 }),
  },
  {
    error: 'NOT_COORDINATOR',
    when: 'the topic __consumer_offsets is deleted',
    make: withGroups(async ask => {
      await ask(DeleteTopics, 1, { topicNames: ['__consumer_offsets'], timeoutMs: 1_000 })
      await commit(ask)
    }),
  },
  {
    error: 'COORDINATOR_LOAD_IN_PROGRESS',
    when: 'the broker has just started, and still loads its groups from a slow disk',
    make: async stage => {
      const settings = { 'offsets.topic.num.partitions': 1 }
      const first = await stage.start(settings, { topics: ['t'], dev: false })
      await first(FindCoordinator, 3, { key: 'g' })
      await commit(first)
      const connected = Promise.withResolvers<Ask>()
      const answered = Promise.withResolvers<void>()
      // Reads that happen before the broker accepts connections must not wait. All later reads wait until the
      // broker has answered the ListGroups request below.
      const wait = async () => {
        const ask = await stage.connect().catch(() => undefined)
        if (ask) connected.resolve(ask)
        if (ask) await answered.promise
      }
      await stage.close()
      stage.disk.fail({ on: 'read', path: '__consumer_offsets-0', wait, times: Number.POSITIVE_INFINITY })
      const starting = stage.start(settings, { dev: false, port: stage.port })
      await (await connected.promise)(ListGroups, 4, {})
      answered.resolve()
      await starting
    },
  },
  {
    error: 'COORDINATOR_NOT_AVAILABLE',
    when: 'too many records wait for a blocked disk',
    make: async stage => {
      const limits = { 'message.max.bytes': 20_000_000, 'offset.metadata.max.bytes': 30_000 }
      const settings = { 'offsets.topic.num.partitions': 1, ...limits }
      const ask = await stage.start(settings, { topics: ['t'], dev: false })
      await ask(FindCoordinator, 3, { key: 'g' })
      const stuck = Promise.withResolvers<void>()
      const wait = () => stuck.promise
      stage.disk.fail({ on: 'write', path: 'journal', wait, times: Number.POSITIVE_INFINITY })
      const waiting = [await stage.connect(), await stage.connect()].map(one =>
        commit(one, {}, 'x'.repeat(29_000), 320),
      )
      while (!stage.seen.has(15)) {
        const asked = await stage.connect()
        await Promise.race([commit(asked), new Promise(resolve => setTimeout(resolve, 20))])
      }
      stuck.resolve()
      await Promise.all(waiting)
    },
  },
]
