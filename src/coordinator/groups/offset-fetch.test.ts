import { expect, test } from 'vitest'
import { TestTopics } from '../../../test/support/fakes/test-topics.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import type { GroupStore, StoredOffset } from './group-store.ts'
import { fetchOffsets } from './offset-fetch.ts'

test('an offset is not stable if its transaction ends while all offsets are read', async () => {
  const committed = { offset: 5 } as StoredOffset['committed']
  let pending = [{ topic: 't', partitionIndex: 0 }]
  const store = {
    unstableOffsets: () => pending,
    isUnstable: () => pending.length > 0,
    async *offsets() {
      pending = []
      for (const partitionIndex of [0, 1]) yield { topic: 't', partitionIndex, committed }
    },
  } as unknown as GroupStore
  const request = { groupId: 'g', memberId: null, memberEpoch: -1, topics: null }
  const directory = new TestTopics()
  const answer = await fetchOffsets(request, { byId: false, needsStable: true }, store, directory)
  const { UNSTABLE_OFFSET_COMMIT, NONE } = ErrorCode
  expect(answer.topics[0]!.partitions.map(({ errorCode }) => errorCode)).toEqual([
    UNSTABLE_OFFSET_COMMIT,
    NONE,
  ])
})
