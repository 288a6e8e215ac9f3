/**
 * Tests the replication, readers and tiering of an idle log that lacks its last batches, as after a salvage.
 *
 * @module-tag system
 */
import { expect, test, vi } from 'vitest'
import { replaceFile } from '../../src/base/disk.ts'
import { silentLogger } from '../../src/base/logger.ts'
import { readLogBatches } from '../../src/broker/fetching/log-batches.ts'
import { PartitionFetcher } from '../../src/client/partition-fetcher.ts'
import { IsolationLevel } from '../../src/cluster/partitions/partition.ts'
import { buildBatch } from '../../src/protocol/record.ts'
import { entriesOf } from '../support/checkers/replica-contents.ts'
import { TransactionalClient } from '../support/clients/transactional-client.ts'
import { keepBatches } from '../support/fixtures/damaged-partition.ts'
import { QueueFixture } from '../support/fixtures/queue-fixture.ts'
import { SimulatedCluster } from '../support/fixtures/simulated-cluster.ts'
import { TierFixture } from '../support/fixtures/tier-fixture.ts'

/** Writes two records while broker 3 sees only the first, and then removes the second from the others. */
async function leaveGap(cluster: SimulatedCluster, replicas: number[]): Promise<void> {
  await cluster.createTopic('t', [replicas])
  await cluster.produce('t', ['kept'])
  await cluster.pause(500)
  await cluster.brokers.get(3)!.close()
  await cluster.produce('t', ['removed'])
  await cluster.pause(3_000)
  for (const nodeId of replicas.filter(id => id !== 3)) await keepOnly(cluster, nodeId, 't', [0])
}

/** Closes the first segment, and removes all its batches except those at some offsets. */
async function keepOnly(cluster: SimulatedCluster, nodeId: number, topic: string, offsets: number[]) {
  const { log } = cluster.findPartition(nodeId, topic)!
  await log.rollEarly()
  await keepBatches(cluster, { nodeId, topic, segments: [log.segments[0]!] }, offsets)
}

/** Empties the guard of the first segment on broker 1, and starts all brokers. */
async function damageGuard(cluster: SimulatedCluster): Promise<void> {
  const guard = cluster.partitionOn(1).log.segments[0]!.file('.guard')
  await cluster.brokers.get(1)!.close()
  await replaceFile(cluster.hosts.get(1)!.disk, guard, Buffer.alloc(0))
  await Promise.all([cluster.start(1), cluster.start(3)])
}

test.each([
  ['a new replica', [1]],
  ['a follower that was away', [1, 2, 3]],
])('%s catches up without another write, and can lead', (_, replicas) =>
  SimulatedCluster.playOn({ brokers: 3 }, async cluster => {
    await leaveGap(cluster, replicas)
    await cluster.start(3)
    await cluster.reassign('t', [3])
    await cluster.until(() => cluster.findPartition(3)?.replica.isServing === true, 5_000)
    await cluster.produce('t', ['next'])
    const entries = await entriesOf(cluster.partitionOn(3))
    expect(entries.map(({ offset, value }) => `${offset} ${value}`)).toEqual(['0 kept', '2 next'])
  }),
)

test('a leader serves if its majority requires a follower that is behind the gap', () =>
  SimulatedCluster.playOn({ brokers: 3 }, async cluster => {
    await leaveGap(cluster, [1, 2, 3])
    for (const nodeId of [1, 2]) cluster.hosts.get(nodeId)!.cutPower()
    await Promise.all([cluster.start(1), cluster.start(3)])
    await cluster.until(() => [1, 3].some(nodeId => cluster.findPartition(nodeId)?.replica.isServing), 5_000)
    expect(cluster.partitionOn(3).log.endOffset).toBe(2)
  }))

test('a leader does not read again and again at a gap that no guard confirms', () =>
  SimulatedCluster.playOn({ brokers: 3, logger: silentLogger }, async cluster => {
    await leaveGap(cluster, [1])
    await damageGuard(cluster)
    const read = vi.spyOn(cluster.partitionOn(1).log, 'read')
    await cluster.reassign('t', [3])
    await cluster.pause(2_000)
    expect(read.mock.calls.length).toBeGreaterThan(0)
    expect(read.mock.calls.length).toBeLessThan(50)
  }))

test.each(['read-uncommitted', 'read-committed'] as const)('a %s consumer reaches the end', isolation =>
  SimulatedCluster.playOn({ brokers: 3 }, async cluster => {
    await leaveGap(cluster, [1])
    const position = { topic: 't', partition: 0, offset: 0, endOffset: 2 }
    const values: string[] = []
    let isAtEnd = false
    const consuming = (async () => {
      for await (const { records } of new PartitionFetcher(cluster.client, [position], {
        isolation,
      }).batches())
        values.push(...records.map(({ value }) => String(value)))
      isAtEnd = true
    })()
    await Promise.all([consuming, cluster.until(() => isAtEnd, 5_000)])
    expect(values).toEqual(['kept'])
  }),
)

test.each(['read_uncommitted', 'read_committed'])('a %s share group reaches the end', isolation =>
  QueueFixture.play({ group: { 'share.isolation.level': isolation } }, async fixture => {
    await fixture.produce(1)
    await fixture.produce(1)
    await fixture.cluster.pause(3_000)
    await keepOnly(fixture.cluster, 1, 'jobs', [0])
    const worker = await fixture.worker('a')
    expect(await worker.fetch()).toBe('0')
    await worker.send('accept', 0)
    expect(await worker.fetch(100, 500)).toBe('')
    expect(await fixture.offsets()).toEqual(['from 2, lag 0'])
  }),
)

test('a read of committed records passes a gap up to an open transaction, and no further', () =>
  SimulatedCluster.playOn({ brokers: 1 }, async cluster => {
    await cluster.createTopic('t', [[1]])
    for (const value of ['kept', 'removed']) await cluster.produce('t', [value])
    const producer = new TransactionalClient(cluster.client, {
      transactionalId: 'a',
      protocol: 'new',
      transactionTimeoutMs: 600_000,
      requestTimeoutMs: 5_000,
    })
    await producer.start()
    await producer.send({ topic: 't', partition: 0 }, [Buffer.from('open')])
    await cluster.pause(3_000)
    await keepOnly(cluster, 1, 't', [0, 2])
    const read = await cluster.partitionOn(1).read(1, 1_000, IsolationLevel.READ_COMMITTED, true)
    expect(read).toMatchObject({ bytes: 0, nextOffset: 2 })
  }))

test('the broker passes the gap when it looks for the record of a dead letter', () =>
  SimulatedCluster.playOn({ brokers: 3 }, async cluster => {
    await leaveGap(cluster, [1])
    const read = await readLogBatches(cluster.partitionOn(1), 1, 1_000)
    expect(read).toMatchObject({ batches: [], nextOffset: 2 })
  }))

test('a consumer does not skip a gap that no guard confirms', () =>
  SimulatedCluster.playOn({ brokers: 3, logger: silentLogger }, async cluster => {
    await leaveGap(cluster, [1])
    await damageGuard(cluster)
    await cluster.until(() => cluster.findPartition(1)?.replica.isServing === true)
    await expect(cluster.partitionOn(1).read(1, 1_000, 0, true)).rejects.toThrow('no guard explains')
  }))

test.each([
  ['delete', [0], ['kept']],
  ['delete', [], []],
  ['compact', [0], ['kept']],
])('a segment of a %s topic that has only the batches %j leaves for the bucket', (policy, offsets, values) =>
  TierFixture.play(async fixture => {
    await fixture.createTopic('t', { 'cleanup.policy': policy, 'remote.storage.enable': false })
    for (const value of ['kept', 'removed'])
      await (await fixture.leader('t').append(buildBatch([{ key: value, value, timestamp: 1 }]), null)).done
    await fixture.cluster.pause(3_000)
    await keepOnly(fixture.cluster, 1, 't', offsets)
    await fixture.alter('t', { 'remote.storage.enable': true })
    await fixture.untilRemote('t')
    expect(await fixture.consume('t')).toEqual(values)
    const source = `s3://bucket/history/topics/t-${fixture.leader('t').topicId}`
    await fixture.createTopic('mount', { 'loggerhead.remote.source': source })
    await fixture.cluster.until(() => fixture.replicas('mount')[0]?.highWatermark === 2)
    expect(await fixture.consume('mount')).toEqual(values)
    await fixture.upload('t', 'next')
    expect(await fixture.consume('t')).toEqual([...values, 'next'])
  }),
)

test('a gap that no guard confirms is not uploaded, even if compaction has covered it', () =>
  TierFixture.play(
    async fixture => {
      const { cluster } = fixture
      await fixture.createTopic('t', { 'remote.storage.enable': false })
      for (const value of ['kept', 'lost']) await fixture.produce('t', [value])
      await cluster.pause(3_000)
      await keepOnly(cluster, 1, 't', [0])
      const { log } = fixture.leader('t')
      log.markCleaned(2)
      await cluster.brokers.get(1)!.close()
      await replaceFile(cluster.hosts.get(1)!.disk, log.segments[0]!.file('.guard'), Buffer.alloc(0))
      await cluster.start(1)
      await fixture.alter('t', { 'remote.storage.enable': true })
      await cluster.pause(10_000)
      expect(fixture.leader('t').tier!.record.endOffset).toBeLessThan(2)
      expect(fixture.problemOf()).toContain('no guard explains')
    },
    { logger: silentLogger },
  ))
