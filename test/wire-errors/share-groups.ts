/** The error codes of share groups, each with requests that cause it. */
import { AlterShareGroupOffsets } from '../../src/protocol/messages/alter-share-group-offsets.ts'
import { FindCoordinator } from '../../src/protocol/messages/find-coordinator.ts'
import { InitializeShareGroupState } from '../../src/protocol/messages/initialize-share-group-state.ts'
import { ShareAcknowledge } from '../../src/protocol/messages/share-acknowledge.ts'
import { ShareFetch } from '../../src/protocol/messages/share-fetch.ts'
import type { WireEnvironment, WireError } from './environment.ts'

const SETTINGS = {
  'offsets.topic.num.partitions': 1,
  'share.coordinator.state.topic.num.partitions': 1,
  'group.share.max.share.sessions': 1,
}

/** Creates the share group `g` for the topic `t`, and opens the session of the member `a`. */
async function open(stage: WireEnvironment) {
  const ask = await stage.start(SETTINGS, { topics: ['t'] })
  await ask(FindCoordinator, 3, { keyType: 0, key: 'g' })
  const topics = [{ topicName: 't', partitions: [{ partitionIndex: 0, startOffset: 0 }] }]
  const { topicId } = (await ask(AlterShareGroupOffsets, 0, { groupId: 'g', topics })).responses[0]!
  const nothing = {
    maxWaitMs: 0,
    minBytes: 0,
    maxRecords: 0,
    batchSize: 0,
    topics: [],
    forgottenTopicsData: [],
  }
  const fetch = (memberId: string, shareSessionEpoch: number) =>
    ask(ShareFetch, 2, { ...nothing, groupId: 'g', memberId, shareSessionEpoch })
  await fetch('a', 0)
  return { ask, fetch, topicId }
}

export const shareGroupErrors: WireError[] = [
  {
    error: 'SHARE_SESSION_NOT_FOUND',
    when: 'it continues a share session that it has not opened',
    make: async stage => (await open(stage)).fetch('b', 1),
  },
  {
    error: 'INVALID_SHARE_SESSION_EPOCH',
    when: 'it skips an epoch of its share session',
    make: async stage => (await open(stage)).fetch('a', 2),
  },
  {
    error: 'SHARE_SESSION_LIMIT_REACHED',
    when: 'it opens one share session too many',
    make: async stage => (await open(stage)).fetch('b', 0),
  },
  {
    error: 'INVALID_RECORD_STATE',
    when: 'it accepts a record for which it has no lock',
    async make(stage) {
      const { ask, topicId } = await open(stage)
      const acknowledgementBatches = [{ firstOffset: 0, lastOffset: 0, acknowledgeTypes: [1] }]
      const topics = [{ topicId, partitions: [{ partitionIndex: 0, acknowledgementBatches }] }]
      await ask(ShareAcknowledge, 2, { groupId: 'g', memberId: 'a', shareSessionEpoch: 1, topics })
    },
  },
  {
    error: 'FENCED_STATE_EPOCH',
    when: 'it initializes a share partition with an old epoch',
    async make(stage) {
      const { ask, topicId } = await open(stage)
      const partitions = [{ partition: 0, stateEpoch: 1, startOffset: 0 }]
      await ask(InitializeShareGroupState, 0, { groupId: 'g', topics: [{ topicId, partitions }] })
    },
  },
]
