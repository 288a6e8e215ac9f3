import { expect, test } from 'vitest'
import { TierFixture } from '../../../test/support/fixtures/tier-fixture.ts'
import { Fetch } from '../../protocol/messages/fetch.ts'
import { buildBatch, readRecords } from '../../protocol/record.ts'
import { batchPositions, isControl } from '../../protocol/record-batch.ts'

const LOCAL = { 'remote.storage.enable': false, 'local.retention.ms': -2 }

/** Fetches with read_committed. Returns the records as `VALUE@OFFSET`, and the aborted producers. */
async function fetch(fixture: TierFixture, fetchOffset: number, partitionMaxBytes = 1 << 20) {
  const topics = [
    { topicId: fixture.leader('t').topicId, partitions: [{ partition: 0, fetchOffset, partitionMaxBytes }] },
  ]
  const { responses } = await fixture.cluster.ask(1, Fetch, {
    maxWaitMs: 0,
    minBytes: 0,
    isolationLevel: 1,
    topics,
  })
  const { records: bytes, abortedTransactions } = responses[0]!.partitions[0]!
  const records = [...batchPositions(bytes!)].flatMap(at =>
    readRecords(bytes!, at).map(
      ({ value, offset }) => `${isControl(bytes!, at) ? 'marker' : value}@${offset}`,
    ),
  )
  return { records: records.join(' '), aborted: abortedTransactions!.map(({ producerId }) => producerId) }
}

function append(fixture: TierFixture, value: string, options = {}) {
  return fixture
    .leader('t')
    .appendOwn(buildBatch([{ key: 'a', value, timestamp: fixture.cluster.client.clock.wall() }], options))
}

test('a marker takes the place of an emptied piece that is alone in a cold cache', () =>
  TierFixture.play(async fixture => {
    await fixture.createTopic('t', { 'cleanup.policy': 'compact', 'min.cleanable.dirty.ratio': 0 })
    for (const value of '123') {
      await append(fixture, value)
      await fixture.untilRemote('t')
    }
    await fixture.cluster.pause(3_000)
    expect((await fetch(fixture, 0)).records).toBe('marker@0')
  }))

test('a marker leads past a gap at the end of a compacted log', () =>
  TierFixture.play(async fixture => {
    await fixture.createTopic('t', { ...LOCAL, 'cleanup.policy': 'compact' })
    const partition = fixture.leader('t')
    await append(fixture, 'kept')
    await partition.appendOwn(buildBatch([], { lastOffset: 8 }))
    await partition.log.rollEarly()
    await fixture.cluster.until(() => partition.log.cleanedTo === 10)
    expect((await fetch(fixture, 1)).records).toBe('marker@9')
    expect((await fetch(fixture, 10)).records).toBe('')
  }))

test('aborted records come only with their marker, and are listed as they appear', () =>
  TierFixture.play(async fixture => {
    await fixture.createTopic('t', LOCAL)
    const partition = fixture.leader('t')
    for (const [index, producerId] of [1, 2, 2, 1].entries()) {
      const producer = { producerId, producerEpoch: 0 }
      await partition.admit(producer, async () => {})
      await append(fixture, 'x', { ...producer, baseSequence: index >> 1, isTransactional: true })
      if (index === 0) await append(fixture, 'y')
    }
    for (const producerId of [1, 2])
      await partition.endTransaction({
        producerId,
        producerEpoch: 0,
        coordinatorEpoch: 0,
        isCommit: false,
        hasNewEpoch: false,
      })
    expect(await fetch(fixture, 0, 240)).toEqual({ records: 'y@1 marker@2', aborted: [1, 2] })
    expect(await fetch(fixture, 3)).toEqual({ records: 'x@3 x@4 marker@5 marker@6', aborted: [2, 1] })
  }))

test.each([
  ['two aborts of one producer', 'x abort a commit x abort', 'a@2 marker@5'],
  ['an abort without records', 'x abort a commit abort b commit', 'a@2 b@5 marker@6'],
  ['an emptied marker', 'x abort emptied a commit', 'a@3 marker@4'],
])('a response with %s has only committed records', (_, script, records) =>
  TierFixture.play(async fixture => {
    await fixture.createTopic('t', LOCAL)
    const partition = fixture.leader('t')
    const producer = { producerId: 1, producerEpoch: 0 }
    const end = { ...producer, coordinatorEpoch: 0, hasNewEpoch: false }
    let sequence = 0
    for (const step of script.split(' ')) {
      await partition.admit(producer, async () => {})
      if (step === 'emptied') await partition.appendOwn(buildBatch([], { lastOffset: 0, isControl: true }))
      else if (step.length > 1) await partition.endTransaction({ ...end, isCommit: step === 'commit' })
      else await append(fixture, step, { ...producer, baseSequence: sequence++, isTransactional: true })
    }
    expect(await fetch(fixture, 0)).toEqual({ records, aborted: [] })
  }),
)
