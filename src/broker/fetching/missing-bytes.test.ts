import { expect, test, vi } from 'vitest'
import { aclOf, grant } from '../../../test/support/fixtures/console-users.ts'
import { valuesOf } from '../../../test/support/fixtures/live-broker.ts'
import { SimulatedCluster } from '../../../test/support/fixtures/simulated-cluster.ts'
import type { Partition } from '../../cluster/partitions/partition.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { DeleteAcls } from '../../protocol/messages/delete-acls.ts'
import { Fetch } from '../../protocol/messages/fetch.ts'
import { buildBatch } from '../../protocol/record.ts'

const MAX_WAIT_MS = 20_000
const WITH_ACLS = {
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'allow.everyone.if.no.acl.found': true,
} as const

/** Creates a topic with two partitions. `wait` resolves when a fetch of 10,000 bytes waits for both. */
async function prepare(cluster: SimulatedCluster) {
  await cluster.createTopic('t', [
    [1, 2, 3],
    [1, 2, 3],
  ])
  const { clock } = cluster.client
  const find = (index: number) => cluster.findPartition(1, 't', index)!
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

test.each([
  ['DeleteRecords', (partition: Partition) => partition.deleteRecordsBefore(1)],
  ['the log itself', (partition: Partition) => partition.log.moveStart(1)],
])('the wait ends when %s deletes the requested records', (_, deleteRecords) =>
  SimulatedCluster.play(async cluster => {
    const { partition, wait, append } = await prepare(cluster)
    await append(100)
    const results = await wait()
    await deleteRecords(partition)
    expect((await results())[0]!.errorCode).toBe(ErrorCode.OFFSET_OUT_OF_RANGE)
  }),
)

test('a fetch gets no records if its ACL is revoked while it waits', () =>
  SimulatedCluster.play(async cluster => {
    const { wait, append } = await prepare(cluster)
    await grant(cluster.client, { ANONYMOUS: ['READ TOPIC t', 'DESCRIBE TOPIC t'] })
    await append(100)
    const results = await wait()
    const { resourceType, patternType, operation, permission } = aclOf('ANONYMOUS', 'READ TOPIC t')
    const filter = {
      resourceTypeFilter: resourceType,
      resourceNameFilter: 't',
      patternTypeFilter: patternType,
      principalFilter: null,
      hostFilter: null,
      operation,
      permissionType: permission,
    }
    await cluster.ask(2, DeleteAcls, { filters: [filter] }) // the fetch occupies the connection to broker 1
    await cluster.pause(1_000)
    await append(10_000)
    const { errorCode, records } = (await results())[0]!
    expect(errorCode).toBe(ErrorCode.TOPIC_AUTHORIZATION_FAILED)
    expect(valuesOf(records)).toEqual([])
  }, WITH_ACLS))
