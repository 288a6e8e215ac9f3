import { expect, test, vi } from 'vitest'
import { valuesOf } from '../../../test/support/fixtures/live-broker.ts'
import { SimulatedCluster } from '../../../test/support/fixtures/simulated-cluster.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { Fetch } from '../../protocol/messages/fetch.ts'
import { buildBatch } from '../../protocol/record.ts'

const MAX_WAIT_MS = 20_000

/** Creates a topic with two partitions. `wait` resolves when a fetch of 10,000 bytes waits for both. */
async function prepare(cluster: SimulatedCluster) {
  await cluster.createTopic('t', [
    [1, 2, 3],
    [1, 2, 3],
  ])
  const { clock } = cluster.client
  const find = (index: number) => cluster.brokers.get(1)!.context.cluster.partitions.find('t', index)!
  const partition = find(0)
  const append = async (bytes: number, index = 0) => {
    await find(index).appendOwn(buildBatch([{ value: 'x'.repeat(bytes), timestamp: clock.wall() }]))
    await cluster.until(() => find(index).highWatermark === find(index).log.endOffset)
  }
  const wait = async () => {
    const watch = vi.spyOn(partition, 'watch')
    const partitions = [0, 1].map(partition => ({ partition, fetchOffset: 0, partitionMaxBytes: 1 << 20 }))
    const topics = [{ topicId: partition.topicId, partitions }]
    const began = clock.mono()
    const response = cluster.ask(1, Fetch, {
      maxWaitMs: MAX_WAIT_MS,
      minBytes: 10_000,
      isolationLevel: 1,
      topics,
    })
    await cluster.until(() => watch.mock.calls.length > 0)
    return async () => {
      const { responses } = await response
      expect(clock.mono() - began).toBeLessThan(MAX_WAIT_MS / 2)
      return responses[0]!.partitions
    }
  }
  return { partition, wait, append }
}

test.each([4, 40])('a fetch reads once more when %i appends have reached its minBytes', appends =>
  SimulatedCluster.play(async cluster => {
    const { partition, wait, append } = await prepare(cluster)
    const results = await wait()
    const reads = vi.spyOn(partition, 'tryRead')
    for (let i = 1; i < appends; i++) await append(4_000 / appends, i % 2)
    await append(8_000)
    expect((await results()).flatMap(({ records }) => valuesOf(records))).toHaveLength(appends)
    expect(reads).toHaveBeenCalledOnce()
  }),
)

test('the small marker of an older transaction ends the wait', () =>
  SimulatedCluster.play(async cluster => {
    const { partition, wait } = await prepare(cluster)
    const producer = { producerId: 7, producerEpoch: 0 }
    const record = { value: 'x'.repeat(10_000), timestamp: cluster.client.clock.wall() }
    await partition.admit(producer, async () => {})
    await partition.appendOwn(buildBatch([record], { ...producer, baseSequence: 0, isTransactional: true }))
    await cluster.until(() => partition.highWatermark === 1)
    const results = await wait()
    await partition.endTransaction({ ...producer, isCommit: true, coordinatorEpoch: 0, hasNewEpoch: false })
    expect(valuesOf((await results())[0]!.records)).toContain(record.value)
  }))

test('the count goes on in a new segment', () =>
  SimulatedCluster.play(async cluster => {
    const { partition, wait, append } = await prepare(cluster)
    const results = await wait()
    await append(4_000)
    await partition.log.rollEarly()
    await append(7_000)
    expect(valuesOf((await results())[0]!.records)).toHaveLength(2)
  }))

test('the deletion of the topic ends the wait', () =>
  SimulatedCluster.play(async cluster => {
    const results = await (await prepare(cluster)).wait()
    await cluster.deleteTopic('t')
    expect((await results())[0]!.errorCode).toBe(ErrorCode.UNKNOWN_TOPIC_ID)
  }))

test('the deletion of the requested records ends the wait', () =>
  SimulatedCluster.play(async cluster => {
    const { partition, wait, append } = await prepare(cluster)
    await append(100)
    const results = await wait()
    await partition.deleteRecordsBefore(1)
    await append(100, 1)
    expect((await results())[0]!.errorCode).toBe(ErrorCode.OFFSET_OUT_OF_RANGE)
  }))

test('a small append ends the wait after the log start has passed the requested records', () =>
  SimulatedCluster.play(async cluster => {
    const { partition, wait, append } = await prepare(cluster)
    await append(100)
    const results = await wait()
    await partition.log.moveStart(1)
    await append(100)
    expect((await results())[0]!.errorCode).toBe(ErrorCode.OFFSET_OUT_OF_RANGE)
  }))
