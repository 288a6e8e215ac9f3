/** Provides a valid request for each API of share groups. Each request is about a new group. */
import { AlterShareGroupOffsets, ShareFetch, ShareGroupHeartbeat } from '../../src/protocol/messages/index.ts'
import { until } from '../../test/support/harness/process.ts'
import type { rightRequests, Stage } from '../raw-frames/right-requests.ts'
import { outline } from '../support/answers.ts'

const offsetsOf = ({ topic }: Stage) => [
  { topicName: topic, partitions: [{ partitionIndex: 0, startOffset: 0 }] },
]
const joinOf = ({ topic, fresh }: Stage) => ({
  groupId: fresh(),
  memberId: 'member',
  memberEpoch: 0,
  subscribedTopicNames: [topic],
})

/** Creates an empty group that has the stage's topic, and returns its id. */
async function emptyGroup(stage: Stage): Promise<string> {
  const request = { groupId: stage.fresh(), topics: offsetsOf(stage) }
  const alter = () => stage.caller.ask(AlterShareGroupOffsets, 0, request)
  await until('a share group', async () => outline(AlterShareGroupOffsets, 0, await alter()) === '0')
  return request.groupId
}

async function fetchOf(stage: Stage) {
  const topics = [{ topicId: stage.topicId, partitions: [{ partitionIndex: 0, acknowledgementBatches: [] }] }]
  const limits = { maxWaitMs: 10_000, minBytes: 1, maxRecords: 3, batchSize: 3, forgottenTopicsData: [] }
  return { groupId: await emptyGroup(stage), memberId: 'member', shareSessionEpoch: 0, topics, ...limits }
}

async function stateRequest(stage: Stage) {
  const partitions = [{ partition: 0, stateEpoch: 9, leaderEpoch: 0, startOffset: 0, stateBatches: [] }]
  return { groupId: await emptyGroup(stage), topics: [{ topicId: stage.topicId, partitions }] }
}

export const shareRequests: typeof rightRequests = {
  ShareGroupHeartbeat: joinOf,
  ShareGroupDescribe: async stage => {
    const join = { ...joinOf(stage), groupId: await emptyGroup(stage) }
    await stage.caller.ask(ShareGroupHeartbeat, 1, join)
    return { groupIds: [join.groupId], includeAuthorizedOperations: false }
  },
  ShareFetch: async stage => ({ ...(await fetchOf(stage)), maxWaitMs: 100 }),
  ShareAcknowledge: async stage => {
    const fetch = await fetchOf(stage)
    await stage.caller.ask(ShareFetch, 2, fetch)
    const acknowledgementBatches = [{ firstOffset: 0, lastOffset: 0, acknowledgeTypes: [1] }]
    const topics = [{ topicId: stage.topicId, partitions: [{ partitionIndex: 0, acknowledgementBatches }] }]
    return { ...fetch, shareSessionEpoch: 1, topics }
  },
  DescribeShareGroupOffsets: async stage => ({
    groups: [{ groupId: await emptyGroup(stage), topics: [{ topicName: stage.topic, partitions: [0] }] }],
  }),
  AlterShareGroupOffsets: async stage => ({ groupId: await emptyGroup(stage), topics: offsetsOf(stage) }),
  DeleteShareGroupOffsets: async stage => ({ groupId: await emptyGroup(stage), topics: offsetsOf(stage) }),
  InitializeShareGroupState: stateRequest,
  ReadShareGroupState: stateRequest,
  WriteShareGroupState: stateRequest,
  DeleteShareGroupState: stateRequest,
  ReadShareGroupStateSummary: stateRequest,
}
