/**
 * Tests logs that get many batches with distant timestamps at once. Each finished segment costs several
 * syncs, for which the next checkpoint waits. When the journal is full, all partitions wait for that.
 *
 * @module-tag system
 */
import { describe, expect, test, vi } from 'vitest'
import { alterConfigs } from '../../src/client/admin/configs.ts'
import { AlterPartitionReassignments } from '../../src/protocol/messages/alter-partition-reassignments.ts'
import { buildBatch } from '../../src/protocol/record.ts'
import { UNSEALED_SEGMENTS_MAX } from '../../src/storage/log/log-segment.ts'
import { SimulatedCluster } from '../support/fixtures/simulated-cluster.ts'

async function shortenSegments(cluster: SimulatedCluster, settings: object = { 'segment.ms': 500 }) {
  const changes = Object.entries(settings).map(
    ([name, value]) => ({ name, operation: 'set', value: `${value}` }) as const,
  )
  expect(await alterConfigs(cluster.client, { type: 'topic', name: 't' }, changes)).toBeUndefined()
  await cluster.pause(500)
}

/** Appends batches whose timestamps are one second apart, and end `agoSeconds` before now. */
async function backfill(cluster: SimulatedCluster, count: number, agoSeconds = 0): Promise<void> {
  const firstMs = Math.floor(cluster.client.clock.wall()) - 1_000 * (count + agoSeconds)
  const batches = Array.from({ length: count }, (_, i) => buildBatch([{ timestamp: firstMs + 1_000 * i }]))
  await Promise.all(batches.map(batch => cluster.partitionOn(1).appendOwn(batch)))
}

describe.each([200, 800])('with %i batches that are more than segment.ms apart,', count => {
  test('a new replica creates only a few segments', () =>
    SimulatedCluster.playOn({ brokers: 3, services: [] }, async cluster => {
      await cluster.createTopic('t', [[1]])
      await backfill(cluster, count)
      await shortenSegments(cluster)
      const topics = [{ name: 't', partitions: [{ partitionIndex: 0, replicas: [1, 2] }] }]
      await cluster.ask(1, AlterPartitionReassignments, { timeoutMs: 1_000, topics })
      await cluster.until(() => cluster.findPartition(2)?.log.committedEnd === count)
      expect(cluster.partitionOn(2).log.segments.length).toBeLessThan(2 * UNSEALED_SEGMENTS_MAX)
    }))

  test('a leader creates only a few segments, and follows segment.ms again afterwards', () =>
    SimulatedCluster.playOn({ brokers: 1, services: [] }, async cluster => {
      await cluster.createTopic('t', [[1]])
      await shortenSegments(cluster)
      await backfill(cluster, count, 10)
      const { log } = cluster.partitionOn(1)
      const before = log.segments.length
      expect(before).toBeLessThan(2 * UNSEALED_SEGMENTS_MAX)
      await cluster.until(() => log.unsealed.length === 0)
      await backfill(cluster, 5)
      expect(log.segments).toHaveLength(before + 5)
    }))
})

test('a checkpoint ends although a log finishes segments faster than they are sealed', () =>
  SimulatedCluster.playOn({ brokers: 1, services: [] }, async cluster => {
    await cluster.createTopic('t', [[1]])
    await shortenSegments(cluster)
    await backfill(cluster, 4, 5_000)
    const done = vi.fn()
    void cluster.brokers.get(1)!.context.directories[0]!.checkpoint().then(done)
    for (let ago = 4_000; ago > 0 && done.mock.calls.length === 0; ago -= 4) await backfill(cluster, 4, ago)
    expect(done).toHaveBeenCalled()
  }))

test('a tiny index creates only a few segments', () =>
  SimulatedCluster.playOn({ brokers: 1, services: [] }, async cluster => {
    await cluster.createTopic('t', [[1]])
    await shortenSegments(cluster, { 'segment.index.bytes': 4, 'index.interval.bytes': 0 })
    await backfill(cluster, 800)
    expect(cluster.partitionOn(1).log.segments.length).toBeLessThan(2 * UNSEALED_SEGMENTS_MAX)
  }))
