import { expect, test } from 'vitest'
import { createTopic, startLiveBroker } from '../../../test/support/fixtures/live-broker.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { JoinGroup } from '../../protocol/messages/join-group.ts'
import { Metadata } from '../../protocol/messages/metadata.ts'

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

test("a topic that a group's member creates is missing twice, so that kafka-go joins again", async () => {
  const { client } = await startLiveBroker()
  const askThrice = async (name: string) => {
    const errorCodes: number[] = []
    while (errorCodes.length < 3) {
      const { topics } = await client.request(Metadata, 9, {
        topics: [{ name }],
        allowAutoTopicCreation: true,
      })
      errorCodes.push(topics[0]!.errorCode)
    }
    return errorCodes
  }
  const missing = ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
  expect(await askThrice('before')).toEqual([missing, 0, 0])
  await client.request(JoinGroup, 5, {
    groupId: 'g',
    sessionTimeoutMs: 30_000,
    rebalanceTimeoutMs: 30_000,
    memberId: '',
    protocolType: 'consumer',
    protocols: [{ name: 'range', metadata: Buffer.alloc(0) }],
  })
  expect(await askThrice('after')).toEqual([missing, missing, 0])
  expect(await askThrice('before')).toEqual([0, 0, 0])
})
