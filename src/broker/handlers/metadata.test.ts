import { expect, test } from 'vitest'
import { createTopic, startLiveBroker } from '../../../test/support/fixtures/live-broker.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { JoinGroup } from '../../protocol/messages/join-group.ts'
import { Metadata } from '../../protocol/messages/metadata.ts'
import { SyncGroup } from '../../protocol/messages/sync-group.ts'

const UNKNOWN_ID = 'f3Jrg2x6Sk2tpSlc1EY8uA'

test('versions 10 and 11 refuse requests by topic id, although they have the field', async () => {
  const { client } = await startLiveBroker()
  await createTopic(client, 't')
  const ask = async (version: number, topics: { name: string | null; topicId?: string }[]) => {
    const answer = await client.request(Metadata, version, { topics, allowAutoTopicCreation: false })
    return answer.topics.map(({ errorCode }) => errorCode)
  }
  for (const version of [10, 11]) {
    expect(await ask(version, [{ name: 't' }])).toEqual([0])
    const refused = [ErrorCode.INVALID_REQUEST, ErrorCode.INVALID_REQUEST]
    expect(await ask(version, [{ name: 't' }, { name: null }])).toEqual(refused)
    expect(await ask(version, [{ name: 't' }, { name: 't', topicId: UNKNOWN_ID }])).toEqual(refused)
  }
  const byId = [{ name: 't' }, { name: null, topicId: UNKNOWN_ID }]
  expect(await ask(12, byId)).toEqual([0, ErrorCode.UNKNOWN_TOPIC_ID])
})

test.each([
  ['a leader that assigns without it, so that kafka-go joins again', 'join missing sync missing found'],
  ['no other client', 'missing found'],
  ['no leader that waits for it', 'join missing found sync found'],
  ['no leader that has joined again', 'join missing sync join found'],
  ['no member that creates it outside of a rebalance', 'join sync missing found'],
])('a new topic is missing a second time for %s', async (_, script) => {
  const { client } = await startLiveBroker()
  const member = { groupId: 'g', memberId: '' }
  const protocols = [{ name: 'range', metadata: Buffer.alloc(0) }]
  const timeouts = { sessionTimeoutMs: 30_000, rebalanceTimeoutMs: 30_000 }
  for (const [i, step] of script.split(' ').entries()) {
    if (step === 'join')
      await client.request(JoinGroup, 5, { ...member, ...timeouts, protocolType: 'consumer', protocols })
    else if (step === 'sync')
      await client.request(SyncGroup, 3, { ...member, generationId: 1, assignments: [] })
    else {
      const request = { topics: [{ name: 't' }], allowAutoTopicCreation: true }
      const { topics } = await client.request(Metadata, 9, request)
      expect(topics[0]!.errorCode, `step ${i}`).toBe(
        step === 'found' ? 0 : ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
      )
    }
  }
})
