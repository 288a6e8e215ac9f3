/**
 * Damages the guards of compacted segments on whole brokers. Without its guard, a replica cannot tell whether
 * compaction removed the last batches of a segment, or whether they were lost.
 *
 * @module-tag system
 */
import { describe, expect, test } from 'vitest'
import { entriesOf } from '../../../test/support/checkers/replica-contents.ts'
import { listeningLogger } from '../../../test/support/fixtures/one-log.ts'
import { SimulatedCluster } from '../../../test/support/fixtures/simulated-cluster.ts'
import { TierFixture } from '../../../test/support/fixtures/tier-fixture.ts'
import { type Disk, readWhole, replaceFile } from '../../base/disk.ts'
import { silentLogger } from '../../base/logger.ts'
import { buildBatch } from '../../protocol/record.ts'
import { batchBytesOf, batchPositions } from '../../protocol/record-batch.ts'
import { SegmentRewriter } from '../../storage/log/compaction/segment-rewriter.ts'

const GUARD_FAULTS = [
  { fault: 'empty', spoil: (disk: Disk, path: string) => replaceFile(disk, path, Buffer.alloc(0)) },
  { fault: 'missing', spoil: (disk: Disk, path: string) => disk.remove(path) },
]
const SETTINGS = { 'cleanup.policy': 'compact', 'remote.storage.enable': false, 'min.compaction.lag.ms': 1e9 }

async function append(fixture: TierFixture, ...values: string[]): Promise<void> {
  const timestamp = Math.floor(fixture.cluster.client.clock.wall())
  for (const value of values)
    await (await fixture.leader('t').append(buildBatch([{ key: value, value, timestamp }]), null)).done
  await fixture.cluster.pause(3_000)
}

/** Leaves a compacted segment with the batches `b` and `c` of `a` to `d`, and `e` in the next segment. */
async function fill(fixture: TierFixture): Promise<void> {
  const { cluster } = fixture
  await fixture.createTopic('t', SETTINGS)
  await cluster.until(() => fixture.replicas('t').some(({ replica }) => replica.isServing))
  await fixture.moveLeader('t', 1)
  await append(fixture, 'a', 'b', 'c', 'd')
  for (const { context } of cluster.brokers.values()) {
    const { log } = context.cluster.partitions.require('t', 0)
    const directory = context.directories[0]!
    await log.rollEarly()
    await directory.checkpoint()
    const rewriter = new SegmentRewriter(log, directory.environment, {
      pause: () => undefined,
      isStopped: () => false,
    })
    await rewriter.rewrite([log.segments[0]!], { batches: rewriter.batchesAt([1, 2]), keep: batch => batch })
    log.markCleaned(4)
    await directory.checkpoint()
  }
  await append(fixture, 'e')
}

describe.each(GUARD_FAULTS)('with a guard that is $fault,', ({ spoil }) => {
  /** Restarts some brokers without their guards. With `losesBatch`, they also lose `c`. */
  async function damage(fixture: TierFixture, nodeIds: number[], { losesBatch = false } = {}): Promise<void> {
    const { cluster } = fixture
    const segment = fixture.leader('t').log.segments[0]!
    await Promise.all(nodeIds.map(nodeId => cluster.brokers.get(nodeId)!.close()))
    for (const { disk } of nodeIds.map(nodeId => cluster.hosts.get(nodeId)!)) {
      await spoil(disk, segment.file('.guard'))
      const bytes = await readWhole(disk, segment.path)
      if (losesBatch) await replaceFile(disk, segment.path, bytes.subarray(0, batchBytesOf(bytes, 0)))
    }
    await Promise.all(nodeIds.map(nodeId => cluster.start(nodeId)))
    await cluster.pause(2_000)
    await fixture.moveLeader('t', 1)
  }

  const play = (brokers: number, scenario: (fixture: TierFixture, lines: string[]) => Promise<void>) => {
    const { logger, lines } = listeningLogger()
    return TierFixture.play(
      async fixture => {
        await fill(fixture)
        await scenario(fixture, lines)
      },
      { brokers, logger },
    )
  }

  test.each([
    ['a leader that has lost a batch skips nothing, and is', [1]],
    ['two replicas that have lost a batch skip nothing, and are', [1, 2]],
  ])('%s rebuilt from a good copy', (_, nodeIds) =>
    play(3, async fixture => {
      const { cluster } = fixture
      const old = nodeIds.map(nodeId => cluster.partitionOn(nodeId).replica.id)
      await damage(fixture, nodeIds, { losesBatch: true })
      for (const nodeId of nodeIds)
        await expect(entriesOf(cluster.partitionOn(nodeId))).rejects.toThrow('no guard explains')
      await cluster.until(() => {
        const { members } = cluster.partitionOn(3).replica.voters
        return members.length === 3 && !members.some(id => old.includes(id))
      }, 60_000)
      await fixture.moveLeader('t', 1)
      expect(await fixture.consume('t')).toEqual(['b', 'c', 'e'])
    }),
  )

  test.each([2, 3])('a leader of %i replicas does not make its loss the content of the bucket', brokers =>
    play(brokers, async fixture => {
      await damage(fixture, [1], { losesBatch: true })
      await fixture.alter('t', { 'remote.storage.enable': true })
      await fixture.cluster.pause(25_000)
      await fixture.untilRemote('t')
      await fixture.moveLeader('t', 2)
      expect(await fixture.consume('t')).toEqual(['b', 'c', 'e'])
    }),
  )

  test.each([
    ['a single broker', [1]],
    ['all three replicas', [1, 2, 3]],
  ])('the gap is accepted by %s, because no copy is better', (_, nodeIds) =>
    play(nodeIds.length, async fixture => {
      await damage(fixture, nodeIds)
      const valuesOn = (nodeId: number) =>
        entriesOf(fixture.cluster.partitionOn(nodeId)).then(
          entries => entries.map(({ value }) => value),
          String,
        )
      await valuesOn(1)
      await fixture.cluster.pause(30_000)
      for (const nodeId of nodeIds) expect(await valuesOn(nodeId)).toEqual(['b', 'c', 'e'])
      expect(fixture.replicas('t').filter(({ log }) => !log.damagedSegments.isEmpty)).toEqual([])
    }),
  )
})

test('a gap that the start has passed in the metadata log leads to its rebuild', () =>
  SimulatedCluster.playOn(
    {
      brokers: 3,
      services: [],
      logger: silentLogger,
      settings: { 'loggerhead.scrub.interval.ms': 0, 'log.cleaner.backoff.ms': 500 },
    },
    async cluster => {
      const replicaOn = (nodeId: number) => cluster.brokers.get(nodeId)!.context.cluster.metadataLog.replica
      const { log, id: old } = replicaOn(2)
      await cluster.createTopic('first', [[1]])
      await cluster.pause(500)
      log.roll()
      await cluster.createTopic('second', [[1]])
      await cluster.until(() => log.cleanedTo > 0)
      const segment = log.segments[0]!
      const { disk } = cluster.hosts.get(2)!
      await cluster.brokers.get(2)!.close()
      const bytes = await readWhole(disk, segment.path)
      await replaceFile(disk, segment.path, bytes.subarray(0, [...batchPositions(bytes)].at(-1)))
      await replaceFile(disk, segment.file('.guard'), Buffer.alloc(0))
      await cluster.start(2)
      await cluster.until(() => !replicaOn(1).voters.members.includes(old))
    },
  ))
