import { expect, test } from 'vitest'
import { ManualClock } from '../../../test/support/fakes/manual-clock.ts'
import { TierFixture } from '../../../test/support/fixtures/tier-fixture.ts'
import { errorName, KafkaError } from '../../protocol/errors.ts'
import { Produce } from '../../protocol/messages/produce.ts'
import { buildBatch } from '../../protocol/record.ts'
import { PostponedBatches } from './postponed-batches.ts'

function play(
  story: (
    fixture: TierFixture,
    send: (nodeId: number, sequence: number) => Promise<unknown>,
  ) => Promise<void>,
) {
  return TierFixture.play(
    async fixture => {
      const { cluster } = fixture
      await cluster.createTopic('t', [[1, 2, 3]])
      await cluster.until(() => fixture.nodeOf(1).partitions.find('t', 0)?.replica.isServing === true)
      const { topicId } = fixture.leader('t')
      await story(fixture, async (nodeId, baseSequence) => {
        const record = { value: `${baseSequence}`, timestamp: cluster.client.clock.wall() }
        const records = buildBatch([record], { producerId: 7, producerEpoch: 0, baseSequence })
        const topicData = [{ name: 't', topicId, partitionData: [{ index: 0, records }] }]
        const { responses } = await cluster.ask(nodeId, Produce, {
          transactionalId: null,
          acks: -1,
          timeoutMs: 5_000,
          topicData,
        })
        return errorName(responses[0]!.partitionResponses[0]!.errorCode)
      })
    },
    { brokers: 3 },
  )
}

test("a broker that becomes the leader between a producer's first batches keeps them in order", () =>
  play(async (fixture, send) => {
    expect(await send(2, 0)).toBe('NOT_LEADER_OR_FOLLOWER')
    await fixture.moveLeader('t', 2)
    expect(await send(2, 1)).toBe('OUT_OF_ORDER_SEQUENCE_NUMBER')
    expect([await send(2, 0), await send(2, 1)]).toEqual(['NONE', 'NONE'])
    expect(await fixture.consume('t')).toEqual(['0', '1'])
  }))

test('a refusal is forgotten when another leader has stored the batch', () =>
  play(async (fixture, send) => {
    expect([await send(2, 0), await send(1, 0)]).toEqual(['NOT_LEADER_OR_FOLLOWER', 'NONE'])
    await fixture.moveLeader('t', 2)
    expect(await send(2, 1)).toBe('NONE')
  }))

test('a batch that never returns holds up its producer for 30 seconds at most', () =>
  play(async (fixture, send) => {
    await send(2, 0)
    await fixture.cluster.pause(30_000)
    await fixture.moveLeader('t', 2)
    expect(await send(2, 1)).toBe('NONE')
  }))

test.each([3, 100])('%i bytes that are no batch do not disturb their refusal', bytes => {
  const postponed = new PostponedBatches(new ManualClock())
  const refusal = new KafkaError('NOT_LEADER_OR_FOLLOWER')
  expect(() => postponed.record({ topicId: '', index: 0 }, Buffer.alloc(bytes, 0x7f), refusal)).not.toThrow()
})
